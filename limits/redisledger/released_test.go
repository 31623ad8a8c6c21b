package redisledger

import (
	"fmt"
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

// Do uses the older scripts for every op whose result does not depend on fixed slots. Their transfer of a loan would
// drop the borrower's numbers, which the in-memory ledger keeps.
func (m mixedStore) Do(t testing.TB, op limits.Op) limits.Reply {
	t.Helper()
	switch op := op.(type) {
	case limits.Join, limits.Reassert, limits.Declare:
		return m.store.Do(t, op)
	case limits.Sync:
		if op.ReportsFixed || slices.ContainsFunc(op.Items, func(i limits.Item) bool { return len(i.Moves) > 0 }) {
			return m.store.Do(t, op)
		}
	}
	return m.older.Do(t, op)
}

// Version 0.18.0 is the last whose scripts know nothing of fixed slots.
func TestScriptsWithoutFixedSlotsShareTheHash(t *testing.T) {
	s, scripts := startInstalled(t), releasedScripts(t, "0.18.0")
	t.Run("contract", func(t *testing.T) {
		ledgertest.Run(t, func(t *testing.T) ledgertest.Store { return s.openMixed(t, t.Name(), scripts) })
	})
	t.Run("lockstep", func(t *testing.T) {
		for seed := range uint64(20) {
			ledgertest.Lockstep(t, s.openMixed(t, fmt.Sprint("walk", seed), scripts), seed, 150)
		}
	})
	for what, op := range map[string]func(limits.Epoch) limits.Op{
		"sync":  func(e limits.Epoch) limits.Op { return limits.Sync{Epoch: e, Session: "a", Seq: 3} },
		"leave": func(limits.Epoch) limits.Op { return limits.Leave{Session: "a"} },
	} {
		t.Run("no number outlives an older "+what, func(t *testing.T) {
			m := s.openMixed(t, t.Name(), scripts)
			hasNumber := func() bool { return strings.Contains(fmt.Sprint(s.client.HGetAll(t.Context(), m.key).Val()), "fixed") }
			e := seedLedger(t, m.store)
			m.Do(t, limits.Sync{Epoch: e, Session: "a", Seq: 2, ReportsFixed: true, Items: []limits.Item{{Bucket: "db", Demand: 3, Fixed: 2}}})
			before := hasNumber()
			m.Do(t, op(e))
			if !before || hasNumber() {
				t.Errorf("the hash had a number: %v, and has one: %v", before, hasNumber())
			}
		})
	}
}
