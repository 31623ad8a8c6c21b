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
	// maxYield is how long requests return one at a time while other clients wait for connections. A pool that is
	// always saturated must not delay them until their clients time out.
	maxYield = 5 * time.Second
)

// returns holds the returned requests that have neither ended nor blocked, for up to settleTime.
type returns[T comparable] struct {
	inOrder   []*request[T]
	began     time.Time // since when requests of ended lines have been aside; zero if none is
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

// limit returns how many requests of ended lines may be returning.
func (s *returns[T]) limit(othersWait bool, now time.Time) int {
	if othersWait && now.Sub(s.began) < maxYield {
		return 1
	}
	return window
}

// Release returns the requests that may be sent again now. Call it after any other change, and periodically. othersWait
// means that a client waits for a connection.
func (p *Policy[T]) Release(othersWait bool, now time.Time) (released []T) {
	s := &p.returns
	s.expire(now)
	release := func(r *request[T]) {
		p.takeOut(r)
		r.returnedAt = now
		r.repeats++
		released = append(released, r.id)
	}
	if s.began.IsZero() {
		s.began = now
	}
	for {
		at := slices.IndexFunc(p.aside, func(r *request[T]) bool { return r.line.ended })
		if at < 0 {
			s.began = time.Time{}
			break
		}
		if len(s.inOrder) >= s.limit(othersWait, now) {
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
