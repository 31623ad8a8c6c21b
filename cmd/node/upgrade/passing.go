package upgrade

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/handover/passing"
	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
)

// passingTimeout is how long a batch of clients stays suspended while the new process does not respond. A client
// waits for at most two batches: the one in progress, and its own.
const passingTimeout = 400 * time.Millisecond

// Relay returns the relay of the TLS connections whose sessions have moved to newer processes. The caller must wait
// for the relay to end before the process exits. Relay may be called once Retire has returned.
func (c *Coordinator) Relay() *tlsrelay.Relay { return c.relay }

// relayProcesses returns the processes that relay clients of this one, in the order of their ids.
func (c *Coordinator) relayProcesses() (all []status.Process) {
	for p, clients := range c.relayedConns.Clients() {
		all = append(all, status.Process{PID: p.PID, Version: p.Version, Role: "relay", Clients: clients})
	}
	slices.SortFunc(all, func(a, b status.Process) int { return a.PID - b.PID })
	return all
}

// passClients passes clients to the new process until ctx ends. conn is nil if that process cannot
// receive any.
func (c *Coordinator) passClients(ctx context.Context, conn *net.UnixConn) {
	if conn == nil {
		return
	}
	passed, err := c.runSender(ctx, conn)
	if err != nil && !passing.Ended(err) {
		c.log.Warn("failed to pass clients to the new version; this process keeps serving them", "err", err)
	}
	c.log.Info("passed clients to the new version", "clients", passed, "relayed", c.relay.Clients())
}

func (c *Coordinator) runSender(ctx context.Context, conn *net.UnixConn) (passed int, err error) {
	if c.relay == nil { // one relay serves all successors
		if c.relay, err = tlsrelay.New(c.sessions.KeepAlive); err != nil {
			return 0, err
		}
	}
	relay := c.relay
	departures := c.sessions.BeginDepartures(passing.MaxBatch)
	defer departures.Close()
	limit, _ := c.host.Files()
	sender := passing.Sender[*session.Departure]{
		Conn: conn, Ready: departures.Ready(), Client: departingClient, ResponseTimeout: passingTimeout,
		Relay: relay, Self: tlsrelay.Process{PID: os.Getpid(), Version: c.status.Version},
		CanRelay: func() error {
			_, used := c.host.Files()
			return checkFilesForPassing(limit, used+2*relay.Clients())
		},
	}
	return sender.Run(ctx)
}

func departingClient(d *session.Departure) passing.Client {
	c := passing.Client{Decision: d, State: d.State, Socket: d.Socket}
	if d.TLS != nil {
		c.TLS = d.TLS.(*tls.Conn)
	}
	return c
}

// receiveClients serves the clients that the old process passes, until either process ends. conn is nil
// if that process cannot pass any.
func (c *Coordinator) receiveClients(conn *net.UnixConn) {
	if conn == nil {
		return
	}
	receiver := passing.Receiver{Conn: conn, Arrive: c.arrive, Relays: &c.relayedConns, Totals: &c.received, Panics: c.metrics.Sessions.Panics}
	if err := receiver.Run(c.untilClosing); err != nil {
		c.log.Warn("failed to receive clients from the previous version, which keeps serving them", "err", err)
	}
}

// arrive implements passing.Receiver.Arrive. proxy.max_client_connections does not apply, because the
// client is already connected to the node.
func (c *Coordinator) arrive(state []byte, socket net.Conn) (passing.Arrival, error) {
	// Package net has just applied its default keep-alive settings to the socket, which the old process shares.
	if tcp, ok := socket.(*net.TCPConn); ok && c.sessions.KeepAlive.Enable {
		_ = tcp.SetKeepAliveConfig(c.sessions.KeepAlive) // the next read reports a broken connection
	}
	if c.life.Phase().Leaving() {
		return nil, errors.New("the new process is shutting down, or has been replaced")
	}
	if err := checkFilesForPassing(c.host.Files()); err != nil {
		return nil, err
	}
	return c.sessions.Arrive(state, socket)
}

// checkFilesForPassing fails unless a process has the descriptors for a whole batch, with 2% of its limit to
// spare for further backends. A limit of 0 means unlimited.
func checkFilesForPassing(limit, used int) error {
	if limit > 0 && used+2*passing.MaxBatch+limit/50 > limit {
		return fmt.Errorf("too few file descriptors are free (the limit is %d)", limit)
	}
	return nil
}
