package redisledger

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/internal/testing/releasetest"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/limits/ledgertest"
)

// releasedScripts returns the scripts of a release. It skips the test if the Git history lacks the release.
func releasedScripts(t *testing.T, version string) map[string]*redis.Script {
	t.Helper()
	scripts := map[string]*redis.Script{}
	for op, includes := range scriptIncludes {
		args := []string{"show"}
		for _, file := range slices.Concat(includes, []string{op}) {
			args = append(args, fmt.Sprintf("%s:limits/redisledger/lua/%s.lua", releasetest.Commit(version), file))
		}
		text, err := exec.CommandContext(t.Context(), "git", args...).Output()
		if err != nil {
			t.Skipf("no Git history back to release %s: %v", version, err)
		}
		scripts[op] = redis.NewScript(string(text))
	}
	return scripts
}

// mixedStore is one hash on which the scripts of two versions run.
type mixedStore struct {
	*store
	older *store
}

func (s *server) openMixed(t *testing.T, name string, scripts map[string]*redis.Script) mixedStore {
	t.Helper()
	m := mixedStore{s.open(t, name), s.open(t, name)}
	m.older.ledger.scripts = scripts
	return m
}

// Do uses the older scripts for every op that divides no slots.
func (m mixedStore) Do(t testing.TB, op limits.Op) limits.Reply {
	t.Helper()
	switch op.(type) {
	case limits.Join, limits.Reassert, limits.Declare, limits.Sync:
		return m.store.Do(t, op)
	}
	return m.older.Do(t, op)
}

func TestReleasedScriptsShareTheHash(t *testing.T) {
	s, scripts := startInstalled(t), releasedScripts(t, releasetest.Latest().Version)
	t.Run("contract", func(t *testing.T) {
		ledgertest.Run(t, func(t *testing.T) ledgertest.Store { return s.openMixed(t, t.Name(), scripts) })
	})
	t.Run("lockstep", func(t *testing.T) {
		for seed := range uint64(20) {
			ledgertest.Lockstep(t, s.openMixed(t, fmt.Sprint("walk", seed), scripts), seed, 150)
		}
	})
}

// rollout is three sessions on one bucket, each of which may use the scripts of the latest release.
type rollout struct {
	mixedStore
	epoch    limits.Epoch
	version  uint64
	released [3]bool
	seq      [3]uint64
	shares   [3]limits.Share
}

const rolloutLimit = 50

func newRollout(t *testing.T, m mixedStore) *rollout {
	t.Helper()
	r := &rollout{mixedStore: m, released: [3]bool{true, true, true}}
	r.epoch = m.older.Do(t, limits.Recover{Replid: m.replid, Tag: "t1", Open: true}).Epoch
	for i := range r.seq {
		r.version = m.older.Do(t, limits.Join{Epoch: r.epoch, Session: sessionName(i), Declared: limits.Counts{"db": rolloutLimit}}).Version
	}
	return r
}

// sync reports item for session i, returns what the session owes, and checks the limit.
func (r *rollout) sync(t *testing.T, i int, item limits.Item) {
	t.Helper()
	scripts := r.store
	if r.released[i] {
		scripts = r.older
	}
	r.seq[i]++
	item.Bucket, item.Return = "db", r.shares[i].Owe
	reply := scripts.Do(t, limits.Sync{Epoch: r.epoch, Session: sessionName(i), Seq: r.seq[i], Ack: r.version, Items: []limits.Item{item}})
	r.shares[i] = reply.Buckets["db"]
	if held := r.held(); reply.Status != limits.OK || held[0]+held[1]+held[2]+r.shares[i].Free != rolloutLimit || r.shares[i].Free < 0 {
		t.Fatalf("the sessions own %v slots after %+v", held, reply)
	}
}

func (r *rollout) held() [3]int { return [3]int{r.shares[0].Held, r.shares[1].Held, r.shares[2].Held} }

// Both versions arrive at the same shares, at each step of a rollout and of a rollback.
func TestRolloutAndRollback(t *testing.T) {
	s := startInstalled(t)
	r := newRollout(t, s.openMixed(t, t.Name(), releasedScripts(t, releasetest.Latest().Version)))
	fixed := []int{17, 12, 9}
	for step, released := range [][3]bool{{true, true, true}, {false, true, true}, {false, false, true}, {}, {true, false, false}, {true, true, false}, {true, true, true}} {
		r.released = released
		fixed = append(fixed[1:], fixed[0])
		for round := range 6 {
			for i, n := range fixed {
				r.sync(t, i, limits.Item{Demand: n + 12, Fixed: n, Age: int64(1 + 6*step + round), Patience: 1000})
			}
		}
		if want := [3]int{fixed[0] + 4, fixed[1] + 4, fixed[2] + 4}; r.held() != want || r.shares[0].Owe+r.shares[1].Owe+r.shares[2].Owe > 0 {
			t.Errorf("with the release on %v: %+v, want %v", released, r.shares, want)
		}
		for i := range fixed {
			account := s.client.HGet(t.Context(), r.key, "a:"+string(sessionName(i))).Val()
			if released == [3]bool{} && strings.Contains(account, `"db"`) {
				t.Errorf("an account still has a bucket's number: %s", account)
			}
		}
	}
}

func TestLimitBesideReleasedScripts(t *testing.T) {
	s := startInstalled(t)
	r := newRollout(t, s.openMixed(t, t.Name(), releasedScripts(t, releasetest.Latest().Version)))
	rnd := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		i := rnd.IntN(3)
		r.released[i] = rnd.IntN(2) == 0
		r.sync(t, i, limits.Item{
			Demand: rnd.IntN(40), Fixed: rnd.IntN(25), Spare: rnd.IntN(8), Ahead: rnd.IntN(4), Overtakes: rnd.IntN(10) == 0,
			Age: 500 * rnd.Int64N(5), Unserved: 500 * rnd.Int64N(5), Patience: 1000 + rnd.Int64N(1000),
		})
	}
}
