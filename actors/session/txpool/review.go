package txpool

import (
	"cmp"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/refusal"
)

// review performs the steps that package idlepolicy chooses for a client between two requests.
type review struct {
	c         *Client
	cause     idlepolicy.Cause
	done      idlepolicy.Steps
	condition string // SQL by which the server confirms, in EndTransaction, that the release is still safe
	err       error  // the error of the last step's query
	maySave   bool   // the review has a goroutine of its own; see Client.startSave
}

// review takes the steps that are due, and returns why the client then keeps its backend.
func (c *Client) review(cause idlepolicy.Cause) (d idlepolicy.Decision, alive bool) {
	return (&review{c: c, cause: cause}).run()
}

func (v *review) run() (d idlepolicy.Decision, alive bool) {
	c := v.c
	for c.lease != nil {
		if m := c.control.current(); m.Stage() != txstate.Idle {
			return d, false
		}
		c.state.Refresh(c.conn.Now(), c.conn.Age())
		if d = v.next(); d.Step == idlepolicy.SaveTables && !v.maySave {
			c.startSave()
			d.Step = idlepolicy.Keep
		}
		if d.Step == idlepolicy.Keep {
			c.publishPins()
			return d, true
		}
		v.perform(d)
		v.done = v.done.With(d.Step)
		if !query.Answered(v.err) {
			v.cause = idlepolicy.Lost
		}
	}
	return idlepolicy.Decision{}, true
}

// survivesReview runs a review during a request, without scheduling another. It returns false if the session
// has ended.
func (c *Client) survivesReview(cause idlepolicy.Cause) bool {
	_, alive := c.review(cause)
	return alive
}

// next collects the client's state, and returns the decision of idlepolicy.Next.
func (v *review) next() idlepolicy.Decision {
	c := v.c
	age, since := c.conn.Age(), c.state.IdleSince()
	state := c.state.Idle(age)
	state.Done = v.done
	state.LookupDue = c.code.SessionQueryDue() && c.mayRunLookup(nil, c.machine.Open())
	state.CanSave = state.CanSave && c.resets.pending == 0 && v.err == nil
	state.Tables.Savable = state.Tables.Savable && c.resets.pending == 0
	state.Tables.Leaving = state.Tables.Savable && c.conn.Host().Awaits(c.conn)
	maySave := state.MaySave(age - since)
	if state.Reason != idlepolicy.InTransaction && state.LastValue == idlepolicy.NoLastValue && !maySave {
		return v.decide(&state, idlepolicy.Quiet, age-since)
	}
	if v.done.Has(idlepolicy.CheckCode) {
		v.condition = c.state.CheckCode(&state)
	}
	if c.resets.pending != 0 {
		state.Obstacle = cmp.Or(state.Obstacle, readonly.Pinned)
	}
	// Query @@TRANCOUNT well before a transaction timeout, so that the timeout does not disconnect a client
	// whose transaction has already ended.
	state.AskAfter.Quiet = min(state.AskAfter.Quiet, c.conn.IdleTimeAllowed(since)/2)
	return v.decide(&state, c.demand(v.cause, state.MayRelease() || maySave), age-since)
}

// decide returns the next step, and shows the bucket what an idle client holds its backend for.
func (v *review) decide(state *idlepolicy.Client, demand idlepolicy.Demand, idle time.Duration) idlepolicy.Decision {
	d := idlepolicy.Next(state, v.cause, demand, idle)
	switch c := v.c; {
	case d.Step != idlepolicy.Keep && d.Step != idlepolicy.CheckCode:
		c.lease.Holding.Set(holding.Running)
	case v.cause == idlepolicy.Timer:
		since, _ := c.lease.Held()
		state.Leased = c.conn.Now().Sub(since)
		c.lease.Holding.Set(idlepolicy.Holding(state, idle, c.state.AwaitsInspection()))
		c.lease.Holding.SetPurpose(idlepolicy.Purpose(state))
	}
	return d
}

// demand returns how much the client's backend is needed. If mayRelease is true, the next waiter starts a review.
func (c *Client) demand(cause idlepolicy.Cause, mayRelease bool) idlepolicy.Demand {
	if cause == idlepolicy.Observed {
		return idlepolicy.Routine
	}
	now := c.conn.Now()
	claim := c.lease.Claim(now)
	since, _ := c.lease.Held()
	switch {
	case claim == bucket.Revoking, claim == bucket.Wanted && now.Sub(since) > idlepolicy.MaxInterval, c.conn.Pass.Check() != nil:
		return idlepolicy.Urgent
	case cause != idlepolicy.Timer:
	case c.state.Values().AtRisk(&c.session().Values):
		return c.demandForValue(now)
	case c.mayStillBeBusy(mayRelease): // a busy client avoids the cost of Lease.Needed and of an inspection
	case mayRelease && c.lease.Needed(now, c.waker()):
		return idlepolicy.Awaited
	default:
		return idlepolicy.Routine
	}
	return idlepolicy.Quiet
}

// mayStillBeBusy reports whether the client has been idle so briefly that no demand would make a difference.
func (c *Client) mayStillBeBusy(mayRelease bool) bool {
	idle, pauses := c.conn.Age()-c.state.IdleSince(), c.state.ReadPauses()
	return idle < pauses.MinIdle() && (!mayRelease || idle < pauses.Grace()) && !c.state.InDoubt()
}

