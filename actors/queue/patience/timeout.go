package patience

import (
	"slices"
	"time"
)

const (
	// maxTimeouts limits the distinct timeouts that are recorded for one source.
	maxTimeouts = 6
	// minEvidenceSpan is the least time between two wasted turns that confirm a timeout. A client
	// process that crashes ends all its requests at once, which says nothing about the queue. A shorter
	// series of losses also ends before reordering the queue could help.
	minEvidenceSpan = 750 * time.Millisecond
	// maxTurnsPerLoss is the number of turns per lost waiter above which a timeout is forgotten.
	maxTurnsPerLoss = 16
	// marginGrowth is the fraction of the lost time that is added to timeout.margin. The lost time is the
	// duration of the losses, times the fraction of waiters that were lost. A second of margin sacrifices at
	// most the waiters that arrive in one second, so the margin increases the failures by at most this fraction.
	marginGrowth = 0.08
	// fewLosses is the number of lost waiters below which a margin that sacrifices a few more would
	// noticeably raise the number of failures.
	fewLosses = 100
	// minLifetime is the least time for which a timeout is remembered after its last loss.
	minLifetime = 5 * time.Second
)

// timeout is an age at which clients give up.
type timeout struct {
	age         time.Duration // moving average
	confirmed   bool
	outlasted   bool   // a waiter reached the queue's limit at this age, so some clients wait longer
	noResponses bool   // no turn has got a response for a long time; see reviewSilence
	source      Source // of the first wasted turn

	firstLoss, lastLoss time.Time
	lost                int // waiters that were lost at this age, with or without a turn
	total               int // turns, and waiters that were lost at this age without one

	confirmedAt         time.Time
	wastedDespiteMargin int // turns that were wasted although the margin applied to them
	// meanTimeLeft is the mean time from a turn until its client gave up, over the first wasted turns. It is a lower
	// bound on the service time. Later turns are not sampled, because a growing queue leaves each turn less time.
	meanTimeLeft    time.Duration
	timeLeftSamples int // in meanTimeLeft
}

// tolerance covers the variation in the age at which clients with the same timeout are seen to give up.
func (t *timeout) tolerance() time.Duration {
	return min(max(t.age/8, 250*time.Millisecond), time.Second)
}

// margin is the time that a waiter must have left before the timeout in order not to be late. After a
// short disturbance it is the typical service time. In a lasting overload, younger waiters can use
// every turn, so the margin grows to cover slower work too.
func (t *timeout) margin(service, turnInterval time.Duration) time.Duration {
	if turnInterval > 0 {
		service = max(service, t.meanTimeLeft)
	}
	switch {
	case service > t.tolerance(): // add 25% at once: slow work has too few turns to grow the margin in time
		service = min(service*5/4, max(service, t.age*3/4))
	case t.outlasted && t.lost < fewLosses: // a waiter with a longer timeout can finish however late its turn comes
		service = 0
	}
	lostTime := float64(t.lastLoss.Sub(t.firstLoss)) * float64(t.lost) / float64(max(t.total, t.lost))
	return service + min(max(time.Duration(marginGrowth*lostTime), t.steadyMargin(turnInterval)), (t.age-service)*3/4)
}

// steadyMargin is the extra margin for a queue that serves one waiter per turnInterval. Each
// turnInterval of margin sacrifices at most one waiter that could have been served. A wasted turn also
// costs one waiter, so each turn that was wasted despite the margin adds a turnInterval.
func (t *timeout) steadyMargin(turnInterval time.Duration) time.Duration {
	return time.Duration((marginGrowth*float64(t.lost) + float64(t.wastedDespiteMargin)) * float64(turnInterval))
}

// addUnfinished records a wasted turn whose work was already running when its client gave up.
func (t *timeout) addUnfinished(served, ended time.Time) {
	const maxSamples = 8
	if t.timeLeftSamples < maxSamples {
		t.timeLeftSamples++
		t.meanTimeLeft += (ended.Sub(served) - t.meanTimeLeft) / time.Duration(t.timeLeftSamples)
	}
	if t.confirmed && served.After(t.confirmedAt) {
		t.wastedDespiteMargin++
	}
}

func (t *timeout) addLoss(w Wait, ended time.Time) {
	t.lost++
	t.age += (ended.Sub(w.Since) - t.age) / time.Duration(min(t.lost, 64))
	if ended.After(t.lastLoss) {
		t.lastLoss = ended
	}
}

