package rig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// Login of the clients and of the servers.
const (
	User     = "sa"
	Password = "Chaos-passw0rd"
)

// gossipKey is the key of every fleet of this rig.
const gossipKey = "c2x1aWNlLWNoYW9zLXJpZw=="

// Capabilities are the configuration keys that the program under test knows.
type Capabilities map[string]bool

var flagName = regexp.MustCompile(`--([a-z_]+\.[a-z_]+)`)

// AskCapabilities reads the keys from the binary's help, where every key except secrets has a flag.
func AskCapabilities(sluice string) (Capabilities, error) {
	out, err := exec.Command(sluice, "serve", "--help-all").CombinedOutput()
	found := Capabilities{}
	for _, m := range flagName.FindAllStringSubmatch(string(out), -1) {
		found[m[1]] = true
	}
	if !found["proxy.health_check_port"] { // a node would listen on the default addresses
		return nil, errors.Join(fmt.Errorf("the help of %s serve does not list the configuration keys", sluice), err)
	}
	return found, nil
}

// drainTime is the rig's default for shutdown_timeout.
const drainTime = 3 * time.Second

// cleanTimeout is pool.clean_timeout. It is short, so that a node closes its connections to an
// unreachable server before the fault ends.
const cleanTimeout = time.Second

// launcher returns a launcher with a node's name and addresses.
func (n *Node) launcher() *Launcher {
	o := n.cluster.opts
	return NewLauncher(o.Sluice, o.Dir, n.Name, o.Network.Node(n.Index), n.Ports)
}

// configure adds the settings of a node of the fleet.
func (c *Cluster) configure(l *Launcher, n *Node) {
	o, s := c.opts, l.Settings
	s.Add(Settings{
		"proxy.queue_timeout": o.QueueTimeout.String(), "proxy.idle_timeout": "20s", "proxy.health_check_interval": "1s",
		"tls.mode": "off", "backend_tls.mode": "off", "log.level": o.LogLevel, "log.format": "text",

		"redis.heartbeat_interval": o.Heartbeat.String(),
		"redis.dial_timeout":       "500ms", "redis.read_timeout": "500ms", "redis.write_timeout": "500ms",

		"gossip.cluster_name": o.Name, "gossip.preset": "local",

		"limits.hold_time": o.Hold.String(), "limits.loan_time": o.Loan.String(), "limits.state_dir": n.dir,

		"pool.server_keep_alive": o.serverKeepAlive().String(), "pool.clean_timeout": cleanTimeout.String(),
	})
	s.Add(c.Store.settings(n))
	var join []string
	for _, other := range c.Nodes {
		if other != n {
			join = append(join, other.Addr(other.Ports.Gossip))
		}
	}
	l.Gossip(join...)
	var witnesses []string
	for i := 1; i <= o.Witnesses; i++ {
		witnesses = append(witnesses, NodeName(i))
	}
	s["limits.witnesses"] = witnesses
	for _, kv := range o.Set {
		key, value, _ := strings.Cut(kv, "=")
		s[key] = value
	}
	maps.DeleteFunc(s, func(key string, _ any) bool { return !o.Knows[key] })
	s["gossip.secret_key"] = gossipKey // a secret, which has no flag
	if o.AdminToken != "" {
		s["admin.token"] = o.AdminToken
	}
	s["shutdown_timeout"] = cmp.Or(o.DrainTime, drainTime).String()
	if o.ShutdownDelay > 0 {
		s["shutdown_delay"] = o.ShutdownDelay.String()
	}
}

// writeConfig writes the two files of a node.
func (c *Cluster) writeConfig(n *Node) error {
	l := n.launcher()
	c.configure(l, n)
	for i, b := range c.buckets {
		bucket := Settings{
			"id": BucketName(i), "host": b.Host, "port": b.Port, "database": b.Database, "max_connections": c.opts.Limit,
		}
		if c.opts.BucketSettings != nil {
			bucket.Add(c.opts.BucketSettings(i))
		}
		if len(c.Pairs) > 0 && c.dns == nil {
			bucket["failover_hosts"] = []string{c.Pairs[i].Servers[1].Addr().String()}
		}
		l.Buckets = append(l.Buckets, bucket)
	}
	for i, h := range c.opts.Homes {
		bucket := Settings{"id": HomeName(i), "host": h.Host, "port": h.Port, "max_connections": c.opts.Limit}
		if i == n.home {
			bucket["database"] = h.Database
		}
		l.Buckets = append(l.Buckets, bucket)
	}
	return l.write()
}

func (n *Node) proxyFile() string   { return n.launcher().proxyFile() }
func (n *Node) bucketsFile() string { return n.launcher().bucketsFile() }

// CheckConfig runs `sluice check` on a node's files and returns its warnings.
func (c *Cluster) CheckConfig(n *Node) ([]string, error) {
	cmd := exec.Command(c.opts.Sluice, "check", "--config", n.proxyFile(), "--buckets", n.bucketsFile())
	cmd.Env = environment()
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("the nodes' configuration: %w\n%s", err, out)
	}
	var warnings []string
	for line := range strings.Lines(string(out)) {
		if w, ok := strings.CutPrefix(line, "warning: "); ok {
			warnings = append(warnings, strings.TrimSpace(w))
		}
	}
	return warnings, nil
}

// NodeName returns the name of node i, counted from 1. BucketName and Database
// return the name and the database of a bucket, counted from 0.
func NodeName(i int) string   { return fmt.Sprintf("node-%d", i) }
func BucketName(i int) string { return fmt.Sprintf("bucket-%d", i+1) }
func Database(i int) string   { return fmt.Sprintf("app%d", i+1) }
