package backend

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/backend/census"
	"sluice.internal/sluice.git/backend/revocable"
	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/netio/neterr"
)

// A server counts a connection until it has seen the close, not until the
// local socket is closed. Packets may be lost, and a hung server closes
// nothing. So a connection is closed with a FIN, and its slot is free when the
// server's FIN or RST arrives, or when the server must have dropped the
// connection itself.

const (
	// closeLinger is how long a close waits for the server before it counts as
	// unanswered. Most closes are answered within a round trip.
	closeLinger = time.Second
	// maxDiscarded limits the bytes read from an unwanted response. A server
	// that keeps sending is reachable, so an RST will reach it.
	maxDiscarded = 1 << 20
	// MaxUnanswered is how long a reachable server may take to close a
	// connection. It may be rolling back, or hung.
	MaxUnanswered = 5 * time.Minute
)

// Ending is a connection that is closed locally and may still be open at the
// server.
type Ending struct {
	tcp       socket
	since     time.Time
	discarded int64
	gaveUp    chan struct{} // closed by GiveUp
	// unreachable means that the network reported an error.
	unreachable bool
	// serverClosed means that the server's FIN or RST was seen before the close began.
	serverClosed bool
	// systemLimit is how long the operating system waits for the server's FIN. The expired flag is set
	// if a read fails after that time. Such an error may be the system's own timeout, so it does not
	// prove that the server has closed the connection.
	systemLimit time.Duration
	expired     bool
	// keepAlive is the server's TCP keep-alive timeout.
	keepAlive   time.Duration
	entry       *census.Entry // the connection's census entry; set if the server did not close in time
	releaseOnce sync.Once
	giveUpOnce  sync.Once
}

// sendFIN sends the FIN, without waiting for anything.
func sendFIN(tcp socket, keepAlive time.Duration) *Ending {
	e := &Ending{tcp: tcp, since: time.Now(), keepAlive: keepAlive, systemLimit: halfCloseLimit, gaveUp: make(chan struct{})}
	_ = tcp.CloseWrite() // any error also surfaces at the first read
	return e
}

// closer closes a connection exactly once, for any number of callers.
type closer struct {
	tcp        socket
	lent       net.Conn // the wrapper around tcp that sessions use
	keepAlive  time.Duration
	unanswered func(*Ending) // Target.Unanswered; if nil, slow closes are not awaited
	watchdog   *watchdog     // may be nil
	entry      *census.Entry // released once the connection can no longer be open at the server

	aborted  atomic.Bool
	once     sync.Once
	ending   *Ending   // nil if the socket was reset
	waitOnce sync.Once // ensures a single wait for the server's close
	// mayBeOpen means that the server may still have the connection, and that the
	// unanswered callback was called. It is valid once close has returned.
	mayBeOpen bool
}

func (t *Target) closer(tcp socket, entry *census.Entry) *closer {
	entry.Hold()
	return &closer{tcp: tcp, lent: lend(tcp), entry: entry, keepAlive: t.ServerKeepAlive, unanswered: t.Unanswered}
}

// close closes the connection and waits up to closeLinger for the server.
// Concurrent callers wait too.
func (c *closer) close() {
	c.watchdog.stop()
	c.once.Do(func() { c.ending = c.begin(c.tcp) })
	c.waitOnce.Do(c.wait)
}

// begin starts closing tcp, which is c.tcp or its duplicate.
func (c *closer) begin(tcp socket) *Ending {
	e := sendFIN(tcp, c.keepAlive)
	if lent, ok := c.lent.(*revocable.Conn); ok {
		e.serverClosed = lent.PeerClosed()
	}
	return e
}

func (c *closer) wait() {
	e := c.ending
	switch {
	case e == nil:
	case e.wait(closeLinger):
		c.entry.Answered(time.Now())
	case c.unanswered != nil && c.keepAlive > 0:
		c.mayBeOpen, e.entry = true, c.entry
		c.entry.Unanswered(time.Now())
		c.unanswered(e)
		return
	default:
		resetSocket(e.tcp)
	}
	c.entry.Release()
}

// abort makes all reads and writes on the socket fail immediately.
func (c *closer) abort() {
	c.watchdog.stop()
	c.aborted.Store(true)
	c.once.Do(func() {
		if c.unanswered != nil && c.keepAlive > 0 {
			c.ending = c.interrupt()
			return
		}
		resetSocket(c.tcp)
	})
}