// timeouts are the confirmed and suspected timeouts of a source, or of all sources.
type timeouts []timeout

// isLate reports whether a waiter of this age is about to reach a timeout. A waiter that is already
// older than a timeout must have a longer timeout, so it is not late.
func (ts timeouts) isLate(age, service, turnInterval time.Duration) bool {
	for i := range ts {
		if t := &ts[i]; t.confirmed && age <= t.age+t.tolerance() && (t.noResponses || age > t.age-t.margin(service, turnInterval)) {
			return true
		}
	}
	return false
}

// reviewDelay is how much longer the next Review may wait. A wide margin needs few reviews.
func (ts timeouts) reviewDelay(turnInterval time.Duration) (d time.Duration) {
	for i := range ts {
		if t := &ts[i]; t.confirmed {
			d = max(d, min(t.steadyMargin(turnInterval)/4, t.tolerance()))
		}
	}
	return d
}

// find returns the timeout that explains a loss at this age, or nil.
func (ts timeouts) find(age time.Duration) *timeout {
	for i := range ts {
		if t := &ts[i]; (age - t.age).Abs() <= t.tolerance() {
			return t
		}
	}
	return nil
}

// matchesConfirmed reports whether a confirmed timeout explains a loss at this age.
func (ts timeouts) matchesConfirmed(age time.Duration) bool {
	t := ts.find(age)
	return t != nil && t.confirmed
}

func (ts timeouts) anyConfirmed() bool {
	return slices.ContainsFunc(ts, func(t timeout) bool { return t.confirmed })
}

func (ts timeouts) countTurn() {
	for i := range ts {
		ts[i].total++
	}
}

func (ts timeouts) countDeparture(w Wait, now time.Time) {
	if t := ts.find(now.Sub(w.Since)); t != nil && t.confirmed {
		t.total++
		t.addLoss(w, now)
	}
}

func (ts timeouts) markOutlasted(age time.Duration) {
	if t := ts.find(age); t != nil {
		t.outlasted = true
	}
}

// reviewSilence sets noResponses for each timeout at which waiters have been lost for half of
// timeout.age, while no turn got a response. The service time is then unknown, so only the newest
// waiter should be served. When responses resume, the lost time restarts from zero: after a stall, the
// wasted turns have already caused as many failures as marginGrowth allows.
func (ts timeouts) reviewSilence(since time.Time) {
	for i := range ts {
		t := &ts[i]
		noResponses := !since.IsZero() && min(t.lastLoss.Sub(since), t.lastLoss.Sub(t.firstLoss)) >= t.age/2
		if t.noResponses && !noResponses {
			t.firstLoss = t.lastLoss
		}
		t.noResponses = noResponses
	}
}

// withWastedTurn adds a wasted turn. The turn confirms a timeout if its waiter was queued at the same time as
// the previous lost waiter. A client has one request at a time, so it cannot confirm its own timeout.
func (ts timeouts) withWastedTurn(w Wait, served, ended time.Time, needsTwoSources bool) timeouts {
	age := ended.Sub(w.Since)
	if t := ts.find(age); t != nil {
		independent := w.Since.Before(t.lastLoss) && (!needsTwoSources || w.Source != t.source)
		if ended.After(served) {
			t.addUnfinished(served, ended)
		}
		if !t.confirmed && independent && ended.Sub(t.firstLoss) >= minEvidenceSpan {
			t.confirmed = true
			t.confirmedAt = ended
		}
		t.addLoss(w, ended)
		return ts
	}
	if len(ts) == maxTimeouts {
		weakest := 0
		for i := range ts {
			if ts[i].lost < ts[weakest].lost {
				weakest = i
			}
		}
		ts = slices.Delete(ts, weakest, weakest+1)
	}
	return append(ts, timeout{age: age, source: w.Source, firstLoss: ended, lastLoss: ended, lost: 1, total: 1})
}

// withoutOutdated removes the timeouts at which waiters are no longer lost, or only rarely. Slow work has few
// turns to learn from, so its timeouts are kept longer.
func (ts timeouts) withoutOutdated(service time.Duration, now time.Time) timeouts {
	return slices.DeleteFunc(ts, func(t timeout) bool {
		return now.Sub(t.lastLoss) > max(t.age/2, minLifetime, min(3*service, 2*t.age)) || t.total > maxTurnsPerLoss*t.lost
	})
}
