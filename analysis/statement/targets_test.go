package statement

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// firesTrigger has one text on each line, by whether it may write to the table p.
var firesTrigger = map[bool]string{
	false: `INSERT #t SELECT a FROM p
		INSERT INTO @t (a) SELECT a FROM dbo.p WITH (NOLOCK)
		INSERT q SELECT a FROM p UNION SELECT p.a FROM p
		INSERT q VALUES ((SELECT MAX(a) FROM p))
		IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t SELECT a INTO #t FROM p DELETE #t
		DECLARE c CURSOR LOCAL FOR SELECT a FROM p OPEN c FETCH c INTO @a INSERT q VALUES (@a)
		IF EXISTS (SELECT 1 FROM p) UPDATE q SET a = 1
		DELETE q WHERE a IN (SELECT a FROM p)
		DELETE q SELECT a FROM p
		UPDATE #t SET a = p.a FROM #t JOIN p ON #t.b = p.b DROP TABLE #t
		DELETE FROM @t FROM p
		WITH c AS (SELECT a FROM p) INSERT #t SELECT a FROM c
		WITH c AS (SELECT a FROM p) SELECT a FROM c DELETE q
		EXEC ('INSERT #t SELECT a FROM p')`,
	true: `INSERT p SELECT a FROM #t
		INSERT TOP ((SELECT 1 WHERE 1 = 1)) p SELECT 1
		INSERT p DEFAULT VALUES
		INSERT p EXEC ('SELECT 1')
		BULK INSERT p FROM 'file'
		SELECT a FROM p DELETE p
		DELETE p SELECT a FROM p
		DELETE #t DELETE p
		DELETE @t OUTPUT deleted.a INTO p
		INSERT #t OUTPUT inserted.a INTO p SELECT 1
		INSERT #t SELECT a FROM (DELETE x OUTPUT deleted.a FROM p x WHERE a = 1) d
		UPDATE x SET a = CASE WHEN 1 = 1 THEN (SELECT 1) ELSE 2 END OUTPUT 1 INTO @t FROM #t INNER MERGE JOIN p x ON 1 = 1
		UPDATE x SET load = 1, throw = 2 FROM (SELECT a FROM p WHERE a = 1) x
		UPDATE #t SET a = 1 FROM p #t
		UPDATE @t SET a = 1 FROM p [@t]
		INSERT #t.dbo.p VALUES (1)
		WITH c AS (SELECT a FROM p WHERE a = 1), d AS (SELECT a FROM c) INSERT d VALUES (1)
		WITH #t AS (SELECT a FROM p) DELETE #t
		IF 1 = 1 WITH c AS (SELECT a FROM p) DELETE c
		MERGE p USING (VALUES (1)) v (a) ON 1 = 1 WHEN NOT MATCHED THEN INSERT VALUES (1);
		MERGE @t USING q ON 1 = 1 WHEN NOT MATCHED THEN INSERT VALUES (1) OUTPUT 1 INTO p;
		INSERT @t EXEC ('DELETE p')
		DECLARE @n sysname = DB_NAME() EXEC ('DELETE x FROM q ' + @n + ' SELECT a FROM p) x')`,
}

func expectTrigger(t *testing.T, text string, want bool) {
	t.Helper()
	j := Judge{Code: newFakeCode([2]string{"on p", "CREATE TRIGGER g ON p AFTER INSERT AS INSERT log VALUES (@@SPID)"}), Texts: NewTexts()}
	if got := j.Module("CREATE PROC r AS "+text).leavesState(false, ^SetOf(SPID)); got != want {
		t.Errorf("procedure %s: fires: %t", text, got)
	}
	for range 3 { // the last round uses the cache
		for form, v := range map[string]Verdict{
			"batch":         j.Batch(u16(text), true, Settings{}),
			"streamed":      inParts(j.NewScan(BatchText, Settings{}), BatchText, u16(text), 5, rand.New(rand.NewPCG(1, 1))),
			"sp_executesql": j.RPC(executeSQL(text, ""), true, Settings{}),
		} {
			if got := slices.Contains(v.Reasons(), SPID); got != want {
				t.Fatalf("%s %s: fires: %t", form, text, got)
			}
		}
	}
}

func TestOnlyPossibleTargetsFireTriggers(t *testing.T) {
	for want, texts := range firesTrigger {
		for text := range strings.Lines(texts) {
			expectTrigger(t, text, want)
			for other := range strings.Lines(firesTrigger[false]) {
				expectTrigger(t, text+"; "+other, want)
				expectTrigger(t, other+"; "+text, want)
			}
		}
	}
	expectTrigger(t, "DECLARE @t TABLE (a int) UPDATE x SET a = p.a FROM @t x, p", false)
	expectTrigger(t, "MERGE @t USING p ON 1 = 1 WHEN MATCHED THEN DELETE;", false)
}
