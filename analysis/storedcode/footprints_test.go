package storedcode

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// call is like readRig.read, for a request that waits for its lookup.
func (r *readRig) call(text string) *readTransaction {
	k := &readTransaction{rig: r}
	if l := k.Request(k.analyze(text), true); l != nil {
		l.Wait(time.Now().Add(MaxWait), nil)
	}
	k.read(text)
	return k
}

func TestProcedureIsFetchedOnce(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.call("SELECT a FROM t")
		var all string
		r.fetched = func(definitions string) { all += definitions }
		r.call("EXEC caller").expect("the call", readonly.None)
		if n := strings.Count(all, "CREATE PROC reader"); n != 1 {
			t.Errorf("fetched %d times", n)
		}
	})
}

func TestProcedureWithAFutureDate(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.rewrite = strings.NewReplacer("GETDATE()", "DATEADD(hour, -1, GETDATE())")
		r.lookupTime = time.Millisecond
		r.call("EXEC caller").expect("read before the call", readonly.None)
		r.read("EXEC sp_mine").expect("read after the call", readonly.CodeUnconfirmed)
	})
}

func TestConfirmationsShareOneText(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		inner, texts := regexp.MustCompile(`sp_executesql N'(?:[^']|'')*'`), map[string]bool{}
		for _, text := range []string{"EXEC dbo.reader", "EXEC dbo.caller", "EXEC dbo.alias EXEC dbo.caller"} {
			k := r.call(text)
			k.expect(text, readonly.None)
			_, confirm := k.CheckReads(&k.reads)
			for _, compiled := range inner.FindAllString(confirm, -1) {
				texts[compiled] = true
			}
		}
		if len(texts) != 2 { // one for procedures, and one for views
			t.Errorf("texts: %v", texts)
		}
	})
}

func TestOnlyReachableSchemasAreRead(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE SCHEMA s", "CREATE VIEW s.plain AS SELECT a FROM dbo.t WITH (XLOCK)", "CREATE PROC s.own AS SELECT a FROM plain",
			"CREATE PROC s.shared AS SELECT a FROM locking", "CREATE PROC dynamic WITH EXECUTE AS OWNER AS EXEC ('SELECT a FROM plain')", "CREATE PROC s.outside AS EXEC reader")
		var all string
		r.fetched = func(definitions string) { all += definitions }
		r.call("SELECT a FROM plain EXEC reader").expect("the default schema", readonly.None)
		if strings.Contains(all, "s.plain") {
			t.Error("another schema's view was read")
		}
		for _, text := range []string{"SELECT a FROM s.plain", "EXEC s.own", "EXEC s.shared", "EXEC dynamic"} {
			r.call(text).expect(text, readonly.LockHint)
		}
		r.call("EXEC s.outside").expect("a call outside the procedure's schema", readonly.UnreadableCode)
	})
}

func TestUnreadableCodeIsReportedInAFullPool(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE PROC built @a int AS DECLARE @s nvarchar(99) = N'SELECT ' + CAST(@a AS nvarchar(9)) EXEC (@s)")
		r.full.Store(true)
		r.read("EXEC built 1").expect("dynamic SQL", readonly.DynamicSQL)
	})
}

// The source list and the definitions may be read by different logins.
func TestLookupUnderADenialProvesNothing(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.call("SELECT a FROM t").expect("a table", readonly.None)
		r.rewrite = strings.NewReplacer("SELECT N'U' WHERE", "SELECT N'U' WHERE 1 = 0 AND", "o.name = @p0", "1 = 0")
		r.read("SELECT a FROM locking").expect("a hidden view", readonly.UnreadableCode)
	})
}

func TestServerDecidesWhetherAccentsMatter(t *testing.T) {
	for ignores, want := range map[bool]readonly.Obstacle{false: readonly.None, true: readonly.LockHint} {
		withReadRig(t, func(r *readRig) {
			r.change("CREATE VIEW preços AS SELECT a FROM locking")
			if ignores {
				r.rewrite = strings.NewReplacer("o.name = @p0", "REPLACE(o.name, N'ç', N'c') = @p0")
			}
			r.call("SELECT a FROM precos").expect("without the accent", want)
		})
	}
}

func TestSynonymReadsOnlyReachableSchemas(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE SCHEMA s", "CREATE VIEW s.plain AS SELECT a FROM dbo.t WITH (XLOCK)",
			"CREATE SYNONYM bare FOR plain", "CREATE SYNONYM s.own FOR plain", "CREATE SYNONYM s.shared FOR locking",
			"CREATE PROC s.user_of_bare AS SELECT a FROM dbo.bare", "CREATE PROC as_owner WITH EXECUTE AS OWNER AS SELECT a FROM dbo.bare",
			"CREATE PROC dynamic AS EXEC ('SELECT a FROM plain')", "CREATE SYNONYM to_dynamic FOR dbo.dynamic",
			"CREATE SYNONYM to_owner FOR dbo.as_owner", "CREATE SYNONYM bare_call FOR reader")
		r.call("SELECT a FROM t").expect("a table", readonly.None)
		advanceTime(time.Second) // the search ends
		var all string
		r.fetched = func(definitions string) { all += definitions }
		r.read("SELECT a FROM bare").expect("a base object without a schema", readonly.None)
		r.read("EXEC to_dynamic").expect("dynamic SQL behind a synonym", readonly.None)
		if strings.Contains(all, "s.plain") {
			t.Error("another schema's view was read")
		}
		for _, text := range []string{"SELECT a FROM s.own", "SELECT a FROM s.shared", "EXEC s.user_of_bare", "EXEC as_owner", "EXEC to_owner"} {
			r.read(text).expect(text, readonly.LockHint)
		}
		r.read("EXEC bare_call").expect("a call that the server cannot confirm", readonly.UnreadableCode)
	})
}

func TestSynonymReadsTheDefaultSchemaOfItsUser(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE SCHEMA s", "CREATE VIEW s.plain AS SELECT a FROM dbo.t WITH (XLOCK)", "CREATE SYNONYM bare FOR plain")
		r.rewrite = strings.NewReplacer("SCHEMA_NAME()", "N's'")
		r.read("SELECT a FROM dbo.bare").expect("the tenant's view", readonly.LockHint)
	})
}
