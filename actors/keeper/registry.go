package keeper

import (
	"iter"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/limits"
)

// Registry is the state that a keeper shares with other goroutines. Governors store their usage
// reports in it. They also read from it when their slots expire, which must work without a message
// to the keeper. Other callers read a snapshot of the keeper's state. It is safe for concurrent
// use.
type Registry struct {
	clock      func() time.Duration
	intake     *intake
	view       atomic.Pointer[limits.View]
	fenceAt    atomic.Int64 // when the node must fence, unless the slots that its ledger session owns are renewed
	validUntil atomic.Int64 // the latest expiry time that any slot, owned or borrowed, has had

	ledgerError atomic.Pointer[string]

	fences, borrowed, lent, relayed atomic.Uint64 // see Counts

	mu      sync.Mutex
	buckets map[string]*entry
	closed  bool
}

// entry is the state of one bucket.
type entry struct {
	name             string
	slotsExpireAt    atomic.Int64 // when the right to the bucket's slots expires, by the keeper's clock, or withSession
	governor         bucket.Ref
	registered       bool
	waitingGovernors []bucket.Ref   // governors that wait to take over, in FIFO order
	lastEntitle      bucket.Entitle // the latest Entitle message, whether or not it was delivered
	unsent           bool           // the latest Entitle was not delivered, because the governor's mailbox was full
}

// withSession is a special value of entry.slotsExpireAt: the slots expire at Registry.fenceAt. A renewal thus takes one
// store, however many buckets there are.
const withSession = math.MinInt64

// sendEntitlement sends the latest entitlement to the registered governor. If its mailbox is full,
// the governor's next report triggers a retry. That report will come, because a
// governor with a backlog is not idle.
func (st *entry) sendEntitlement() {
	if st.registered && st.lastEntitle.Version > 0 {
		st.unsent = st.governor.Tell(st.lastEntitle) != nil
	}
}

// revokeAll is the last Entitle that a governor gets. It takes all slots away by force.
var revokeAll = bucket.Entitle{Version: math.MaxUint64, Force: true}

func newRegistry(clock func() time.Duration) *Registry {
	s := &Registry{clock: clock, intake: newIntake(clock), buckets: map[string]*entry{}}
	s.view.Store(&limits.View{})
	return s
}

func (s *Registry) entry(name string) *entry {
	if s.buckets[name] == nil {
		s.buckets[name] = &entry{name: name}
	}
	return s.buckets[name]
}

// Admit returns a function that reports whether the node's slots in a bucket are still valid. The
// bucket's governor calls that function before each dial.
func (s *Registry) Admit(name string) func() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(name)
	return func() bool {
		at := st.slotsExpireAt.Load()
		if at == withSession {
			at = s.fenceAt.Load()
		}
		return int64(s.clock()) < at
	}
}

// Report stores a governor's report. Only the latest one of each bucket is kept,
// because it supersedes earlier ones.
func (s *Registry) Report(u bucket.Usage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(u.Bucket)
	if len(st.waitingGovernors) > 0 && u.Version == 0 {
		return // the report is from a governor that has not taken over yet, and so has nothing open
	}
	if st.unsent {
		st.sendEntitlement()
	}
	s.report(u)
}

func (s *Registry) report(u bucket.Usage) {
	since := func(t time.Time) time.Duration {
		if t.IsZero() {
			return 0
		}
		return time.Since(t)
	}
	s.intake.put(limits.Usage{
		Bucket: u.Bucket, Version: u.Version, Open: u.Open, InUse: u.InUse, Waiting: u.Waiting, Age: since(u.Oldest),
		Tenants: u.Tenants, Keys: u.Keys, Rate: u.Rate, Kept: u.Kept, Fixed: u.Fixed, Stalled: since(u.Stalled), Slots: u.Slots, Reserve: reserveOf(u),
		Unserved: since(u.Unserved), Patience: u.LeaseTime.Patience(),
	})
}

func reserveOf(u bucket.Usage) limits.ReserveState {
	switch {
	case u.ReserveFree:
		return limits.ReserveFree
	case u.LacksReserve:
		return limits.ReserveLacking
	case u.RetainsInspection:
		return limits.InspectionRetained
	case u.LacksInspection:
		return limits.InspectionLacking
	}
	return limits.ReserveNone
}

