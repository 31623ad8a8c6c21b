package spidblocks

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// No quarantine ends during these upgrades.
func TestUpgradesLeaveTheRangeUsable(t *testing.T) {
	const clients, upgrades = 800, 10
	for name, staying := range map[string]int{"previous processes exit": 0, "previous processes stay": 5} {
		f, rng := &testFleet{t: t}, rand.New(rand.NewPCG(1, 0))
		refill := func(m *member) {
			for missing := clients - len(m.aliases); missing > 0; missing -= 50 {
				if want := min(missing, 50); f.lease(m, want) != want {
					t.Fatalf("%s: %s has no alias", name, m.Self)
				}
			}
		}
		var history [3][]*member
		for i := range history {
			history[i] = []*member{f.start(fmt.Sprint("node-", i))}
			refill(history[i][0])
		}
		for step := range upgrades * len(history) {
			node := &history[step%len(history)]
			next := f.upgrade((*node)[len(*node)-1], staying)
			*node = append(*node, next)
			for len(*node) > 1+min(staying, 2) {
				f.remove((*node)[0])
				*node = (*node)[1:]
			}
			next.aliases = slices.DeleteFunc(next.aliases, func(a *spidalias.Alias) bool {
				leaves := rng.IntN(10) < 3
				if leaves {
					a.Release()
				}
				return leaves
			})
			refill(next)
			for _, previous := range *node {
				f.lease(previous, 1)
			}
			if lost := f.checkUnique(); lost > 0 {
				t.Fatalf("%s: %d aliases were lost", name, lost)
			}
			if slices.ContainsFunc(next.aliases, func(a *spidalias.Alias) bool { return a.Number() >= spidalias.FirstHigh }) {
				t.Fatalf("%s: an alias has five digits after %d upgrades", name, step+1)
			}
		}
	}
}

func TestRetiredProcessServesALateFetch(t *testing.T) {
	f := &testFleet{t: t}
	old := f.start("a")
	f.lease(old, 100)
	next := f.upgrade(old, 10)
	for range 20 {
		f.lease(next, spidalias.Count)
	}
	if f.lease(old, 10) != 10 || f.checkUnique() > 0 || len(next.aliases) < spidalias.Count-100 {
		t.Errorf("the processes have %d and %d aliases", len(old.aliases), len(next.aliases))
	}
}

func fixture(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// In each fixture, two nodes have given 200 clients each the aliases in aliases.json. The application desk has stored one.
// In that of 0.21.0, an upgrade has retired the process of node-3.
func TestReleasedBlocksStayTaken(t *testing.T) {
	for release, load := range map[string]func(*testFleet){
		"0.20.0": func(f *testFleet) { f.v1.value = fixture(t, "0.20.0/redis-spids") },
		"0.21.0": func(f *testFleet) { f.v2.value = fixture(t, "0.21.0/redis-spids2") },
	} {
		f := &testFleet{t: t, started: 10}
		load(f)
		var theirs []uint16
		if err := json.Unmarshal(fixture(t, release+"/aliases.json"), &theirs); err != nil {
			t.Fatal(err)
		}
		m := f.start("node-3")
		for range 20 {
			f.lease(m, spidalias.Count)
		}
		for _, a := range m.aliases {
			if slices.Contains(theirs, a.Number()) {
				t.Fatalf("%s: %d was handed out again", release, a.Number())
			}
		}
		if len(m.aliases) < spidalias.Count/2 || !m.bucket.Stores(spidalias.ApplicationOf("app", "desk")) {
			t.Errorf("%s: only %d aliases were left, or the application's mark is missing", release, len(m.aliases))
		}
	}
}

// A node of 0.20.0 rewrites every entry of its register without the low band.
func TestOlderNodeHidesNoBlockOfASilentNode(t *testing.T) {
	f := &testFleet{t: t}
	silent := f.start("a")
	f.lease(silent, 3000)
	silent.silent.Store(true)
	var stripped map[string]struct {
		Sequence uint64 `json:"sequence"`
		Held     []byte `json:"held"`
		Claimed  []byte `json:"claimed"`
	}
	if err := json.Unmarshal(f.v1.value, &stripped); err != nil || len(stripped[string(silent.Self)].Held) != 178 {
		t.Fatalf("0.20.0 cannot read %s: %v", f.v1.value, err)
	}
	f.v1.value, _ = json.Marshal(stripped)
	m := f.start("b")
	for range 20 {
		f.lease(m, spidalias.Count)
	}
	if f.checkUnique() > 0 || len(m.aliases) < spidalias.Count/2 {
		t.Errorf("%d aliases were handed out", len(m.aliases))
	}
}

func TestShortageEndsWithItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &testFleet{t: t, redisDown: true}
		m, silent := f.start("a"), f.start("b")
		silent.silent.Store(true)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { m.Run(ctx) })
		expect := func(want bool, when string) {
			testwait.Pause(ctx, 10*time.Second)
			synctest.Wait()
			if m.Shortage() != want {
				t.Errorf("%s, the shortage is %t", when, !want)
			}
		}
		expect(false, "before any fetch")
		m.bucket.Take()
		expect(true, "after a fetch without an alias")
		silent.silent.Store(false)
		expect(false, "after a lease")
	})
}
