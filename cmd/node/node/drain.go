package node

import (
	"time"

	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// drainPoll is how often a draining node checks for remaining clients.
	drainPoll = 50 * time.Millisecond
	// newClientGrace is the grace period for clients that have just connected, and are about to log in or
	// send their first request.
	newClientGrace = time.Second
	// reasonDraining is the reason that a draining node gives for not being ready.
	reasonDraining = "draining"
)

// Stop asks the node's owner to drain it, by signaling the channel that Stopping returns.
func (n *Node) Stop() { sleep.Wake(n.stop) }

// Stopping receives a value when an operator requests a drain.
func (n *Node) Stopping() <-chan struct{} { return n.stop }

// Drain shuts the node down gracefully. The node first reports that it is not ready, for
// shutdown_delay. It then rejects new clients and disconnects idle ones. The rest continue until
// they are idle outside a transaction or shutdown_timeout expires. Drain returns the number of
// clients that were still busy.
func (n *Node) Drain() (interrupted int) {
	n.announceDrain(time.Sleep)
	return n.finishDrain()
}

// announceDrain makes the health check fail, and waits for shutdown_delay.
func (n *Node) announceDrain(sleep func(time.Duration)) {
	n.life.Enter(lifecycle.Stopping) // the health check fails from now on
	n.Upgrades.AnnounceStop()
	if delay := n.config().ShutdownDelay; delay > 0 {
		n.log.Info("readiness check now fails; client port closes after shutdown_delay", "in", delay)
		sleep(delay)
	}
}

// hasClients reports whether this process has clients, or another process of the node is still running. The HTTP
// ports and their console thus stay open until all processes have drained.
func (n *Node) hasClients() bool { return n.sessions.Connections() > 0 || n.fleet.Overlapping() }

func (n *Node) finishDrain() (interrupted int) {
	return n.drain(lifecycle.FullDrainTimes(n.config().ShutdownTimeout), n.hasClients, func() bool { return false })
}

// drain closes the client port, waits while busy returns true or slots are lent, and closes the node.
// It stops waiting when abort returns true.
func (n *Node) drain(times lifecycle.DrainTimes, busy, abort func() bool) (interrupted int) {
	n.log.Info("draining", "timeout", times.Busy, "clients", n.sessions.Connections())
	n.life.Drain()
	n.port.close()
	n.fleet.RecallLoans()
	deadline := time.Now().Add(times.Busy)
	n.sessions.DrainBy(time.Now().Add(times.Idle))
	for n.sessions.Connections() > 0 && time.Since(time.Unix(0, n.port.lastArrival.Load())) < newClientGrace && !abort() {
		time.Sleep(drainPoll)
	}
	for (busy() || n.fleet.HasLentSlots()) && time.Now().Before(deadline) && !abort() {
		n.sessions.Drain()
		time.Sleep(drainPoll)
	}
	if interrupted = n.sessions.Connections(); interrupted > 0 && !abort() {
		n.log.Warn("shutdown_timeout reached; disconnecting remaining clients", "clients", interrupted)
	}
	if n.fleet.HasLentSlots() && !abort() {
		n.log.Warn("shutdown_timeout reached; other nodes still use slots of this node, and may disconnect clients")
	}
	n.Close()
	n.log.Info("stopped")
	return interrupted
}
