package backend

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/actors/backend/internal/census"
)

// A server has a connection until it has seen the end of it, not until this
// side has closed its socket. Packets may vanish on the way, and a server that
// hangs closes nothing. So a connection is ended by a FIN, and its slot is free
// when the server's own FIN or RST has come, or when the server must have given
// the connection up by itself.

const (
	// closeLinger is how long the end of a connection is waited for before it
	// counts as unanswered. Most ends are answered within a round trip.
	closeLinger = time.Second
	// maxDiscarded bounds what is read of a response that nobody wants, in
	// bytes. A server that goes on sending is there to get an RST.
	maxDiscarded = 1 << 20
	// MaxUnanswered is how long a server that is reachable may take to close a
	// connection: it may be rolling back, or hang.
	MaxUnanswered = 5 * time.Minute
)

// Ending is a connection that is closed here and may still be open at the
// server.
type Ending struct {
	tcp       *net.TCPConn
	since     time.Time
	discarded int64
	given     chan struct{} // closed by GiveUp
	// unreachable means that the network reported an error.
	unreachable bool
	// keepAlive is how long a server keeps a connection whose peer it cannot reach
	// any more.
	keepAlive time.Duration
	entry     *census.Entry // set once the close counts as unanswered
	released  sync.Once
}

// end sends the FIN, without waiting for anything.
func end(tcp *net.TCPConn, keepAlive time.Duration) *Ending {
	e := &Ending{tcp: tcp, since: time.Now(), keepAlive: keepAlive, given: make(chan struct{})}
	_ = tcp.CloseWrite() // an error shows at the first read too
	return e
}

// closer ends a connection, once, whoever asks for it first.
type closer struct {
	tcp        *net.TCPConn
	keepAlive  time.Duration
	unanswered func(*Ending) // nil: nobody waits for ends that take long
	watchdog   *watchdog     // nil: there is none
	entry      *census.Entry // held until the server cannot have the connection

	once   sync.Once
	ending *Ending   // nil if the socket was reset
	waited sync.Once // for the server
	// stays is for whoever has closed the connection: the server may have it still,
	// which unanswered knows.
	stays bool
}

func (t *Target) closer(tcp *net.TCPConn, entry *census.Entry) *closer {
	entry.Hold()
	return &closer{tcp: tcp, entry: entry, keepAlive: t.ServerKeepAlive, unanswered: t.Unanswered}
}

// close ends the connection and waits for the server, for closeLinger at most.
// Whoever calls it while another does waits as long.
func (c *closer) close() {
	c.watchdog.stop()
	c.once.Do(func() { c.ending = end(c.tcp, c.keepAlive) })
	c.waited.Do(c.wait)
}

func (c *closer) wait() {
	e := c.ending
	switch {
	case e == nil:
	case e.wait(closeLinger):
		c.entry.Answered(time.Now())
	case c.unanswered != nil && c.keepAlive > 0:
		c.stays, e.entry = true, c.entry
		c.entry.Unanswered(time.Now())
		c.unanswered(e)
		return
	default:
		reset(e.tcp)
	}
	c.entry.Release()
}

// abort gives whoever uses the socket an error, at once.
func (c *closer) abort() {
	c.watchdog.stop()
	c.once.Do(func() {
		if c.unanswered != nil && c.keepAlive > 0 {
			c.ending = interrupt(c.tcp, c.keepAlive)
			return
		}
		reset(c.tcp)
	})
}

func reset(tcp *net.TCPConn) {
	_ = tcp.SetLinger(0)
	_ = tcp.Close()
}

// GiveUp makes Wait return. The system goes on telling the server of the end,
// and a node's guard sees whether it has answered.
func (e *Ending) GiveUp() {
	close(e.given)
	_ = e.tcp.Close()
	e.released.Do(e.entry.Release)
}

// interrupt takes a socket from those who read or write it, who get an error at
// once, and ends it. It returns nil where the system gives no second handle of
// the socket, which is reset then.
func interrupt(tcp *net.TCPConn, keepAlive time.Duration) *Ending {
	own, err := handle(tcp)
	if err != nil {
		reset(tcp)
		return nil
	}
	_ = tcp.Close() // own keeps the connection
	return end(own, keepAlive)
}

// handle returns a second handle of a socket. TCPConn.File would make one too, but
// the socket blocks for a moment when that is used, and a reader who comes just then
// sleeps until the server speaks.
func handle(tcp *net.TCPConn) (*net.TCPConn, error) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil, err
	}
	var second int
	failed := raw.Control(func(fd uintptr) { second, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(failed, err); err != nil {
		return nil, err
	}
	return connOf(second)
}

// connOf returns the connection of a socket that does not block, and closes fd.
func connOf(fd int) (*net.TCPConn, error) {
	f := os.NewFile(uintptr(fd), "")
	defer f.Close()
	c, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	return c.(*net.TCPConn), nil
}

// wait reads until the server has closed the connection, for at most d. It
// returns false if that was not seen; the socket is still open here then.
func (e *Ending) wait(d time.Duration) bool {
	if e.unreachable {
		t := time.NewTimer(d)
		defer t.Stop()
		select {
		case <-t.C:
		case <-e.given:
		}
		return false
	}
	_ = e.tcp.SetReadDeadline(time.Now().Add(d))
	n, err := io.CopyN(io.Discard, e.tcp, maxDiscarded-e.discarded)
	for e.discarded += n; err == nil && !ended(e.tcp); {
		n, err = io.CopyN(io.Discard, e.tcp, maxDiscarded) // the FIN is on its way, or lost
	}
	switch silent := errors.Is(err, os.ErrDeadlineExceeded); {
	case err == nil, silent && n > 0 && ended(e.tcp):
		// It is sending, and can be reached: each further packet gets an RST.
		reset(e.tcp)
	case silent:
		return false
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, net.ErrClosed):
		_ = e.tcp.Close()
	default: // the network's word, not the server's
		e.unreachable = true
		return e.wait(d)
	}
	return true
}

// Wait returns when the server cannot have the connection any more: it has
// closed it, or its keep-alive has, or it has taken MaxUnanswered to do so. It
// is called once, by one goroutine.
func (e *Ending) Wait() {
	defer e.released.Do(e.entry.Release)
	answered := e.wait(max(time.Until(e.since.Add(e.keepAlive)), 0))
	// Where the server's system has acknowledged the FIN, its keep-alive finds a
	// peer, and the server itself has yet to close.
	for !answered && !e.unreachable && acknowledged(e.tcp) && !e.vanished() && time.Since(e.since) < MaxUnanswered {
		answered = e.wait(closeLinger)
	}
	if answered {
		e.entry.Answered(time.Now())
	} else {
		reset(e.tcp)
	}
}

// vanished reports whether the server has ignored probes for as long as its own keep-alive takes.
func (e *Ending) vanished() bool {
	s, _ := silenceOf(e.tcp)
	return s.unanswered && s.length >= e.keepAlive
}
