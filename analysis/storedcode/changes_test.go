package storedcode

import (
	"fmt"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// A change event affects its own database, and the databases whose code calls into it.
func TestEventsAreForOneDatabase(t *testing.T) {
	simulate(t, func(r *rig) {
		r.create("other", proc("q", "RETURN"))
		r.create("third", proc("p", "RETURN"))
		caller, other, third := r.app("db"), r.app("other"), r.app("third")
		caller.expect("EXEC p", "", "EXEC other..q", "")
		third.expect("EXEC p", "")
		r.create("other", proc("q", opensKey), trigger("t", opensKey))
		r.lib.Changed("OTHER")
		caller.expect("EXEC p", "open_key", "EXEC other..q", "open_key")
		other.expect("DELETE t", "open_key")
		third.expect("EXEC p", "")
		r.equal("checks of another database", r.count("stamp", "third"), 1)

		r.lib.Changed(AnyDatabase)
		third.expect("EXEC p", "")
		r.equal("queries after an event without a change", []int{r.count("stamp", "third"), r.count("definitions", "third")}, "[2 1]")
		r.equal("catalogs to reread", r.lib.Reread("third"), 1)
		third.expect("EXEC p", "")
		r.equal("lookups after Reread", r.count("definitions", "third"), 2)
	}, proc("p", "EXEC other.dbo.q"))
}

func TestChangesAreAnnouncedAgainWhenTheTransactionEnds(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*client)
		want string
	}{
		"autocommit":         {func(k *client) { k.Concluded(false) }, "[db other]"},
		"commit or rollback": {func(k *client) { k.Concluded(true); k.TransactionEnded(false) }, "[db other db other]"},
		"chained":            {func(k *client) { k.TransactionEnded(true); k.TransactionEnded(false) }, "[db other db other db other]"},
		"disconnect":         {func(k *client) { k.Close() }, "[db other db other db other]"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				var announced []string
				r.lib.Announce = func(c Change) { r.locked(func() { announced = append(announced, c.Database) }) }
				k := r.app("db")
				k.run("CREATE TABLE #t (a int)")
				k.run("DROP PROCEDURE p")
				k.run("EXEC other..sp_rename 'a', 'b'")
				c.end(k)
				advanceTime(2 * rollbackTime)
				k.TransactionEnded(false)
				r.equal("announced", announced, c.want)
			})
		})
	}
}

// Definitions read by other sessions do not apply to a client whose open transaction has changed code.
func TestOwnUncommittedCode(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("EXEC f", "", "EXEC p", "")
		k.run("ALTER PROCEDURE p AS " + opensKey)
		k.Concluded(true)
		k.expect("EXEC p", "unread", "EXEC f", "unread", "DELETE t", "")
		r.create("db", proc("p", opensKey))
		k.TransactionEnded(false)
		k.expect("EXEC p", "open_key")
	}, proc("p", "RETURN"), object{kind: "FN", schema: "dbo", name: "f", text: "CREATE FUNCTION f() RETURNS int BEGIN RETURN 1 END"})
}

// A request must see only the changes made before it began, so continuous DDL does not keep it
// waiting.
func TestStormOfDDL(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{queryDuration: func(q query) time.Duration {
			r.stamps["db"]++
			return 10 * ms
		}})
		stop := time.Now().Add(2 * time.Second)
		go func() {
			for ; time.Now().Before(stop); <-time.After(ms) {
				r.lib.Changed("db")
			}
		}()
		for k := r.app("db"); time.Now().Before(stop); <-time.After(7 * ms) {
			r.between("wait in ms", int(k.expect("EXEC p", "open_key")/ms), 0, 100)
		}
		advanceTime(ms)
		r.between("checks", r.count("stamp"), 1, 200)
	}, proc("p", opensKey))
}

// A definition that was read before a change is not used for a request that
// begins after the change.
func TestChangeDuringARead(t *testing.T) {
	for name, announce := range map[string]func(*Library){
		"event":  func(l *Library) { l.Changed("db") },
		"reread": func(l *Library) { l.Reread("db") },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.set(faults{queryDuration: always(10 * ms)})
				k := r.app("db")
				k.Begin(r.lib, k.place, k.login)
				k.Request(k.analyzeBatch("EXEC p"), false)
				advanceTime(15 * ms)
				r.create("db", proc("p", opensKey))
				announce(r.lib)
				r.equal("stale", k.Stale(), true)
				k.expect("EXEC p", "open_key")
			}, proc("p", "RETURN"))
		})
	}
}

// An unchanged stamp (the fingerprint of a database's code) does not rule out a change if
// it is marked as recent or has no date.
func TestStampsThatProveNothing(t *testing.T) {
	for _, stamp := range []string{"s1 1 2026-01-01 new", "s1 1 "} {
		simulate(t, func(r *rig) {
			r.set(faults{rows: func(q query) []string { return map[string][]string{"stamp": {stamp, "v", "a"}}[q.kind] }})
			k := r.app("db")
			k.expect("EXEC p", "")
			r.create("db", proc("p", opensKey))
			advanceTime(minInterval + ms)
			k.expect("EXEC p", "open_key")
			r.equal("checks", r.count("stamp"), 2)
		}, proc("p", "RETURN"))
	}
}