func resetSocket(tcp socket) {
	_ = tcp.SetLinger(0)
	_ = tcp.Close()
}

// GiveUp stops waiting for the server. It closes the socket, releases the census entry and makes
// Wait return. The operating system keeps retransmitting the FIN, and the node's watchdog process
// sees whether the server answers.
func (e *Ending) GiveUp() {
	e.giveUpOnce.Do(func() { close(e.gaveUp) })
	_ = e.tcp.Close()
	e.releaseOnce.Do(e.entry.Release)
}

// ResetIfObsolete is like GiveUp, but only for a connection on which no login was sent, and whose server is at none of
// the given addresses. It resets the connection, so that the server's operating system drops it.
func (e *Ending) ResetIfObsolete(addresses []string) {
	if e.entry.Obsolete(addresses) {
		_ = e.tcp.SetLinger(0)
		e.GiveUp()
	}
}

func (e *Ending) isGivenUp() bool {
	select {
	case <-e.gaveUp:
		return true
	default:
		return false
	}
}

// interrupt makes pending reads and writes fail immediately, and starts closing
// the connection. If the socket cannot be kept open until the server closes it,
// it is reset and interrupt returns nil.
func (c *closer) interrupt() *Ending {
	own, err := takeBack(c.tcp, c.lent)
	if err != nil {
		resetSocket(c.tcp)
		return nil
	}
	return c.begin(own)
}

// wait reads for at most d, until the server closes the connection. It returns
// false if that did not happen, and the local socket is then still open.
func (e *Ending) wait(d time.Duration) bool {
	if e.unreachable {
		t := time.NewTimer(d)
		defer t.Stop()
		select {
		case <-t.C:
		case <-e.gaveUp:
		}
		return false
	}
	_ = e.tcp.SetReadDeadline(time.Now().Add(d))
	n, err := io.CopyN(io.Discard, e.tcp, maxDiscarded-e.discarded)
	for e.discarded += n; err == nil && !peerReceivedFIN(e.tcp); {
		n, err = io.CopyN(io.Discard, e.tcp, maxDiscarded) // keep reading: our FIN is in transit or lost
	}
	switch silent := errors.Is(err, os.ErrDeadlineExceeded); {
	case err == nil, silent && n > 0 && peerReceivedFIN(e.tcp):
		// The server is reachable and still sending. After the reset, each further
		// packet gets an RST, so the server will notice.
		resetSocket(e.tcp)
	case silent:
		return false
	case errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed):
		_ = e.tcp.Close()
	case time.Since(e.since) >= e.systemLimit:
		e.unreachable, e.expired = true, true
		return e.wait(d)
	case e.closedByServer(err):
		_ = e.tcp.Close()
	default: // the error comes from the network, not from the server
		e.unreachable = true
		return e.wait(d)
	}
	return true
}

// closedByServer reports whether a read error proves that the server has dropped the
// connection. Windows can report a reset as WSAECONNABORTED, but uses that for local
// aborts too, so that error counts only if the server's FIN or RST was seen earlier.
func (e *Ending) closedByServer(err error) bool { return e.serverClosed || neterr.IsReset(err) }

// Wait blocks until the server closes the connection, the server's keep-alive expires, or
// MaxUnanswered passes. The connection then counts as gone, and Wait releases its census entry.
// Wait must be called only once.
func (e *Ending) Wait() {
	defer e.releaseOnce.Do(e.entry.Release)
	answered := e.wait(max(time.Until(e.since.Add(e.keepAlive)), 0))
	// If the server's kernel has acknowledged the FIN, its keep-alive will not
	// expire, so the server process must close the connection.
	for !answered && !e.unreachable && acknowledged(e.tcp) && !e.serverVanished() && time.Since(e.since) < MaxUnanswered {
		answered = e.wait(closeLinger)
	}
	if e.expired {
		e.wait(time.Until(e.since.Add(MaxUnanswered)))
	}
	if answered && !e.isGivenUp() {
		e.entry.Answered(time.Now())
	} else {
		resetSocket(e.tcp)
	}
}

// serverVanished reports whether the server has ignored probes for the length of
// its own keep-alive timeout.
func (e *Ending) serverVanished() bool {
	s, _ := liveness.Of(e.tcp)
	return unanswered(s) && s.Length >= e.keepAlive
}
