package spidblocks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/limits"
)

// testFleet is a fleet with a register, whose rounds the test runs itself.
type testFleet struct {
	t          *testing.T
	members    []*member
	started    int
	v1, v2     testRegister
	redisDown  bool
	beforeCall func() // may be nil
}

type member struct {
	Leaser
	bucket           *spidalias.Bucket
	aliases          []*spidalias.Alias
	silent           atomic.Bool
	inRound, removed bool
}

var errDown = errors.New("no connection to Redis")

type testRegister struct {
	down  *bool
	mu    sync.Mutex // Leave updates the register during a round
	value []byte
}

func (r *testRegister) Load(context.Context) ([]byte, error) {
	if *r.down {
		return nil, errDown
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.value, nil
}

func (r *testRegister) Swap(_ context.Context, old, next []byte) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	same := bytes.Equal(old, r.value)
	if same {
		r.value = next
	}
	return same, nil
}

func (f *testFleet) emptyRedis() { f.v1.value, f.v2.value = nil, nil }

func (f *testFleet) remove(m *member) {
	f.members = slices.DeleteFunc(f.members, func(other *member) bool { return other == m })
}

// upgrade starts a successor, and passes it all clients of the node but the first few of each process.
func (f *testFleet) upgrade(old *member, staying int) *member {
	next := f.start(old.Self.Name())
	f.lease(next, 0)
	old.Retire()
	for _, m := range f.members {
		if m == next || m.Self.Name() != next.Self.Name() {
			continue
		}
		f.lease(m, 0)
		f.lease(next, 0)
		stay := min(staying, len(m.aliases))
		for _, a := range m.aliases[stay:] {
			a.Pass()
			adopted, _ := next.bucket.Adopt(a.Number())
			next.aliases = append(next.aliases, &adopted)
			a.Release()
		}
		m.aliases = m.aliases[:stay]
		m.Leave(f.t.Context())
	}
	return next
}

func (f *testFleet) start(node string) *member {
	f.started++
	f.v1.down, f.v2.down = &f.redisDown, &f.redisDown
	m := &member{Leaser: Leaser{Pool: spidalias.NewPool(), Self: limits.Process(fmt.Sprint(node, "#", f.started)), Store: &Store{&f.v1, &f.v2}, Log: slog.New(slog.DiscardHandler)}}
	m.Clients = func() int { return len(m.aliases) }
	m.bucket = m.Pool.NewBucket()
	m.CallAll = func(ctx context.Context, _ string, payload []byte) (results []fleet.Result) {
		for _, to := range f.members {
			if f.beforeCall != nil {
				f.beforeCall()
			}
			r := fleet.Result{Node: to.Self.Name(), Process: to.Self, Self: to == m}
			switch {
			case to.removed:
				continue
			case to.silent.Load() || m.silent.Load():
				r.Err = fleet.ErrUnreachable
			default:
				r.Reply, r.Err = fleet.JSONHandler(to.Serve)(ctx, m.Self.Name(), payload)
			}
			results = append(results, r)
		}
		return results
	}
	f.members = append(f.members, m)
	return m
}

// lease runs a round, and gives up to n clients an alias. It returns how many have got one.
func (f *testFleet) lease(m *member, n int) (got int) {
	if m.inRound {
		return 0
	}
	m.inRound = true
	m.round(f.t.Context())
	m.inRound = false
	for ; got < n; got++ {
		a, ok := m.bucket.Take()
		if !ok {
			break
		}
		m.aliases = append(m.aliases, &a)
	}
	return got
}

// checkUnique returns how many aliases are lost.
func (f *testFleet) checkUnique() (lost int) {
	f.t.Helper()
	owners := map[uint16]limits.Process{}
	for _, m := range f.members {
		for _, a := range m.aliases {
			switch other := owners[a.Number()]; {
			case a.Lost():
				lost++
			case other != "":
				f.t.Fatalf("%s and %s have handed out %d", other, m.Self, a.Number())
			default:
				owners[a.Number()] = m.Self
			}
		}
	}
	return lost
}

