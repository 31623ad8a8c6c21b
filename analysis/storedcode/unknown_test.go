package storedcode

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// rejecting makes the server reject one kind of query, or with "" all.
func rejecting(kind string, err error) faults {
	return faults{fails: func(q query) error {
		if kind == "" || q.kind == kind {
			return err
		}
		return nil
	}}
}

const writeT = "INSERT t VALUES (1)"

func TestRejectedLookupPinsUntilItSucceeds(t *testing.T) {
	for _, fault := range []faults{rejecting("definitions", serverError(229)), rejecting("", serverError(229))} {
		simulate(t, func(r *rig) {
			r.set(fault)
			k := r.app("db")
			k.expect(writeT, "unseen_code")
			for range 150 {
				work(time.Second, k)
				if len(r.lib.Problems()) == 0 {
					r.t.Fatal("no problem is reported")
				}
			}
			k.expect(writeT, "unseen_code")
			r.set(faults{})
			work(3*maxRetryDelay, k)
			r.equal("problems after the repair", r.causes(), "")
			k.expect(writeT, "open_key")
		}, trigger("t", opensKey))
	}
}

func TestRejectedLookupPinsOnlyItsWriters(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("INSERT known VALUES (1)", "")
		r.set(rejecting("definitions", serverError(8623)))
		k.expect(writeT, "unseen_code", "INSERT known VALUES (1)", "", "INSERT plain VALUES (1)", "")
	}, trigger("t", opensKey), trigger("known", "SELECT 1"))
}

var wrongBucketPassword = faults{reject: func(a *account, _ string) error { return map[string]error{"sluice": ErrCredentials}[a.name] }}

func TestTriggersPinWhileTheBucketsLoginIsRejected(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(wrongBucketPassword)
		r.lib.SetLogin(r.owner("sluice"))
		writer := func(name string) *client {
			login := r.executeOnly(name)
			login.listed = "t"
			return r.client(login, "db")
		}
		k := writer("app")
		k.expect(writeT, "unseen_code", "INSERT plain VALUES (1)", "")
		work(2*uncheckedLifetime, k)
		k.expect(writeT, "unseen_code")
		writer("other").expect(writeT, "unseen_code")
		r.lib.SetLogin(r.owner("corrected"))
		k.expect(writeT, "open_key")
	}, trigger("t", opensKey))
}

func TestProblemNamesTheBucketsLoginUntilItsGrant(t *testing.T) {
	simulate(t, func(r *rig) {
		named := func() bool {
			synctest.Wait()
			return slices.ContainsFunc(r.lib.Problems(), func(p Problem) bool { return p.DeniedUser == "sluice" })
		}
		r.lib.SetLogin(r.executeOnly("sluice"))
		k := r.client(r.executeOnly("app"), "db")
		k.expect(writeT, "")
		r.equal("at first", named(), true)
		work(2*uncheckedLifetime, k)
		r.equal("later", named(), true)
		r.lib.SetLogin(r.owner("sluice"))
		k.expect(writeT, "open_key")
		r.equal("after the grant", named(), false)
	}, trigger("t", opensKey))
}

func TestOnlyCurablePinsLeaveAConnection(t *testing.T) {
	simulate(t, func(r *rig) {
		bucket := r.executeOnly("bucket")
		r.lib.SetLogin(bucket)
		k := r.client(r.executeOnly("app"), "db")
		reserves := func(text string) bool {
			return k.Risk(k.prepare(text), true, true).Level == coderisk.Curable
		}
		r.equal("before the grant", []bool{reserves("EXEC p"), reserves(writeT)}, "[true false]")

		r.locked(func() { bucket.noViewDefinition = nil })
		r.lib.Retry()
		work(2*minInterval, k)
		k.expect("EXEC p", "", "EXEC encrypted", "unseen_code")
		r.equal("after the grant", []bool{reserves("EXEC p"), reserves("EXEC encrypted")}, "[false false]")
	}, proc("p", "SELECT 1"), object{kind: "P", schema: "dbo", name: "encrypted"})
}

// slowSearcher is a Login of an emulator whose searches wait until ended is closed.
type slowSearcher struct {
	*emulator
	ended chan struct{}
}

func (slowSearcher) User() string                                    { return "app" }
func (s slowSearcher) Connect(context.Context, string) (Conn, error) { return s, nil }
func (slowSearcher) Serves(Login, string) bool                       { return true }
func (slowSearcher) Release()                                        {}

func (s slowSearcher) Query(ctx context.Context, q Query) ([]string, error) {
	if q.Kind == roundtrip.CatalogSearch {
		select {
		case <-s.ended:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s.login(false)(Batch(q))
}

func TestUnsearchedObjectsAreReadByName(t *testing.T) {
	const me = "CREATE FUNCTION dbo.me() RETURNS int AS BEGIN RETURN @@SPID END"
	synctest.Test(t, func(t *testing.T) {
		login := slowSearcher{newEmulator(t, "USE other", me, "CREATE PROC p AS SELECT dbo.me()", "USE db", me,
			"CREATE TABLE t (a int)", "CREATE TABLE keyed (a int, b int DEFAULT dbo.me())", "CREATE TABLE audited (a int, b int DEFAULT @@SPID)",
			"CREATE VIEW mine AS SELECT a FROM t WHERE a = dbo.me()", "CREATE SYNONYM alias FOR dbo.mine",
			"CREATE VIEW plain AS SELECT a FROM audited", "CREATE VIEW host AS SELECT HOST_NAME() AS a",
			"CREATE PROC near AS EXEC ('SELECT a FROM alias')", "CREATE PROC far AS EXEC other.dbo.p", "CREATE PROC list AS SELECT a FROM plain",
		), make(chan struct{})}
		advanceTime(time.Second)
		r := &rig{t: t, lib: new(Library)}
		r.lib.Pool = func() (size, inUse int) { return 16, 0 }
		defer r.lib.Close()
		k := &client{rig: r, place: Place{"app", "db", "db"}, login: login}
		k.Begin(r.lib, k.place, login)
		r.equal("unread functions before the first check", len(k.analyzeBatch("SELECT dbo.me(), t.a FROM dbo.t (NOLOCK)").Unread()), 1)
		k.expect(writeT, "")
		check := func() {
			k.expect("SELECT dbo.me()", "spid", "SELECT a FROM [alias]", "spid", "INSERT keyed (a) VALUES (1)", "spid", "EXEC near", "spid",
				"EXEC far", "spid", "SELECT a FROM plain", "", "EXEC list", "", "DROP VIEW mine", "", writeT, "")
			r.equal("reads the host name", k.prepare("SELECT a FROM host").LoginValues() != 0, true)
		}
		check()
		close(login.ended)
		advanceTime(time.Second)
		r.equal("unsearched after the search", k.Names().Unsearched(utf16Of("me")), false)
		check()
	})
}
