package ledgertest

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/limits"
)

// Run checks the ledger contract. open must return an empty ledger, and clean it up
// when the given test ends.
func Run(t *testing.T, open func(t *testing.T) Store) {
	for _, group := range [][]scenario{dataLossScenarios, joinScenarios, syncScenarios, shareScenarios, fixedScenarios, turnScenarios, moveScenarios, recoveryScenarios, sessionEndScenarios, declareScenarios} {
		for _, sc := range group {
			t.Run(sc.name, func(t *testing.T) { sc.play(&scene{T: t, store: open(t), seq: map[limits.Session]uint64{}}) })
		}
	}
}

type scenario struct {
	name string
	play func(s *scene)
}

const (
	config            = "hold=45s"
	a, b, c, stranger = limits.Session("a#1/1"), limits.Session("b#2/1"), limits.Session("c#3/1"), limits.Session("x#9/1")
	db, other         = "db", "other"
)

// scene is the state of a running scenario.
type scene struct {
	*testing.T
	store Store
	epoch limits.Epoch
	seq   map[limits.Session]uint64 // sequence number of each session's last Sync or Reassert
}

// do executes op and checks its status. Unless the status is limits.OK, the
// ledger must be unchanged.
func (s *scene) do(op limits.Op, want limits.Status) limits.Reply {
	s.Helper()
	before := ""
	if want != limits.OK {
		before = text(s, s.store.Do(s, limits.List{}))
	}
	r := s.store.Do(s, op)
	if r.Status != want {
		s.Fatalf("%T ended with %q, want %q: %+v", op, r.Status, want, r)
	}
	if r.Replid != s.store.Replid(s) {
		s.Fatalf("%T: replid %q, want %q", op, r.Replid, s.store.Replid(s))
	}
	if want == limits.OK {
		return r
	}
	if after := text(s, s.store.Do(s, limits.List{})); after != before {
		s.Fatalf("%T ended with %q and changed\n%s to\n%s", op, want, before, after)
	}
	return r
}

// doAllowingChange executes op and checks its status, but allows the ledger to change.
func (s *scene) doAllowingChange(op limits.Op, want limits.Status) {
	s.Helper()
	if r := s.store.Do(s, op); r.Status != want {
		s.Fatalf("%T ended with %q, want %q: %+v", op, r.Status, want, r)
	}
}

// doTwice executes op twice, and checks that the repetition has the same reply and no
// effect.
func (s *scene) doTwice(op limits.Op, want limits.Status) limits.Reply {
	s.Helper()
	r := s.do(op, want)
	before := s.state()
	if again := s.do(op, want); text(s, again) != text(s, r) {
		s.Errorf("%T answered\n%s, and then\n%s", op, text(s, r), text(s, again))
	}
	if after := s.state(); after != before {
		s.Errorf("%T came twice and changed\n%s to\n%s", op, before, after)
	}
	return r
}

// state returns the reply to List without the renewal counts, which every Sync
// increments.
func (s *scene) state() string {
	s.Helper()
	r := s.store.Do(s, limits.List{})
	for name, st := range r.Sessions {
		st.Renewals = 0
		r.Sessions[name] = st
	}
	return text(s, r)
}

// begin creates an open ledger in its first epoch.
func (s *scene) begin() {
	s.Helper()
	s.epoch = s.do(limits.Recover{Replid: s.store.Replid(s), Tag: "t1", Config: config, Open: true}, limits.OK).Epoch
}

// beginWith creates an open ledger in which all members have joined, have declared the same
// limit, and are eligible for grants.
func (s *scene) beginWith(most int, members ...limits.Session) {
	s.Helper()
	s.begin()
	for _, m := range members {
		s.join(m, most)
	}
	s.settle(members...)
}

func (s *scene) join(m limits.Session, most int) limits.Reply {
	s.Helper()
	return s.do(limits.Join{Epoch: s.epoch, Session: m, Config: config, Declared: limits.Counts{db: most}}, limits.OK)
}

// settle syncs twice: once to acknowledge the member list, and once to become eligible
// for grants.
func (s *scene) settle(members ...limits.Session) {
	s.Helper()
	for range 2 {
		for _, m := range members {
			s.sync(m)
		}
	}
}

func (s *scene) sync(m limits.Session, items ...limits.Item) limits.Reply {
	s.Helper()
	return s.do(s.newSync(m, items...), limits.OK)
}

func (s *scene) newSync(m limits.Session, items ...limits.Item) limits.Sync {
	s.seq[m]++
	return limits.Sync{
		Epoch: s.epoch, Session: m, Seq: s.seq[m], Ack: s.store.Do(s, limits.Hello{}).Version,
		Pins: map[string]string{"w1": "boot1", "w2": "boot2", "w3": "boot3"}, Items: items, Forgets: true,
	}
}

// wants returns an Item with a demand of n slots.
func wants(n int) limits.Item { return limits.Item{Bucket: db, Demand: n} }

func (s *scene) held(m limits.Session) int {
	return s.store.Do(s, limits.List{}).Sessions[m].Held[db]
}

func (s *scene) wantHeld(want map[limits.Session]int) {
	s.Helper()
	for m, n := range want {
		if got := s.held(m); got != n {
			s.Errorf("%s holds %d, want %d", m, got, n)
		}
	}
}

func (s *scene) wantShare(r limits.Reply, want limits.Share) {
	s.Helper()
	got := text(s, limits.Reply{Buckets: map[string]limits.Share{db: r.Buckets[db]}})
	if w := text(s, limits.Reply{Buckets: map[string]limits.Share{db: want}}); got != w {
		s.Errorf("share\n%s, want\n%s", got, w)
	}
}

func (s *scene) wantSessions(what string, got []limits.Session, want ...limits.Session) {
	s.Helper()
	if !slices.Equal(got, want) {
		s.Errorf("%s: %q, want %q", what, got, want)
	}
}
