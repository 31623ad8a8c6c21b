package rig

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/netio/accept"
	"sluice.internal/sluice.git/sandbox"
)

// Relay is a link between a node and Redis that can add latency. As in a network, data in flight
// still arrives after one end closes, so a command may run after its node has timed out.
type Relay struct {
	Link sandbox.Link
	ln   net.Listener
	to   atomic.Pointer[string]
	ctx  context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup
}

const (
	relayDialTimeout = time.Second
	relayChunk       = 16 << 10 // bytes
	relayChunks      = 64       // chunks in flight, per connection and direction
)

// startRelay listens at a free port of host. Close must be called.
func startRelay(host, to string) (*Relay, error) {
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, err
	}
	r := &Relay{ln: ln}
	r.Lead(to)
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.wg.Go(r.accept)
	return r, nil
}

// Address is where the relay listens.
func (r *Relay) Address() string { return r.ln.Addr().String() }

// Lead sends new connections to another server. Existing connections stay.
func (r *Relay) Lead(to string) { r.to.Store(&to) }

// Close ends the relay and all its connections.
func (r *Relay) Close() error {
	r.stop()
	err := r.ln.Close()
	r.wg.Wait()
	return err
}

func (r *Relay) accept() {
	for {
		c, ok := accept.Next(r.ctx, r.ln, nil)
		if !ok {
			return // the listener is closed
		}
		r.wg.Go(func() { r.relayConn(c.(*net.TCPConn)) })
	}
}

// relayConn relays between one client and the server until both directions are closed.
func (r *Relay) relayConn(near *net.TCPConn) {
	defer near.Close() //nolint:errcheck // both directions are closed
	if !Sleep(r.ctx, r.Link.Late(0)) {
		return
	}
	d := net.Dialer{Timeout: relayDialTimeout}
	c, err := d.DialContext(r.ctx, "tcp", *r.to.Load())
	if err != nil {
		_ = near.SetLinger(0) // reset: the server cannot be reached
		return
	}
	far := c.(*net.TCPConn)
	defer far.Close() //nolint:errcheck // both directions are closed
	unhook := context.AfterFunc(r.ctx, func() { _, _ = near.Close(), far.Close() })
	defer unhook()
	var ways sync.WaitGroup
	ways.Go(func() { r.forward(near, far) })
	ways.Go(func() { r.forward(far, near) })
	ways.Wait()
}

// delayedChunk is the data of one read, with its delivery time.
type delayedChunk struct {
	data []byte
	due  time.Time
}

// forward forwards one direction with a delay, and then forwards the close.
func (r *Relay) forward(from, to *net.TCPConn) {
	inFlight := make(chan delayedChunk, relayChunks)
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(inFlight)
		var last time.Time
		for {
			buf := make([]byte, relayChunk)
			n, err := from.Read(buf)
			due := time.Now().Add(r.Link.Late(n))
			if due.Before(last) {
				due = last // preserve the order
			}
			last = due
			select {
			case inFlight <- delayedChunk{buf[:n], due}:
			case <-r.ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	})
	for p := range inFlight {
		Sleep(r.ctx, time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			// The receiver is gone: close the sender's connection and discard the rest.
			_ = from.Close()
		}
	}
	_ = to.CloseWrite() // the peer may have disconnected already
	reading.Wait()
}
