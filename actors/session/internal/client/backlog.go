package client

import (
	"crypto/tls"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/backlog"
	"sluice.internal/sluice.git/internal/netio/rawio"
)

// The server may finish a request while a part of the response is still buffered for the client (package
// backlog). The connection stays busy until the response is written, so drains, upgrades and timeouts see
// only a client that reads slowly. A pause does not wait for it (Conn.Served).

// maxNonblockingResponse is the size up to which a response is assumed to fit the socket's buffers. It
// applies to connections that have no nonblocking write, as with MARS or on systems other than Linux.
const maxNonblockingResponse = 64 << 10

// responseBacklog is the backlog of the current response.
type responseBacklog struct {
	*backlog.Queue
	createdAt time.Duration // the connection's age when the backlog was created
}

// Relay is Wire.Forward, but may return before a stalled client has the packets. The service must then
// call AwaitBacklog before EndRequest or an orderly Close. size is the length of the response so far,
// including these packets.
func (c *Conn) Relay(packets []byte, eom bool, size int, from backlog.Sender) error {
	w := &c.Wire
	if c.host.Unread == nil {
		return w.Forward(packets, eom)
	}
	packets, ok := w.outgoing(packets, eom)
	if !ok {
		return nil
	}
	if !w.Backlogged() {
		var err error
		if packets, err = w.trySend(packets, size); err != nil || len(packets) == 0 && w.withUnsent() == nil {
			return err
		}
	}
	b := w.backlog.Load()
	if b == nil {
		b = &responseBacklog{backlog.New((*backlogClient)(c), from, c.host.Unread), c.Age()}
		w.backlog.Store(b)
	}
	return b.Send(packets)
}

// trySend writes packets without blocking, and returns the rest. Over TLS, the rest is already encrypted, and
// stays in the socket of withUnsent until the next write, which may be empty. With MARS, a closed window counts
// as a full socket. size is as in Relay.
func (w *Wire) trySend(packets []byte, size int) (rest []byte, err error) {
	if w.stream.CanTrySend() {
		return w.stream.TrySend(packets)
	}
	if below := w.belowTLS(); below != nil {
		return nil, below.WithoutBlocking(func() error { return w.stream.Send(packets) })
	}
	if size > maxNonblockingResponse {
		return packets, nil
	}
	defer w.endWrite(w.beginWrite()) // timeouts must apply if the socket is full after all
	if lane := w.profile.Lane(); lane != nil {
		return lane.TrySend(packets)
	}
	return nil, w.stream.Send(packets)
}

// belowTLS returns the socket of a client with TLS and without MARS, if it allows nonblocking writes.
func (w *Wire) belowTLS() *rawio.Conn {
	if secure, ok := w.stream.Attached().(*tls.Conn); ok {
		return rawio.Below(secure)
	}
	return nil
}

// withUnsent returns the socket in which trySend has left bytes, or nil.
func (w *Wire) withUnsent() *rawio.Conn {
	if below := w.belowTLS(); below != nil && below.Unsent() {
		return below
	}
	return nil
}

// lacksMemory reports whether the response would be buffered if the budget allowed it.
func (w *Wire) lacksMemory() bool {
	b := w.backlog.Load()
	return b != nil && b.LacksMemory()
}

// Backlogged reports whether the client has yet to accept packets that were passed to Relay.
func (w *Wire) Backlogged() bool {
	b := w.backlog.Load()
	return b != nil && b.Pending()
}

// AwaitBacklog waits until the client has accepted the packets that were passed to Relay.
func (w *Wire) AwaitBacklog() error {
	if b := w.backlog.Load(); b != nil {
		return b.Wait()
	}
	return nil
}

// endBacklog forgets the backlog of a finished response. The caller must hold mu.
func (c *Conn) endBacklog(now time.Duration) {
	if c.Wire.backlog.Load() == nil {
		return
	}
	if c.transactionBeganInBacklog(now) {
		c.tran.restart(now)
	}
	c.Wire.backlog.Store(nil)
}

// transactionBeganInBacklog reports whether the open transaction was begun by a request whose response is
// still being written. The transaction's timeout starts after that response, whether or not the response is buffered.
func (c *Conn) transactionBeganInBacklog(now time.Duration) bool {
	b := c.Wire.backlog.Load()
	return b != nil && c.tran.open() && now-c.tran.duration(now) >= b.createdAt
}

// backlogClient adapts a Conn to backlog.Client.
type backlogClient Conn

// Write implements backlog.Client.
func (b *backlogClient) Write(packets []byte) error { return b.Wire.write(packets) }

// Go implements backlog.Client.
func (b *backlogClient) Go(f func()) { (*Conn)(b).Go(f) }
