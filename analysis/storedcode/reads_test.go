package storedcode

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

var readObjects = []string{
	"CREATE TABLE t (a int)",
	"CREATE VIEW plain AS SELECT a FROM t WITH (NOLOCK)",
	"CREATE VIEW locking AS SELECT a FROM t WITH (UPDLOCK)",
	"CREATE VIEW outer_view AS SELECT l.a FROM plain p, locking l",
	"CREATE VIEW mine AS SELECT @@SPID AS a",
	"CREATE FUNCTION locks() RETURNS int AS BEGIN RETURN (SELECT MAX(a) FROM t WITH (XLOCK)) END",
	"CREATE FUNCTION list() RETURNS @r TABLE (a int) AS BEGIN INSERT INTO @r SELECT a FROM plain RETURN END",
	"CREATE TABLE sums (a int, b AS a + 1)",
	"CREATE TABLE computed (a int, b AS dbo.locks())",
	"CREATE SYNONYM far FOR other.dbo.v",
	"CREATE SYNONYM linked FOR s.d.dbo.t",
	"CREATE PROC reader AS SET NOCOUNT ON SELECT a FROM plain",
	"CREATE PROC caller AS EXEC reader IF 1 = 0 EXEC caller",
	"CREATE PROC sp_mine AS SELECT 1",
	"CREATE SYNONYM alias FOR dbo.reader",
	"CREATE PROC writer AS DELETE t",
	"CREATE PROC locker AS EXEC ('SELECT a FROM outer_view')",
	"CREATE PROC serial AS SET TRANSACTION ISOLATION LEVEL SERIALIZABLE SELECT a FROM t",
	"CREATE PROC secret WITH ENCRYPTION AS SELECT 1",
	"USE other", "CREATE TABLE t (a int)", "CREATE VIEW v AS SELECT a FROM t WITH (HOLDLOCK)", "CREATE PROC p AS SELECT a FROM t", "USE db",
}

// readRig is a library on the emulator, and the Login of its clients.
type readRig struct {
	*emulator
	lib         Library
	executeOnly bool
	full        atomic.Bool // the pool has no connection for workers
	lookups     atomic.Int32
	lookupTime  time.Duration
	rewrite     *strings.Replacer        // changes the queries of workers; may be nil
	fetched     func(definitions string) // may be nil
	onQuery     func(Query)              // may be nil
}

type readConn struct {
	rig *readRig
	run func(string) ([]string, error)
}

func (r *readRig) User() string { return "app" }

func (r *readRig) Connect(ctx context.Context, _ string) (Conn, error) {
	if r.full.Load() {
		Starved(ctx)
		<-ctx.Done()
		return nil, WaitError{ctx.Err()}
	}
	return readConn{r, r.login(r.executeOnly)}, nil
}

func (c readConn) Serves(l Login, _ string) bool { return l == Login(c.rig) }
func (readConn) Release()                        {}

