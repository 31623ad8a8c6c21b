package ledgertest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice.internal/sluice.git/limits"
)

// Lockstep sends a seeded random sequence of ops to store and to an in-memory ledger,
// and checks that all replies are equal. The sessions track their slots as nodes do, so
// most ops are plausible. Some are malformed, duplicated, delayed or reordered, and the
// store is restarted and wiped. Lockstep returns how often each status occurred.
func Lockstep(t testing.TB, store Store, seed uint64, steps int) map[limits.Status]int {
	t.Helper()
	w := &walk{TB: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, 7)), store: store, memory: NewMemory(), seen: map[limits.Status]int{}}
	w.memory.restart(Empty, store.Replid(t))
	for i := range 3 + w.rnd.IntN(5) {
		w.sessions = append(w.sessions, &walker{name: w.sessionName(i), own: limits.Counts{}, limits: map[string]limits.Limit{}})
	}
	for range steps {
		w.step()
	}
	w.send(limits.List{})
	return w.seen
}

type walk struct {
	testing.TB
	seed      uint64
	rnd       *rand.Rand
	store     Store
	memory    *Memory
	sessions  []*walker
	lastReply limits.Reply // the latest reply
	list      limits.Reply
	past      []limits.Op
	tags      int
	seen      map[limits.Status]int
}

// walker is the node-side state of a session.
type walker struct {
	name     limits.Session
	epoch    limits.Epoch
	seq, no  uint64
	version  uint64
	members  []limits.Session
	own      limits.Counts
	limits   map[string]limits.Limit
	declared limits.Counts
}

var (
	oddNames    = []string{"", "1", "a\"b\\", "x\n,\"y\",", "ü/", "\x00", "<&>\u2028", "n0"}
	walkBuckets = []string{"db", "db2", "1", "", "q\"\n]", "ß", "meta"}
	witnesses   = []string{"w1", "w2", "w3"}
)

func (w *walk) sessionName(i int) limits.Session {
	if w.chance(0.3) {
		return limits.Session(oddNames[w.rnd.IntN(len(oddNames))] + fmt.Sprintf("%d", i))
	}
	return limits.Session(limits.NewProcess(fmt.Sprintf("n%d", w.rnd.IntN(12)), w.rnd.Uint64()) + "/1")
}

func (w *walk) chance(p float64) bool { return w.rnd.Float64() < p }

func (w *walk) one() *walker { return w.sessions[w.rnd.IntN(len(w.sessions))] }

func (w *walk) bucket() string { return walkBuckets[w.rnd.IntN(len(walkBuckets))] }

// amount returns a number that is usually small, and occasionally negative or huge.
func (w *walk) amount() int {
	switch k := w.rnd.IntN(40); k {
	case 0:
		return -w.rnd.IntN(5)
	case 1:
		return w.rnd.IntN(1 << 24)
	default:
		return w.rnd.IntN(12)
	}
}

func (w *walk) step() {
	if w.chance(0.02) {
		w.injectFault()
		return
	}
	if len(w.past) > 0 && w.chance(0.12) { // replay an earlier op
		w.send(w.past[max(len(w.past)-1-w.rnd.IntN(8), 0)])
		return
	}
	s := w.one()
	op := w.next(s)
	if w.chance(0.05) {
		op = w.corrupt(op)
	}
	w.past = append(w.past, op)
	before := w.lastReply.Version
	r := w.send(op)
	s.updateSeq(op, r, before)
	s.applyReply(r)
}

// injectFault snapshots, wipes or restarts the store.
func (w *walk) injectFault() {
	switch k := w.rnd.IntN(8); k {
	case 0, 1, 2:
		w.store.Save(w)
		w.memory.Save(w)
	case 3:
		w.store.Wipe(w)
		w.memory.Wipe(w)
	default:
		c := []Content{Kept, Kept, Empty, Saved}[k-4]
		w.store.Restart(w, c)
		w.memory.restart(c, w.store.Replid(w))
	}
}

func (w *walk) send(op limits.Op) limits.Reply {
	w.Helper()
	got := w.store.Do(w, op)
	want := w.memory.Do(w, op)
	if g, m := text(w, got), text(w, want); g != m {
		w.Fatalf("seed %d: %T %+v answered\n%s, want\n%s", w.seed, op, op, g, m)
	}
	w.seen[got.Status]++
	w.lastReply = got
	if got.Sessions != nil {
		w.list = got
	}
	return got
}

