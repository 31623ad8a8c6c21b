package storedcode

import (
	"context"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// failsIn makes the queries in a database fail.
func failsIn(database string, number int32) faults {
	return faults{fails: func(q query) error {
		return map[bool]error{true: serverError(number)}[q.database == database && q.kind != "diagnosis"]
	}}
}

// withEachReader runs a test without routine checks, with and without a bucket login.
func withEachReader(t *testing.T, f func(r *rig), objects ...object) {
	t.Helper()
	for _, bucket := range []bool{false, true} {
		simulate(t, func(r *rig) {
			r.lib.Budget = func() float64 { return 0 }
			if bucket {
				r.lib.SetLogin(r.owner("sluice"))
			}
			f(r)
		}, objects...)
	}
}

func TestCodeOfAnOfflineDatabaseIsLastKnownOrMissing(t *testing.T) {
	for _, number := range offlineErrors {
		for _, announced := range []bool{false, true} {
			withEachReader(t, func(r *rig) {
				r.create("other", proc("known", opensKey), proc("new", opensKey), trigger("t", opensKey))
				k := r.app("db")
				k.expect("EXEC a", "open_key", "EXEC other..known", "open_key")
				r.set(failsIn("other", number))
				if announced {
					r.create("db", proc("c", "RETURN"))
					r.lib.Changed(AnyDatabase)
				}
				for range 3 {
					k.expect("EXEC b", "", "EXEC other..new", "", "DELETE other..t", "", "EXEC a", "open_key", "EXEC other..known", "open_key")
				}
				r.set(faults{})
				if announced {
					r.lib.Changed("other")
				}
				k.expect("EXEC b", "open_key", "EXEC other..new", "open_key", "DELETE other..t", "open_key")
			}, proc("a", "EXEC other.dbo.known"), proc("b", "EXEC other.dbo.new"))
		}
	}
}

func TestCodeOfADroppedDatabaseIsMissing(t *testing.T) {
	withEachReader(t, func(r *rig) {
		r.create("other", proc("q", opensKey))
		k, inside := r.app("db"), r.app("other")
		k.expect("EXEC p", "open_key", "EXEC other..q", "open_key")
		r.locked(func() { delete(r.databases, "other") })
		r.lib.Changed("other")
		k.expect("EXEC p", "open_key", "EXEC other..q", "") // p keeps its last analysis
		inside.expect("EXEC q", "unread")
		r.equal("the result for a holder", inside.Known(statement.Reference{Name: "q"}).CallsMissing(), true)
		r.create("other", proc("q", opensKey))
		inside.expect("EXEC q", "open_key")
	}, proc("p", "EXEC other.dbo.q"))
}

func TestAbsentDatabaseIsExpectedForAWhile(t *testing.T) {
	withEachReader(t, func(r *rig) {
		k := r.app("db")
		k.expect("EXEC p", "")
		r.create("other", proc("q", opensKey))
		k.expect("EXEC p", "open_key", "EXEC optional", "")
		advanceTime(renameGracePeriod)
		k.expect("EXEC optional", "")
		asked := r.count("")
		k.expect("EXEC optional", "", "EXEC optional", "")
		r.equal("queries", r.count(""), asked)
	}, proc("p", "EXEC other.dbo.q"), proc("optional", "EXEC never.dbo.q"))
}

func TestSingleUserMayRunCode(t *testing.T) {
	withEachReader(t, func(r *rig) {
		r.set(failsIn("db", errorSingleUser))
		k := r.app("db")
		k.expect("EXEC p", "unread")
		r.equal("known", k.Known(statement.Reference{Name: "p"}) != nil, false)
	}, proc("p", opensKey))
}

func TestRejectedBucketLoginKeepsWhatItHasRead(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.SetLogin(r.owner("sluice"))
		k := r.client(r.executeOnly("app"), "db")
		k.expect("EXEC p", "", "DELETE t", "open_key")
		r.set(faults{reject: func(a *account, _ string) error { return map[string]error{"sluice": ErrCredentials}[a.name] }})
		for range 2 {
			work(10*time.Second, k)
			k.expect("EXEC q", "unread", "EXEC p", "", "DELETE t", "open_key")
			r.equal("problems", r.causes(), "db:login")
			r.lib.SetLogin(r.owner("sluice"))
		}
		r.set(faults{})
		k.expect("EXEC q", "")
	}, proc("p", "RETURN"), proc("q", "RETURN"), trigger("t", opensKey))
}

