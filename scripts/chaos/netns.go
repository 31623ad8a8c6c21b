package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/rig"
)

// Addresses inside the namespaces, which are not visible from outside.
const (
	subnet      = "10.231.0."
	prefixLen   = "/24"
	hubHost     = 1
	redisHost   = 2
	relayHost   = 3  // the hub's address for relays
	serverHost  = 4  // the hub's address for the SQL servers
	standbyHost = 5  // the hub's address for the servers' replicas
	nodeHost    = 10 // node i has the host number nodeHost+i
)

// namespacePrefix names an environment variable that runInNamespaces sets for its child process.
// The value is the common prefix of the namespaces' names. A process that has the variable is
// already running in the hub namespace.
const namespacePrefix = "CHAOS_NAMESPACES"

// namespaces is a network with a namespace for each node and one for Redis. A
// bridge connects them in the hub, the namespace in which this process runs.
type namespaces struct {
	prefix string
	cuts   *cuts
}

func newNamespaces(prefix string) namespaces {
	return namespaces{prefix, &cuts{faultsByPath: map[string]int{}, change: func(verb string, ways []string) error {
		return runTool("", "nft", verb, "element", "bridge", "chaos", "cut", "{ "+strings.Join(ways, ", ")+" }")
	}}}
}

func (n namespaces) Hub() string       { return fmt.Sprint(subnet, hubHost) }
func (n namespaces) Server() string    { return fmt.Sprint(subnet, serverHost) }
func (n namespaces) Redis() string     { return fmt.Sprint(subnet, redisHost) }
func (n namespaces) Relay() string     { return fmt.Sprint(subnet, relayHost) }
func (n namespaces) Node(i int) string { return fmt.Sprint(subnet, nodeHost+i) }

func (n namespaces) replicaHost() string { return fmt.Sprint(subnet, standbyHost) }
func (n namespaces) dnsHost() string     { return n.Hub() }

func (n namespaces) Ports() (rig.NodePorts, error) {
	return rig.NodePorts{TDS: 1433, Health: 8080, Metrics: 9090, Gossip: 7946, Peer: 7947}, nil
}

func (n namespaces) Port(usual int) (int, error) { return usual, nil }

func (n namespaces) name(node int) string {
	if node == 0 {
		return n.prefix + "-redis"
	}
	return fmt.Sprintf("%s-node%d", n.prefix, node)
}

func (n namespaces) Command(node int) []string { return []string{"ip", "netns", "exec", n.name(node)} }

// packetFilter drops packets at the bridge, so that the sender gets no error. It matches the pairs
// of source and destination addresses in the set.
const packetFilter = `table bridge chaos {
  set cut { type ipv4_addr . ipv4_addr; }
  chain through { type filter hook prerouting priority 0; policy accept; ip saddr . ip daddr @cut drop; }
  chain out { type filter hook output priority 0; policy accept; ip saddr . ip daddr @cut drop; }
}`

func (n namespaces) cut(s Step) (func() error, error) {
	if s.Fault == Slow {
		return n.slow(s.Node)
	}
	own := n.Node(s.Node)
	var ways []string
	for _, peer := range n.peers(s) {
		if s.Way != wayOut {
			ways = append(ways, peer+" . "+own)
		}
		if s.Way != wayIn {
			ways = append(ways, own+" . "+peer)
		}
	}
	return n.cuts.add(ways)
}

// peers returns the addresses that a fault cuts off from its node.
func (n namespaces) peers(s Step) []string {
	redis := []string{n.Redis(), n.Relay()}
	var others []string
	for i := 1; i <= maxNodes+1; i++ {
		if i != s.Node {
			others = append(others, n.Node(i))
		}
	}
	switch s.Fault {
	case CutServer:
		return []string{n.Server(), n.replicaHost()}
	case CutRedis:
		return redis
	case CutGossip:
		return others
	case CutBoth:
		return append(redis, others...)
	case Freeze:
		return append(append(redis, others...), n.Server(), n.replicaHost(), n.Hub())
	}
	return nil
}

// packetDelay and packetJitter are the packet delay and its jitter.
const packetDelay, packetJitter = "60ms", "40ms"

