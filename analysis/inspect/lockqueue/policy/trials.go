package policy

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

// A trial is the return of a request whose line has not ended. A line does not prove that each of its requests is still
// blocked, because they may need different locks.

const (
	// trialPause follows a trial that has blocked.
	trialPause = 100 * time.Millisecond
	// maxDoubt is how long a request's lock may be free before its trial is due.
	maxDoubt = 3 * time.Second
	// routineTrialDelay limits the delay if the server's answers mislead.
	routineTrialDelay = time.Minute
)

// trialTimes say when a request that is aside returns on trial.
type trialTimes struct {
	confirmed time.Time // the last answer that has shown a wait for the request's lock
	due       time.Time // zero unless the lock may be free
	routine   time.Time
}

func (t *trialTimes) advance(to time.Time) {
	if t.due.IsZero() || to.Before(t.due) {
		t.due = to
	}
}

// doubt advances the trial of a request whose lock is probably free. The delay grows with the repeats, because a long
// queue for one row causes a doubt whenever the row passes to its next user.
func (r *request[T]) doubt(now time.Time) {
	r.trial.advance(now.Add(min(time.Duration(r.repeats)*time.Second, maxDoubt)))
}

// scheduleTrials finds the requests whose locks may be free. Any waiter stands for all that need the same lock, so the
// trials grow with the number of locks, and not with that of requests. waiters are in the order of their arrival.
func (p *Policy[T]) scheduleTrials(waiters []Waiter[T], sessions Sessions, now time.Time) {
	type heldLock struct {
		blocker blocking.SPID
		lock    blocking.Lock
	}
	named := map[heldLock]blocking.SPID{} // the direct blocker of each lock's oldest waiter
	for _, w := range slices.Backward(waiters) {
		if w.Lock != (blocking.Lock{}) {
			named[heldLock{w.Blocker, w.Lock}] = w.Direct
		}
	}
	for _, r := range p.aside {
		switch direct, held := named[heldLock{r.line.blocker, r.lock}]; {
		case held:
			r.direct = direct
			r.trial.confirmed = now
			r.trial.due = time.Time{}
		case r.direct != r.line.blocker && !sessions.Waits(r.direct): // that waiter may have owned the lock
			r.direct = r.line.blocker
			r.doubt(now)
		case min(sessions.Inactive(r.direct), sessions.Inactive(r.line.blocker)) < now.Sub(r.trial.confirmed):
			r.trial.advance(r.trial.confirmed.Add(maxDoubt))
		}
	}
}

// dueForTrial returns the next request to return on trial, or nil. Routine trials delay no other.
func (p *Policy[T]) dueForTrial(now time.Time) *request[T] {
	if r := p.longestDue(now, func(t trialTimes) time.Time { return t.due }); r != nil {
		return r
	}
	return p.longestDue(now, func(t trialTimes) time.Time { return t.routine })
}

func (p *Policy[T]) longestDue(now time.Time, dueAt func(trialTimes) time.Time) (longest *request[T]) {
	for _, r := range p.aside {
		at := dueAt(r.trial)
		isDue := !r.line.ended && !at.IsZero() && !at.After(now)
		if isDue && (longest == nil || at.Before(dueAt(longest.trial))) {
			longest = r
		}
	}
	return longest
}
