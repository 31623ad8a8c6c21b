// Package patience decides which waiters of a queue are too late to finish. A bucket's queue and the
// admission queue both use it, to serve the oldest waiter that can still finish.
//
// TDS does not carry a client's timeout, so the package estimates it. A waiter gets its turn when the
// queue serves it. The turn is wasted if the client gives up before the response. A waiter is lost if it
// gives up or expires, with or without a turn. Its age is the time since its client began to wait.
// Without wasted turns, no waiter is late. DESIGN.md has the rules and their reasons. The package has no
// clock, goroutines or locks.
package patience

import "time"

const (
	// maxSources limits the sources whose timeouts are estimated separately. Other sources use only
	// Estimator.common.
	maxSources = 1024
	// When Review returns true, the queue re-evaluates every waiter. These intervals between reviews
	// keep that cost below 1% of a core.
	reviewIntervalPerWaiter = 50 * time.Microsecond
	maxReviewInterval       = 250 * time.Millisecond
	// A longer gap between two turns is a stall, and says nothing about the rate of turns.
	maxTurnInterval = 500 * time.Millisecond
)

// Source is a group of clients that probably have the same timeouts: a tenant with a fair share of its
// own, or else a user in a database.
type Source struct{ Tenant, User, Database string }

// Wait identifies a waiter.
type Wait struct {
	Source Source
	Since  time.Time // when the client began to wait, which may have been in an earlier queue
}

// Estimator holds the client timeouts that one queue has observed. Its zero value knows none.
type Estimator struct {
	bySource map[Source]timeouts
	common   timeouts // timeouts for all sources; confirming one needs wasted turns of two sources

	responseTimes samples // times from a turn to its first response
	turnDurations samples // durations of whole turns
	// needsWholeTurn means that the clients' timeouts cover more than the first response, such as a whole transaction.
	needsWholeTurn bool
	serviceTime    time.Duration // the time that a waiter needs once served, as of the last review
	// silentSince is the end of the first wasted turn after the latest response, or zero.
	silentSince time.Time

	lastTurn     time.Time     // zero if the queue has been empty since
	turnInterval time.Duration // moving average of the time between turns; 0 without TimeTurn

	reviewedAt    time.Time
	extraInterval time.Duration // added to the interval until the next review
	active        bool          // the last review found a confirmed timeout
}

// Late reports whether w's client would probably give up before its response, if w were served now.
func (e *Estimator) Late(w Wait, now time.Time) bool {
	if !e.active {
		return false
	}
	age := now.Sub(w.Since)
	return e.common.isLate(age, e.serviceTime, e.turnInterval) || e.bySource[w.Source].isLate(age, e.serviceTime, e.turnInterval)
}

// Active reports whether waiters are being lost to a known timeout.
func (e *Estimator) Active() bool { return e.active }

// Served records that w got its turn.
func (e *Estimator) Served(w Wait) {
	e.common.countTurn()
	e.bySource[w.Source].countTurn()
}

// TimeTurn records the time of a turn. Only a queue whose capacity is steady calls it, because timeout.margin
// then relies on the rate of turns. A bucket's queue does not, because a slow server may recover at any moment.
func (e *Estimator) TimeTurn(now time.Time) {
	if gap := now.Sub(e.lastTurn); gap <= maxTurnInterval {
		e.turnInterval += (gap - e.turnInterval) / 64
	}
	e.lastTurn = now
}

// Answered records the time from a waiter's turn to the start of its response.
func (e *Estimator) Answered(took time.Duration) {
	e.responseTimes.add(took)
	e.silentSince = time.Time{}
}

// Finished records the duration of a turn whose client did not give up.
func (e *Estimator) Finished(took time.Duration) { e.turnDurations.add(took) }

// Interrupted records, after Wasted, that w's client had received a response before it gave up.
func (e *Estimator) Interrupted(w Wait, ended time.Time) {
	age := ended.Sub(w.Since)
	if e.common.matchesConfirmed(age) || e.bySource[w.Source].matchesConfirmed(age) {
		e.needsWholeTurn = true
	}
}

// Left records that w gave up or expired without a turn. That cost the other waiters nothing, so it never
// establishes a timeout. It only shows that a known timeout still applies.
func (e *Estimator) Left(w Wait, now time.Time) {
	e.common.countDeparture(w, now)
	e.bySource[w.Source].countDeparture(w, now)
}

// Expired records, in addition to Left, that w's client was still waiting when the queue's limit ended the wait.
func (e *Estimator) Expired(w Wait, now time.Time) {
	e.common.markOutlasted(now.Sub(w.Since))
	e.bySource[w.Source].markOutlasted(now.Sub(w.Since))
}

// Wasted records that w got its turn at served, and that its client gave up at ended.
func (e *Estimator) Wasted(w Wait, served, ended time.Time) {
	if served.Sub(w.Since) <= ended.Sub(served) { // the client spent more time on the server than in the queue
		return
	}
	if e.silentSince.IsZero() && e.turnInterval == 0 { // with TimeTurn, timeout.margin grows quickly anyway
		e.silentSince = ended
	}
	own, known := e.bySource[w.Source]
	if known || len(e.bySource) < maxSources {
		if e.bySource == nil {
			e.bySource = map[Source]timeouts{}
		}
		own = own.withWastedTurn(w, served, ended, false)
		e.bySource[w.Source] = own
	}
	// Timeouts of a tenant that overloads its own fair share are no evidence about other tenants.
	if w.Source.Tenant == "" || !own.anyConfirmed() {
		e.common = e.common.withWastedTurn(w, served, ended, true)
	}
}

// Review drops outdated timeouts, and reports whether the queue must apply Late to all its waiters again.
// A queue calls it before each turn.
func (e *Estimator) Review(waiters int, now time.Time) (reorder bool) {
	if len(e.bySource) == 0 && len(e.common) == 0 {
		return false
	}
	if now.Sub(e.reviewedAt) < e.extraInterval+min(time.Duration(waiters+len(e.bySource))*reviewIntervalPerWaiter, maxReviewInterval) {
		return false
	}
	wasActive := e.active
	e.reviewedAt = now
	e.serviceTime = e.responseTimes.median()
	if e.needsWholeTurn {
		e.serviceTime = max(e.serviceTime, e.turnDurations.median())
	}
	e.common = e.common.withoutOutdated(e.serviceTime, now)
	e.common.reviewSilence(e.silentSince)
	e.active = e.common.anyConfirmed()
	e.extraInterval = e.common.reviewDelay(e.turnInterval)
	for source, all := range e.bySource {
		own := all.withoutOutdated(e.serviceTime, now)
		own.reviewSilence(e.silentSince)
		if len(own) == 0 {
			delete(e.bySource, source)
		} else if len(own) < len(all) {
			e.bySource[source] = own
		}
		e.active = e.active || own.anyConfirmed()
	}
	e.needsWholeTurn = e.needsWholeTurn && e.active
	return e.active || wasActive
}

// Emptied forgets the timeouts, because an empty queue ends an overload.
func (e *Estimator) Emptied() {
	e.bySource = nil
	e.common = nil
	e.lastTurn = time.Time{}
	e.silentSince = time.Time{}
	e.extraInterval = 0
	e.needsWholeTurn = false
	e.active = false
}