func (c readConn) Query(ctx context.Context, q Query) ([]string, error) {
	if q.Kind == roundtrip.CatalogReads || q.Kind == roundtrip.CatalogDefinitions {
		c.rig.lookups.Add(1)
		if c.rig.lookupTime > 0 {
			select {
			case <-time.After(c.rig.lookupTime):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
	if c.rig.onQuery != nil {
		c.rig.onQuery(q)
	}
	if c.rig.rewrite != nil {
		q.Text = c.rig.rewrite.Replace(q.Text)
	}
	rows, err := c.run(Batch(q))
	if q.Kind == roundtrip.CatalogDefinitions && c.rig.fetched != nil {
		c.rig.fetched(strings.Join(rows, " "))
	}
	return rows, err
}

func withReadRig(t *testing.T, f func(*readRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &readRig{emulator: newEmulator(t, readObjects...)}
		defer r.lib.Close()
		advanceTime(time.Second)
		f(r)
	})
}

// change runs DDL that the library is not told of.
func (r *readRig) change(batches ...string) {
	advanceTime(100 * time.Millisecond)
	r.exec(batches...)
	advanceTime(100 * time.Millisecond)
}

type readTransaction struct {
	Client
	rig   *readRig
	reads Reads
}

func (r *readRig) read(text string) *readTransaction {
	k := &readTransaction{rig: r}
	k.read(text)
	return k
}

func (k *readTransaction) read(text string) { k.RecordReads(&k.reads, k.analyze(text), nil) }

func (k *readTransaction) analyze(text string) *statement.Verdict {
	k.Begin(&k.rig.lib, Place{"app", "db", "db"}, k.rig)
	return new(statement.Judge{Code: &k.Client}.Batch(utf16Of(text), true, statement.Settings{}))
}

// obstacle polls like an idle session, and has the server confirm the result.
func (k *readTransaction) obstacle() readonly.Obstacle {
	session := k.rig.login(k.rig.executeOnly)
	defer k.Unfollow()
	o, confirm := k.CheckReads(&k.reads)
	for i := 0; o == readonly.CodeNotYetRead && i < 100; i++ {
		k.FollowReads(&k.reads, func() {})
		if offered := k.TakeSessionQuery(); offered != nil {
			offered.Return(session(BatchInTransaction(offered.Query)))
		}
		advanceTime(10 * time.Millisecond)
		o, confirm = k.CheckReads(&k.reads)
	}
	if confirm != "" {
		rows, err := session(confirm + " IF " + readonly.Unconfirmed + " = 0 SELECT N'yes'")
		if err != nil {
			k.rig.t.Errorf("%s: %v", confirm, err)
		}
		if len(rows) == 0 {
			return readonly.CodeUnconfirmed
		}
	}
	return o
}

func (k *readTransaction) expect(what string, want readonly.Obstacle) {
	k.rig.t.Helper()
	if got := k.obstacle(); got != want {
		k.rig.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

var hiddenObstacles = map[string]readonly.Obstacle{
	"SELECT locking FROM t, sums, dbo.PLAIN, list()":        readonly.None,
	"WITH c AS (SELECT a FROM other.dbo.t) SELECT a FROM c": readonly.None,
	"EXEC caller EXEC alias EXEC sp_mine EXEC other.dbo.p":  readonly.None,
	"SELECT a FROM [Outer_View]":                            readonly.LockHint,
	"SELECT dbo.locks()":                                    readonly.LockHint,
	"EXEC @a = locks":                                       readonly.LockHint,
	"SELECT * FROM computed":                                readonly.LockHint,
	"SELECT a FROM far":                                     readonly.LockHint,
	"USE other SELECT a FROM v":                             readonly.LockHint,
	"EXEC locker":                                           readonly.LockHint,
	"EXEC sp_cursorfetch 1":                                 readonly.LockHint,
	"SELECT a FROM linked":                                  readonly.Remote,
	"SELECT a FROM mine":                                    readonly.SessionID,
	"EXEC writer":                                           readonly.Writes,
	"EXEC serial":                                           readonly.Isolation,
}

func TestObstaclesInStoredCode(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.lib.SetStateless([]string{"*"})
		for text, want := range hiddenObstacles {
			r.read(text).expect(text, want)
		}
		for _, text := range []string{"EXEC secret", "EXEC absent", "EXEC #p", "SELECT absent.dbo.f()"} {
			r.read(text).expect(text, readonly.UnreadableCode)
		}
	})
}

func TestReadersOfAFullPoolLookUpTheirOwnCode(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.full.Store(true)
		for text, want := range hiddenObstacles {
			r.read(text).expect(text, want)
		}
	})
}