// applyReply applies a reply as a node would.
func (s *walker) applyReply(r limits.Reply) {
	if r.Status != limits.OK {
		return
	}
	if r.Members != nil {
		s.members, s.version = r.Members, r.Version
	}
	for b, sh := range r.Buckets {
		s.own[b] = sh.Held
		s.limits[b] = sh.Limit
	}
}

// updateSeq adjusts s.seq after a reply, as a node does. A new session restarts at 0, and the
// number of a rejected call is used again. The last argument is the version of the member list
// before the call.
func (s *walker) updateSeq(op limits.Op, r limits.Reply, before uint64) {
	switch op.(type) {
	case limits.Join:
		if r.Status == limits.OK && r.Version > before {
			s.seq = 0
		}
	case limits.Sync:
		if r.Status != limits.OK && r.Status != limits.Stale {
			s.seq--
		}
	case limits.Reassert:
		if r.Status != limits.OK {
			s.seq--
		}
	}
}

// next returns a plausible next op for s.
func (w *walk) next(s *walker) limits.Op {
	switch {
	case w.lastReply.Status == limits.Empty || w.lastReply.Status == limits.Discont || w.lastReply.Epoch.N == 0:
		if w.chance(0.5) {
			return w.recover(s)
		}
	case s.epoch != w.lastReply.Epoch && s.epoch.N > 0 && !w.lastReply.Open && w.chance(0.7):
		return w.reassert(s)
	case s.epoch != w.lastReply.Epoch && w.chance(0.7):
		return w.join(s)
	}
	switch k := w.rnd.IntN(100); {
	case k < 60:
		return w.sync(s)
	case k < 66:
		return w.join(s)
	case k < 70:
		return w.reassert(s)
	case k < 76:
		return w.declare(s)
	case k < 82:
		return limits.List{Brief: k >= 80}
	case k < 88:
		return w.reap()
	case k < 92:
		return w.closing()
	case k < 95:
		return limits.Leave{Session: w.one().name}
	case k < 98:
		return w.recover(s)
	}
	return limits.Hello{}
}

func (w *walk) declarations() limits.Counts {
	c := limits.Counts{}
	for range 1 + w.rnd.IntN(4) {
		c[w.bucket()] = 5 + w.rnd.IntN(3)
		if w.chance(0.1) {
			c[w.bucket()] = w.amount()
		}
	}
	return c
}

func (w *walk) config() string {
	if w.chance(0.03) {
		return "other"
	}
	return config
}

func (w *walk) join(s *walker) limits.Op {
	s.epoch, s.declared = w.lastReply.Epoch, w.declarations()
	s.own, s.limits, s.version, s.members = limits.Counts{}, map[string]limits.Limit{}, 0, nil
	return limits.Join{Epoch: s.epoch, Session: s.name, Config: w.config(), Declared: s.declared}
}

func (w *walk) pins() map[string]string {
	p := map[string]string{}
	for _, name := range witnesses {
		if w.chance(0.8) {
			p[name] = fmt.Sprintf("boot%d", w.rnd.IntN(2))
		}
	}
	return p
}

func (w *walk) sync(s *walker) limits.Op {
	s.seq++
	op := limits.Sync{Epoch: s.epoch, Session: s.name, Seq: s.seq, Ack: s.version, Pins: w.pins(), Forgets: w.chance(0.95)}
	for range w.rnd.IntN(5) {
		b := w.bucket()
		i := limits.Item{Bucket: b, Demand: w.amount(), Age: 400 * int64(w.rnd.IntN(5)), Ahead: w.rnd.IntN(6) - 1}
		i.Fixed = []int{0, s.own[b], s.own[b] / 2, w.amount()}[w.rnd.IntN(4)]
		if w.chance(0.85) { // the ledger must also accept items without these numbers
			i.Spare = []int{0, 0, i.Demand / 2, w.amount()}[w.rnd.IntN(4)]
			i.Unserved, i.Patience = 700*int64(w.rnd.IntN(6)-1), 1000*int64(1+w.rnd.IntN(3))
			i.Overtakes = w.chance(0.1)
		}
		if s.own[b] > 0 && w.chance(0.4) {
			i.Return = w.rnd.IntN(s.own[b] + 1)
		}
		if w.chance(0.02) {
			i.Return = w.amount()
		}
		for w.chance(0.2) {
			i.Moves = append(i.Moves, limits.Move{Loan: fmt.Sprintf("l%d\"", w.rnd.IntN(1000)), To: w.one().name, N: 1 + w.rnd.IntN(2)})
		}
		op.Items = append(op.Items, i)
	}
	return op
}

