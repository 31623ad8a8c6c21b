package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"sluice.internal/sluice.git/scripts/rig"
)

// target is one path to the server, direct or through a proxy.
type target struct {
	name            string
	address         string // address for the server without a login delay
	slow            string // address for the server whose logins take slowLogin
	login           login  // login for the server without a delay
	slowCredentials login  // login for the slow server
	encrypt         bool   // use TLS between the client and the target
	pid             int    // the proxy's process ID; 0 for a direct connection
	node            *node  // set if the proxy is a node
}

// lab is a benchmark's environment: the processes, files and targets of a run.
type lab struct {
	opts      options
	dir       string   // directory for configurations and logs
	otherDirs []string // more directories, removed together with dir
	running   []*process
	ports     *rig.PortPicker
	fast      string // address of the backend without a login delay
	slow      string
	targets   []target
	skipped   map[string]string // targets that are missing, and why
}

// A client chooses its server by database name. The node routes slowDatabase to the server that
// delays logins, and fastDatabase to the server that does not.
const (
	fastDatabase = "app1"
	slowDatabase = "app2"
)

// newLab starts the backends and the targets to compare.
func newLab(ctx context.Context, o options) (*lab, error) {
	return buildLab(ctx, o, func(l *lab, direct target) error {
		if err := l.startHAProxy(ctx, targetHAProxy1, "nbthread 1", direct); err != nil {
			return err
		}
		if err := l.startHAProxy(ctx, targetHAProxy, "", direct); err != nil {
			return err
		}
		for _, node := range []struct{ name, path string }{{"sluice", o.sluice}, {"baseline", o.baseline}} {
			if node.path == "" {
				continue
			}
			if err := l.addSluice(ctx, node.name, node.path, nodeSettings{limit: 200}, direct); err != nil {
				return err
			}
		}
		for _, t := range l.targets {
			if t.name != targetHAProxy1 {
				t.name, t.encrypt = t.name+" tls", true
				l.targets = append(l.targets, t)
			}
		}
		return nil
	})
}

// buildLab starts the servers, and calls add to start the proxies in front of them.
func buildLab(ctx context.Context, o options, add func(l *lab, direct target) error) (_ *lab, err error) {
	l, err := emptyLab(o, map[string]string{})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	if l.fast, err = l.startBackend(ctx, "backend", "0s"); err != nil {
		return nil, err
	}
	if l.slow, err = l.startBackend(ctx, "backend-slow", slowLogin.String()); err != nil {
		return nil, err
	}
	plain := login{o.user, o.password, fastDatabase}
	slow := login{o.user, o.password, slowDatabase}
	direct := target{name: "direct", address: l.fast, slow: l.slow, login: plain, slowCredentials: slow}
	l.targets = append(l.targets, direct)
	return l, add(l, direct)
}

// close stops everything in reverse order of startup.
func (l *lab) close() {
	for i := len(l.running) - 1; i >= 0; i-- {
		l.running[i].stop()
	}
	l.running = nil
	for _, dir := range append(l.otherDirs, l.dir) {
		_ = os.RemoveAll(dir)
	}
}

// start runs a child process until the lab is closed.
func (l *lab) start(ctx context.Context, name, path string, args ...string) (*process, error) {
	return l.trackProcess(startProcess(ctx, l.dir, name, path, args...))
}

func (l *lab) trackProcess(p *process, err error) (*process, error) {
	if err == nil {
		l.running = append(l.running, p)
	}
	return p, err
}

// write puts a configuration into the lab's directory and returns its path.
func (l *lab) write(name, text string) (string, error) {
	path := filepath.Join(l.dir, name)
	return path, os.WriteFile(path, []byte(text), 0o600)
}

// startBackend starts a server in its own process and returns its address.
func (l *lab) startBackend(ctx context.Context, name, delay string) (string, error) {
	ports, err := l.freePorts(1)
	if err != nil {
		return "", err
	}
	address := loopbackAddress(ports[0])
	path, args := l.opts.sluice, []string{"sandbox", "--user", l.opts.user, "--password", l.opts.password, "--databases", fastDatabase + "," + slowDatabase}
	if l.opts.backend == backendEcho {
		if path, err = os.Executable(); err != nil {
			return "", err
		}
		args = []string{"echo"}
	}
	p, err := l.trackProcess(startWithPipes(ctx, l.dir, name, path, append(args, "--listen", address, "--login-delay", delay)...))
	if err != nil {
		return "", err
	}
	if _, err := p.readLine("READY"); err != nil {
		return "", err
	}
	return address, p.waitReady(ctx, address, login{l.opts.user, l.opts.password, fastDatabase})
}

// startHAProxy starts HAProxy in TCP mode and adds it to the lab's targets. If HAProxy is not
// installed, that is noted in l.skipped. threads is the configuration line that sets the thread
// count, or "" to let HAProxy choose.
func (l *lab) startHAProxy(ctx context.Context, name, threads string, direct target) error {
	if _, err := exec.LookPath("haproxy"); err != nil {
		l.skipped["haproxy"] = err.Error()
		return nil
	}
	p, addresses, err := l.runHAProxy(ctx, name, threads, l.fast, l.slow)
	if err != nil {
		return err
	}
	t := direct
	t.name, t.address, t.slow = name, addresses[0], addresses[1]
	if err := p.waitReady(ctx, t.address, t.login); err != nil {
		return err
	}
	t.pid = p.PID()
	l.targets = append(l.targets, t)
	return nil
}

// runHAProxy starts HAProxy, and returns its address for each server.
func (l *lab) runHAProxy(ctx context.Context, name, threads string, servers ...string) (p *process, addresses []string, err error) {
	ports, err := l.freePorts(len(servers))
	if err != nil {
		return nil, nil, err
	}
	config := fmt.Sprintf(haproxyConfig, threads)
	for i, server := range servers {
		addresses = append(addresses, loopbackAddress(ports[i]))
		config += fmt.Sprintf("listen server%d\n  bind %s\n  server backend %s\n", i, addresses[i], server)
	}
	file, err := l.write(name+".cfg", config)
	if err != nil {
		return nil, nil, err
	}
	if p, err = l.start(ctx, name, "haproxy", "-db", "-f", file); err != nil {
		return nil, nil, err
	}
	return p, addresses, nil
}

// startRelay adds the bare relay.
func (l *lab) startRelay(ctx context.Context, direct target) error {
	path, err := os.Executable()
	if err != nil {
		return err
	}
	p, err := l.trackProcess(startWithPipes(ctx, l.dir, "relay", path, "relay", "--to", l.fast))
	if err != nil {
		return err
	}
	t := direct
	t.name, t.pid = targetRelay, p.PID()
	t.slow = "" // the relay forwards to only one server
	if t.address, err = p.readLine("READY"); err != nil {
		return err
	}
	l.targets = append(l.targets, t)
	return nil
}

const haproxyConfig = `global
  maxconn 8000
  %s
defaults
  mode tcp
  timeout connect 5s
  timeout client 10m
  timeout server 10m
`
