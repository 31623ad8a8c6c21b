package command

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"syscall"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/node/memlimit"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/internal/platform/crashes"
	"sluice.internal/sluice.git/internal/platform/signals"
	"sluice.internal/sluice.git/internal/platform/sockets"
)

// process is one operating system process of `sluice serve`. A node starts as a single process, the
// main process, which the service manager watches. An upgrade starts a new process to serve clients.
// The main process stays alive until the node ends.
type process struct {
	args     []string // the arguments after "serve"
	reload   chan os.Signal
	upgrade  chan os.Signal
	log      *slog.Logger
	logQueue *logQueue
	node     *node.Node
	crashes  *crashes.Record // nil until the configuration is loaded

	interrupted int // clients that were still busy when the drain ended

	isMain     bool
	main       *handover.Lifeline   // the link to the main process; nil in a main process before its first upgrade
	supervisor *handover.Supervisor // set only in the main process, from its first upgrade on
	successor  *handover.Successor  // nil unless a new process has taken over
}

// run serves until the node shuts down or is upgraded.
func (p *process) run(ctx context.Context) error {
	stopping := p.handleSignals(ctx)
	upgraded := p.node.Upgrades.Cancel()
	switch {
	case p.successor != nil:
		return p.retire(ctx, stopping)
	case upgraded && !stopping:
		return p.restart(ctx)
	}
	p.interrupted = p.node.ShutDown(p.reload)
	return p.reportStopped()
}

// handleSignals handles reload and upgrade signals while the node serves. It returns true when the
// node must shut down, or false when an upgrade has succeeded. Before returning, it cancels any
// upgrade that is still running.
func (p *process) handleSignals(ctx context.Context) (stopping bool) {
	var upgrades sync.WaitGroup
	defer upgrades.Wait()
	defer p.node.Upgrades.Cancel()
	for n := p.node; ; {
		select {
		case <-p.reload:
			_ = n.Reload() // Reload logs its errors
		case <-p.upgrade:
			upgrades.Go(func() { _, _ = n.Upgrades.Run(ctx, status.UpgradeKeepingClients, 0) }) // Run logs its errors
		case <-n.Upgrades.Done():
			return false
		case <-n.Stopping():
			return true
		case <-ctx.Done():
			return true
		}
	}
}

// reportStopped reports a graceful shutdown.
func (p *process) reportStopped() error {
	if p.isMain {
		return nil
	}
	return p.main.Stopped()
}

// startSuccessor checks the installed binary, starts it, and hands it the node's ports. It implements
// node.Options.Next. If the two versions cannot run side by side, it succeeds without starting the new
// one. p.successor then stays nil, and this process must drain first; see restart.
func (p *process) startSuccessor(ctx context.Context, n *node.Node, attempt *upgrade.Attempt) error {
	if err := handover.Available(); err != nil {
		return err
	}
	path, err := installedBinary()
	if err != nil {
		return err
	}
	checking, cancel := withStartTimeout(ctx)
	layout, err := checkBinary(checking, path, p.args)
	cancel()
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if err := attempt.Prepare(ctx, layout); err != nil {
		return err
	}
	ctx, cancel = withStartTimeout(ctx)
	defer cancel()
	if why := n.Upgrades.Layout().Conflict(layout); why != nil {
		p.log.Warn("the new version cannot run beside this one; logins wait until this one has drained", "why", why)
		return nil
	}
	if p.main == nil {
		if p.supervisor, p.main, err = handover.NewSupervisor(); err != nil {
			return err
		}
	}
	listening, err := n.CopySockets()
	if err != nil {
		return err
	}
	next, err := handover.Start(ctx, path, p.commandLine(), listening, p.main, attempt.AttachSockets()...)
	listening.Close()
	if err == nil {
		err = attempt.HandOver(ctx, next)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	p.successor = next
	return nil
}

func withStartTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, upgrade.StartTimeout, fmt.Errorf("it was not ready within %v", upgrade.StartTimeout))
}