// demandForValue is demand for a backend that has the only copy of a value such as @@ERROR. Not every read can use the
// saved number, so such a backend is released ahead of demand only in a busy pool. There, a burst of errors would
// otherwise take all free connections, and every request would wait for a save and a release.
func (c *Client) demandForValue(now time.Time) idlepolicy.Demand {
	switch {
	case c.lease.Needed(now, c.waker()):
		return idlepolicy.Urgent
	case c.conn.Draining():
		return idlepolicy.Draining
	case c.lease.InBusyPool(now):
		return idlepolicy.Routine
	}
	return idlepolicy.Quiet
}

func (v *review) perform(d idlepolicy.Decision) {
	c := v.c
	switch d.Step {
	case idlepolicy.Keep, idlepolicy.CheckCode:
	case idlepolicy.AskTransaction:
		v.err = c.askTransaction()
	case idlepolicy.RunLookup:
		v.err = c.runIdleLookup(v.cause)
	case idlepolicy.Inspect:
		c.state.Inspect(c.settings.Inspector, c.lease.Conn.SPID, c.conn.Age(), c.waker())
	case idlepolicy.EndTransaction:
		v.err = c.endTransaction(v.condition)
	case idlepolicy.DropTransaction:
		c.deferAgain(false)
		c.stepKind(txstate.EvUnpinned)
		c.saveAndRelease(bucket.Broken)
	case idlepolicy.ReadBack:
		v.err = c.queryWhileIdle(c.state.ReadBackIdle)
	case idlepolicy.RevisePins:
		c.state.RevisePins(c.conn.Now())
	case idlepolicy.SaveValues:
		v.err = c.queryWhileIdle(c.state.SaveValues)
	case idlepolicy.YieldTables:
		c.state.Tables().Yielded = true
	case idlepolicy.SaveTables:
		v.err = c.saveTables()
	case idlepolicy.Release:
		if fate := c.stepKind(c.state.Releasing(d.Reason)); fate.Release {
			c.traceRelease(d.Reason)
			c.saveAndRelease(fate.How)
		}
	case idlepolicy.Abandon:
		if fate := c.stepKind(txstate.EvDied); fate.Act == txstate.ActCut {
			c.conn.BackendFailed(v.loss(), false)
		} else if fate.Release {
			c.saveAndRelease(fate.How)
		}
	}
}

// loss returns why the step Abandon disconnects the client.
func (v *review) loss() *refusal.Error {
	if v.c.state.Aborted() {
		return v.c.transactionLost(errAborted)
	}
	return v.c.conn.Loss(v.c.lease, v.err)
}

// askTransaction queries @@TRANCOUNT for a transaction that is only assumed to be open. It then sends or defers any
// chained BEGIN that has waited for the answer.
func (c *Client) askTransaction() error {
	link := c.untimedLink()
	defer link.close()
	owed := c.state.OwedBegin()
	switch open, err := c.state.AskTransaction(&link.prober); {
	case open && owed != nil && query.Answered(err):
		return c.nest(&link.Link, *owed)
	case open:
		return err
	}
	c.stepKind(txstate.EvFoundEnded)
	if owed != nil {
		c.deferBegin(nil, owed.Transaction, owed.InBatch)
	}
	defer c.conn.ResumeDrain()
	return c.state.SettleEnded(&link.prober, c.conn.Now())
}

// endTransaction ends a transaction that has only read, if the server confirms the condition. The
// client's next request begins it again, like any deferred transaction.
func (c *Client) endTransaction(condition string) error {
	link := c.untimedLink()
	defer link.close()
	if ended, err := c.state.EndTransaction(&link.prober, condition); !ended {
		return err
	}
	c.lease.Holding.CountRelease()
	mayLoseSavepoint := c.state.MayHideSavepoint()
	c.deferAgain(false)
	if mayLoseSavepoint {
		c.tran.DoubtSavepoints()
	}
	return c.state.SettleEnded(&link.prober, c.conn.Now())
}

// deferAgain records that the transaction has ended on the server, but stays open for the client.
func (c *Client) deferAgain(rolledBack bool) {
	c.tran.Release(c.machine.Transaction())
	c.stepKind(txstate.EvDeferredAgain)
	c.state.TransactionEnded(rolledBack)
}

func (c *Client) queryWhileIdle(run func(*query.Prober) error) error {
	link := c.idleLink(idleQueryTimeout)
	defer link.close()
	return run(&link.prober)
}

// saveAndRelease saves the client's values, such as @@IDENTITY, and releases the backend.
func (c *Client) saveAndRelease(how bucket.GiveBack) {
	c.endIdle()
	c.conn.Pins.Set(nil, c.settings.Pins)
	if how != bucket.Broken && !c.state.Pinned() && !c.conn.Lane().IsBranch() && c.state.ShouldSave() {
		err := c.queryWhileIdle(func(server *query.Prober) error { return c.state.Values().Save(&c.session().Values, server, 0) })
		if !query.Answered(err) {
			c.conn.Host().Log.Warn("failed to save identity values; closing the backend", "bucket", c.conn.Bucket().ID, "err", err)
			how = bucket.Broken
		}
	}
	if l, how := c.detach(how, c.conn.Now()); l != nil { // the client cannot resume the lease
		c.giveBack(l, how)
	}
}