func (n namespaces) slow(node int) (func() error, error) {
	tc := func(args ...string) error {
		return runTool("", append(append(n.Command(node), "tc", "qdisc"), args...)...)
	}
	if err := tc("add", "dev", "eth0", "root", "netem", "delay", packetDelay, packetJitter); err != nil {
		return nil, fmt.Errorf("%w: %w", errSkipped, err)
	}
	return func() error { return tc("del", "dev", "eth0", "root") }, nil
}

// errSkipped means that this machine does not support a step.
var errSkipped = errors.New("skipped")

// create creates the namespaces for Redis and the given number of nodes.
func (n namespaces) create(nodes int) error {
	hub := n.prefix + "-hub"
	lines := [][]string{
		{"ip", "netns", "add", hub},
		{"ip", "-n", hub, "link", "set", "lo", "up"},
		{"ip", "-n", hub, "link", "add", "bridge", "type", "bridge"},
		{"ip", "-n", hub, "addr", "add", n.Hub() + prefixLen, "dev", "bridge"},
		{"ip", "-n", hub, "addr", "add", n.Relay() + prefixLen, "dev", "bridge"},
		{"ip", "-n", hub, "addr", "add", n.Server() + prefixLen, "dev", "bridge"},
		{"ip", "-n", hub, "addr", "add", n.replicaHost() + prefixLen, "dev", "bridge"},
		{"ip", "-n", hub, "link", "set", "bridge", "up"},
	}
	for i := range nodes + 1 {
		ns, addr, port := n.name(i), n.Node(i), fmt.Sprint("port", i)
		if i == 0 {
			addr = n.Redis()
		}
		lines = append(lines,
			[]string{"ip", "netns", "add", ns},
			[]string{"ip", "-n", ns, "link", "set", "lo", "up"},
			[]string{"ip", "-n", hub, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", ns},
			[]string{"ip", "-n", hub, "link", "set", port, "master", "bridge", "up"},
			[]string{"ip", "-n", ns, "addr", "add", addr + prefixLen, "dev", "eth0"},
			[]string{"ip", "-n", ns, "link", "set", "eth0", "up"},
		)
	}
	for _, argv := range lines {
		if err := runTool("", argv...); err != nil {
			return err
		}
	}
	return runTool(packetFilter, "ip", "netns", "exec", hub, "nft", "-f", "-")
}

// remove deletes the existing namespaces, which also deletes their links.
func (n namespaces) remove() error {
	out, err := exec.Command("ip", "netns", "list").Output()
	if err != nil {
		return err
	}
	var failed []error
	for line := range strings.Lines(string(out)) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.HasPrefix(name, n.prefix+"-") {
			failed = append(failed, runTool("", "ip", "netns", "del", name))
		}
	}
	return errors.Join(failed...)
}

// runTool runs a command and waits for it to exit.
func runTool(input string, argv ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// runInNamespaces creates the network namespaces, and runs this program again as a child process in
// the hub namespace. When the child exits, the namespaces are removed.
//
// SIGINT and SIGTERM are forwarded to the child, which stops the processes that it started. If the
// parent dies, the kernel kills the child.
func runInNamespaces(nodes int, args []string) (err error) {
	if os.Geteuid() != 0 {
		return errors.New("--netns needs root")
	}
	n := newNamespaces(fmt.Sprintf("chaos%d", os.Getpid()))
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(stop)
	defer func() { err = errors.Join(err, n.remove()) }()
	if err := n.create(nodes); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	inner := exec.Command("ip", append([]string{"netns", "exec", n.prefix + "-hub", self}, args...)...)
	inner.Env = append(os.Environ(), namespacePrefix+"="+n.prefix)
	inner.Stdin, inner.Stdout, inner.Stderr = os.Stdin, os.Stdout, os.Stderr
	inner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := inner.Start(); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- inner.Wait() }()
	for {
		select {
		case s := <-stop:
			_ = inner.Process.Signal(s) // the process may have just exited
		case err := <-done:
			var exit *exec.ExitError
			if errors.As(err, &exit) {
				err = cli.ErrReported
			}
			return err
		}
	}
}
