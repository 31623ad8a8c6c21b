// Package policy decides which blocked requests of one bucket and node are set aside, and when they return. It is pure:
// package lockqueue does the I/O, and its DESIGN.md has the reasons.
package policy

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

const (
	// MinWait is the time below which a wait for a lock is ignored, because it would probably end before a cancel.
	MinWait = 50 * time.Millisecond
	// blockedMemory is how long a request counts as blocked after the last answer that has shown it. The watched waiter
	// usually times out just before the others, which then need some answers to show that the lock is still held.
	blockedMemory = 500 * time.Millisecond
	// maxRequests limits the requests that are set aside. Further ones keep their connections.
	maxRequests = 10_000
)

// Waiter is a session of this node that the server reports as waiting for a lock. T identifies a request.
type Waiter[T comparable] struct {
	blocking.Block
	SPID    blocking.SPID
	Request T             // the zero value if the request cannot be set aside
	Arrived time.Time     // when its client sent the request
	Running time.Duration // the time since the request was last sent to the server
}

// mayCancel reports whether the request has spent most of its time in this wait. A cancel then wastes little work, so
// that a long report cannot starve.
func (w Waiter[T]) mayCancel() bool {
	var none T
	return w.Request != none && !w.ChangesSchema && w.Waited >= MinWait && 2*w.Waited > w.Running
}

// Observation is one answer of the server.
type Observation[T comparable] struct {
	Waiters  []Waiter[T]
	Sessions Sessions
	Short    bool // the pool is short of connections
	HasRoom  bool // the pool would have room even with the requests that are aside
}

// Sessions describes all sessions of the server. A blocking.Answer implements it.
type Sessions interface {
	Waits(blocking.SPID) bool
	Inactive(blocking.SPID) time.Duration
}

// line is the requests that are set aside for one blocker. It ends with the wait of the request that remains on the
// server, because nothing else shows that a lock is free.
type line struct {
	blocker blocking.SPID
	watched blocking.SPID // the waiter that remains
	waited  time.Duration // the duration of its wait in the last answer
	ended   bool
	size    int // the requests that are aside
}

// request is a request that is aside, or has returned and is not over yet.
type request[T comparable] struct {
	id      T
	arrived time.Time
	line    *line
	direct  blocking.SPID // the blocker that the server named
	lock    blocking.Lock
	repeats int // how often it has returned
	trial   trialTimes

	returnedAt time.Time // zero while it is aside
	blockedAt  time.Time // the last answer that has shown its wait, or the wait that stands for it
}

// Policy holds the requests that are set aside. The zero value is ready to use.
type Policy[T comparable] struct {
	requests map[T]*request[T]
	aside    []*request[T]           // in the order of their arrival
	lines    map[blocking.SPID]*line // those that have not ended, by blocker
	blocked  map[T]bool              // the returned requests that wait on the server
	returns  returns[T]
}

// Observe applies an answer, and returns the requests to cancel. They count as set aside until Remove or Release.
func (p *Policy[T]) Observe(o Observation[T], now time.Time) (cancel []T) {
	waiters := slices.DeleteFunc(slices.Clone(o.Waiters), func(w Waiter[T]) bool { return p.isAside(w.Request) })
	slices.SortStableFunc(waiters, func(x, y Waiter[T]) int { return x.Arrived.Compare(y.Arrived) })
	p.renewLines(waiters)
	p.blocked = map[T]bool{}
	for _, w := range waiters {
		if r := p.requests[w.Request]; r != nil && w.Waited >= MinWait {
			p.blocked[r.id], r.blockedAt = true, now
			p.blockedAgain(r, p.lines[w.Blocker], now)
		}
	}
	for _, r := range p.aside {
		if !r.line.ended {
			r.blockedAt = now
		}
	}
	p.scheduleTrials(waiters, o.Sessions, now)
	for _, w := range waiters {
		l := p.lines[w.Blocker]
		needed := o.Short || l.size > 0 && !o.HasRoom // without the line, the pool would be short
		if needed && w.SPID != l.watched && w.mayCancel() && len(p.aside) < maxRequests {
			p.setAside(w, l, now)
			cancel = append(cancel, w.Request)
		}
	}
	return cancel
}

