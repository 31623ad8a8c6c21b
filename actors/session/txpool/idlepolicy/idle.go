// Package idlepolicy decides whether a client keeps its backend between requests. It has no sockets, timers
// or clock. A "review" of a client calls Next and performs the step, until the step is Keep. A "reader" is
// a client whose open transaction has only read.
package idlepolicy

import (
	"cmp"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

const (
	// MinIdle is how long a reader must be idle before a timer releases its transaction, unless ReadPauses
	// shortens that time. A reader that sends its next statement at once thus keeps its backend, and avoids
	// two round trips and another wait in the queue.
	MinIdle = 20 * time.Millisecond
	// MaxInterval is the longest interval between reviews of an idle transaction that may yet be released. It
	// bounds the delay in noticing a move, a failover or the end of a lookup. It is also how long a reader
	// that never pauses may keep others waiting.
	MaxInterval = time.Second
	// QuietHold is how long an unsaved @@ERROR or @@ROWCOUNT stays on a backend that no other client needs. It is
	// then saved, so that the backend can be closed and the value survives a failover.
	QuietHold = time.Minute
)

// Step is an action on an idle client.
type Step uint8

// The steps.
const (
	Keep            Step = iota // end the review
	AskTransaction              // read @@TRANCOUNT
	CheckCode                   // include the transaction's stored code in Client.Obstacle
	RunLookup                   // run a catalog query in the client's session
	Inspect                     // ask the server whether the transaction has written or holds locks
	EndTransaction              // roll back a transaction that has only read, and defer it again
	DropTransaction             // the backend of such a transaction has failed: close it, and defer the transaction again
	ReadBack                    // read uncertain session state
	RevisePins                  // apply what a lookup or a read-back has shown
	SaveValues                  // save values such as @@IDENTITY
	YieldTables                 // until the next request, #tables are no obstacle to the release of the transaction
	SaveTables                  // save the client's #tables, and release the backend
	Release                     // give up the backend, for Decision.Reason
	Abandon                     // close the failed backend, and disconnect a client that had state there
)

// Steps is a set of steps.
type Steps uint16

// Has reports whether the set contains s.
func (d Steps) Has(s Step) bool { return d&(1<<s) != 0 }

// With returns the set with s added.
func (d Steps) With(s Step) Steps { return d | 1<<s }

// Decision is the result of Next.
type Decision struct {
	Step     Step
	Reason   Reason
	Obstacle readonly.Obstacle // with InTransaction: why the transaction is not released
	After    time.Duration     // with Keep: the time until the next review; 0 means after the next request
}

// Next returns the next step for a client that has been idle for the given time.
func Next(c *Client, cause Cause, demand Demand, idle time.Duration) Decision {
	d := Decision{Reason: c.Reason}
	switch {
	case c.Reason == NotKept:
	case cause == Lost, c.Aborted:
		d.Step = stepAfterLoss(c)
	case c.QueryFailed:
		return decideAfterFailedQuery(c, cause)
	case c.Reason == InTransaction && c.InDoubt:
		return decideInDoubt(c, cause, demand, idle)
	case c.Reason == InTransaction && keptOnlyForTables(c):
		if d = decideInTransaction(c, cause, demand, idle); d.Step == Keep {
			return decideForTables(c, d, YieldTables, cause, demand, idle)
		}
	case c.Reason == InTransaction:
		return decideInTransaction(c, cause, demand, idle)
	case c.Reason == AwaitsNextRead:
		return decideInIdentityHold(c, cause, demand, idle)
	case c.NeedsReadBack:
		d.Step = ReadBack
	case c.PinsOutdated:
		d.Step = RevisePins
	case !c.Pinned:
		return Decision{Step: Release, Reason: Unpinned}
	case cause == Pressure && c.Reclaimable:
		return Decision{Step: Release, Reason: Reclaimed}
	case cause == Timer && c.LookupDue && !c.Done.Has(RunLookup):
		d.Step = RunLookup
	default:
		d.After = c.Due
		return decideForTables(c, d, SaveTables, cause, demand, idle)
	}
	return d
}

func stepAfterLoss(c *Client) Step {
	mayHaveEnded := c.InDoubt && !c.QueryFailed && !c.Aborted
	switch {
	case c.Reason != InTransaction || mayHaveEnded || c.Obstacle != readonly.None:
	case !c.Done.Has(CheckCode):
		return CheckCode
	case c.SurvivesLoss:
		return DropTransaction
	}
	return Abandon
}

// decideAfterFailedQuery asks for @@TRANCOUNT once in each review. A request does not wait for the answer if its
// transaction can be begun again on another backend.
func decideAfterFailedQuery(c *Client, cause Cause) Decision {
	d := Decision{Reason: InTransaction, Obstacle: cmp.Or(c.Obstacle, readonly.Failed)}
	switch step := stepAfterLoss(c); {
	case cause == Request, cause == NeedsOther: // the request asks if it needs the answer
	case !c.Done.Has(AskTransaction):
		d.Step = AskTransaction
	case cause != Timer && step != Abandon:
		d.Step = step
	default:
		d.After = MaxInterval
	}
	return d
}

func decideInDoubt(c *Client, cause Cause, demand Demand, idle time.Duration) Decision {
	d := Decision{Reason: InTransaction, Obstacle: c.Obstacle}
	limit := c.AskAfter.Quiet
	if demand != Quiet || idle < c.AskAfter.InDemand {
		limit = min(limit, c.AskAfter.InDemand)
	}
	// A release tests @@TRANCOUNT itself, so it can replace the query.
	pauses := cause == Timer && demand >= Routine && c.ReadPauses.Usual()
	releases := pauses && c.Obstacle == readonly.None && (c.LastValue == NoLastValue || idle >= limit) // both remove @@ERROR
	// The code is not checked at once, because the COMMIT that follows a write would wait for that.
	checksCall := pauses && c.Call == UncheckedCall && !c.Done.Has(CheckCode)
	if checksCall || pauses && c.Call == ReadingCall {
		limit = min(limit, minIdleAfterPauses)
	}
	switch {
	case cause == Request, cause == NeedsOther: // the request may read a value that the query would destroy
	case releases && !c.Done.Has(CheckCode), checksCall && idle >= limit:
		d.Step = CheckCode
	case releases && (c.SurvivesLoss || c.Call == ReadingCall) && !c.Done.Has(EndTransaction):
		d.Step = EndTransaction
	case cause == Dependent, cause == NeedsTables, idle >= limit:
		d.Step = AskTransaction
	default:
		d.After = min(limit-idle, MaxInterval)
	}
	return d
}

func decideInTransaction(c *Client, cause Cause, demand Demand, idle time.Duration) Decision {
	d := Decision{Reason: InTransaction, Obstacle: c.Obstacle}
	wanted := wantsRelease(c, cause, demand, idle)
	idleLongEnough := cause == Timer && idle >= MinIdle
	inspects := c.Inspection != NoInspection && cause == Timer && demand >= Routine && !c.InspectionOff // the inspector times the query
	explains := c.Inspection != NoInspection && cause == Timer && idle >= MaxInterval                   // the console shows whether an inspection would help
	needsLookup := wanted && c.Obstacle == readonly.CodeNotYetRead && cause != Observed
	mayRelease := c.Obstacle == readonly.None && (wanted || idleLongEnough)
	switch {
	case (mayRelease || inspects || explains) && !c.Done.Has(CheckCode):
		d.Step = CheckCode
		d.Obstacle = cmp.Or(c.Obstacle, readonly.NotIdleLongEnough)
	case inspects && c.Inspection == InspectNow && !c.Done.Has(Inspect):
		d.Step = Inspect
	case c.LastValue == ExpectedLastValue && c.Obstacle.Temporary() && cause != NeedsTables:
		d.Obstacle = readonly.UnrestorableValue
		d.After = c.Due
	case c.LastValue == UnsavedLastValue && c.Obstacle.Temporary() && !savesLastValue(cause, demand, idle):
		d.After = untilNextReview(c, idle)
	case (needsLookup || cause == Timer && c.LookupDue) && !c.Done.Has(RunLookup):
		d.Step = RunLookup
	case c.Obstacle == readonly.None && wanted && !c.Done.Has(EndTransaction):
		d.Step = EndTransaction
	case !c.Obstacle.Temporary() && !c.AwaitsAccess && c.Inspection == NoInspection:
		d.After = c.Due
	default:
		if idle < MinIdle {
			d.Obstacle = cmp.Or(c.Obstacle, readonly.NotIdleLongEnough)
		} else if c.AwaitsLookup {
			d.Obstacle = cmp.Or(c.Obstacle, readonly.CodeNotYetRead)
		}
		d.After = untilNextReview(c, idle)
	}
	return d
}

// untilNextReview returns the time until a transaction that may yet be released is reviewed. The intervals double.
func untilNextReview(c *Client, idle time.Duration) time.Duration {
	for _, at := range [...]time.Duration{c.ReadPauses.Grace(), c.ReadPauses.MinIdle()} {
		if idle < at && c.MayRelease() {
			return at - idle
		}
	}
	if idle < MinIdle {
		return MinIdle - idle
	}
	return min(idle, MaxInterval, cmp.Or(c.Due, MaxInterval))
}

// savesLastValue reports whether to save an @@ERROR or @@ROWCOUNT, which removes it from the server. Not every read can
// use the saved number, so that happens only if the backend is needed, and never before a request that has arrived,
// unless that request needs a restore.
func savesLastValue(cause Cause, demand Demand, idle time.Duration) bool {
	due := cause == Timer && (demand != Quiet || idle >= QuietHold)
	return cause == Upgrade || cause == Observed || cause == NeedsTables || due
}

// wantsRelease reports whether releasing a transaction that has only read is worth its round trips.
func wantsRelease(c *Client, cause Cause, demand Demand, idle time.Duration) bool {
	switch cause {
	case NeedsOther, NeedsTables, Upgrade:
		return true
	case Request:
		return demand == Urgent
	case Observed:
		return idle >= MinIdle
	case Timer:
		// Even without demand, a release ends a pin, or lets the client survive a failover.
		return leavesIdle(c, demand, idle) || idle >= MaxInterval && (c.Pinned || !c.SurvivesLoss)
	default:
		return false
	}
}

// leavesIdle reports whether a reader has left its backend idle for longer than the demand allows. An unsaved @@ERROR
// gets the full time, because a program reads it at once or never, and not every read can use the saved number.
func leavesIdle(c *Client, demand Demand, idle time.Duration) bool {
	if demand >= Awaited && c.LastValue == NoLastValue {
		return idle >= c.ReadPauses.Grace()
	}
	return demand >= Routine && idle >= c.ReadPauses.MinIdle()
}

func decideInIdentityHold(c *Client, cause Cause, demand Demand, idle time.Duration) Decision {
	release := Decision{Step: Release, Reason: HoldEnded}
	switch {
	case cause == Request, cause == Dependent: // the request's analysis shows whether it needs the values
	case cause == Upgrade && c.CanSave && !c.Done.Has(SaveValues):
		return Decision{Step: SaveValues, Reason: AwaitsNextRead}
	case cause == Upgrade && c.CanSave, cause == NeedsOther:
		return release
	case c.Done.Has(AskTransaction): // the delay before the @@TRANCOUNT query has served as the identity hold
		return release
	case c.LastValue == ExpectedLastValue && c.Due > 0:
	case c.LastValue != NoLastValue && !savesLastValue(cause, demand, idle):
		return Decision{Reason: AwaitsNextRead, After: cmp.Or(c.Due, MaxInterval)}
	case c.LastValue != NoLastValue, c.Due == 0:
		return release
	}
	return Decision{Reason: AwaitsNextRead, After: c.Due}
}