func TestChangedProcedureIsNotConfirmed(t *testing.T) {
	const reads, writes = "ALTER PROC reader AS SET NOCOUNT ON SELECT a FROM plain", "ALTER PROC reader AS DELETE t"
	for name, c := range map[string]struct{ before, after []string }{
		"altered":      {[]string{writes}, nil},
		"altered back": {[]string{writes}, []string{reads}},
		"replaced":     {[]string{"EXEC sp_rename 'reader', 'old'", "EXEC sp_rename 'writer', 'reader'"}, nil},
		"dropped":      {[]string{writes}, []string{"DROP PROC reader"}},
		"uncommitted":  {[]string{writes}, []string{"BEGIN TRAN", reads}},
	} {
		for _, warm := range []bool{false, true} {
			withReadRig(t, func(r *readRig) {
				if warm {
					r.read("EXEC caller").expect(name, readonly.None)
				}
				r.change(c.before...)
				k := r.read("EXEC caller")
				r.change(c.after...)
				k.read("EXEC caller")
				if k.obstacle() == readonly.None {
					t.Errorf("%s, warm %v: no obstacle", name, warm)
				}
			})
		}
	}
}

func TestCallOutsideTheDefaultSchemaNeedsItsSchema(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE SCHEMA s", "CREATE PROC s.only AS SELECT 1", "CREATE PROC s.writer AS SELECT 1")
		r.read("EXEC s.only EXEC s.writer").expect("qualified", readonly.None)
		r.read("EXEC only").expect("unqualified", readonly.UnreadableCode)
		r.read("EXEC writer").expect("in two schemas", readonly.Writes)
	})
}

func TestReadsOfChangingViews(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		settled, late := r.read("SELECT a FROM plain"), r.read("SELECT a FROM locking")
		settled.expect("at first", readonly.None)
		r.change("ALTER VIEW plain AS SELECT a FROM t WITH (UPDLOCK)", "ALTER VIEW locking AS SELECT a FROM t")
		r.lib.Changed("db")
		late.expect("a hint removed after the read", readonly.CodeUnconfirmed)
		if o := settled.settle(); o != readonly.None {
			t.Errorf("a hint added after the read: %q", o)
		}
		settled.read("SELECT a FROM plain")
		settled.expect("a hint added before the read", readonly.LockHint)

		r.change("ALTER TABLE t ADD b AS dbo.locks()")
		advanceTime(uncheckedLifetime)
		r.read("SELECT * FROM t").expect("a change that no check sees", readonly.LockHint)
	})
}

func TestFrequentDDLCostsOneSourceListEach(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.read("EXEC caller").expect("at first", readonly.None)
		r.lookups.Store(0)
		for i := range 5 {
			r.change(fmt.Sprintf("CREATE TABLE scratch%d (a int DEFAULT 1)", i))
			r.lib.Changed("db")
			k := r.read(fmt.Sprintf("EXEC caller SELECT a FROM scratch%d", i))
			k.expect("after DDL", readonly.None)
			r.lib.Changed("db")
			k.expect("after later DDL", readonly.None)
		}
		if n := r.lookups.Load(); n != 5 {
			t.Errorf("%d queries, want 5", n)
		}
	})
}

func TestReadsWithoutDefinitions(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		for text, want := range map[string]readonly.Obstacle{
			"SELECT a FROM t (NOLOCK)":  readonly.None,
			"SELECT a FROM t, plain":    readonly.CodeUnconfirmed,
			"SELECT a FROM computed":    readonly.CodeUnconfirmed,
			"SELECT a FROM other..v":    readonly.UnreadableCode,
			"SELECT a FROM t USE other": readonly.UnreadableCode,
			"EXEC reader":               readonly.UnreadableCode,
		} {
			k := &readTransaction{rig: r}
			k.RecordReads(&k.reads, new(statement.Judge{}.Batch(utf16Of(text), true, statement.Settings{})), nil)
			k.expect(text, want)
		}
		r.executeOnly = true
		r.read("SELECT a FROM t").expect("a table", readonly.None)
		r.read("SELECT a FROM plain").expect("a hidden view", readonly.UnreadableCode)
		r.read("EXEC reader").expect("a hidden procedure", readonly.UnreadableCode)
	})
}

func TestReadsAreBounded(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		k := r.read("EXEC reader")
		for i := range 3 * maxReads {
			k.read(fmt.Sprintf("SELECT a FROM t%d EXEC reader", i))
			synctest.Wait()
		}
		if n := len(k.reads.set.pending); n > resolveEvery {
			t.Errorf("%d names are kept", n)
		}
		k.expect("many tables", readonly.None)
	})
}