// A logon trigger that fails causes no backoff, and no login with fewer permissions replaces the known code.
func TestFailedBucketLoginIsTemporary(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.SetLogin(r.owner("sluice"))
		k := r.client(r.executeOnly("app"), "db")
		k.expect("EXEC p", "", "DELETE t", "open_key")
		r.set(faults{reject: func(a *account, _ string) error { return map[string]error{"sluice": ErrLoginFailed}[a.name] }})
		work(10*time.Second, k)
		k.expect("EXEC q", "unread", "EXEC p", "", "DELETE t", "open_key")
		r.equal("problems", r.causes(), "db:server_error")
		r.equal("rejected user", r.lib.Status().RejectedUser, "")
		r.set(faults{})
		conn, err := r.lib.ConnectAsBucket(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		conn.Release()
		work(time.Minute, k)
		k.expect("EXEC q", "")
	}, proc("p", "RETURN"), proc("q", "RETURN"), trigger("t", opensKey))
}

// A logon trigger may also refuse only the bucket's login, for good.
func TestClientsLoginReadsCodeIfTheBucketsFails(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{reject: func(a *account, _ string) error { return map[string]error{"sluice": ErrLoginFailed}[a.name] }})
		r.lib.SetLogin(r.owner("sluice"))
		r.app("db").expect("EXEC p", "open_key")
	}, proc("p", opensKey))
}

func TestUnreadableCodeIsReadAfterARepair(t *testing.T) {
	for name, repair := range map[string]func(*rig){
		"reload":               func(r *rig) { r.lib.SetLogin(r.owner("new")) },
		"GRANT through a node": func(r *rig) { r.lib.Changed("db") },
		"GRANT on the server":  func(*rig) { advanceTime(uncheckedLifetime) },
	} {
		simulate(t, func(r *rig) {
			r.lib.Budget = func() float64 { return 0 }
			bucket, k, ref := r.executeOnly("sluice"), r.client(r.executeOnly("app"), "db"), statement.Reference{Name: "p"}
			r.lib.SetLogin(bucket)
			k.expect("EXEC p", "unseen_code")
			r.locked(func() { bucket.noViewDefinition = nil })
			repair(r)
			for range 3 {
				k.view.request([]statement.Reference{ref}, r.lib.events.Load(), routine)
				advanceTime(time.Second)
			}
			m := k.Known(ref)
			r.equal(name, m != nil && m.Harmless(), true)
		}, proc("p", "RETURN"))
	}
}

func TestLockedDefaultAffectsOnlyItsTable(t *testing.T) {
	e := newEmulator(t, "CREATE TABLE audit (host sysname DEFAULT HOST_NAME(), n int DEFAULT 0)", "CREATE TABLE plain (a int)",
		"CREATE TABLE locked (a int)", "BEGIN TRAN", "ALTER TABLE locked ADD CONSTRAINT zero DEFAULT 0 FOR a")
	ask := e.newQueryFunc(false)
	if _, err := ask(stampQuery("db", exactTables)); !hasNumber(err, errorLockTimeout) {
		t.Fatalf("reading all defaults: %v", err)
	}
	d, err := checkDatabase(ask, "db", nil, checkOptions{likelyChanged: true})
	if err != nil || !d.names.Has(utf16Of("audit")) || d.names.Has(utf16Of("plain")) {
		t.Errorf("%+v, %v", d, err)
	}
	found, err := trial{"db", ask}.lookUp("db", newLookup(statement.Reference{Triggers: true, Name: "audit"}, ""))
	if err != nil || len(slices.DeleteFunc(found[0], plainDefault)) != 1 {
		t.Errorf("%v, %v", found, err)
	}
}

func TestIdleClientsCauseNoLogins(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("EXEC p", "")
		work(10*time.Second, k)
		advanceTime(minInterval + ms)
		before := r.attempts()
		advanceTime(time.Hour)
		r.equal("logins", r.attempts(), before)
		r.create("db", proc("p", opensKey))
		k.expect("EXEC p", "open_key")
	}, proc("p", "RETURN"), proc("x.p", "RETURN"))
}

func TestLockThatACheckAvoidsIsNoProblem(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{fails: func(query) error { return map[bool]error{true: serverError(errorLockTimeout)}[r.queryCounts[""] == 1] }})
		r.app("db").expect("EXEC p", "open_key")
		r.equal("problems", r.causes(), "")
	}, proc("p", opensKey))
}
