package statement

import (
	"slices"
	"testing"
	"time"
)

func TestUsesThatKeepTablesPinned(t *testing.T) {
	const id = "OBJECT_ID('tempdb..#t')"
	code := newFakeCode(
		[2]string{"keeps", "CREATE PROC keeps @n sysname AS INSERT log VALUES (OBJECT_ID(@n))"},
		[2]string{"caller", "CREATE PROC caller AS EXEC keeps 'x'"},
		[2]string{"tests", "CREATE PROC tests AS IF " + id + " IS NOT NULL DELETE #t"},
		[2]string{"defines", "CREATE PROC defines AS EXEC ('CREATE PROC #p AS SELECT 1')"})
	for want, texts := range map[TableObstacle][]string{
		0: {
			"IF " + id + " IS NULL PRINT 1", "IF ISNULL(" + id + ", 0) <> 0 SELECT a FROM #t", "EXEC tests",
			"IF EXISTS (SELECT * FROM tempdb..sysobjects WITH (NOLOCK) WHERE id = " + id + " AND type = 'U') DELETE #t",
			"IF (SELECT COUNT(*) FROM tempdb.sys.objects WHERE name LIKE '#t%') > 0 PRINT 1",
			"SELECT CASE WHEN " + id + " IS NULL THEN 0 ELSE 1 END", "SELECT 1 WHERE " + id + " IS NOT NULL",
			"SELECT OBJECT_ID('dbo.orders', 'U'), object_id FROM sys.tables", "SELECT a FROM tempdb..#t, tempdb.dbo.[#t]",
			"EXEC tempdb..sp_tablecollations_100 N'.[#t]'", "SELECT 'tempdb' AS tempdb",
		},
		TempdbExposed: {
			"SELECT " + id, "SELECT id = " + id, "UPDATE t SET id = " + id, "DECLARE @i int SET @i = " + id, "SELECT OBJECT_ID(@p)",
			"SELECT OBJECT_ID('temp' + @rest)", "SELECT CASE WHEN 1 = 1 THEN " + id + " END", "IF 1 = 1 SELECT " + id,
			"IF 1 = 1 (SELECT " + id + ")", "SET NOCOUNT ON PRINT " + id, "SELECT (SELECT 1 WHERE 1 = 1), " + id,
			"SELECT name FROM tempdb.sys.columns WHERE object_id = " + id, "SELECT * FROM [tempdb]..sysobjects",
			"SELECT o.id FROM t JOIN u ON t.a = u.a JOIN tempdb..sysobjects o ON 1 = 1", "SELECT * FROM t JOIN u ON 1 = 1, tempdb..sysobjects",
			"EXEC tempdb..sp_rename '#t', '#u'", "EXEC tempdb..sp_help '#t'", "EXEC ('SELECT OBJECT_ID(''tempdb..#t'')')", "EXEC caller",
			"DECLARE @q varchar(99) SET @q = 'SELECT * FROM tempdb..sysobjects' EXEC (@q)",
		},
		TextPointer:     {"SELECT TEXTPTR(a) FROM #t", "WRITETEXT #t.a @p 'x'"},
		OtherTempObject: {"CREATE PROC #p AS SELECT 1", "EXEC defines"},
		TempdbIsCurrent: {"USE tempdb"},
	} {
		for _, text := range texts {
			var st State
			for _, step := range []string{"CREATE TABLE #t (a int)", text} {
				v := Judge{Code: code, Texts: NewTexts()}.Batch(u16(step), true, st.Settings)
				st.Apply(&v, Outcome{})
			}
			names, why := st.TempTables("db")
			if why != want || want == 0 && !slices.Equal(names, []string{"#t"}) {
				t.Errorf("%s: %q, %q; want %q", text, names, why, want)
			}
		}
	}
}

func TestTableObstaclesEnd(t *testing.T) {
	var st State
	expect := func(text string, o Outcome, want TableObstacle) {
		t.Helper()
		applyBatch(&st, text, o)
		if _, why := st.TempTables("db"); why != want {
			t.Errorf("after %s: %q, want %q", text, why, want)
		}
	}
	expect("SELECT 1 AS a INTO #t SELECT OBJECT_ID('tempdb..#t')", Outcome{}, TempdbExposed)
	expect("CREATE TABLE #u (a int)", Outcome{}, TempdbExposed)
	expect("DROP TABLE #t", Outcome{}, 0)
	expect("CREATE PROC #p AS SELECT 1", Outcome{}, OtherTempObject)
	expect("DROP PROC #p", Outcome{}, 0)
	expect("BEGIN TRAN CREATE TABLE #v (a int)", Outcome{IsOpen: true}, TableUncommitted)
	expect("COMMIT", Outcome{WasOpen: true}, 0)
	expect("USE tempdb", Outcome{}, TempdbIsCurrent)
	expect("USE db", Outcome{}, TempdbExposed)
	expect("DROP TABLE #u, #v CREATE TABLE #w (a int)", Outcome{}, 0)
	if _, why := st.TempTables("TEMPDB"); why != TempdbIsCurrent {
		t.Errorf("a login to tempdb: %q", why)
	}
}

func TestTableObstaclesOfCalls(t *testing.T) {
	for name, run := range map[string]func(*State){
		"an RPC in tempdb": func(st *State) {
			v := Judge{}.RPC(byName("tempdb..sp_columns"), true, st.Settings)
			st.Apply(&v, Outcome{})
		},
		"code that is read later": func(st *State) {
			st.Learn(Reference{Name: "p"}, Judge{Code: Unread{}}.Module("CREATE PROC p AS SELECT OBJECT_ID('tempdb..#t')"), false, time.Time{})
		},
	} {
		var st State
		applyBatch(&st, "CREATE TABLE #t (a int)", Outcome{})
		run(&st)
		if _, why := st.TempTables("db"); why != TempdbExposed {
			t.Errorf("%s: %q", name, why)
		}
	}
}

func TestAssumedTableFeatures(t *testing.T) {
	for want, texts := range map[TableObstacle][]string{
		0: {
			"CREATE TABLE #t (timestamp datetime, xml varchar(9) DEFAULT CAST(1 AS varchar(9)), n numeric(9, 2) PRIMARY KEY, [check] int)",
			"CREATE TABLE #t (a int) SELECT a, b AS c FROM t", "CREATE TABLE #t (a int) CREATE TABLE t (a xml)",
		},
		TableFeature: {
			"CREATE TABLE #t (a timestamp)", "CREATE TABLE [#t] (a numeric(9, 2), [b] [XML])", "CREATE TABLE #t (a int, b AS a + 1)",
			"CREATE TABLE #t (a int CHECK (a > 0))", "CREATE TABLE #t (a int, CONSTRAINT k PRIMARY KEY (a))",
			"SELECT 1 AS a INTO #t ALTER TABLE #t ADD v rowversion",
		},
	} {
		for _, text := range texts {
			var st State
			applyBatch(&st, text, Outcome{})
			st.AssumeTableFeatures(u16(text))
			if _, why := st.TempTables("db"); why != want {
				t.Errorf("%s: %q", text, why)
			}
		}
	}
}
