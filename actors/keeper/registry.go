package keeper

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/limits"
)

// Registry is what a keeper and others look at together: the right to dial,
// which a governor must be able to read without asking, the governors' last
// reports, and what is shown of the keeper. Its methods may be called by any
// goroutine.
type Registry struct {
	counters
	clock func() time.Duration
	poke  func() error
	view  atomic.Pointer[limits.View]
	right atomic.Int64 // end of the longest right that the node has had, own or borrowed

	ledgerError atomic.Pointer[string]

	mu      sync.Mutex
	buckets map[string]*entry
	ready   map[string]bucket.Usage // reports that the keeper has not read
	poked   bool
	closed  bool
}

// entry is what is known of one bucket.
type entry struct {
	until      atomic.Int64 // end of the right to its slots, by the keeper's clock
	governor   bucket.Ref
	registered bool
	next       []bucket.Ref   // governors that take over when it is gone, in turn
	last       bucket.Entitle // what the governor is to be told, or was
	unsent     bool           // its mailbox was full
}

// tell gives a registered governor the last word. A mailbox that is full gets it
// with the governor's next report: it is behind with its messages, not idle.
func (st *entry) tell() {
	if st.registered && st.last.Version > 0 {
		st.unsent = st.governor.Tell(st.last) != nil
	}
}

// nothing is the last Entitle of a governor.
var nothing = bucket.Entitle{Version: math.MaxUint64, Force: true}

func newRegistry(clock func() time.Duration) *Registry {
	s := &Registry{clock: clock, buckets: map[string]*entry{}, ready: map[string]bucket.Usage{}}
	s.poke = func() error { return actor.ErrStopped }
	s.view.Store(&limits.View{})
	return s
}

// setPoke sets how the keeper is told that there are reports.
func (s *Registry) setPoke(poke func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.poke = poke
	s.poked = len(s.ready) > 0 && poke() == nil
}

func (s *Registry) entry(name string) *entry {
	if s.buckets[name] == nil {
		s.buckets[name] = &entry{}
	}
	return s.buckets[name]
}

// Admit returns what a governor of the bucket asks before each dial.
func (s *Registry) Admit(name string) func() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(name)
	return func() bool { return int64(s.clock()) < st.until.Load() }
}

// Report takes a governor's report. Only the newest of each bucket is kept: it
// says all that the ones before it said.
func (s *Registry) Report(u bucket.Usage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(u.Bucket)
	if len(st.next) > 0 && u.Version == 0 {
		return // of one that has not taken over yet, and so has nothing open
	}
	if st.unsent {
		st.tell()
	}
	s.report(u)
}

func (s *Registry) report(u bucket.Usage) {
	s.ready[u.Bucket] = u
	if !s.poked {
		s.poked = s.poke() == nil // else the next report tries again
	}
}

// take returns the reports that were not read yet.
func (s *Registry) take() []bucket.Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.poked = false
	out := slices.SortedFunc(maps.Values(s.ready), func(a, b bucket.Usage) int { return strings.Compare(a.Bucket, b.Bucket) })
	clear(s.ready)
	return out
}

// Register makes g the governor of a bucket. It is told at once how many slots it
// has; a bucket that still has a governor has to wait until that one is gone,
// since the connections of both would count for the same slots.
func (s *Registry) Register(name string, g bucket.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(name)
	if st.registered {
		st.next = append(st.next, g)
		return
	}
	s.install(st, g)
}

func (s *Registry) install(st *entry, g bucket.Ref) {
	st.governor, st.registered = g, true
	if s.closed {
		st.last = nothing
	}
	st.tell()
}

// Unregister forgets a governor of a bucket, which must have closed all its connections.
func (s *Registry) Unregister(name string, g bucket.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(name)
	if !st.registered || st.governor != g {
		st.next = slices.DeleteFunc(st.next, func(r bucket.Ref) bool { return r == g })
		return
	}
	st.registered, st.unsent = false, false
	s.report(bucket.Usage{Bucket: name, Version: st.last.Version})
	if len(st.next) > 0 {
		next := st.next[0]
		st.next = st.next[1:]
		s.install(st, next)
	}
}

// entitle tells a governor what it may have.
func (s *Registry) entitle(e limits.Entitle, until time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(e.Bucket)
	st.until.Store(int64(until)) // first: the entry may be new, and its governor may dial at once
	st.last = bucket.Entitle{Version: e.Version, Slots: e.Slots, Force: e.Force}
	st.tell()
	if !st.registered { // nobody is there to use them
		s.report(bucket.Usage{Bucket: e.Bucket, Version: e.Version})
	}
}

// setUntil publishes how long each bucket's slots may be used.
func (s *Registry) setUntil(n *limits.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	right := max(time.Duration(s.right.Load()), n.ValidUntil())
	for name, st := range s.buckets {
		until := n.Until(name)
		st.until.Store(int64(until))
		right = max(right, until)
	}
	s.right.Store(int64(right))
}

// Lapsed reports whether every right that the node has had to slots, own or borrowed, has run out.
func (s *Registry) Lapsed() bool { return int64(s.clock()) >= s.right.Load() }

// closeAll takes every slot away, for good.
func (s *Registry) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	v := s.View()
	v.Phase, v.ValidFor, v.Buckets = "gone", 0, slices.Clone(v.Buckets)
	for i := range v.Buckets {
		v.Buckets[i].Entitled = 0
	}
	s.view.Store(&v)
	for _, st := range s.buckets {
		st.until.Store(0)
		st.last = nothing
		st.tell()
	}
}

// View is how the keeper stood a moment ago.
func (s *Registry) View() limits.View { return *s.view.Load() }

// Counts are totals since the start: times the session was lost, slots
// borrowed and lent, calls made for others.
func (s *Registry) Counts() (fences, borrowed, lent, relayed uint64) {
	return s.fences.Load(), s.borrowed.Load(), s.lent.Load(), s.relayed.Load()
}

// Why tells in a few words what is wrong with this node's part in the fleet, for a
// client whose wait ran out; "" if nothing is.
func (s *Registry) Why() string {
	v := s.View()
	var wrong []string
	if v.Ledger != "" && v.Ledger != "open" {
		wrong = append(wrong, "the ledger is "+v.Ledger)
	}
	if v.Phase != "inside" {
		wrong = append(wrong, "this node is not part of the fleet")
	}
	return strings.Join(wrong, "; ")
}
