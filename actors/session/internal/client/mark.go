package client

import (
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// This file keeps the mark that skipped requests leave; see unserved.Mark. Any goroutine may change it, because MARS can
// refuse one request while another runs.

// branchOwner is the Owner of a MARS branch, which shares the mark of its client.
type branchOwner struct {
	Owner
	client *Conn
}

func (c *Conn) markCell() *atomic.Pointer[unserved.Mark] {
	if b, ok := c.owner.(branchOwner); ok {
		return &b.client.mark
	}
	return &c.mark
}

// Mark returns the client's mark, or nil.
func (c *Conn) Mark() *unserved.Mark { return c.markCell().Load() }

// UpdateMark replaces the mark with the result of change, which may be called more than once.
func (c *Conn) UpdateMark(change func(*unserved.Mark) *unserved.Mark) (before, after *unserved.Mark) {
	for cell := c.markCell(); ; {
		before = cell.Load()
		if after = change(before); cell.CompareAndSwap(before, after) {
			return before, after
		}
	}
}

// RecordSkip marks the client after a skipped request, and returns the mark.
func (c *Conn) RecordSkip(s unserved.Skip) *unserved.Mark {
	before, after := c.UpdateMark(func(m *unserved.Mark) *unserved.Mark { return m.After(s) })
	c.logSkip(&s)
	if after.Firm() && !before.Firm() {
		who := c.Client()
		c.host.Log.Warn("transaction is incomplete; its client must roll back", "bucket", who.Bucket, "user", who.User, "app", who.App, "reason", after.Why())
	}
	return after
}

// ReviseMark applies the idle time before a request, and the reset bits that the client has sent with it. A reset that
// is left over from a skipped request precedes that request, so it does not count.
func (c *Conn) ReviseMark(idle time.Duration, status tds.Status) {
	if c.Mark() == nil {
		return
	}
	c.UpdateMark(func(m *unserved.Mark) *unserved.Mark {
		if status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 {
			m = m.AfterReset(status&tds.StatusReset == 0)
		}
		return m.AfterIdle(idle)
	})
}

// Admit decides whether a request may run despite the mark, which it updates. It also returns the mark before the request.
// After unserved.FailsCommit, the caller must roll back or close the connection.
func (c *Conn) Admit(a *unserved.Action, s unserved.Situation) (result unserved.Admission, before *unserved.Mark) {
	s.NeedsChainedBegin = c.Quirks().NeedsChainedBegin()
	before, _ = c.UpdateMark(func(m *unserved.Mark) (next *unserved.Mark) {
		result, next = m.Admit(a, s)
		return next
	})
	if result == unserved.FailsCommit && s.HasWritten {
		c.logLostWrite(lostWrite{writeRolledBack, slices.Concat(a.Tables, c.uncommittedTables())}, before.Why())
	}
	return result, before
}

// RecordSuccess revises the mark after an admitted request has succeeded.
func (c *Conn) RecordSuccess(a *unserved.Action) {
	c.UpdateMark(func(m *unserved.Mark) *unserved.Mark { return m.AfterSuccess(a) })
}

// IncompleteError returns the error for a request that mark m does not admit.
func (p *Profile) IncompleteError(m *unserved.Mark, result unserved.Admission) *refusal.Error {
	e := p.Error(refusal.IncompleteTransaction, nil, m.Why())
	switch e.Remedy = m.Remedy(); result {
	case unserved.FailsCommit:
		e.Detail += "; the transaction is rolled back"
		if m.AfterRollback() == nil {
			e.Remedy = "Repeat the whole transaction."
		}
	case unserved.Disconnects:
		e.Detail += "; the connection is closed"
		e.Remedy = "Open a new connection, and repeat the whole transaction."
		e.Fatal = true // so that the driver does not recover the session
	}
	return e
}
