package rig

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/scripts/internal/fetch"
)

// Settings are configuration values by key. A key with a dot, such as "proxy.pooling", is in a group.
type Settings map[string]any

// Add sets several keys.
func (s Settings) Add(more Settings) { maps.Copy(s, more) }

// ParseSettings returns the settings of a configuration file.
func ParseSettings(text []byte) (Settings, error) {
	var file map[string]any
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	s := Settings{}
	for name, value := range file {
		group, isGroup := value.(map[string]any)
		if !isGroup {
			s[name] = value
		}
		for member, value := range group {
			s[name+"."+member] = value
		}
	}
	return s, nil
}

// grouped returns the settings in the structure of the configuration file.
func (s Settings) grouped() map[string]any {
	file := map[string]any{}
	for key, value := range s {
		name, member, inGroup := strings.Cut(key, ".")
		if !inGroup {
			file[key] = value
			continue
		}
		group, ok := file[name].(map[string]any)
		if !ok {
			group = map[string]any{}
			file[name] = group
		}
		group[member] = value
	}
	return file
}

// A Launcher configures and starts one node. Its log is Dir/Name.log, and its
// configuration is in the directory Dir/Name.
type Launcher struct {
	Binary, Dir, Name string
	Host              string
	Ports             NodePorts
	Settings          Settings
	Buckets           []Settings
	Prefix            []string // the command that runs the binary, if any
	Flags             []string
}

// NewLauncher returns a launcher whose settings are only the node's name and addresses.
func NewLauncher(binary, dir, name, host string, ports NodePorts) *Launcher {
	return &Launcher{Binary: binary, Dir: dir, Name: name, Host: host, Ports: ports, Settings: Settings{
		"proxy.instance_id": name, "proxy.listen_addr": host, "proxy.listen_port": ports.TDS,
		"proxy.admin_addr": host, "proxy.health_check_port": ports.Health, "proxy.metrics_port": ports.Metrics,
	}}
}

// Launcher returns a launcher for a node on free ports of 127.0.0.1.
func (p *PortPicker) Launcher(binary, dir, name string) (*Launcher, error) {
	ports, err := p.node()
	if err != nil {
		return nil, err
	}
	return NewLauncher(binary, dir, name, "127.0.0.1", ports), nil
}

// Addr returns the address of one of the node's ports.
func (l *Launcher) Addr(port int) string { return net.JoinHostPort(l.Host, strconv.Itoa(port)) }

// Gossip makes the node join others at their gossip addresses.
func (l *Launcher) Gossip(join ...string) {
	l.Settings.Add(Settings{
		"gossip.bind_addr": l.Host, "gossip.advertise_addr": l.Host, "gossip.bind_port": l.Ports.Gossip,
		"gossip.peer_port": l.Ports.Peer, "gossip.join": join,
	})
}

// JoinFleet configures the node as a member of a fleet that uses the given Redis address. Pass the
// same launcher as first for every member, including the first node itself. The first node creates
// the ledger, so it must start before the others.
func (l *Launcher) JoinFleet(redis string, first *Launcher) {
	l.Gossip(first.Addr(first.Ports.Gossip))
	l.Settings.Add(Settings{"redis.addr": redis, "limits.state_dir": l.Dir, "limits.bootstrap": l == first})
}

// trustingServer returns a bucket that accepts its server's self-signed certificate also outside loopback, unless the
// settings choose a mode that validates it, or no TLS.
func (l *Launcher) trustingServer(bucket Settings) Settings {
	const key = "backend_tls.mode"
	mode := cmp.Or[any](l.Settings[key], "required")
	host, _ := bucket["host"].(string)
	if bucket[key] != nil || mode != "required" && mode != "login" || configs.IsLoopback(host) {
		return bucket
	}
	bucket = maps.Clone(bucket)
	bucket[key] = mode
	return bucket
}

func (l *Launcher) proxyFile() string   { return filepath.Join(l.Dir, l.Name, "proxy.yaml") }
func (l *Launcher) bucketsFile() string { return filepath.Join(l.Dir, l.Name, "buckets.yaml") }

// write replaces each configuration file atomically, because the node may be reading it.
func (l *Launcher) write() error {
	if err := os.MkdirAll(filepath.Dir(l.proxyFile()), 0o700); err != nil {
		return err
	}
	var buckets []map[string]any
	for _, b := range l.Buckets {
		buckets = append(buckets, l.trustingServer(b).grouped())
	}
	for path, v := range map[string]any{l.proxyFile(): l.Settings.grouped(), l.bucketsFile(): map[string]any{"buckets": buckets}} {
		text, err := yaml.Marshal(v)
		if err != nil {
			return err
		}
		if err := errors.Join(os.WriteFile(path+".new", text, 0o600), os.Rename(path+".new", path)); err != nil {
			return err
		}
	}
	return nil
}

// start runs the node without rewriting its configuration.
func (l *Launcher) start() (*Process, error) {
	serve := []string{l.Binary, "serve", "--config", l.proxyFile(), "--buckets", l.bucketsFile()}
	return StartProcess(l.Name, filepath.Join(l.Dir, l.Name+".log"), slices.Concat(l.Prefix, serve, l.Flags))
}

// launchTimeout is generous, because a node that exits is noticed immediately.
const launchTimeout = 2 * time.Minute

// Launch writes the configuration, starts the node and waits until it is ready.
// After an error, the node is not running.
func (l *Launcher) Launch(ctx context.Context) (*Process, error) {
	if err := l.write(); err != nil {
		return nil, err
	}
	p, err := l.start()
	if err != nil {
		return nil, err
	}
	if err := p.AwaitReady(ctx, launchTimeout, func() bool {
		_, err := l.Get(ctx, l.Ports.Health, "/health/ready")
		return err == nil
	}); err != nil {
		return nil, errors.Join(err, p.End(syscall.SIGTERM, nodeStopTimeout))
	}
	return p, nil
}

// Reload writes the configuration, and reloads the running node.
func (l *Launcher) Reload(ctx context.Context) error { return l.ReloadConfirming(ctx) }

// ReloadConfirming is Reload with confirmations of redirects, which must contain no quote.
func (l *Launcher) ReloadConfirming(ctx context.Context, redirects ...string) error {
	if err := l.write(); err != nil {
		return err
	}
	command := "RELOAD"
	if len(redirects) > 0 {
		command += " REDIRECT '" + strings.Join(redirects, "', '") + "'"
	}
	return Console(ctx, l.Addr(l.Ports.Health), l.adminToken(), command)
}

func (l *Launcher) adminToken() string {
	token, _ := l.Settings["admin.token"].(string)
	return token
}

// Get returns a page of the node's health or metrics port. Any status but 200 is an error.
func (l *Launcher) Get(ctx context.Context, port int, path string) ([]byte, error) {
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	return fetch.Page(ctx, client, "http://"+l.Addr(port)+path)
}
