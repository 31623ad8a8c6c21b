package sandbox

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime/debug"
	"time"

	"sluice.internal/sluice.git/tds"
)

// conn is one TCP connection, from accept to close.
type conn struct {
	srv    *Server
	raw    net.Conn // the underlying TCP connection
	faults []Fault
	record *connRecord

	stream net.Conn // the connection that carries the packets: TCP or TLS
	// encrypted means that the whole session uses TLS.
	encrypted bool
	mars      bool // all traffic after the login uses SMP frames

	tlsState *tls.ConnectionState // nil if not even the login is encrypted
}

// fault returns the injected fault of kind k, if one applies to this connection.
func (c *conn) fault(k FaultKind) (Fault, bool) { return c.srv.faults.find(c.faults, k) }

// abort closes the connection even if it is in use. It updates the counts first: otherwise a client
// that saw the close and reconnected immediately would be counted twice.
func (c *conn) abort() {
	c.srv.counter.closed(c.record)
	_ = c.raw.Close()
}

// reset closes the connection with RST instead of FIN.
func (c *conn) reset() {
	if t, ok := c.raw.(interface{ SetLinger(sec int) error }); ok {
		_ = t.SetLinger(0)
	}
	c.abort()
}

func (c *conn) serve() {
	defer func() {
		c.abort()
		c.srv.counter.closed(c.record)
		c.srv.mu.Lock()
		delete(c.srv.conns, c)
		c.srv.mu.Unlock()
	}()
	defer c.recoverPanic()
	if _, ok := c.fault(RefuseConnect); ok {
		c.reset()
		return
	}
	_ = c.raw.SetDeadline(time.Now().Add(c.srv.opts.LoginTimeout))
	login, r, err := c.handshake()
	if err != nil {
		c.logEnd("handshake", err)
		return
	}
	ses, err := c.login(login, r)
	if err != nil {
		c.logEnd("login", err)
		return
	}
	defer ses.close()
	_ = c.raw.SetDeadline(time.Time{})
	if ses.streams != nil {
		c.logEnd("session", ses.runStreams())
		return
	}
	c.logEnd("session", ses.run())
}

// recoverPanic ends a connection that panicked, as an access violation does in SQL
// Server, while all others go on.
func (c *conn) recoverPanic() {
	if p := recover(); p != nil {
		c.srv.log.Error("panic", "client", c.raw.RemoteAddr(), "panic", p, "stack", string(debug.Stack()))
	}
}

// logEnd logs why a connection ends, unless it ended normally.
func (c *conn) logEnd(where string, err error) {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, errNoSession) {
		return
	}
	c.srv.log.Info("connection ended", "in", where, "client", c.raw.RemoteAddr(), "err", err)
}

// wait sleeps for d or until the server is closed.
func (c *conn) wait(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-c.srv.ctx.Done():
		return context.Cause(c.srv.ctx)
	}
}

// send writes one reply message outside a session.
func (c *conn) send(spid int, payload []byte) error {
	_, err := c.stream.Write(tds.AppendMessage(nil, tds.PacketReply, 0, uint16(spid), tds.DefaultPacketSize, payload))
	return err
}
