package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Node is one member of the fleet, which may be started many times.
type Node struct {
	Index   int // node number, from 1
	Name    string
	Ports   NodePorts
	dir     string // directory of the node's files; kept across restarts
	cluster *Cluster
	relay   *Relay // link to Redis; nil: none
	clock   machineClock
	home    int // index in Options.Homes to which the node's files map the tenant

	mu       sync.Mutex
	proc     *Process
	guards   []Kin // descendant processes, for the final leak check
	watching sync.WaitGroup
}

const (
	nodeStartTimeout = 30 * time.Second
	nodeStopTimeout  = 12 * time.Second // in addition to the drain time
)

// Addr returns host:port for one of the node's ports.
func (n *Node) Addr(port int) string {
	return net.JoinHostPort(n.cluster.opts.Network.Node(n.Index), strconv.Itoa(port))
}

// SlowRedis adds latency in each direction between the node and Redis; 0 removes it. It does
// nothing without relays.
func (n *Node) SlowRedis(by time.Duration) {
	if n.relay != nil {
		n.relay.Link.Set(slowLinkShape(by))
	}
}

// redis returns the Redis address in the node's configuration.
func (n *Node) redis() string {
	if n.relay == nil {
		return n.cluster.Redis.Address()
	}
	return n.relay.Address()
}

// Start starts the node. Use Ready to wait until it serves.
func (n *Node) Start(extra ...string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc != nil && n.proc.Running() {
		return fmt.Errorf("%s runs already", n.Name)
	}
	if err := n.clock.write(); err != nil {
		return err
	}
	l := n.launcher()
	l.Prefix = slices.Concat(n.cluster.opts.Network.Command(n.Index), n.cluster.dns.Command(), []string{"env", clockFileVariable + "=" + n.clock.path})
	l.Flags = extra
	p, err := l.start()
	if err != nil {
		return err
	}
	n.proc = p
	n.watching.Go(func() {
		<-p.done
		if !p.exitRequested.Load() {
			n.cluster.recordExit(fmt.Sprintf("%s ended by itself: %v; it said:\n%s", n.Name, p.err, p.Tail()))
		}
	})
	return nil
}

// Current is the node's latest process, nil if it was never started.
func (n *Node) Current() *Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.proc
}

// Running reports whether the node has a process.
func (n *Node) Running() bool {
	p := n.Current()
	return p != nil && p.Running()
}

// End sends the node a signal and waits for it to exit. If withGuard is true, End first kills the
// node's guards, so that they cannot report the exit to the fleet.
func (n *Node) End(s syscall.Signal, withGuard bool) error {
	p := n.Current()
	if p == nil || !p.Running() {
		return fmt.Errorf("%s does not run", n.Name)
	}
	members, guards := nodeProcesses(p.PID())
	n.mu.Lock()
	n.guards = slices.Concat(n.guards, members, guards)
	n.mu.Unlock()
	p.exitRequested.Store(true)
	if withGuard {
		// Stop the node first, so that it cannot notice its guard's death.
		_ = p.signalGroup(syscall.SIGSTOP)
		for _, k := range guards {
			k.Kill()
		}
		_ = p.signalGroup(s)
	}
	o := n.cluster.opts
	if err := p.End(s, o.ShutdownDelay+cmp.Or(o.DrainTime, drainTime)+nodeStopTimeout); err != nil {
		return err
	}
	// Processes that upgrades have started must exit by themselves.
	if !Eventually(context.Background(), nodeStopTimeout, func() bool { return !slices.ContainsFunc(members, Kin.Running) }) {
		return fmt.Errorf("%s still runs after the end of its main process", n.Name)
	}
	return nil
}

// Signal sends a signal that does not end the node. SIGSTOP and SIGCONT, which
// the main process cannot forward, go to its whole process group.
func (n *Node) Signal(s syscall.Signal) error {
	p := n.Current()
	if p == nil {
		return fmt.Errorf("%s does not run", n.Name)
	}
	if s == syscall.SIGSTOP || s == syscall.SIGCONT {
		return p.signalGroup(s)
	}
	return p.Signal(s)
}

// Freeze simulates a suspended machine until Continue. It stops the node, its guard and the clock
// that expires its slots. The clock stops only in a binary from Build.
func (n *Node) Freeze() error {
	err := n.signalAll(syscall.SIGSTOP)
	n.clock.stopped = time.Now()
	return err
}

// Continue resumes the node and its guard.
func (n *Node) Continue() error {
	return errors.Join(n.clock.resume(), n.signalAll(syscall.SIGCONT))
}

func (n *Node) signalAll(s syscall.Signal) error {
	p := n.Current()
	if p == nil || !p.Running() {
		return fmt.Errorf("%s does not run", n.Name)
	}
	_, guards := nodeProcesses(p.PID())
	for _, k := range guards {
		if k.Running() {
			_ = syscall.Kill(k.PID, s) // it may have ended just now
		}
	}
	return p.signalGroup(s)
}

// Ready waits until the node serves.
func (n *Node) Ready(ctx context.Context) error {
	p := n.Current()
	if p == nil {
		return fmt.Errorf("%s was not started", n.Name)
	}
	return p.AwaitReady(ctx, nodeStartTimeout, func() bool { return n.cluster.Probe.Ready(ctx, n) })
}

// Stop terminates the node in any state, and waits for all its processes to exit. The error names
// those that had to be killed.
func (n *Node) Stop() error {
	defer n.watching.Wait()
	var err error
	if n.Running() {
		_ = n.Signal(syscall.SIGCONT) // a stopped process would not handle the next signal
		err = n.End(syscall.SIGTERM, false)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	left := func() (pids []int) {
		for _, k := range n.guards {
			if k.Running() {
				pids = append(pids, k.PID)
			}
		}
		return pids
	}
	const within = 5 * time.Second
	if !Eventually(context.Background(), within, func() bool { return len(left()) == 0 }) {
		err = fmt.Errorf("%s has left processes behind: %v", n.Name, left())
		for _, k := range n.guards {
			k.Kill()
		}
	}
	return err
}
