package blocking

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
)

func waitFor(waiter, blocker SPID, mode string) Wait {
	return Wait{Waiter: waiter, Blocker: blocker, Type: "LCK_M_" + mode, For: time.Minute}
}

func TestChains(t *testing.T) {
	for name, tc := range map[string]struct {
		waits []Wait
		want  []Chain
	}{
		"a queue": {[]Wait{waitFor(53, 52, "S"), waitFor(52, 51, "X")}, []Chain{{Head: 51, Waiters: []SPID{52, 53}}}},
		"a parallel query": {
			[]Wait{waitFor(52, 51, "S"), waitFor(52, 51, "S"), waitFor(52, 52, "S"), waitFor(51, 51, "S")},
			[]Chain{{Head: 51, Waiters: []SPID{52}}},
		},
		"two owners of a lock": {
			[]Wait{waitFor(60, 51, "X"), waitFor(60, 52, "X"), waitFor(61, 52, "X")},
			[]Chain{{Head: 52, Waiters: []SPID{60, 61}}, {Head: 51, Waiters: []SPID{60}}},
		},
		"a waiter behind a cycle": {
			[]Wait{waitFor(51, 52, "S"), waitFor(52, 53, "X"), waitFor(53, 52, "X")},
			[]Chain{{Head: 52, Cycle: true, Waiters: []SPID{51, 52, 53}}},
		},
		"an orphaned transaction": {[]Wait{waitFor(52, -2, "S")}, []Chain{{Head: -2, Waiters: []SPID{52}}}},
		"no blocker":              {[]Wait{waitFor(52, 0, "S")}, nil},
		"a waiting schema change": {
			[]Wait{waitFor(70, 51, "SCH_M_LOW_PRIORITY"), waitFor(52, 70, "SCH_S"), waitFor(53, 52, "SCH_S")},
			[]Chain{{Head: 51, Waiters: []SPID{52, 53, 70}, SchemaChange: 70}},
		},
		"an open schema change": {[]Wait{waitFor(52, 51, "SCH_S")}, []Chain{{Head: 51, Waiters: []SPID{52}, SchemaChange: 51}}},
	} {
		for i := range tc.want {
			tc.want[i].Longest = time.Minute
		}
		if got := NewAnswer(tc.waits, nil).Chains; !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestEveryWaiterHasAChainAndOnlyCyclesHaveWaitingHeads(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		var waits []Wait
		waiting := map[SPID]bool{}
		for range random.IntN(20) {
			w := waitFor(SPID(1+random.IntN(12)), SPID(random.IntN(15)-2), "X")
			waits = append(waits, w)
			waiting[w.Waiter] = waiting[w.Waiter] || w.Blocker != 0 && w.Blocker != w.Waiter
		}
		chains := NewAnswer(waits, nil).Chains
		for spid, want := range waiting {
			if got := slices.ContainsFunc(chains, func(c Chain) bool { return slices.Contains(c.Waiters, spid) }); got != want {
				t.Fatalf("seed %d: session %d is in a chain: %v", seed, spid, got)
			}
		}
		for _, c := range chains {
			if c.Cycle != waiting[c.Head] {
				t.Fatalf("seed %d: %+v", seed, c)
			}
		}
	}
}