// renewLines ends the lines whose watched wait is over, and gives each blocker a line that watches its oldest waiter.
// waiters are in the order of their arrival.
func (p *Policy[T]) renewLines(waiters []Waiter[T]) {
	lines := map[blocking.SPID]*line{}
	for _, w := range waiters {
		// A shorter wait is another one: session IDs are reused, and a blocker can begin its next transaction at once.
		if l := p.lines[w.Blocker]; l != nil && l.watched == w.SPID && w.Waited >= l.waited {
			lines[w.Blocker] = l
		}
	}
	for blocker, l := range p.lines {
		l.ended = lines[blocker] == nil
	}
	for _, w := range slices.Backward(waiters) {
		l := lines[w.Blocker]
		if l == nil {
			l = &line{blocker: w.Blocker}
			lines[w.Blocker] = l
		}
		l.watched, l.waited = w.SPID, w.Waited
	}
	p.lines = lines
}

// blockedAgain stops the return of the requests that were in line with r. They now wait for r's blocker, although
// the locks that they need may be free.
func (p *Policy[T]) blockedAgain(r *request[T], next *line, now time.Time) {
	p.returns.blocked(r, now)
	former := r.line
	if former == nil {
		return
	}
	r.line = nil
	if !former.ended {
		return
	}
	for _, other := range p.aside {
		if other.line != former {
			continue
		}
		if other.line = next; next.blocker != former.blocker {
			other.direct = next.blocker
			other.doubt(now)
		}
	}
	next.size += former.size
	former.size = 0
}

func (p *Policy[T]) setAside(w Waiter[T], l *line, now time.Time) {
	r := p.requests[w.Request]
	if r == nil {
		if p.requests == nil {
			p.requests = map[T]*request[T]{}
		}
		r = &request[T]{id: w.Request, arrived: w.Arrived}
		p.requests[r.id] = r
	}
	r.line = l
	r.direct = w.Direct
	r.lock = w.Lock
	r.returnedAt = time.Time{}
	r.blockedAt = now
	delete(p.blocked, r.id)
	r.trial = trialTimes{confirmed: now, routine: now.Add(routineTrialDelay)}
	l.size++
	at := len(p.aside)
	for at > 0 && p.aside[at-1].arrived.After(r.arrived) {
		at--
	}
	p.aside = slices.Insert(p.aside, at, r)
}

func (p *Policy[T]) takeOut(r *request[T]) {
	at := slices.Index(p.aside, r)
	p.aside = slices.Delete(p.aside, at, at+1)
	r.line.size--
}

// EndLines lets all requests return, because the server's answers are missing.
func (p *Policy[T]) EndLines() {
	for _, l := range p.lines {
		l.ended = true
	}
	for _, r := range p.requests {
		r.blockedAt = time.Time{}
	}
	p.lines, p.blocked = nil, nil
}

// Clear forgets all requests, and returns those that were aside.
func (p *Policy[T]) Clear() (aside []T) {
	for _, r := range p.aside {
		aside = append(aside, r.id)
	}
	*p = Policy[T]{}
	return aside
}

// Remove forgets a request that is over, or that has declined to be set aside.
func (p *Policy[T]) Remove(id T) {
	r := p.requests[id]
	if r == nil {
		return
	}
	if r.returnedAt.IsZero() {
		p.takeOut(r)
	}
	p.returns.remove(r)
	delete(p.requests, id)
	delete(p.blocked, id)
}

func (p *Policy[T]) isAside(id T) bool {
	r := p.requests[id]
	return r != nil && r.returnedAt.IsZero()
}

// Blocked reports whether the last answer, or a recent one, has shown a wait of the request or the wait that stands for it.
func (p *Policy[T]) Blocked(id T, now time.Time) bool {
	r := p.requests[id]
	return r != nil && (p.isAside(id) && !r.line.ended || p.blocked[id] || now.Sub(r.blockedAt) < blockedMemory)
}

// Active reports whether further answers are needed, even in a pool with room.
func (p *Policy[T]) Active() bool {
	return len(p.aside) > 0 || len(p.blocked) > 0 || len(p.returns.inOrder) > 0 || p.returns.trial != nil
}

// Aside returns how many requests are aside.
func (p *Policy[T]) Aside() int { return len(p.aside) }

// Behind returns how many requests are aside for each blocker.
func (p *Policy[T]) Behind() map[blocking.SPID]int {
	counts := map[blocking.SPID]int{}
	for _, r := range p.aside {
		counts[r.line.blocker]++
	}
	return counts
}
