package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
)

// scratchWrites has one text on each line. Its table $ is a table variable or a #table that the procedure
// has created.
var scratchWrites = map[readonly.Obstacle]string{
	readonly.None: `INSERT $ VALUES (1) INSERT TOP (@n) PERCENT INTO $ (a) SELECT a FROM p
		UPDATE $ SET a = p.a FROM p WITH (NOLOCK), $ DELETE TOP (1) FROM $ DELETE $
		UPDATE $ SET a = 1 OUTPUT inserted.a INTO $ (a)
		WITH c AS (SELECT a FROM p) INSERT $ SELECT a AS [# of rows] FROM c INNER MERGE JOIN $ x ON 1 = 1
		MERGE INTO $ AS x USING $ y ON 1 = 1 WHEN MATCHED THEN UPDATE SET a = 1 WHEN NOT MATCHED THEN INSERT VALUES (1) WHEN NOT MATCHED BY SOURCE THEN DELETE;
		INSERT $ EXEC ('SELECT 1')
		WHILE 1 = 1 BEGIN IF 1 = 0 DELETE $ ELSE INSERT $ DEFAULT VALUES END
		UPDATE x SET a = CASE WHEN 1 = 1 THEN 1 ELSE 2 END FROM p JOIN $ AS x ON x.a = p.a SELECT 1 x
		DELETE FROM x OUTPUT deleted.a INTO $ FROM p, $ x`,
	readonly.Writes: `INSERT $ VALUES (1) INSERT p VALUES (1)
		INSERT $.dbo.p VALUES (1)
		INSERT [@t] VALUES (1)
		INSERT ##t VALUES (1)
		INSERT #other VALUES (1)
		INSERT $ VALUES (NEXT VALUE FOR s)
		DECLARE @u TABLE (a int DEFAULT NEXT VALUE FOR s) INSERT @u DEFAULT VALUES
		INSERT $ EXEC ('DELETE p')
		INSERT $ SELECT a FROM (DELETE p OUTPUT deleted.a) x
		INSERT p SELECT a FROM (DELETE $ OUTPUT deleted.a) x
		DELETE $ OUTPUT deleted.a INTO p
		DELETE $ OUTPUT deleted.a INTO #other
		DELETE p OUTPUT deleted.a INTO $
		DELETE TOP (@n) p
		DELETE TOP ((SELECT 1 FROM $)) p
		DELETE p FROM $
		SELECT a INTO p FROM $
		MERGE p USING $ x ON 1 = 1 WHEN MATCHED THEN DELETE;
		MERGE $ USING p ON 1 = 1 WHEN MATCHED THEN DELETE; DELETE p
		MERGE $ USING p ON 1 = 1 WHEN MATCHED THEN DELETE OUTPUT deleted.a INTO p;
		UPDATE $ SET a = 1 FROM p [$]
		UPDATE $ SET a = 1 FROM p AS "$" WHERE 1 = 1
		UPDATE $ SET a = 1 FROM (SELECT a FROM p) [＃t]
		WITH [$] AS (SELECT a FROM p) DELETE $
		WITH c AS (SELECT 1 a), [$] (a) AS (SELECT a FROM p) INSERT $ VALUES (1)
		UPDATE x SET a = 1 FROM p x JOIN $ y ON 1 = 1
		UPDATE x SET a = 1 SELECT a FROM $ x
		UPDATE x SET a = 1 (SELECT a FROM $ x)
		UPDATE x SET a = (SELECT a FROM $ x)
		UPDATE x SET a = 1 FROM $ x, dbo.X y
		UPDATE x SET a = 1 FROM $ X
		UPDATE x SET a = 1 FROM #other x
		UPDATE x SET a = IIF(1 = 1, 1, 2), b = CASE WHEN a IS DISTINCT FROM b THEN 1 END OUTPUT 1, @n x
		UPDATE x.p SET a = 1 FROM $ x
		WITH x AS (SELECT a FROM p) DELETE x FROM $ x
		DELETE x FROM $ x: PRINT 1
		DELETE [WHERE] FROM $ WHERE 1 = 1
		UPDATE STATISTICS $
		ALTER TABLE $ ADD b int
		SELECT a FROM p FOR UPDATE`,
	readonly.LockHint:   `INSERT $ SELECT a FROM p WITH (UPDLOCK)`,
	readonly.Remote:     `INSERT $ SELECT a FROM s.d.dbo.p`,
	readonly.DynamicSQL: `INSERT $ EXEC (@sql)`,
}

func procedureFootprint(body string) *readonly.Footprint {
	return new(FootprintOf("CREATE PROC p AS "+body, true))
}

func TestWritesToScratchTables(t *testing.T) {
	for want, texts := range scratchWrites {
		for text := range strings.Lines(texts) {
			t.Run(strings.TrimSpace(text), func(t *testing.T) {
				variable := "DECLARE @t TABLE (a int); " + strings.ReplaceAll(text, "$", "@t")
				inEveryForm(variable, func(form string, v *Verdict) {
					if got := v.Obstacle(); got != want {
						t.Fatalf("%s: %q, want %q", form, got, want)
					}
				})
				temporary := "CREATE TABLE #t (a int); " + strings.ReplaceAll(text, "$", "#t")
				for _, body := range []string{variable, temporary} {
					if got := procedureFootprint(body).Obstacle; got != want {
						t.Errorf("procedure %s: %q, want %q", body, got, want)
					}
				}
				if v := batch(temporary); v.Obstacle() != readonly.Writes {
					t.Errorf("a batch's #table: %q", v.Obstacle())
				}
			})
		}
	}
}