func TestAliasesStayUniqueThroughFaults(t *testing.T) {
	for seed := range uint64(6) {
		f, rng := &testFleet{t: t}, rand.New(rand.NewPCG(seed, 0))
		for i := range 4 {
			f.start(fmt.Sprint("node-", i))
		}
		pick := func() *member { return f.members[rng.IntN(len(f.members))] }
		f.beforeCall = func() { // rounds overlap
			if rng.IntN(8) == 0 {
				f.lease(pick(), 300)
			}
		}
		total := 0
		for range 60 {
			switch m := pick(); rng.IntN(10) {
			case 0:
				f.emptyRedis()
			case 1:
				f.redisDown = !f.redisDown
			case 2:
				m.silent.Store(!m.silent.Load())
			case 3: // an upgrade, after which the old process exits
				f.lease(f.upgrade(m, 0), 10)
				fallthrough
			case 4:
				f.remove(m)
				if len(f.members) < 4 {
					f.start(m.Self.Name())
				}
			default:
				total += f.lease(m, 500)
			}
			if lost := f.checkUnique(); lost > 0 {
				t.Fatalf("seed %d: %d aliases were lost", seed, lost)
			}
		}
		if total == 0 {
			t.Errorf("seed %d: no alias was handed out", seed)
		}
	}
}

func TestLeaseNeedsEveryProcess(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*testFleet, *member)
		leases bool
	}{
		"Redis is down":          {func(f *testFleet, _ *member) { f.redisDown = true }, true},
		"Redis is empty":         {func(f *testFleet, _ *member) { f.emptyRedis() }, true},
		"the node is silent":     {func(_ *testFleet, m *member) { m.silent.Store(true) }, true},
		"silent, Redis is empty": {func(f *testFleet, m *member) { f.emptyRedis(); m.silent.Store(true) }, false},
		"silent, Redis is down":  {func(f *testFleet, m *member) { f.redisDown = true; m.silent.Store(true) }, false},
	} {
		f := &testFleet{t: t}
		first := f.start("a")
		f.lease(first, 3000)
		tc.change(f, first)
		if got := f.lease(f.start("b"), 3000); (got == 3000) != tc.leases || !tc.leases && got > 0 {
			t.Errorf("%s: %d aliases were handed out", name, got)
		}
		f.checkUnique()
	}
}

func TestNodeThatWasTakenForDeadLosesOnlyDuplicates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &testFleet{t: t}
		away, other := f.start("a"), f.start("b")
		f.lease(away, 3000)
		f.lease(other, 0)
		away.removed = true
		for range 20 {
			f.lease(other, spidalias.Count)
		}
		f.checkUnique()

		testwait.Pause(t.Context(), quarantine+time.Second)
		f.lease(other, 0)
		if f.lease(other, spidalias.Count) == 0 || bytes.Contains(slices.Concat(f.v1.value, f.v2.value), []byte(away.Self)) {
			t.Fatal("the blocks of the removed node were not freed")
		}
		away.removed = false
		f.lease(away, 0)
		if lost := f.checkUnique(); lost == 0 || lost == len(away.aliases) || slices.ContainsFunc(other.aliases, (*spidalias.Alias).Lost) {
			t.Errorf("%d of %d aliases were lost", lost, len(away.aliases))
		}
	})
}

func TestFleetLearnsWhoStoresAliases(t *testing.T) {
	f := &testFleet{t: t}
	first, running := f.start("node-1"), f.start("node-2")
	desk, till := spidalias.ApplicationOf("app", "desk"), spidalias.ApplicationOf("app", "till")
	first.bucket.NoteStored(desk)
	f.lease(first, 0)
	joining := f.start("node-3")
	f.lease(joining, 0)
	for _, m := range []*member{first, running, joining} {
		if !m.bucket.Stores(desk) || m.bucket.Stores(till) {
			t.Errorf("%s: desk %t, till %t", m.Self, m.bucket.Stores(desk), m.bucket.Stores(till))
		}
	}
}
