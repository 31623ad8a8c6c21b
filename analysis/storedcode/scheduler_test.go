package storedcode

import (
	"strings"
	"sync"
	"testing"
	"time"
)

const ms = time.Millisecond

func TestClientsShareQueries(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{queryDuration: always(100 * ms)})
		for round, want := range []string{"open_key", "global_temp"} {
			var clients sync.WaitGroup
			for range 50 {
				clients.Go(func() { r.app("db").expect("EXEC p", want) })
			}
			clients.Wait()
			r.equal("queries", []int{r.count("stamp"), r.count("definitions"), r.count("search")}, []int{round + 1, round + 1, round + 1})
			r.create("db", proc("p", "SELECT 1 INTO ##t"))
			r.lib.Changed("db")
		}
	}, proc("p", opensKey))
}

func TestKnownCodeCostsNothing(t *testing.T) {
	simulate(t, func(r *rig) {
		awaited := 0
		r.lib.Queried = func(a bool) { r.locked(func() { awaited += map[bool]int{true: 1}[a] }) }
		r.set(faults{queryDuration: always(100 * ms)})
		k := r.app("db")
		k.expect("EXEC p DELETE t", "")
		for range 300 {
			advanceTime(300 * ms)
			r.equal("wait", k.expect("EXEC p", "", "DELETE t", "", "DELETE u", "", "SELECT * FROM t", "")+r.app("db").expect("EXEC p", ""), "0s")
		}
		r.equal("awaited queries, lookups and searches", []int{awaited, r.count("definitions"), r.count("search")}, "[2 1 1]")
	}, proc("p", "RETURN"), trigger("t", "RETURN"))
}

func TestDatabasesAreReadInParallel(t *testing.T) {
	for size, workers := range map[int]int{2: 1, 3: 2, 8: 2, 40: 10} {
		simulate(t, func(r *rig) {
			r.lib.Pool = func() (int, int) { return size, 0 }
			r.digests = true
			r.set(faults{queryDuration: always(10 * ms)})
			searched := time.Now().Add(950 * ms) // after 93 queries, and before the first routine check
			var clients sync.WaitGroup
			for _, name := range r.tenants("t", 30, proc("p", opensKey)) {
				clients.Go(func() { r.app(name).expect("EXEC p", "open_key") })
			}
			clients.Wait()
			advanceTime(time.Until(searched))
			r.equal("checks, digests and searches", []int{r.count("stamp"), r.count("digest"), r.count("search")}, "[31 30 1]")
			r.between("queries", r.count(""), 64, 93)
			r.equal("connections at most and now", []int{r.peak, r.open}, []int{workers, 0})
		})
	}
}

func TestBacklogUsesIdleConnections(t *testing.T) {
	for inUse, workers := range map[int]int{0: 12, 16: 4} {
		simulate(t, func(r *rig) {
			r.lib.Pool = func() (int, int) { return 16, inUse }
			r.set(faults{queryDuration: always(10 * ms)})
			for _, name := range r.tenants("t", 300, proc("p", "RETURN")) {
				k := r.app(name)
				k.Begin(r.lib, k.place, k.login)
				k.Request(k.analyzeBatch("EXEC p"), false)
			}
			advanceTime(100 * ms)
			r.locked(func() { r.equal("connections at most", r.peak, workers) })
		})
	}
}

// A request waits no longer than MaxWait after the lookup began, and does not cancel the lookup.
func TestMaxWait(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{queryDuration: func(q query) time.Duration { return map[string]time.Duration{"definitions": 4 * time.Second}[q.kind] }})
		k := r.app("db")
		k.Begin(r.lib, k.place, k.login)
		stop := make(chan struct{})
		close(stop)
		r.equal("a cancelled wait", k.Request(k.analyzeBatch("EXEC p"), false).Wait(time.Now().Add(MaxWait), stop), false)
		advanceTime(MaxWait / 4)
		r.equal("wait", k.expect("EXEC p", "unread"), MaxWait*3/4)
		r.equal("later wait", r.app("db").expect("EXEC p", "unread"), "0s")
		advanceTime(3 * time.Second)
		k.expect("EXEC p", "open_key")
		r.equal("queries", r.count("definitions"), 1)
	}, proc("p", opensKey))
}