func TestSPIDInAScratchTable(t *testing.T) {
	const variable = "DECLARE @t TABLE (a int); INSERT @t VALUES (@@SPID)"
	inEveryForm(variable, func(form string, v *Verdict) {
		if got := v.Obstacle(); got != readonly.SessionID {
			t.Fatalf("%s: %q", form, got)
		}
	})
	for _, body := range []string{variable, "CREATE TABLE #t (a int); INSERT #t VALUES (@@SPID)", "EXEC ('" + variable + "')"} {
		if f := procedureFootprint(body); f.Obstacle != readonly.None || f.Hazards != readonly.ReadsSPID {
			t.Errorf("procedure %s: %q, hazards %b", body, f.Obstacle, f.Hazards)
		}
	}
}

func TestOwnTablesOfProcedures(t *testing.T) {
	for want, bodies := range map[readonly.Obstacle]string{
		readonly.None: `SELECT a INTO #t FROM p UPDATE #t SET a = 1 WHERE #t.a = 2
			BEGIN $ CREATE UNIQUE CLUSTERED INDEX i ON #t (a) TRUNCATE TABLE [#t] DROP TABLE #t END
			$ SELECT 1 a INTO #u DROP TABLE IF EXISTS #t, #u
			$ SELECT 1 a INTO #u DROP TABLE #u DELETE #t
			$ WHILE 1 = 0 BEGIN DELETE #t END IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t
			IF 1 = 0 RETURN $ DELETE #t
			IF 1 = 0 BEGIN $ DELETE #t END
			IF 1 = 0 $
			BEGIN TRY $ DELETE #t END TRY BEGIN CATCH THROW END CATCH`,
		readonly.Writes: `DELETE #t $
			IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t $
			DROP TABLE IF EXISTS #t $
			IF OBJECT_ID('tempdb..#t') IS NULL $ DELETE #t
			IF 1 = 0 WITH c AS (SELECT 1 a) SELECT a INTO #t FROM c DELETE #t
			IF 1 = 1 PRINT 1 ELSE $ DELETE #t
			IF 1 = 0 BEGIN $ END DELETE #t
			IF 1 = 0 BEGIN $ END ELSE BEGIN DELETE #t END
			IF 1 = 0 BEGIN $ END BEGIN DELETE #t END
			WHILE 1 = 0 $ DELETE #t
			BEGIN TRY $ END TRY BEGIN CATCH DELETE #t END CATCH
			BEGIN TRY $ END TRY BEGIN CATCH END CATCH DELETE #t
			GOTO later $ later: DELETE #t
			$ again: DELETE #t DROP TABLE #t GOTO again
			$ WHILE 1 = 1 BEGIN DELETE #t DROP TABLE #t END
			$ IF 1 = 0 DROP TABLE #t DELETE #t
			$ SELECT 1 a INTO #T DROP TABLE #T DELETE #t
			$ DELETE #T
			$ DROP TABLE #t, p
			$ DROP TABLE #t, #u
			$ TRUNCATE TABLE p
			$ CREATE INDEX #t ON p (a)
			$ UPDATE #t SET a = 1 FROM p #t
			$ EXEC ('DROP TABLE #t')
			EXEC ('$') DELETE #t
			SET NOEXEC ON $ SET NOEXEC OFF DELETE #t
			CREATE TABLE #t (a int CONSTRAINT k PRIMARY KEY) DELETE #t
			CREATE TABLE #t (a int DEFAULT NEXT VALUE FOR s)
			CREATE TABLE ##t (a int)
			CREATE TABLE #t.dbo.p (a int)
			SELECT 1 a INTO ##t`,
	} {
		for body := range strings.Lines(bodies) {
			body = strings.ReplaceAll(body, "$", "CREATE TABLE #t (a int)")
			if got := procedureFootprint(body).Obstacle; got != want {
				t.Errorf("%s: %q, want %q", strings.TrimSpace(body), got, want)
			}
		}
	}
}

func TestScratchWritesRecordTheirReads(t *testing.T) {
	f := procedureFootprint(`DECLARE @t TABLE (a int DEFAULT dbo.f()) SELECT x INTO #t FROM a INSERT INTO @t (x) SELECT x FROM b
		UPDATE #t SET x = (SELECT x FROM c) FROM d, e DELETE @t FROM g INSERT #t EXEC h
		MERGE #t USING i ON 1 = 1 WHEN MATCHED THEN DELETE;`)
	if got, want := describeObjects(f), "dbo.f() a b c d e g h! i"; f.Obstacle != readonly.None || got != want {
		t.Errorf("%q with %q, want %q", f.Obstacle, got, want)
	}
}

func TestSummarySparesOnlyLookupsOfLastingWrites(t *testing.T) {
	code := newFakeCode([2]string{"report", "CREATE PROC report AS SELECT 1 a INTO #t DELETE #t"}, [2]string{"writer", "CREATE PROC writer AS DELETE t"})
	for name, want := range map[string]readonly.Obstacle{"report": readonly.CodeNotYetRead, "writer": readonly.Writes} {
		for _, full := range []bool{false, true} {
			v := Judge{Code: code, FullFootprint: full}.Batch(u16("EXEC "+name), true, Settings{})
			if listed := v.reads.Has(readonly.Calls); v.Obstacle() != want || listed != (full || name == "report") {
				t.Errorf("%s, full %t: %q, listed %t", name, full, v.Obstacle(), listed)
			}
		}
	}
}
