package storedcode

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/coderisk"
)

// awaitLastConnection acts like a transaction that waits for the last connection of a stalled pool. It
// reports whether the transaction gets it within the given time.
func (k *client) awaitLastConnection(pool int, limit time.Duration) bool {
	load := coderisk.Load{Pool: pool, Kept: pool - 1, Stalled: true}
	for since := time.Now(); time.Since(since) < limit; advanceTime(250 * time.Millisecond) {
		k.Begin(k.rig.lib, k.place, k.login)
		if u := k.RiskAfterWait(k.Risk(new(statement.Verdict), true, true), since); load.Blocks(&u) == "" {
			return true
		}
		k.Preload()
	}
	return false
}

func isInventory(q query) bool { return strings.HasPrefix(q.sql, "SELECT TOP 200 ") }

// withRestrictedClient runs f with a client whose login cannot read the procedure p.
func withRestrictedClient(t *testing.T, pool int, fault faults, f func(*rig, *client)) {
	fault.rows = func(q query) []string { return map[bool][]string{true: {"pdbo\x01p", "."}}[isInventory(q)] }
	simulate(t, func(r *rig) {
		r.lib.Pool = func() (size, inUse int) { return pool, 0 }
		r.lib.SetLogin(r.owner("sluice"))
		r.set(fault)
		f(r, r.client(r.executeOnly("app"), "db"))
	}, proc("p", "SELECT 1"))
}

func TestLastConnectionAwaitsSlowLookups(t *testing.T) {
	for _, pool := range []int{1, 2} {
		for _, takes := range []time.Duration{0, 2 * MaxWait, 2 * queryTimeout} {
			for _, duration := range []func(query) time.Duration{
				always(takes), func(q query) time.Duration { return map[bool]time.Duration{true: takes}[isInventory(q)] },
			} {
				withRestrictedClient(t, pool, faults{queryDuration: duration}, func(r *rig, k *client) {
					if !k.awaitLastConnection(pool, 2*time.Minute) || len(k.analyzeBatch("EXEC p").Unread()) > 0 {
						r.t.Errorf("pool of %d, queries of %v: the code was not read in advance", pool, takes)
					}
				})
			}
		}
	}
}

func TestOnlyAnswersEndTheWaitForTheLastConnection(t *testing.T) {
	for _, fault := range []faults{
		rejecting("", serverError(229)), rejecting("stamp", serverError(229)), rejecting("", serverError(errorLockTimeout)),
		rejecting("definitions", serverError(errorLockTimeout)), wrongBucketPassword,
	} {
		withRestrictedClient(t, 2, fault, func(r *rig, k *client) {
			r.equal("served after refusals", k.awaitLastConnection(2, MaxWait+time.Second), true)
			for range 10 {
				k.Preload()
				advanceTime(maxRetryDelay)
			}
			k.Preload()
			r.equal("served while lookups back off", k.awaitLastConnection(2, MaxWait+time.Second), true)
		})
	}
	for _, pool := range []int{1, 2} {
		withRestrictedClient(t, pool, faults{queryDuration: always(time.Hour)}, func(r *rig, k *client) {
			r.equal("served without an answer", k.awaitLastConnection(pool, 2*time.Minute), pool == 1)
		})
	}
}
