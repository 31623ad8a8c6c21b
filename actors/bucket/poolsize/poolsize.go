// Package poolsize decides how many of a pool key's connections are worth keeping open. It has no clock.
package poolsize

import (
	"slices"
	"time"
)

// Both constants divide the idle timeout. Keeping fewer connections costs more logins, and the mission benchmark
// guide-room has a target for each.
const (
	// A number of connections is the usual need if it is reached during this part of a period.
	usualDivisor = 10
	// A connection that has been used or opened within this part of the timeout is a recent need.
	recentDivisor = 5
)

// sampleInterval is the time that one Sample stands for.
const sampleInterval = time.Second

// A Sample describes a pool key's connections in one second.
type Sample struct {
	At   time.Time
	Open int // the connections that are open at the end of that second
	Peak int // the most that were in use at the same time
}

// An Estimator keeps the larger of the usual and the recent need, and at least one connection. Its memory grows with
// the connections, not with the timeout. The zero value is ready for use.
type Estimator struct {
	usual  usualNeed
	recent recentNeed
	need   int
}

// Add records the sample of the last second.
func (e *Estimator) Add(s Sample, idleTimeout time.Duration) {
	e.usual.add(s, idleTimeout)
	e.recent.add(s)
	e.need = max(e.usual.previous, e.usual.current, e.recent.after(s.At.Add(-idleTimeout/recentDivisor)), 1)
}

// Unneeded returns the number of open connections beyond the need.
func (e *Estimator) Unneeded() int { return max(len(e.recent.neededAt)-e.need, 0) }

// RecordClose records the close of a connection that Unneeded has counted.
func (e *Estimator) RecordClose() {
	e.recent.neededAt = e.recent.neededAt[:len(e.recent.neededAt)-1]
}

// usualNeed measures the usual need in consecutive periods.
type usualNeed struct {
	began             time.Time       // the start of the current period
	timeAbove         []time.Duration // entry i adds up the period's samples whose peak exceeded i
	previous, current int
}

func (u *usualNeed) add(s Sample, period time.Duration) {
	if s.At.Sub(u.began) >= period {
		*u = usualNeed{began: s.At, previous: u.current, timeAbove: u.timeAbove[:0]}
	}
	for i := range s.Peak {
		if i == len(u.timeAbove) {
			u.timeAbove = append(u.timeAbove, 0)
		}
		u.timeAbove[i] += sampleInterval
		if u.timeAbove[i] >= period/usualDivisor {
			u.current = max(u.current, i+1)
		}
	}
}

// recentNeed has the times at which the open connections would last have been used if every request took the most
// recently used one. Opening a connection counts as a use.
type recentNeed struct {
	neededAt []time.Time // one entry for each open connection, newest first
}

func (r *recentNeed) add(s Sample) {
	opened := max(s.Open-len(r.neededAt), 0)
	r.neededAt = slices.Insert(r.neededAt, 0, make([]time.Time, opened)...)[:s.Open]
	for i := range min(max(s.Peak, opened), s.Open) {
		r.neededAt[i] = s.At
	}
}

// after returns how many connections have been needed after t.
func (r *recentNeed) after(t time.Time) (n int) {
	for n < len(r.neededAt) && r.neededAt[n].After(t) {
		n++
	}
	return n
}
