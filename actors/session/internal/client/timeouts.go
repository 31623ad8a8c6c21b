package client

import (
	"context"
	"log/slog"
	"math"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/report"
	"sluice.internal/sluice.git/actors/session/internal/timeout"
	"sluice.internal/sluice.git/internal/refusal"
)

// SetTimeouts replaces the client's timeouts; nil means none.
func (c *Conn) SetTimeouts(t *timeout.Limits) { c.timeouts.Store(t) }

// IdleTimeAllowed returns how long the client may be idle in its open transaction before a timeout
// expires. since is the connection's age when the client became idle.
func (c *Conn) IdleTimeAllowed(since time.Duration) time.Duration {
	allowed, limits := time.Duration(math.MaxInt64), c.timeouts.Load()
	if limits == nil {
		return allowed
	}
	if limits.IdleTransaction > 0 {
		allowed = limits.IdleTransaction
	}
	if limits.Transaction > 0 {
		allowed = min(allowed, limits.Transaction-c.tran.duration(since))
	}
	return allowed
}

// EnforceTimeouts acts on a timeout that has expired. One goroutine calls it periodically, so
// that an idle client costs no timer.
func (c *Conn) EnforceTimeouts(now time.Time) {
	limits := c.timeouts.Load()
	if limits == nil || *limits == (timeout.Limits{}) {
		return
	}
	concurrent := c.Lane().Branches() > 0 // Lane is safe to call, because timeouts are set only after the handshake
	unread := c.Wire.writeBlockedFor(now.Sub(c.acceptedAt))
	c.mu.Lock()
	// An idle MARS branch is waiting for a backend, so client timeouts do not apply to it.
	if !c.phase.Serving() || c.phase == phase.Idle && c.Lane().IsBranch() {
		c.mu.Unlock()
		return
	}
	e, busy := c.elapsed(now.Sub(c.acceptedAt), concurrent), c.phase == phase.Busy
	e.Unread = unread
	if e.Idle > 0 && e.Transaction == 0 {
		c.Usage.DropDigest()
	}
	d := timeout.Decide(limits, timeout.Client{Elapsed: e, Busy: busy, Cancelled: c.Wire.TimedOut(), Enforced: c.timeoutEnforced}, c.host.Grace)
	if d.Action == timeout.None {
		c.mu.Unlock()
		return
	}
	why, service, text := c.Error(d.Cause, nil, d.Detail), c.service, c.Usage.LastText()
	switch d.Action {
	case timeout.RollBack:
		c.rollBack(why)
	case timeout.Interrupt:
		c.timeoutEnforced = busy
	}
	c.mu.Unlock()
	c.enforce(d.Action, service, why, func() {
		logTimeout(&c.Profile, d.Cause, e, text)
		account{&c.Profile}.addRefusal(why)
	})
}

// enforce carries out the action for an expired timeout. For timeout.RollBack, the caller has
// already started the rollback. The record callback runs once per timeout, before a running request
// is ended.
func (c *Conn) enforce(a timeout.Action, service Service, why *refusal.Error, record func()) {
	switch a {
	case timeout.RollBack:
		record()
	case timeout.Drain:
		if c.owner.Expired() {
			c.mu.Lock()
			c.timeoutEnforced = true
			c.mu.Unlock()
			record()
		}
	case timeout.Interrupt:
		if c.Wire.timeoutError.Swap(why) == nil {
			record()
		}
		c.Go(func() { c.Interrupt(why) })
	case timeout.Cancel:
		sendAttention := service.Cancel()
		if sendAttention == nil {
			return
		}
		c.mu.Lock()
		c.cause = why
		c.Wire.timeoutError.Store(why)
		c.mu.Unlock()
		_ = c.socket.SetWriteDeadline(time.Now().Add(c.host.Grace)) // the client may have stopped reading
		record()
		c.Go(sendAttention)
	}
}

// elapsed returns the durations to compare with the client's timeouts. concurrent means that other
// MARS requests of the client are running. The caller must hold mu.
func (c *Conn) elapsed(now time.Duration, concurrent bool) timeout.Elapsed {
	e := timeout.Elapsed{Age: now, Transaction: c.tran.duration(now), Stalled: c.Wire.stalledFor(now)}
	if c.transactionBeganInBacklog(now) {
		e.Transaction = 0
	}
	if sent := c.Usage.SentAt(); c.phase == phase.Busy && sent >= c.phaseStart {
		e.Running = max(now-sent, 1)
	}
	if c.phase == phase.Idle && (e.Transaction > 0 || !concurrent) {
		e.Idle = max(now-c.phaseStart, 1)
	}
	return e
}

// logTimeout logs the details that an operator needs to find the client's code.
func logTimeout(c *Profile, cause refusal.Cause, e timeout.Elapsed, statement string) {
	if cause == refusal.ClientIdleTimeout && e.Stalled == 0 && e.Unread == 0 || cause == refusal.SessionExpired {
		return // the log line for the disconnect has all the details
	}
	c.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "client exceeded a timeout", slog.String("reason", cause.String()),
		slog.String("client", c.Address().String()), slog.Uint64("id", uint64(c.owner.ID())), slog.String("bucket", c.Bucket().ID),
		slog.String("user", c.hello.user), slog.String("database", c.hello.database), slog.String("app", c.hello.app), slog.String("host", c.hello.host),
		report.Milliseconds("idle", e.Idle), report.Milliseconds("running", e.Running), report.Milliseconds("in_transaction", e.Transaction),
		report.Milliseconds("stalled", max(e.Stalled, e.Unread)), slog.String("statement", statement))
}

// rollBack rolls back an idle client's transaction by closing the service and releasing the
// backend. The client stays connected, and its next request gets the error. That request must fail,
// because it may be the second half of the transaction. The caller must hold mu.
func (c *Conn) rollBack(why *refusal.Error) {
	lost := c.uncommittedWrite()
	c.traits = Traits{AnyMessage: true, LeasesPerRequest: c.traits.LeasesPerRequest}
	r := &rolledBackService{conn: c, previous: c.service, traits: c.traits, why: why, released: make(chan struct{})}
	c.service, c.movable = r, false
	if c.tran.open() { // the idle phase will end without a transaction
		c.times.InTransaction += c.Age() - c.phaseStart
	}
	c.tran.set(NoTransaction, 0)
	c.Wire.endStall()
	c.Go(func() {
		c.logLostWrite(lost, why.Error())
		how := r.previous.Close(bucket.Used)
		c.Usage.Detach(c.Now())
		c.Pins.Set(nil, nil)
		r.previous.Finish(func() {
			c.owner.RolledBack(how, why)
			close(r.released)
		})
	})
}

// rolledBackService is the service after rollBack. It answers the next request with the reason, and
// closes the connection so that no driver's pool keeps it.
type rolledBackService struct {
	NoService
	conn     *Conn
	previous Service
	traits   Traits
	why      *refusal.Error
	released chan struct{} // closed when the actor has been told the state of the backend
}

func (r *rolledBackService) Traits() Traits { return r.traits }

func (r *rolledBackService) Receive(Message) bool {
	r.conn.Wire.SkipLastMessage()
	r.conn.Wire.Fatal(r.why)
	r.conn.Close(bucket.Unused, r.why)
	return false
}

func (r *rolledBackService) ClientLost(err error, _ bool) {
	r.conn.Close(bucket.Unused, ClientLost(err))
}

func (r *rolledBackService) Interrupt(final bool) { r.previous.Interrupt(final) }

// Finish waits for the rollback. Otherwise the actor could release the backend as unused, with its
// transaction open.
func (r *rolledBackService) Finish(done func()) {
	<-r.released
	done()
}
