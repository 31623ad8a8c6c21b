package client

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
)

// Timeouts limit how long a client may take. 0 means no timeout.
type Timeouts struct {
	IdleTransaction time.Duration // with a transaction open, until the next request
	ClientIdle      time.Duration // without one, until the next request
	Query           time.Duration // that the server works on a request
	Transaction     time.Duration // from the beginning of a transaction to its end
	Session         time.Duration // from the connect on; the session ends outside a transaction
}

// elapsed is how long a client has been in each state. What does not apply is 0.
type elapsed struct {
	idle        time.Duration
	running     time.Duration // since the server has had the whole request
	transaction time.Duration // in which something has run
	age         time.Duration
	stalled     time.Duration // since the last data of an unfinished request
}

// exceeded returns the timeout that has expired, and by how much; 0 if none has. Timeouts that
// cost a transaction come first, because only one timeout acts on a client.
func (t *Timeouts) exceeded(e elapsed) (cause refusal.Cause, by time.Duration) {
	over := func(took, limit time.Duration) bool {
		by = took - limit
		return limit > 0 && by > 0
	}
	switch {
	case over(e.transaction, t.Transaction):
		return refusal.TransactionTimeout, by
	case e.transaction > 0 && over(e.idle, t.IdleTransaction):
		return refusal.IdleTransactionTimeout, by
	case over(e.running, t.Query):
		return refusal.QueryTimeout, by
	case e.transaction == 0 && over(e.idle, t.ClientIdle):
		return refusal.ClientIdleTimeout, by
	case over(e.age, t.Session):
		return refusal.SessionExpired, by
	}
	return 0, 0
}

// logsStatement reports whether one of the timeouts is logged with the client's last statement.
func (t *Timeouts) logsStatement() bool {
	return t != nil && (t.IdleTransaction > 0 || t.Transaction > 0 || t.Query > 0)
}

// timeoutState is a client's timeouts, and what an expired one has caused.
type timeoutState struct {
	limits    atomic.Pointer[Timeouts]
	stalledAt atomic.Int64                  // the age at which the wait for more of a request began; 0: there is none
	cancelled atomic.Pointer[refusal.Error] // why the running request was cancelled; nil: it was not
	told      bool                          // the client has that error; owned by the response's reader

	// Guarded by the connection's mu.
	acted     bool   // the session has expired, or was interrupted during a request
	statement string // the client's last one, for the log
}

// SetTimeouts replaces the client's timeouts; nil means none.
func (c *Conn) SetTimeouts(t *Timeouts) { c.timeouts.limits.Store(t) }

// TimedOut reports whether a timeout has cancelled the running request. Forward then needs the
// whole last packets of the response in one call.
func (c *Conn) TimedOut() bool { return c.timeouts.cancelled.Load() != nil }

// penalty is what an expired timeout does.
type penalty uint8

const (
	penaltyNone      penalty = iota
	penaltyDrain             // disconnect outside a transaction
	penaltyRollBack          // take an idle client's backend
	penaltyInterrupt         // disconnect now
	penaltyCancel            // cancel the running request, and disconnect after its response
)

// penalty decides what a timeout does that expired some time ago. It needs mu.
func (c *Conn) penalty(cause refusal.Cause, by time.Duration, e elapsed) penalty {
	t, grace := &c.timeouts, c.host.Grace
	cancelled := t.cancelled.Load() != nil
	switch {
	case cause == 0, cause == refusal.SessionExpired && t.acted:
	case cause == refusal.SessionExpired:
		return penaltyDrain
	case c.phase == phaseIdle && e.transaction > 0:
		return penaltyRollBack
	case c.phase == phaseIdle, by > grace && !cancelled, by > 3*grace && !t.acted:
		return penaltyInterrupt
	case !cancelled:
		return penaltyCancel
	}
	return penaltyNone
}

// EnforceTimeouts acts on a timeout that has expired. One goroutine calls it periodically, so
// that an idle client costs no timer.
func (c *Conn) EnforceTimeouts(now time.Time) {
	t := &c.timeouts
	limits := t.limits.Load()
	if limits == nil || *limits == (Timeouts{}) {
		return
	}
	concurrent := c.lane.Besides() > 0 // timeouts are set after the handshake
	c.mu.Lock()
	// An idle branch waits for a connection, not for its client.
	if c.phase != phaseIdle && c.phase != phaseBusy || c.phase == phaseIdle && c.lane.IsBeside() {
		c.mu.Unlock()
		return
	}
	e := c.elapsed(now.Sub(c.born), concurrent)
	if e.idle > 0 && e.transaction == 0 {
		t.statement = ""
	}
	cause, by := limits.exceeded(e)
	penalty := c.penalty(cause, by, e)
	detail := ""
	if stall := limits.stalled(e); stall != 0 && penalty != penaltyRollBack {
		cause, penalty, detail = stall, penaltyInterrupt, "the client stopped sending in the middle of a request"
	}
	if penalty == penaltyNone {
		c.mu.Unlock()
		return
	}
	why, service, text := c.Error(cause, nil, detail), c.service, t.statement
	if text == "" && c.stats.shape != nil { // from before there was a timeout
		text = c.stats.shape.Text
	}
	switch penalty {
	case penaltyRollBack:
		c.rollBack(why)
	case penaltyInterrupt:
		t.acted = c.phase == phaseBusy
	}
	c.mu.Unlock()
	c.punish(penalty, service, why, func() {
		c.logTimeout(cause, e, text)
		c.countError(cause.String())
	})
}