func (p *process) commandLine() []string { return append([]string{os.Args[0], "serve"}, p.args...) }

// retire serves the remaining clients after a successor has taken over, and forwards signals to it.
// If stopping is true, it also tells the successor to shut down. In the main process, retire keeps
// forwarding afterwards, until the node's last serving process has exited. Any process also waits for
// the clients whose TLS it relays.
func (p *process) retire(ctx context.Context, stopping bool) error {
	send := p.node.Upgrades.SignalServing
	if p.isMain {
		p.main.Close()
		p.supervisor.Follow(p.successor.Process)
		send = p.supervisor.Signal
	} else {
		_ = p.main.Serving(p.successor.Process.Pid) // this fails only if the main process has ended
	}
	forward := func(s os.Signal) { _ = send(s) } // an error means that the node is exiting anyway
	if stopping {
		forward(syscall.SIGTERM)
	}
	stopForwarding := p.forwardSignals(ctx, p.node.Stopping(), forward)
	err := p.node.Upgrades.Retire(func() { forward(syscall.SIGHUP) })
	if !p.isMain {
		stopForwarding() // stop early, because the successor may exit long before the relayed clients disconnect
	}
	relay := p.node.Upgrades.Relay()
	p.node = nil
	p.successor = nil
	if p.isMain || relay.Clients() > 0 {
		memlimit.Release()
	}
	if !p.isMain {
		relay.Wait()
		return err
	}
	defer stopForwarding()
	defer reapOrphans()()
	listening, err := p.supervisor.Wait()
	relay.Wait()
	if listening == nil {
		return err
	}
	defer listening.Close()
	return p.exec(ctx, listening, func() bool { return true })
}

func (p *process) forwardSignals(ctx context.Context, drain <-chan struct{}, forward func(os.Signal)) (stop func()) {
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for terminate := ctx.Done(); ; {
			select {
			case s := <-p.reload:
				forward(s)
			case s := <-p.upgrade:
				forward(s)
			case <-drain:
				forward(syscall.SIGTERM)
			case <-terminate:
				terminate = nil
				forward(syscall.SIGTERM)
			case <-stopped:
				return
			}
		}
	})
	return func() {
		close(stopped)
		running.Wait()
	}
}

// exitWithMain blocks until the main process dies, and then exits this process without draining. The
// service manager is about to restart the node. If this process kept its connections, the two together
// could exceed max_connections.
func (p *process) exitWithMain() {
	p.main.Wait()
	os.Exit(1)
}

// restart upgrades a node whose old and new versions cannot run side by side. This process drains, and
// then the main process executes the installed binary, which inherits the listening sockets. If a
// shutdown is requested during the drain, the node stops instead.
func (p *process) restart(ctx context.Context) error {
	listening, err := p.node.CopySockets()
	if err != nil {
		p.node.Drain()
		return err
	}
	defer listening.Close()
	drain := func() (proceed bool) {
		p.node.Drain()
		select {
		case <-p.node.Stopping():
			return false
		default:
			return ctx.Err() == nil
		}
	}
	switch {
	case p.isMain:
		return p.exec(ctx, listening, drain)
	case drain():
		return p.main.Exec(listening)
	}
	return p.reportStopped()
}

// exec calls prepare, and replaces the main process by the installed binary. It returns nil if
// prepare returns false, or if a shutdown was requested.
func (p *process) exec(ctx context.Context, listening *sockets.Sockets, prepare func() bool) error {
	// Before the new binary has installed its handlers, these signals would end the process.
	if err := signals.Ignore(syscall.SIGHUP, upgradeSignal); err != nil {
		return err
	}
	terminated := signals.Await(syscall.SIGINT, syscall.SIGTERM)
	proceed := prepare()
	p.logQueue.close() // this can block, so do it before the last check for a signal
	if told, err := terminated(); err != nil || told || !proceed || ctx.Err() != nil {
		return err
	}
	path, err := installedBinary()
	if err != nil {
		return err
	}
	p.crashes.Leave()
	return listening.Exec(path, p.commandLine())
}
