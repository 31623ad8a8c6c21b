package policy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

const (
	simStep     = 20 * time.Millisecond
	simPoll     = 100 * time.Millisecond
	simRequests = 40
	simLocks    = 4
)

// simRequest works for a while, takes one lock, and keeps it for a while.
type simRequest struct {
	id, lock         int
	work, hold       time.Duration
	fixed, declines  bool
	arrived, giveUp  time.Time
	spid             blocking.SPID // 0 while it is not on the server
	sent, waitsSince time.Time
	returned         time.Time // zero unless it has returned, and has not been seen waiting since
	freeSince        time.Time // since when its lock has been free while it is aside
	usedAt           time.Time // the last time that its lock had an owner, or that it was set aside
	aside, over      bool
	repeats          int
}

// simLock is granted in the order of its queue.
type simLock struct {
	owner blocking.SPID
	until time.Time
	user  *simRequest // nil if the owner is outside
	queue []*simRequest
}

// simulation is a server whose session IDs are reused, with owners of locks that are not the node's requests.
type simulation struct {
	t            *testing.T
	rand         *rand.Rand
	policy       Policy[int]
	start, now   time.Time
	requests     []*simRequest
	locks        [simLocks]simLock
	editorRan    time.Time // when the editor last released a lock
	namesWaiters bool      // the server names the previous waiter instead of the owner
	namesLocks   bool
	canceled     int
}

func (s *simulation) upTo(d time.Duration) time.Duration {
	return time.Duration(s.rand.Int64N(int64(d)))
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	s := &simulation{t: t, rand: rand.New(rand.NewPCG(seed, 0)), start: time.Unix(1, 0), namesWaiters: seed%2 == 0}
	s.namesLocks = seed%3 > 0
	s.editorRan = s.start
	s.now = s.start
	for i := range s.locks { // one owner can have several locks, and release them at different times
		s.locks[i] = simLock{owner: []blocking.SPID{-2, editor, editor}[s.rand.IntN(3)], until: s.now.Add(s.upTo(3 * time.Minute))}
	}
	for i := range simRequests {
		r := &simRequest{id: i + 1, lock: s.rand.IntN(simLocks), hold: s.upTo(40 * time.Millisecond), arrived: s.now.Add(s.upTo(20 * time.Second))}
		switch r.giveUp = r.arrived.Add(time.Hour); s.rand.IntN(12) {
		case 0:
			r.fixed = true
		case 1:
			r.declines = true
		case 2:
			r.work = s.upTo(5 * time.Second)
		case 3:
			r.hold = s.upTo(5 * time.Second)
		case 4, 5:
			r.giveUp = r.arrived.Add(s.upTo(30 * time.Second))
		}
		s.requests = append(s.requests, r)
	}
	return s
}

func (s *simulation) fail(r *simRequest, format string, values ...any) {
	s.t.Fatalf("after %v, request %d %s", s.now.Sub(s.start), r.id, fmt.Sprintf(format, values...))
}

func (s *simulation) send(r *simRequest) {
	spid := blocking.SPID(51)
	for slices.ContainsFunc(s.requests, func(other *simRequest) bool { return other.spid == spid }) {
		spid++
	}
	r.spid, r.sent = spid, s.now
}

func (s *simulation) leaveServer(r *simRequest) {
	l := &s.locks[r.lock]
	l.queue = slices.DeleteFunc(l.queue, func(other *simRequest) bool { return other == r })
	r.spid, r.waitsSince, r.returned = 0, time.Time{}, time.Time{}
}

func (s *simulation) finish(r *simRequest) {
	s.leaveServer(r)
	r.over, r.aside = true, false
	s.policy.Remove(r.id)
}

func (s *simulation) advance(r *simRequest) {
	// Each of the trials ahead may take its whole time.
	const longestDelay = maxDoubt + simRequests*(settleTime+trialPause)
	if s.locks[r.lock].owner != 0 || !r.aside {
		r.usedAt = s.now
	}
	if s.namesLocks && s.now.Sub(r.usedAt) > 2*maxDoubt {
		s.fail(r, "stays aside, although its lock is free")
	}
	switch l := &s.locks[r.lock]; {
	case r.over, l.user == r, s.now.Before(r.arrived):
	case s.now.After(r.giveUp):
		s.finish(r)
	case r.aside && l.owner != 0 && l.user == nil:
		r.freeSince = s.now
	case r.aside:
		if s.now.Sub(r.freeSince) > longestDelay {
			s.fail(r, "starves")
		}
	case r.spid == 0:
		s.send(r)
	case r.waitsSince.IsZero() && s.now.Sub(r.sent) >= r.work:
		r.waitsSince = s.now
		l.queue = append(l.queue, r)
	}
}