func (w *walk) reassert(s *walker) limits.Op {
	s.epoch = w.lastReply.Epoch
	s.seq++
	op := limits.Reassert{
		Epoch: s.epoch, Session: s.name, Config: w.config(), Seq: s.seq, Pins: w.pins(), Owned: maps.Clone(s.own), Declared: s.declared,
		Limits: maps.Clone(s.limits), Memory: w.chance(0.6), Members: s.members,
	}
	if w.chance(0.1) {
		op.Owned[w.bucket()] = w.amount()
	}
	return op
}

func (w *walk) recover(s *walker) limits.Op {
	w.tags++
	op := limits.Recover{
		Have: s.epoch, Memory: w.chance(0.5), Replid: w.store.Replid(w), Tag: fmt.Sprintf("t%d", w.tags), Config: w.config(),
		Members: s.members, Limits: maps.Clone(s.limits), Open: w.chance(0.4),
	}
	switch {
	case w.chance(0.1):
		op.Replid = "elsewhere"
	case w.chance(0.3):
		op.Have = w.lastReply.Epoch
	}
	return op
}

func (w *walk) declare(s *walker) limits.Op {
	s.no++
	s.declared = w.declarations()
	return limits.Declare{Epoch: s.epoch, Session: s.name, No: s.no, Declared: s.declared, Change: w.chance(0.2)}
}

func (w *walk) reap() limits.Op {
	s := w.one().name
	op := limits.Reap{Epoch: w.lastReply.Epoch, Session: s, Renewals: w.list.Sessions[s].Renewals, Quorum: w.rnd.IntN(3), Consents: map[string]limits.Consent{}}
	for _, name := range witnesses {
		boot := w.list.Sessions[s].Pins[name]
		if boot == "" || w.chance(0.2) {
			boot = "boot0"
		}
		if w.chance(0.7) {
			op.Consents[name] = limits.Consent{Boot: boot, Old: w.chance(0.6)}
		}
	}
	return op
}

func (w *walk) closing() limits.Op {
	op := limits.Close{Epoch: w.lastReply.Epoch, Booked: map[limits.Session]limits.Counts{}}
	for _, s := range w.sessions {
		switch {
		case w.chance(0.3):
			op.Booked[s.name] = maps.Clone(s.own)
		case w.chance(0.8):
			op.Missing = append(op.Missing, s.name)
		}
	}
	return op
}

// corrupt makes an op invalid in a way that no node would.
func (w *walk) corrupt(op limits.Op) limits.Op {
	epoch := []limits.Epoch{{}, {N: w.lastReply.Epoch.N, Tag: "twisted"}, {N: w.lastReply.Epoch.N + 1, Tag: w.lastReply.Epoch.Tag}, {N: 1 << 49}}[w.rnd.IntN(4)]
	switch o := op.(type) {
	case limits.Sync:
		o.Items = slices.Clone(o.Items)
		switch w.rnd.IntN(5) {
		case 0:
			o.Epoch = epoch
		case 1:
			o.Seq = uint64(w.rnd.Int64N(1 << 50))
		case 2:
			o.Seq = 0
		case 3:
			o.Ack = uint64(w.rnd.Int64N(1 << 50))
		default:
			o.Items = append(o.Items, limits.Item{Bucket: w.bucket(), Return: -w.amount(), Demand: 1 << 24, Fixed: 1 << 24, Spare: 1 << 23, Age: 1 << 50, Unserved: 1 << 50, Patience: 1 << 50, Ahead: 1 << 24, Moves: []limits.Move{{To: "nobody", N: 1}, {To: o.Session, N: 1}}})
		}
		return o
	case limits.Reassert:
		o.Owned, o.Pins, o.Limits = nil, nil, nil
		o.Seq = uint64(w.rnd.Int64N(1 << 50))
		return o
	case limits.Join:
		o.Epoch, o.Declared = epoch, limits.Counts{w.bucket(): -3}
		return o
	case limits.Recover:
		o.Have = limits.Epoch{N: o.Have.N + uint64(w.rnd.IntN(3)), Tag: "twisted"}
		o.Limits = map[string]limits.Limit{w.bucket(): {Max: w.amount(), Ver: uint64(w.rnd.IntN(9))}}
		return o
	case limits.Reap:
		o.Quorum, o.Consents = -w.rnd.IntN(2), nil
		return o
	case limits.Close:
		o.Booked = map[limits.Session]limits.Counts{w.one().name: {w.bucket(): w.amount()}, "nobody": nil}
		return o
	case limits.Declare:
		o.Declared = limits.Counts{w.bucket(): w.amount() - 6}
		return o
	}
	return op
}