func TestSearchFindsUsesOfTheBackend(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{queryDuration: always(10 * ms), rows: func(q query) []string {
			return map[string][]string{"search": {"bwho\x01CREATE VIEW who AS SELECT APP_NAME() a", "w app_name(", "."}}[q.kind]
		}})
		k := r.app("db")
		r.equal("values that a view reads", k.prepare("SELECT * FROM who").LoginValues(), statement.LoginValueOf("app_name("))
	})
}

func TestRateOfRoutineChecks(t *testing.T) {
	t.Parallel()
	many := shortOr(400, 2500)
	for _, c := range []struct {
		databases int
		budget    float64
		perMinute int
		delay     time.Duration
	}{
		{1, DefaultBudget, 60, time.Second},
		{5, DefaultBudget, 60, 5 * time.Second},
		{40, DefaultBudget, 80, targetDelay},
		{many, DefaultBudget, 600, time.Duration(many) * time.Second / DefaultBudget},
		{40, 0.5, 30, 80 * time.Second},
		{40, 0, 0, 0},
	} {
		t.Run(fmt.Sprint(c.databases, " databases, budget ", c.budget), func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.lib.Budget = func() float64 { return c.budget }
				var clients []*client
				for i, name := range r.tenants("t", c.databases) {
					clients = append(clients, r.app(name))
					clients[i].expect("DELETE t", "")
				}
				work(2*time.Second, clients...)
				before := r.count("")
				work(time.Minute, clients...)
				r.between("queries in a minute", r.count("")-before, c.perMinute*99/100, c.perMinute*101/100+min(c.perMinute, 1))
				status := r.lib.Status()
				r.equal("checked databases and delay", []any{status.Checked, status.Delay.Round(time.Second)}, []any{c.databases, c.delay})
			})
		})
	}
}

func TestChangesThatBypassSluice(t *testing.T) {
	simulate(t, func(r *rig) {
		r.create("other", proc("q", "RETURN"))
		k := r.app("db")
		k.expect("EXEC p", "", "EXEC caller", "", "DELETE t", "")
		r.create("db", proc("p", "SELECT 1 INTO ##t"), trigger("t", opensKey))
		k.expect("EXEC p", "")
		advanceTime(minInterval + ms)
		k.expect("EXEC p", "global_temp", "DELETE t", "open_key", "EXEC caller", "")
		r.create("other", proc("q", opensKey))
		advanceTime(2 * minInterval)
		k.expect("EXEC caller", "open_key")
	}, proc("p", "RETURN"), proc("caller", "EXEC other.dbo.q"))
}

// A database without clients gets no routine checks, and is checked before the next client relies on it.
func TestLeavingTheRotation(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("EXEC p", "")
		k.Close()
		advanceTime(time.Hour)
		r.equal("checks and checked databases", []int{r.count("stamp"), r.lib.Status().Checked}, "[1 0]")
		r.create("db", proc("p", opensKey))
		r.app("db").expect("EXEC p", "open_key")
		r.equal("checked databases", r.lib.Status().Checked, 1)
	}, proc("p", "RETURN"))
}

func TestPausedDatabasesAreNotChecked(t *testing.T) {
	simulate(t, func(r *rig) {
		resume := time.Now().Add(time.Minute)
		r.lib.Paused = func(database string) bool { return database == "db" && time.Now().Before(resume) }
		r.create("other")
		k, other := r.app("db"), r.app("other")
		k.expect("DELETE t", "")
		other.expect("DELETE t", "")
		work(59*time.Second, k, other)
		r.equal("checks while paused", r.count("stamp", "db"), 1)
		r.between("checks of the other", r.count("stamp", "other"), 55, 61)
		work(11*time.Second, k, other)
		r.between("checks afterwards, with the one for the first poll", r.count("stamp", "db"), 5, 8)
	})
}

// Change checks skip a database that was vacated for exclusive access, even if it has
// idle clients.
func TestVacatedDatabasesAreNotChecked(t *testing.T) {
	for database, others := range map[string]int{"DB": 60, AnyDatabase: 0} {
		simulate(t, func(r *rig) {
			r.create("other")
			k := r.app("db")
			k.expect("EXEC p", "")
			other := r.app("other")
			other.expect("DELETE t", "")
			work(minInterval-ms, k, other)
			r.lib.Vacate(database)
			if database == AnyDatabase {
				advanceTime(time.Minute)
			} else {
				work(time.Minute, other)
			}
			r.equal("checks", r.count("stamp", "db"), 1)
			r.between("checks of the other", r.count("stamp", "other"), others, others+1)
			r.create("db", proc("p", opensKey))
			k.expect("EXEC p", "open_key")
			work(20*time.Second, k)
			r.between("checks after the next use", r.count("stamp", "db"), 10, 25)
		}, proc("p", "RETURN"))
	}
}

func TestProblemLastsUntilAQuerySucceedsOrTheClientsHaveLeft(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("DELETE t", "")
		r.set(locked)
		k.expect("EXEC p", "unread")
		c := k.view.current.Load()
		unlock := r.lib.lock()
		c.wanted = map[wantedRef]struct{}{{view: k.view, ref: statement.Reference{Name: "t", Triggers: true}}: {}}
		c.read.retryNow()
		r.lib.submit(&c.read, requested)
		unlock()
		r.equal("problems after a reading that needed no query", r.causes(), "db:lock")
		advanceTime(time.Hour)
		r.equal("problems with an idle client", r.causes(), "db:lock")
		k.Close()
		r.equal("problems without clients", r.causes(), "")
	}, proc("p", "RETURN"))
}