// The emulator has no security policies.
func TestReadsFollowSecurityPredicates(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE TABLE predicates (target_object_id int, predicate_definition nvarchar(99))", "INSERT predicates SELECT OBJECT_ID('t'), '([dbo].[f]([a]))'",
			"CREATE FUNCTION f(@a int) RETURNS TABLE RETURN SELECT @@SPID AS a")
		r.rewrite = strings.NewReplacer("sys.security_predicates", "dbo.predicates", "'SP'", "'U'")
		r.read("SELECT a FROM t").expect("a protected table", readonly.SessionID)
	})
}

func FuzzFootprints(f *testing.F) {
	f.Add("P 1dbo\x031 1 2026-01-01T00:00:00 2026-01-02T00:00:00\x01CREATE PROC p AS EXEC q", true)
	f.Add("SN1\x03\x01", false)
	f.Fuzz(func(_ *testing.T, row string, called bool) {
		if found, ok := parseDefinitions([]string{row}, 1); ok {
			for _, kind := range map[bool][]lookupKind{true: {callFootprints}, false: {queryFootprints, writeFootprints}}[called] {
				newFootprints(found[0], kind, time.Now())
			}
		}
	})
}

func TestRestrictedReaderIsARiskUntilItsCodeIsRead(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.executeOnly = true
		r.lib.SetLogin(&readRig{emulator: r.emulator})
		k := r.read("SELECT a FROM t")
		k.Check()
		k.expect("a table", readonly.None)
		<-k.Preload()
		k.Read(k.analyze("DELETE plain").Unread())
		for text, want := range map[string]coderisk.Level{
			"SELECT a FROM t": coderisk.None, "SELECT a FROM plain": coderisk.Unprepared, "SELECT b FROM sums": coderisk.Unprepared, "DELETE plain": coderisk.None,
		} {
			v := k.analyze(text)
			before := k.Risk(v, true, true).Level
			progress{done: k.RequestFootprints(v)}.wait()
			if after := k.Risk(v, true, true).Level; before != want || after != coderisk.None {
				t.Errorf("%s: level %d, then %d; want %d, then none", text, before, after, want)
			}
		}
	})
}

func TestDefinitionIsFetchedOnce(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("DROP VIEW mine", "DROP SYNONYM far", "DROP SYNONYM linked", "DROP PROC secret") // their findings would invalidate the first results
		var procedures, views atomic.Int32
		r.fetched = func(definitions string) {
			procedures.Add(int32(strings.Count(definitions, "CREATE PROC writer")))
			views.Add(int32(strings.Count(definitions, "CREATE VIEW locking")))
		}
		k := &readTransaction{rig: r}
		k.analyze("SELECT 1")
		k.Read([]statement.Reference{{Name: "writer"}, {Triggers: true, Queried: true, Name: "locking"}}) // as with autocommit
		if procedures.Load() != 1 || views.Load() != 1 {
			t.Fatalf("the summaries took %d and %d fetches", procedures.Load(), views.Load())
		}
		r.read("EXEC writer").expect("a procedure", readonly.Writes)
		r.read("SELECT a FROM locking").expect("a view", readonly.LockHint)
		k.reads = Reads{}
		k.RecordReads(&k.reads, new(statement.Judge{Code: unsummarized{&k.Client}}.Batch(utf16Of("EXEC writer"), true, statement.Settings{})), nil)
		k.expect("a procedure whose summary the request lacked", readonly.Writes)
		if procedures.Load() != 1 || views.Load() != 1 {
			t.Errorf("%d fetches of the procedure and %d of the view", procedures.Load(), views.Load())
		}
	})
}

// unsummarized makes a transaction depend on the footprints of procedures alone.
type unsummarized struct{ *Client }

func (unsummarized) Procedure(statement.ObjectName) *statement.Module { return nil }