// Register makes g the governor of a bucket and sends it the current entitlement. If
// the bucket still has a governor, g waits until that one is unregistered, because the
// two would use the same slots.
func (s *Registry) Register(name string, g bucket.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(name)
	if st.registered {
		st.waitingGovernors = append(st.waitingGovernors, g)
		return
	}
	s.install(st, g)
}

func (s *Registry) install(st *entry, g bucket.Ref) {
	st.governor, st.registered = g, true
	if s.closed {
		st.lastEntitle = revokeAll
	}
	st.sendEntitlement()
}

// Unregister removes a governor, which must have closed all its connections.
func (s *Registry) Unregister(name string, g bucket.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(name)
	if !st.registered || st.governor != g {
		st.waitingGovernors = slices.DeleteFunc(st.waitingGovernors, func(r bucket.Ref) bool { return r == g })
		return
	}
	st.registered, st.unsent = false, false
	s.report(bucket.Usage{Bucket: name, Version: st.lastEntitle.Version})
	if len(st.waitingGovernors) > 0 {
		next := st.waitingGovernors[0]
		st.waitingGovernors = st.waitingGovernors[1:]
		s.install(st, next)
	}
}

// entitle records a bucket's entitlement and sends it to the governor, which may dial at once. So
// publishSlotExpiry must come first.
func (s *Registry) entitle(e limits.Entitle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.entry(e.Bucket)
	st.lastEntitle = bucket.Entitle{Version: e.Version, Slots: e.Slots, Force: e.Force, LendReserve: e.LendReserve, LastSlot: e.LastSlot}
	st.sendEntitlement()
	if !st.registered { // without a governor, nothing is open
		s.report(bucket.Usage{Bucket: e.Bucket, Version: e.Version})
	}
}

// slotExpiry is the part of a limits.Node that tells when slots expire.
type slotExpiry interface {
	Active() iter.Seq[string]
	Until(bucket string) time.Duration
	ValidUntil() time.Duration
}

// publishSlotExpiry stores when each bucket's slots expire, for Admit and Lapsed to read. It must be called after every
// step. guard is the safety margin: the node fences that long before its right to its own slots expires.
func (s *Registry) publishSlotExpiry(n slotExpiry, guard time.Duration) {
	validUntil, fenceAt := max(time.Duration(s.validUntil.Load()), n.ValidUntil()), n.ValidUntil()-guard
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range n.Active() {
		until := n.Until(name)
		validUntil = max(validUntil, until)
		if until == fenceAt && until != 0 {
			until = withSession
		}
		s.entry(name).slotsExpireAt.Store(int64(until))
	}
	s.fenceAt.Store(int64(fenceAt)) // store this last, or it could extend slots whose expiry a loan has just limited
	s.validUntil.Store(int64(validUntil))
}

// Lapsed reports whether the node's right to all its slots, owned or borrowed, has
// expired.
func (s *Registry) Lapsed() bool { return int64(s.clock()) >= s.validUntil.Load() }

// closeAll revokes all slots permanently.
func (s *Registry) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	v := s.View()
	v.Phase = "gone"
	v.ValidFor = 0
	v.Lending = false
	v.Buckets = slices.Clone(v.Buckets)
	for i := range v.Buckets {
		v.Buckets[i].Entitled = 0
	}
	s.view.Store(&v)
	for _, st := range s.buckets {
		st.slotsExpireAt.Store(0)
		st.lastEntitle = revokeAll
		st.sendEntitlement()
	}
}

// View returns a recent snapshot of the keeper's state.
func (s *Registry) View() limits.View { return *s.view.Load() }

// Counts returns totals since the start: fences, slots borrowed, slots lent, and calls
// relayed for peers.
func (s *Registry) Counts() (fences, borrowed, lent, relayed uint64) {
	return s.fences.Load(), s.borrowed.Load(), s.lent.Load(), s.relayed.Load()
}

// Why briefly describes this node's problems with the fleet, for the error message of a
// client whose wait timed out. It returns "" if there are none.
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