// Some databases are faulty, and constantly receive requests and DDL. Once the fault of
// each has been detected, a healthy database is read without delay.
func TestTroubleDelaysOnlyItself(t *testing.T) {
	t.Parallel()
	bad := func(q query) bool { return strings.HasPrefix(q.database, "bad") }
	takes := func(kind string, d time.Duration) func(query) time.Duration {
		return func(q query) time.Duration { return map[bool]time.Duration{true: d}[bad(q) && q.kind == kind] }
	}
	for name, f := range map[string]faults{
		"hanging":       {queryDuration: takes("stamp", time.Hour)},
		"slow searches": {queryDuration: takes("search", 20*time.Second)},
		"locked": {queryDuration: takes("stamp", 100*ms), fails: func(q query) error {
			return map[bool]error{true: serverError(errorLockTimeout)}[bad(q)]
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.set(f)
				troubled := r.tenants("bad", 10, proc("p", "RETURN"))
				for i, name := range r.tenants("good", 70, proc("p", opensKey)) {
					for _, name := range troubled {
						r.lib.Changed(name)
						k := r.app(name)
						k.Begin(r.lib, k.place, k.login)
						k.Request(k.analyzeBatch("EXEC p"), false)
					}
					if i >= 60 {
						k := r.app(name)
						k.Begin(r.lib, k.place, k.login)
						k.Request(k.analyzeBatch("EXEC p"), false)
						advanceTime(250 * ms)
						r.equal("pins of "+name, k.analyzeBatch("EXEC p").Reasons(), "[open_key]")
					}
					advanceTime(time.Second)
				}
			})
		})
	}
}

// A database that has failed once is not kept waiting by the search of another.
func TestRetryDuringASlowSearch(t *testing.T) {
	simulate(t, func(r *rig) {
		slow := func(q query) time.Duration {
			return map[bool]time.Duration{true: time.Minute}[q.kind == "search" && q.database == "big"]
		}
		r.create("big", proc("p", "RETURN"))
		r.set(faults{queryDuration: slow, fails: func(q query) error { return map[string]error{"db": serverError(errorLockTimeout)}[q.database] }})
		big, k := r.app("big"), r.app("db")
		big.expect("EXEC p", "")
		k.expect("EXEC p", "unread")
		r.set(faults{queryDuration: slow})
		advanceTime(maxRetryDelay)
		k.expect("EXEC p", "open_key")
		r.equal("wait in the database that is searched", big.expect("EXEC p", ""), "0s")
		advanceTime(5 * time.Minute)
		r.equal("searches", r.count("search", "big"), 1)
		r.equal("problems", r.causes(), "")
	}, proc("p", opensKey))
}

// A search that was quick last time does not queue behind slow ones, because requests wait for it.
func TestQuickSearchDuringASlowOne(t *testing.T) {
	simulate(t, func(r *rig) {
		r.create("big")
		r.set(faults{queryDuration: func(q query) time.Duration {
			return map[bool]time.Duration{true: time.Minute}[q.kind == "search" && q.database == "big"]
		}})
		k := r.app("db")
		k.expect("EXEC p", "")
		r.app("big").expect("DELETE t", "")
		r.create("db", proc("p", opensKey))
		r.lib.Changed("db")
		r.between("wait in ms", int(k.expect("EXEC p", "open_key")/ms), 0, 1)
		r.equal("searches", r.count("search", "db"), 2)
	}, proc("p", "RETURN"))
}

func TestCloseEndsAllWork(t *testing.T) {
	simulate(t, func(r *rig) {
		failures := 0
		r.lib.Failed = func(Problem) { r.locked(func() { failures++ }) }
		r.set(faults{queryDuration: always(time.Hour)})
		var clients sync.WaitGroup
		for _, name := range r.tenants("t", 10) {
			clients.Go(func() { r.app(name).expect("EXEC p", "unread") })
		}
		advanceTime(ms)
		begun := time.Now()
		r.close()
		clients.Wait()
		r.app("db").expect("EXEC p", "unread")
		r.equal("time to close", time.Since(begun), "0s")
		advanceTime(time.Minute)
		r.equal("queries and failures", []int{r.count(""), failures}, "[2 0]")
	})
}
