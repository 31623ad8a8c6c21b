package storedcode

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

var errReset = errors.New("connection reset")

// temporaryErrors are errors after which a later read may succeed.
var temporaryErrors = []error{
	errReset, serverError(errorLockTimeout), serverError(1205), serverError(40501), &tds.ServerError{Number: 701, Class: 17}, serverError(942),
}

// If a login cannot see every object, a missing row does not prove that the object is absent.
func TestLimitedLogins(t *testing.T) {
	simulate(t, func(r *rig) {
		var told []string
		r.lib.Hidden = func(_ Place, procedure string) { told = append(told, procedure) }
		login := r.executeOnly("limited")
		k := r.client(login, "db")
		k.expect("EXEC no_such", "unseen_code", "EXEC p", "unseen_code", "EXEC q", "unseen_code", "EXEC sp_no_such", "unseen_code", "DELETE t", "")
		r.equal("its writes may fire hidden triggers", k.prepare("DELETE u").Effects&statement.Private != 0, true)
		r.equal("problems", r.causes(), "db:permission")
		if len(told) != 1 || !strings.HasPrefix(told[0], "dbo.p: ") || !strings.Contains(told[0], "pool.stateless_procedures") {
			r.t.Errorf("told: %q", told)
		}
		owner := r.app("db")
		owner.expect("EXEC p", "", "DELETE t", "open_key")
		r.equal("the owner's writes may", owner.prepare("DELETE u").Effects&statement.Private != 0, false)

		r.locked(func() { login.noViewDefinition = nil })
		advanceTime(uncheckedLifetime)
		k.expect("EXEC p", "", "DELETE t", "open_key")
		r.equal("problems after a grant", r.causes(), "")
	}, proc("p", "RETURN"), proc("q", "RETURN"), trigger("t", opensKey))
}

func TestLimitedLoginsArriveTogether(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{queryDuration: always(ms)})
		var clients sync.WaitGroup
		for i := range 8 {
			clients.Go(func() { r.client(r.executeOnly(fmt.Sprint("u", i)), "db").expect("EXEC p", "unseen_code") })
		}
		clients.Wait()
	}, proc("p", "RETURN"))
}

// One login's missing permissions do not affect the logins with which it has shared a catalog.
func TestOneLoginDoesNotSpoilTheSharedCatalog(t *testing.T) {
	for name, limited := range map[string]account{"DENY": {denied: "t"}, "another database": {noViewDefinition: []string{"other"}}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.create("other", proc("q", "RETURN"))
				limited.server, limited.name = r.server, "limited"
				r.client(&limited, "db").expect("EXEC p", map[bool]string{true: "unseen_code"}[limited.denied == ""])
				r.app("db").expect("EXEC p", "", "DELETE t", "open_key")
			}, proc("p", "EXEC other.dbo.q"), trigger("t", opensKey))
		})
	}
}

func TestBucketLoginResolvesWithTheClientsSchema(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.SetLogin(&account{server: r.server, name: "sluice", schema: "sluice"})
		for schema, want := range map[string]string{"a": "open_key", "b": ""} {
			a := r.executeOnly(schema)
			a.schema = schema
			r.client(a, "db").expect("EXEC p", want, "DELETE t", "open_key", "EXEC no_such", "")
		}
		r.observer("db").expect("EXEC sluice.p", "global_temp", "EXEC b.p", "")
		r.equal("catalogs", r.lib.Status().Cached, 1)
	}, proc("a.p", opensKey), proc("b.p", "RETURN"), proc("sluice.p", "SELECT 1 INTO ##t"), trigger("t", opensKey))
}