// punish carries out a penalty. It calls report once per timeout, before a running request ends.
func (c *Conn) punish(p penalty, service Service, why *refusal.Error, report func()) {
	switch p {
	case penaltyRollBack:
		report()
	case penaltyDrain:
		if c.owner.Expired() {
			c.mu.Lock()
			c.timeouts.acted = true
			c.mu.Unlock()
			report()
		}
	case penaltyInterrupt:
		if c.timeouts.cancelled.Swap(why) == nil {
			report()
		}
		c.Go(func() { c.Interrupt(why) })
	case penaltyCancel:
		sendAttention := service.Cancel()
		if sendAttention == nil {
			return
		}
		c.mu.Lock()
		c.cause = why
		c.timeouts.cancelled.Store(why)
		c.mu.Unlock()
		_ = c.socket.SetWriteDeadline(time.Now().Add(c.host.Grace)) // the client may be the slow side
		report()
		c.Go(sendAttention)
	}
}

// elapsed needs mu. concurrent means that other MARS requests of the client are running.
func (c *Conn) elapsed(now time.Duration, concurrent bool) elapsed {
	e := elapsed{age: now, transaction: c.tran.lasts(now)}
	if sent := time.Duration(c.sentAt.Load()); c.phase == phaseBusy && sent >= c.since {
		e.running = max(now-sent, 1)
	}
	if c.phase == phaseIdle && (e.transaction > 0 || !concurrent) {
		e.idle = max(now-c.since, 1)
	}
	if at := time.Duration(c.timeouts.stalledAt.Load()); at != 0 {
		e.stalled = max(now-at, 0)
	}
	return e
}

// logTimeout logs what an operator needs to find the client's code.
func (c *Conn) logTimeout(cause refusal.Cause, e elapsed, statement string) {
	if cause == refusal.ClientIdleTimeout && e.stalled == 0 || cause == refusal.SessionExpired {
		return // the line about its end has everything
	}
	c.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "client exceeded a timeout", slog.String("reason", cause.String()),
		slog.String("client", c.Address().String()), slog.Uint64("id", uint64(c.owner.ID())), slog.String("bucket", c.Bucket().ID),
		slog.String("user", c.who.user), slog.String("database", c.who.database), slog.String("app", c.who.app), slog.String("host", c.who.host),
		milliseconds("idle", e.idle), milliseconds("running", e.running), milliseconds("in_transaction", e.transaction),
		milliseconds("stalled", e.stalled), slog.String("statement", statement))
}

func milliseconds(name string, d time.Duration) slog.Attr {
	return slog.Duration(name, d.Round(time.Millisecond))
}

// rollBack rolls back an idle client's transaction by closing its service. The client stays
// connected to get the error: its next request may be the second half of the transaction. It
// needs mu.
func (c *Conn) rollBack(why *refusal.Error) {
	r := &rolledBack{conn: c, was: c.service, mode: c.mode, why: why, released: make(chan struct{})}
	c.mode, c.service, c.movable = modeRolledBack, r, false
	c.tran.set(NoTransaction, 0)
	c.endStall()
	c.Go(func() {
		how := r.was.Close(bucket.Used)
		c.Detach(c.Now())
		c.SetPins(nil, nil)
		r.was.Finish(func() {
			c.owner.RolledBack(how, why)
			close(r.released)
		})
	})
}

// rolledBack is the service after rollBack. It answers the next request with the reason, and
// closes the connection so that no driver's pool keeps it.
type rolledBack struct {
	NoService
	conn     *Conn
	was      Service
	mode     Mode // of was
	why      *refusal.Error
	released chan struct{} // closed when the actor has been told the state of the backend
}

func (r *rolledBack) Receive(Message) bool {
	r.conn.SkipLastMessage()
	r.conn.Fatal(r.why)
	r.conn.Close(bucket.Unused, r.why)
	return false
}

func (r *rolledBack) ClientLost(err error, _ bool) { r.conn.Close(bucket.Unused, ClientLost(err)) }

func (r *rolledBack) Interrupt(final bool) { r.was.Interrupt(final) }

// Finish waits, or the actor could release the backend as unused, with its transaction open.
func (r *rolledBack) Finish(done func()) {
	<-r.released
	done()
}
