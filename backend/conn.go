package backend

import (
	"errors"
	"net"
	"syscall"
	"time"

	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Conn is a logged-in connection to a server. It has one user at a time: the
// session that leases it, or the goroutine that cleans it.
type Conn struct {
	Net     net.Conn // the TCP connection, or TLS over it
	tcp     socket   // nil in tests over pipes
	raw     syscall.RawConn
	closer  *closer
	onClose closeHook
	Answer  *Answer
	Key     Key
	Version tds.Version // determines the layout of tokens
	SPID    uint16      // the server's session ID (@@SPID)
	Place   PlaceID     // where the connection leads
	Born    time.Time
	// IdleSince is when the last lease ended, and CheckedAt is when the server
	// last responded. The governor owns both.
	IdleSince, CheckedAt time.Time
	// Session is owned by the session that leases the connection, and otherwise
	// by the governor.
	Session Session
	// ProcessID is the process ID that the connection logged in with, which HOST_ID() returns.
	ProcessID uint32
	// Dead means that Watch has reported a disconnect. The governor owns it.
	Dead bool
	// Kept means that the server session has state that no reset clears. Clean then fails, and no
	// other client may use the connection. Kept is never unset. The session that leases the connection
	// owns this field, and otherwise the governor does.
	Kept bool
	// Keys means that a client may have set session context keys or IDENTITY_INSERT,
	// which a few servers keep at a reset. Clean checks for that. Only the owner of
	// the Session field may access it.
	Keys bool
	// resetProven means that a test has shown that the server's reset clears all
	// session state without a cleanup batch.
	resetProven bool
	// Surveyor, if set, is consulted by the next Clean. Only the owner of the Session field may access it.
	Surveyor Surveyor
	// Failures tracks consecutive errors. It is owned by the session that leases the connection.
	Failures Failures
	// ResetCheck says whether the server's reset clears session state. It is set at login and never
	// changes.
	ResetCheck ResetCheck
	// loginState has the results of loginStateQuery after the login; "" if resets are not verified.
	loginState string

	expires, retireAt time.Time // zero unless the connection's credential expires

	origin           origin
	bucket           string
	probeTransaction uint64 // descriptor of the transaction that the last probe query began
	cleanTimeout     time.Duration
	behaviorCache    *Learnt        // cache of detected server behavior, shared with the Target
	forcing          *forcingRecord // may be nil
	poller           *idle.Poller   // watches for a disconnect by the server; may be nil
	ticket           idle.Ticket
	timings          *roundtrip.Timings // round-trip times for sluice verify; nil unless Try has been called
}

// Bucket is the id of the bucket the connection belongs to.
func (c *Conn) Bucket() string { return c.bucket }

// SingleClient reports whether the connection must be closed instead of passing to another client.
func (c *Conn) SingleClient() bool { return c.ResetCheck.Failure != "" }

// Close closes the connection gracefully: it sends a FIN and waits up to a
// second for the server to close its side. If the server does not,
// Target.Unanswered is called before Close returns.
func (c *Conn) Close() {
	c.beginClose()
	if c.tcp == nil {
		_ = c.Net.Close()
		return
	}
	c.getCloser().close()
}

// Abort interrupts any use of the socket immediately, without a TLS
// close_notify and without waiting. It is safe to call from any goroutine. A
// later Close waits for the server.
func (c *Conn) Abort() {
	c.beginClose()
	if c.tcp == nil {
		_ = c.Net.Close()
		return
	}
	c.getCloser().abort()
}

func (c *Conn) getCloser() *closer {
	if c.closer == nil {
		return &closer{tcp: c.tcp}
	}
	return c.closer
}

// Watch arranges for the callback to run once, on another goroutine, if the server
// disconnects or stops responding before the connection is closed locally. Watch
// must be called before the connection is shared. The callback must not block.
func (c *Conn) Watch(p *idle.Poller, died func()) {
	if c.tcp == nil {
		return
	}
	if record, report := c.forcing, died; record != nil {
		died = func() {
			record.expire() // the server may be restarting
			report()
		}
	}
	if s, ok := c.tcp.(simulatedSocket); ok {
		s.OnHangUp(died)
	} else if t, ok := p.Add(c.tcp, idle.HungUp, idle.Func(died)); ok {
		c.poller, c.ticket = p, t
	}
	c.getCloser().watchdog.wrap(func(abort func()) {
		c.beginClose()
		abort()
		died()
	})
}

// beginClose is the first step of every way to end the connection. It ends Watch, and runs the callback
// of OnClose.
func (c *Conn) beginClose() {
	if s, ok := c.tcp.(simulatedSocket); ok {
		s.OnHangUp(nil)
	}
	c.poller.Remove(c.ticket)
	c.onClose.run()
}

// ErrUnsynced means that a connection's reader and the server disagree on where
// a response ends; it can only be closed.
var ErrUnsynced = errors.New("backend: protocol stream out of sync with the server")