// On Azure SQL Database, and as a contained user, the bucket's login logs in to each database.
func TestBucketLoginLogsInToDatabases(t *testing.T) {
	for name, contained := range map[string]bool{"Azure": false, "contained": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.create("other", proc("p", opensKey))
				r.set(faults{reject: func(a *account, database string) error {
					return map[bool]error{true: ErrCredentials}[contained && a.name == "sluice" && database == ""]
				}})
				r.lib.SetLogin(&account{server: r.server, name: "sluice", isolated: true})
				k := r.client(r.executeOnly("app"), "db")
				k.expect("EXEC p", "")
				r.client(r.executeOnly("app"), "other").expect("EXEC p", "open_key")
				advanceTime(time.Minute)
				k.expect("EXEC q", "")
				r.equal("logins without a database", strings.Count(r.attempts()+" ", "sluice/ "), map[bool]int{false: 2, true: 1}[contained])
				r.equal("problems", r.causes(), "")
			}, proc("p", "RETURN"), proc("q", "RETURN"))
		})
	}
}

func TestBucketLoginWithoutPermission(t *testing.T) {
	for name, login := range map[string]account{"no VIEW DEFINITION": {noViewDefinition: []string{"db"}}, "no user": {noAccess: []string{"db"}}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.create("other", proc("p", "RETURN"))
				login.server, login.name = r.server, "sluice"
				r.lib.SetLogin(&login)
				k := r.client(r.executeOnly("limited"), "db")
				k.expect("EXEC p", "unseen_code", "DELETE t", "")
				r.client(r.executeOnly("limited"), "other").expect("EXEC p", "")
				r.app("db").expect("EXEC p", "")
				advanceTime(10 * time.Minute)
				if logins := strings.Count(r.attempts(), "sluice/db"); login.noAccess != nil {
					r.equal("logins that the server refuses", logins, 0)
				} else {
					r.between("logins to the database", logins, 1, 12)
				}
				r.locked(func() { login.noViewDefinition, login.noAccess = nil, nil })
				advanceTime(10 * time.Minute)
				k.expect("EXEC p", "")
			}, proc("p", "RETURN"))
		})
	}
}

func TestObserverWithALimitedBucketLogin(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.SetLogin(r.executeOnly("sluice"))
		k := r.observer("db")
		for range 600 {
			k.expect("EXEC p", "unread")
			advanceTime(time.Second)
		}
		r.between("queries in ten minutes", r.count(""), 1, 20)
		r.equal("problems", r.causes(), "db:permission")
	}, proc("p", "RETURN"))
}

// Wrong credentials are tried rarely and by one worker, because each attempt counts towards a lockout.
func TestRejectedCredentialsBackOff(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		r.lib.Pool = func() (int, int) { return 100, 0 }
		r.set(faults{reject: func(a *account, _ string) error { return map[string]error{"sluice": ErrCredentials}[a.name] }})
		r.lib.SetLogin(r.owner("sluice"))
		var clients sync.WaitGroup
		for _, name := range r.tenants("t", 25, proc("p", opensKey)) {
			clients.Go(func() { r.app(name).expect("EXEC p", "open_key") })
		}
		clients.Wait()
		k := r.client(r.executeOnly("limited"), "db")
		k.expect("EXEC p", "unseen_code")
		work(14*time.Minute, k)
		r.equal("attempts", strings.Count(r.attempts(), "sluice/"), 3)
		r.set(faults{})
		advanceTime(10 * time.Minute)
		k.expect("EXEC p", "")
	}, proc("p", "RETURN"))
}

func TestLastGoodAnalysisDuringAnOutage(t *testing.T) {
	t.Parallel()
	outages := map[string]faults{
		"db:connection": {reject: func(*account, string) error { return errReset }},
		"db:lock":       {fails: func(query) error { return serverError(errorLockTimeout) }},
		"db:login":      {isOffline: func(string) bool { return true }},
	}
	for cause, outage := range outages {
		simulate(t, func(r *rig) {
			failures := 0
			r.lib.Failed = func(Problem) { r.locked(func() { failures++ }) }
			r.lib.SetLogin(r.owner("sluice"))
			login := r.executeOnly("app")
			login.home = "db"
			k := r.client(login, "db")
			k.expect("EXEC p", "", "DELETE t", "open_key")
			r.set(outage)
			for range 100 {
				work(time.Second, k)
				r.equal(cause+": wait", k.expect("EXEC p", "", "DELETE t", "open_key"), "0s")
			}
			k.expect("EXEC q", "unread")
			r.equal("problems", r.causes(), cause)
			r.between(cause+": failures", failures, 1, 120)
			r.equal(cause+": the delay shows", r.lib.Status().Delay >= 100*time.Second, true)
			r.set(faults{})
			advanceTime(maxRetryDelay + minInterval)
			k.expect("EXEC q", "")
			r.equal("problems afterwards", r.causes(), "")
		}, proc("p", "RETURN"), proc("q", "RETURN"), trigger("t", opensKey))
	}
}

