package txpool

import (
	"cmp"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/idle"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/internal/pooling/readonly"
)

// review performs the steps that package idle chooses for a client between two requests.
type review struct {
	c         *Client
	cause     idle.Cause
	done      idle.Steps
	condition string // SQL by which the server confirms, in EndTransaction, that the release is still safe
	err       error  // the error of the last step's query
}

// review takes the steps that are due, and returns why the client then keeps its backend.
func (c *Client) review(cause idle.Cause) (d idle.Decision, alive bool) {
	v := review{c: c, cause: cause}
	for c.lease != nil {
		if m := c.control.current(); m.Stage() != txstate.Idle {
			return d, false
		}
		c.state.Refresh(c.conn.Now(), c.conn.Age())
		if d = v.next(); d.Step == idle.Keep {
			c.publishPins()
			return d, true
		}
		v.perform(d)
		v.done = v.done.With(d.Step)
		if !query.Answered(v.err) {
			v.cause = idle.Lost
		}
	}
	return idle.Decision{}, true
}

// survivesReview runs a review during a request, without scheduling another. It returns false if the session
// has ended.
func (c *Client) survivesReview(cause idle.Cause) bool {
	_, alive := c.review(cause)
	return alive
}

// next collects the client's state, and returns the decision of idle.Next.
func (v *review) next() idle.Decision {
	c := v.c
	age, since := c.conn.Age(), c.state.IdleSince()
	state := c.state.Idle(age)
	state.Done = v.done
	state.LookupDue = c.code.LoanDue() && c.mayRunLookup(nil, c.machine.Open())
	state.CanSave = state.CanSave && c.resets.pending == 0 && v.err == nil
	if state.Reason != idle.InTransaction {
		return idle.Next(&state, v.cause, idle.Quiet, age-since)
	}
	if v.done.Has(idle.CheckCode) {
		v.condition = c.state.CheckCode(&state)
	}
	if c.resets.pending != 0 {
		state.Obstacle = cmp.Or(state.Obstacle, readonly.Pinned)
	}
	// Query @@TRANCOUNT well before a transaction timeout, so that the timeout does not disconnect a client
	// whose transaction has already ended.
	state.AskAfter.Quiet = min(state.AskAfter.Quiet, c.conn.IdleTimeAllowed(since)/2)
	return idle.Next(&state, v.cause, c.demand(v.cause), age-since)
}

// demand returns how much the backend of the client's transaction is needed.
func (c *Client) demand(cause idle.Cause) idle.Demand {
	if cause == idle.Observed {
		return idle.Scarce
	}
	now := c.conn.Now()
	claim := c.lease.Claim(now)
	since, _ := c.lease.Held()
	switch {
	case claim == bucket.Revoking, claim == bucket.Wanted && now.Sub(since) > idle.MaxInterval, c.conn.Pass.Check() != nil:
		return idle.Urgent
	case cause != idle.Timer, c.conn.Age()-c.state.IdleSince() < c.state.ReadPauses().MinIdle() && !c.state.InDoubt(): // a busy client avoids the cost of Lease.Scarce
	case c.lease.Scarce(now, c.waker()):
		return idle.Scarce
	case c.conn.Draining():
		return idle.Draining
	}
	return idle.Quiet
}

func (v *review) perform(d idle.Decision) {
	c := v.c
	switch d.Step {
	case idle.Keep, idle.CheckCode:
	case idle.AskTransaction:
		v.err = c.askTransaction()
	case idle.RunLookup:
		v.err = c.runIdleLookup(v.cause)
	case idle.Inspect:
		c.state.Inspect(c.settings.Inspector, c.lease.Conn.SPID, c.waker())
	case idle.GiveUpValue:
		link := c.untimedLink()
		defer link.close()
		v.err = c.state.GiveUpValue(&link.prober)
	case idle.EndTransaction:
		v.err = c.endTransaction(v.condition)
	case idle.DropTransaction:
		c.deferAgain()
		c.stepKind(txstate.EvUnpinned)
		c.saveAndRelease(bucket.Broken)
	case idle.ReadBack:
		v.err = c.queryWhileIdle(c.state.ReadBackIdle)
	case idle.RevisePins:
		c.state.RevisePins(c.conn.Now())
	case idle.SaveValues:
		v.err = c.queryWhileIdle(c.state.SaveValues)
	case idle.Release:
		if fate := c.stepKind(c.state.Releasing(d.Reason)); fate.Release {
			c.traceRelease(d.Reason)
			c.saveAndRelease(fate.How)
		}
	case idle.Abandon:
		if fate := c.stepKind(txstate.EvDied); fate.Act == txstate.ActCut {
			c.conn.BackendFailed(c.conn.Loss(c.lease, v.err), false)
		} else if fate.Release {
			c.saveAndRelease(fate.How)
		}
	}
}

// askTransaction queries @@TRANCOUNT for a transaction that is only assumed to be open.
func (c *Client) askTransaction() error {
	link := c.untimedLink()
	defer link.close()
	if open, err := c.state.AskTransaction(&link.prober); open {
		return err
	}
	c.stepKind(txstate.EvFoundEnded)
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
	inspected := c.state.FoundEmpty()
	c.deferAgain()
	if inspected {
		c.tran.SetInspected(true)
	}
	return c.state.SettleEnded(&link.prober, c.conn.Now())
}

func (c *Client) deferAgain() {
	c.tran.Release(c.machine.Transaction())
	c.stepKind(txstate.EvDeferredAgain)
	c.state.TransactionEnded(false)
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
