package policy

import (
	"slices"
	"time"
)

const (
	// window is how many requests return at a time after their lines have ended.
	window = 4
	// settleTime is how long a returned request delays the next, unless it ends or blocks sooner. That is enough for an
	// answer to show a wait.
	settleTime = 300 * time.Millisecond

	// A trial is the return of a request whose line has not ended. A line does not prove that each of its requests is
	// still blocked, because they may need different locks.

	// trialPause follows a trial that has blocked.
	trialPause = 250 * time.Millisecond
	// A request's next trial is due when its total wait has doubled, within these limits.
	minTrialDelay, maxTrialDelay = 10 * time.Second, time.Minute
)

func (r *request[T]) scheduleTrial(now time.Time) {
	r.trialAt = now.Add(min(max(now.Sub(r.arrived), minTrialDelay), maxTrialDelay))
}

// doubt advances the trial of a request whose lock may be free. The delay doubles with each repeat, because a long
// queue for one row causes a doubt whenever the row passes to its next user.
func (r *request[T]) doubt(now time.Time) {
	const maxDoublings = 6
	if at := now.Add(time.Second<<min(r.repeats, maxDoublings) - time.Second); at.Before(r.trialAt) {
		r.trialAt = at
	}
}

// returns holds the returned requests that have neither ended nor blocked, for up to settleTime.
type returns[T comparable] struct {
	inOrder   []*request[T]
	trial     *request[T]
	nextTrial time.Time
}

func (s *returns[T]) remove(r *request[T]) {
	s.inOrder = slices.DeleteFunc(s.inOrder, func(other *request[T]) bool { return other == r })
	if s.trial == r {
		s.trial = nil
	}
}

func (s *returns[T]) blocked(r *request[T], now time.Time) {
	if s.trial == r {
		s.nextTrial = now.Add(trialPause)
	}
	s.remove(r)
}

func (s *returns[T]) expire(now time.Time) {
	settled := func(r *request[T]) bool { return now.Sub(r.returnedAt) >= settleTime }
	s.inOrder = slices.DeleteFunc(s.inOrder, settled)
	if s.trial != nil && settled(s.trial) {
		s.trial = nil
	}
}

// Release returns the requests that may be sent again now. Call it after any other change, and periodically.
func (p *Policy[T]) Release(now time.Time) (released []T) {
	s := &p.returns
	s.expire(now)
	release := func(r *request[T]) {
		p.takeOut(r)
		r.returnedAt = now
		r.repeats++
		released = append(released, r.id)
	}
	for len(s.inOrder) < window {
		at := slices.IndexFunc(p.aside, func(r *request[T]) bool { return r.line.ended })
		if at < 0 {
			break
		}
		s.inOrder = append(s.inOrder, p.aside[at])
		release(p.aside[at])
	}
	if s.trial == nil && !now.Before(s.nextTrial) {
		s.trial = p.dueForTrial(now)
		if s.trial != nil {
			release(s.trial)
		}
	}
	return released
}

// dueForTrial returns the request whose trial has been due longest, or nil.
func (p *Policy[T]) dueForTrial(now time.Time) (due *request[T]) {
	for _, r := range p.aside {
		if !r.line.ended && !r.trialAt.After(now) && (due == nil || r.trialAt.Before(due.trialAt)) {
			due = r
		}
	}
	return due
}