// Whichever steps a temporary failure affects, code is either left unanalyzed or analyzed
// correctly.
func TestTemporaryFailuresAreNotVerdicts(t *testing.T) {
	t.Parallel()
	check := func(r *rig, name string, bucket, leaves bool, f faults) {
		login := r.owner("app")
		if bucket {
			login = r.executeOnly("app")
			r.lib.SetLogin(r.owner("sluice"))
		}
		login.home = "db"
		r.set(f)
		k := r.client(login, "db")
		if leaves { // the client disconnects before the response
			k.Begin(r.lib, k.place, k.login)
			k.Request(k.analyzeBatch("EXEC p"), false)
			k.Close()
			advanceTime(ms)
		}
		for round := range 2 {
			for text, want := range map[string]string{"EXEC p": "", "DELETE t": "open_key"} {
				if got := k.pins(text); got != want && (round == 1 || got != "unread") {
					r.t.Errorf("%s, bucket login %v, leaves %v, round %d: %s pins %q", name, bucket, leaves, round, text, got)
				}
			}
			r.set(faults{})
			advanceTime(maxRetryDelay)
		}
	}
	objects := []object{proc("p", "EXEC q EXEC no_such"), proc("q", "RETURN"), proc("x.p", opensKey), trigger("t", opensKey)}
	for variant := range 4 {
		for from := range 10 {
			for length := 1; length <= shortOr(2, 8); length++ {
				step := 0
				affected := func() bool { step++; return step > from && step <= from+length }
				run := func(name string, f faults) {
					step = 0
					simulate(t, func(r *rig) {
						check(r, fmt.Sprint(name, " for ", length, " steps after ", from), variant&1 != 0, variant&2 != 0, f)
					}, objects...)
				}
				run("away", faults{isOffline: func(string) bool { return affected() }})
				for _, err := range temporaryErrors {
					if length == 1 || length == 3 && transient(err) {
						run(err.Error(), faults{fails: func(query) error { return map[bool]error{true: err}[affected()] }})
					}
				}
			}
		}
	}
}

// A query that fails, or returns no rows as under SET FMTONLY ON, is repeated only after a pause.
func TestFailedLookupsPause(t *testing.T) {
	for _, kind := range []string{"stamp", "definitions"} {
		for _, f := range []faults{
			{rows: func(q query) []string { return map[string][]string{kind: {}}[q.kind] }},
			{fails: func(q query) error { return map[string]error{kind: ErrNoResult}[q.kind] }},
		} {
			simulate(t, func(r *rig) {
				r.set(f)
				k := r.app("db")
				k.expect("EXEC p", "unread", "DELETE t", "unread")
				asked := r.count(kind)
				k.expect("EXEC p", "unread", "DELETE t", "unread")
				r.equal(kind+" queries", r.count(kind), asked)
				r.set(faults{})
				advanceTime(firstRetry)
				k.expect("EXEC p", "open_key", "DELETE t", "open_key")
			}, proc("p", opensKey), trigger("t", opensKey))
		}
	}
}

func TestLoginOfADisconnectedClientIsNoProblem(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.Failed = func(p Problem) { r.t.Errorf("reported: %+v", p) }
		k := r.app("db")
		k.expect("EXEC p", "")
		r.set(faults{reject: func(*account, string) error { return ErrLoginGone }})
		work(minInterval-ms, k)
		before := r.attempts()
		k.Close()
		advanceTime(time.Minute)
		r.equal("a check has tried the login", r.attempts() != before, true)
		r.equal("problems", r.causes(), "")
		r.set(faults{})
		r.app("db").expect("EXEC p", "", "EXEC q", "open_key")
	}, proc("p", "RETURN"), proc("q", opensKey))
}