func (s *simulation) grant(l *simLock) {
	if s.now.Before(l.until) {
		return
	}
	if l.user != nil {
		s.finish(l.user)
	}
	if l.owner == editor {
		s.editorRan = s.now
	}
	l.owner, l.user = 0, nil
	if len(l.queue) > 0 {
		l.user, l.queue = l.queue[0], l.queue[1:]
		l.owner, l.until = l.user.spid, s.now.Add(l.user.hold)
	}
}

func (s *simulation) poll(short bool) {
	var waits []blocking.Wait
	for i, l := range s.locks {
		blocker, resource := l.owner, ""
		if s.namesLocks {
			resource = fmt.Sprint("row ", i)
		}
		for _, r := range l.queue {
			waits = append(waits, blocking.Wait{Waiter: r.spid, Blocker: blocker, For: s.now.Sub(r.waitsSince), Resource: resource})
			if s.namesWaiters {
				blocker = r.spid
			}
		}
	}
	a := blocking.NewAnswer(waits, map[blocking.SPID]blocking.Session{editor: {Idle: s.now.Sub(s.editorRan).Round(time.Second)}})
	o := Observation[int]{Sessions: a, Short: short}
	for _, r := range s.requests {
		if block, blocked := a.BlockOf(r.spid); blocked {
			w := Waiter[int]{Block: block, SPID: r.spid, Request: r.id, Arrived: r.arrived, Running: s.now.Sub(r.sent)}
			if r.fixed {
				w.Request = 0
			}
			if block.Waited >= MinWait {
				r.returned = time.Time{}
			}
			o.Waiters = append(o.Waiters, w)
		}
	}
	hadAside := len(s.policy.aside) > 0
	for _, id := range s.policy.Observe(o, s.now) {
		s.cancel(s.requests[id-1], short || hadAside)
	}
}

func (s *simulation) cancel(r *simRequest, short bool) {
	hasElder := slices.ContainsFunc(s.requests, func(other *simRequest) bool {
		l := &s.locks[other.lock]
		return l.owner == s.locks[r.lock].owner && slices.Contains(l.queue, other) && other.arrived.Before(r.arrived)
	})
	switch waited := s.now.Sub(r.waitsSince); {
	case !short:
		s.fail(r, "is canceled in a pool with room")
	case !hasElder:
		s.fail(r, "is canceled, although it is its blocker's oldest waiter")
	case r.fixed, r.waitsSince.IsZero(), waited < MinWait, waited <= r.work:
		s.fail(r, "is canceled after %v of work and %v of waiting", r.work, waited)
	case r.declines:
		s.policy.Remove(r.id)
	default:
		s.leaveServer(r)
		r.aside, r.freeSince = true, s.now
		s.canceled++
	}
}

func (s *simulation) release(othersWait bool) {
	for _, id := range s.policy.Release(othersWait, s.now) {
		r := s.requests[id-1]
		r.repeats++
		if !r.aside || r.repeats > simRequests+int(s.now.Sub(r.arrived)/maxDoubt) {
			s.fail(r, "returns for the %dth time; aside: %t", r.repeats, r.aside)
		}
		r.aside, r.returned = false, s.now
		s.send(r)
		unsettled := 0
		for _, other := range s.requests {
			if s.now.Sub(other.returned) < settleTime {
				unsettled++
			}
		}
		if unsettled > window+1 {
			s.fail(r, "is one of %d that return together", unsettled)
		}
	}
}

func (s *simulation) run() {
	const end = 6 * time.Minute
	failsAt, roomFrom := s.upTo(5*time.Minute), s.upTo(time.Minute)
	for elapsed := time.Duration(0); slices.ContainsFunc(s.requests, func(r *simRequest) bool { return !r.over }); elapsed += simStep {
		if s.now = s.start.Add(elapsed); elapsed > end {
			s.t.Fatal("the requests have not finished")
		}
		for _, r := range s.requests {
			s.advance(r)
		}
		for i := range s.locks {
			s.grant(&s.locks[i])
		}
		switch short := elapsed < roomFrom; {
		case elapsed%simPoll != 0, !short && !s.policy.Active():
		case elapsed > failsAt && elapsed < failsAt+5*time.Second:
			s.policy.EndLines()
		default:
			s.poll(short)
		}
		s.release(elapsed < roomFrom)
	}
	if s.policy.Active() || len(s.policy.requests) > 0 {
		s.t.Errorf("the policy retains %d requests", len(s.policy.requests))
	}
}

func TestSimulation(t *testing.T) {
	seeds, canceled := uint64(200), 0
	if testing.Short() {
		seeds = 12
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newSimulation(t, seed)
			s.run()
			canceled += s.canceled
		})
	}
	if canceled < int(seeds)*simRequests/2 {
		t.Errorf("only %d requests were set aside", canceled)
	}
}