func TestDynamicSQLReadsOnlyTheSchemasOfItsUser(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE SCHEMA tenant", "CREATE VIEW tenant.plain AS SELECT a FROM t WITH (UPDLOCK)",
			"CREATE PROC as_caller AS EXEC ('SELECT a FROM plain')", "CREATE PROC as_owner WITH EXECUTE AS OWNER AS EXEC as_caller")
		r.read("EXEC as_caller").expect("as the caller", readonly.None)
		r.read("EXEC as_caller EXEC as_owner").expect("as another user", readonly.LockHint)
	})
}

func TestViewThatWasMissingHasNotRun(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		missing := &tds.ServerError{Number: errorInvalidObject, Text: "Invalid object name 'dbo.plain'."}
		var failed, retried readTransaction
		r.read("SELECT a FROM dbo.plain").expect("at first", readonly.None)
		r.change("DROP VIEW plain")
		r.lib.Changed("db")
		for _, k := range []*readTransaction{&failed, &retried} {
			k.rig = r
			k.RecordReads(&k.reads, k.analyze("SELECT a FROM dbo.plain"), missing)
		}
		r.change("CREATE VIEW plain AS SELECT a FROM t WITH (UPDLOCK)")
		retried.read("SELECT a FROM dbo.plain")
		r.change("ALTER VIEW plain AS SELECT a FROM t")
		failed.Check()
		failed.expect("a view that was created later", readonly.None)
		retried.expect("a view that has run since", readonly.CodeUnconfirmed)
	})
}

func TestFullSearchFindsObstaclesBehindAWrite(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE PROC both AS DELETE t SELECT a FROM mine", "CREATE PROC marks AS EXEC secret DELETE t SAVE TRAN s")
		for text, want := range map[string]readonly.Obstacle{
			"EXEC writer": readonly.Writes, "EXEC both": readonly.SessionID, "DELETE t EXEC serial": readonly.Isolation,
			"EXEC marks": readonly.Nested, "EXEC secret SELECT a FROM mine": readonly.SessionID,
		} {
			k := &readTransaction{rig: r}
			k.analyze("")
			k.RecordReads(&k.reads, new(statement.Judge{Code: &k.Client, FullFootprint: true}.Batch(utf16Of(text), true, statement.Settings{})), nil)
			got, _ := k.CheckReads(&k.reads)
			for i := 0; !k.reads.Complete() && i < 100; i++ {
				advanceTime(10 * time.Millisecond)
				got, _ = k.CheckReads(&k.reads)
			}
			if got != want || !k.reads.Full() || !k.reads.Complete() {
				t.Errorf("%s: %q, want %q; full %v, complete %v", text, got, want, k.reads.Full(), k.reads.Complete())
			}
			k.read("SELECT 1")
			if k.reads.Full() {
				t.Errorf("%s: a request that was not searched in full is not noticed", text)
			}
		}
	})
}

func TestSilencedSPIDHidesNoOtherObstacle(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change(
			"CREATE FUNCTION own_id() RETURNS int AS BEGIN RETURN @@SPID END",
			"CREATE VIEW mine_locking AS SELECT @@SPID AS id, a FROM locking",
			"CREATE PROC saves AS SELECT @@SPID SAVE TRAN s",
			"CREATE PROC labels AS DECLARE @t TABLE (a int) INSERT @t VALUES (@@SPID)")
		for text, want := range map[string]readonly.Obstacle{
			"SELECT a FROM mine": readonly.None, "SELECT dbo.own_id()": readonly.None, "EXEC labels": readonly.None,
			"SELECT a FROM mine_locking": readonly.LockHint, "EXEC saves": readonly.Nested, "SELECT @@SPID": readonly.SessionID,
		} {
			k := &readTransaction{rig: r}
			k.SilenceSPID(true)
			k.read(text)
			k.expect(text, want)
			if want != readonly.Nested { // either final obstacle keeps the connection
				r.read(text).expect(text+" of another client", readonly.SessionID)
			}
		}
	})
}
