package backend

import (
	"errors"
	"net"
	"syscall"
	"time"

	"sluice.internal/sluice.git/actors/idle"
	"sluice.internal/sluice.git/tds"
)

// Conn is a connection to a server, logged in. It has one user at a time: the
// session that leases it, or the goroutine that cleans it.
type Conn struct {
	Net     net.Conn     // what to read and write: TCP, or TLS over it
	tcp     *net.TCPConn // nil in tests over pipes
	raw     syscall.RawConn
	closer  *closer
	Answer  *Answer
	Key     Key
	Version tds.Version // layout of tokens
	SPID    uint16      // the server's session id
	Born    time.Time
	// IdleSince and CheckedAt belong to the governor: since when nobody has
	// leased the connection, and when its server last answered.
	IdleSince, CheckedAt time.Time
	// Session belongs to whoever has the connection: the session that leases it,
	// else the governor.
	Session Session
	// Kept means that something was set in the server's session that no reset takes
	// back: nobody else may have the connection (Clean). It is never unset, and
	// belongs to the same as Session.
	Kept bool
	// Keys means that a client may have set keys of the session context or IDENTITY_INSERT,
	// which few servers keep at a reset: Clean finds out. It belongs to the same as Session.
	Keys bool
	// Failures belong to the session that leases the connection.
	Failures Failures
	// ResetCheck is what was known of the server's reset at login. It does not change.
	ResetCheck ResetCheck

	origin       origin
	bucket       string
	began        uint64 // the transaction that the last probe query began
	cleanTimeout time.Duration
	learnt       *Learnt      // of its target
	poller       *idle.Poller // that waits for the server to hang up; nil: none does
	ticket       idle.Ticket
}

// Bucket is the id of the bucket the connection belongs to.
func (c *Conn) Bucket() string { return c.bucket }

// SingleClient reports whether the connection must be closed instead of passing to another client.
func (c *Conn) SingleClient() bool { return c.ResetCheck.Failure != "" }

// Close ends the connection in order: it says goodbye, waits up to a second
// for the server to hang up, and returns. Where the server has not, the target's
// Unanswered has been told.
func (c *Conn) Close() {
	c.forget()
	if c.tcp == nil {
		_ = c.Net.Close()
		return
	}
	c.closing().close()
}

// Abort takes the socket at once from whoever uses it, and waits for nobody:
// TLS says no goodbye. It may be called by any goroutine. Close then waits for
// the server.
func (c *Conn) Abort() {
	c.forget()
	if c.tcp == nil {
		_ = c.Net.Close()
		return
	}
	c.closing().abort()
}

func (c *Conn) closing() *closer {
	if c.closer == nil {
		return &closer{tcp: c.tcp}
	}
	return c.closer
}

// Watch has died called once, on another goroutine, if the server hangs up or stops responding
// before the connection is closed here. It must be called before the
// connection is shared, and died must not block.
func (c *Conn) Watch(p *idle.Poller, died func()) {
	if c.tcp == nil {
		return
	}
	if t, ok := p.Add(c.tcp, idle.HungUp, idle.Func(died)); ok {
		c.poller, c.ticket = p, t
	}
	c.closing().watchdog.wrap(func(abort func()) {
		c.forget()
		abort()
		died()
	})
}

func (c *Conn) forget() { c.poller.Remove(c.ticket) }

// ErrUnsynced means that a connection's reader and the server disagree on where
// a response ends; it can only be closed.
var ErrUnsynced = errors.New("backend: protocol stream out of sync with the server")
