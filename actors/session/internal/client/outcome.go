package client

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/outcomes"
	"sluice.internal/sluice.git/tds"
)

// pendingOutcome is the kind of login or request that is not yet counted in its bucket's outcomes.Window.
// A timeout is counted when the client gives up, because a frozen server never responds.
type pendingOutcome uint8

const (
	awaitsLogin pendingOutcome = iota // meaningful only in phase.Login
	awaitsNothing
	awaitsStatement
	// awaitsTransaction is a transaction manager request, which is not counted on success. Otherwise the
	// successful BEGIN and ROLLBACK around each statement that times out would outnumber the timeouts.
	awaitsTransaction
	awaitsAcknowledgement // the client has given up, which is already counted
)

func pendingOutcomeOf(typ tds.PacketType) pendingOutcome {
	switch typ {
	case tds.PacketSQLBatch, tds.PacketRPC:
		return awaitsStatement
	case tds.PacketTransMgr:
		return awaitsTransaction
	}
	return awaitsNothing // not counted: the duration of a bulk load depends on its client
}

// hasPendingOutcome reports whether a request, or a login that waits for a backend, is not counted yet. The
// caller must hold mu.
func (c *Conn) hasPendingOutcome() bool {
	switch {
	case c.traits.Console || c.Bucket() == nil:
		return false
	case c.phase == phase.Login:
		return c.pendingOutcome == awaitsLogin && (c.Usage.Read(c.Age()).Waiting || isTimeout(c.cause))
	}
	return c.phase == phase.Busy && (c.pendingOutcome == awaitsStatement || c.pendingOutcome == awaitsTransaction)
}

func isTimeout(err error) bool {
	e, ok := errors.AsType[*refusal.Error](err)
	return ok && (e.Cause == refusal.QueryTimeout || e.Cause == refusal.TransactionTimeout || e.Cause == refusal.QueueTimeout)
}

// countRequestEnd counts the outcome of a request that has ended. The caller must hold mu.
func (c *Conn) countRequestEnd(r *Result) {
	switch sent := c.Usage.SentAt() >= c.phaseStart; {
	case !c.hasPendingOutcome():
	case c.Wire.TimedOut():
		c.countInterrupted()
	case sent && c.pendingOutcome == awaitsStatement:
		c.Bucket().Metrics.Outcomes.Completed(r.At)
	case !sent && r.Failed:
		c.countTimeout()
	}
}

// CountCancel counts an attention from the client, including one that the service has read itself.
func (c *Conn) CountCancel() {
	Inc(c.Bucket().Metrics.Cancels)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countInterrupted()
}

// countInterrupted counts the request or login that a cancel, timeout or disconnect ends, if there is one.
// The caller must hold mu.
func (c *Conn) countInterrupted() {
	switch {
	case !c.hasPendingOutcome():
		return
	case isTimeout(c.cause):
		c.countTimeout()
	case c.cause != nil: // the node ends the session for another reason, such as KILL; not counted
	case c.responseBegan(): // drivers cancel in order to discard the rest of a result
		c.Bucket().Metrics.Outcomes.Completed(c.Now())
	default:
		c.countTimeout()
	}
	c.pendingOutcome = awaitsAcknowledgement
}

// responseBegan reports whether the client has received a part of its response. The caller must hold mu.
func (c *Conn) responseBegan() bool {
	return c.phase == phase.Busy && c.drain.ExchangeBytes(c.Wire.bytesOut.Load()) > 0
}

// countTimeout counts a request that has ended without the server's response. The caller must hold mu.
func (c *Conn) countTimeout() {
	u := c.Usage.Read(c.Age())
	queued := !u.Attached && !u.SetAside // a request that is set aside waits for the server
	if c.Age()-c.phaseStart < outcomes.MinClientTimeout || !queued && outcomes.IsListener(c.Usage.LastText()) {
		return
	}
	h := c.loadHandshake()
	origin := outcomes.Origin{Address: c.IP(), Host: h.host, User: h.user, App: h.app}
	c.Bucket().Metrics.Outcomes.TimedOut(c.Now(), outcomes.Client{ID: uint64(c.owner.ID()), Origin: origin, Connected: c.acceptedAt}, queued)
}

// Overdue reports whether the client's request has had a backend, but no response, for outcomes.Overdue.
func (c *Conn) Overdue(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	age := now.Sub(c.acceptedAt)
	if c.phase != phase.Busy || age-c.phaseStart < outcomes.Overdue || c.pendingOutcome == awaitsNothing || c.responseBegan() {
		return false
	}
	u := c.Usage.Read(age)
	return !u.Waiting && u.Backend.Held >= outcomes.Overdue && !outcomes.IsListener(c.Usage.LastText())
}
