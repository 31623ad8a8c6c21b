package statement

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/tds"
)

// obstacleTexts has one text on each line.
var obstacleTexts = map[readonly.Obstacle]string{
	readonly.None: `SELECT * FROM t WHERE a = 'UPDATE' -- WITH (UPDLOCK)
		;WITH c (a) AS (SELECT 1) SELECT [update], xlock, transaction_id FROM c;
		(SELECT 1) UNION (SELECT 2)
		SELECT a FROM t WITH (NOLOCK, INDEX(i), FORCESEEK(i(a))), u (NOLOCK), w WITH (INDEX = i)
		SELECT a FROM t INNER MERGE JOIN u ON 1 = 1 OPTION (TABLE HINT(t, NOLOCK), USE HINT('x'))
		SELECT a FROM t ORDER BY a OFFSET 1 ROWS FETCH NEXT 2 ROWS ONLY
		SELECT a FROM OPENJSON(@j) WITH (a int) FOR BROWSE
		SELECT geography::Point(1, 2, 4326), d.dbo.t.c, @@TRANCOUNT, XACT_STATE() FROM d.dbo.t
		DECLARE @a int = 1; SET @a += 1; SET NOCOUNT ON; PRINT @a; USE other
		again: IF 1 = 0 GOTO again ELSE BEGIN TRY SELECT 1; END TRY BEGIN CATCH THROW; END CATCH
		SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED
		EXEC ('SELECT 1') EXEC sp_executesql N'SELECT @a', N'@a int', 1
		sp_datatype_info_100 1
		EXEC sys.sp_columns_180 't'; EXEC sp_describe_undeclared_parameters N'DELETE t'; EXEC sp_unprepare 1`,
	readonly.Writes: `SELECT 1 INSERT t VALUES (1)
		WITH c AS (SELECT a FROM t) DELETE c
		SELECT a INTO #t FROM t
		SELECT NEXT /**/ VALUE FOR s
		MERGE t USING u ON 1 = 1 WHEN MATCHED THEN DELETE;
		SET NOCOUNT ON UPDATE t SET a = 1
		SELECT 1DELETE t
		IF 1 = 0 TRUNCATE TABLE t
		CREATE PROC p AS SELECT 1
		EXEC p; DROP TABLE t
		EXEC ('EXEC (''DELETE t'')')`,
	readonly.LockHint: `SELECT a FROM t WITH (ROWLOCK, UPDLOCK)
		SELECT a FROM t (xlock)
		SELECT a FROM t x (NOWAIT TABLOCKX)
		SELECT a FROM t HOLDLOCK
		SELECT a FROM t WITH (INDEX(i), FUTUREHINT)
		IF EXISTS (SELECT 1 FROM t WITH (SERIALIZABLE)) PRINT 1
		SELECT a FROM t OPTION (TABLE HINT(t, REPEATABLEREAD))`,
	readonly.Remote: `SELECT a FROM s.d.dbo.t
		SELECT a FROM t, [s]...u
		SELECT a FROM OPENQUERY(s, 'SELECT 1')
		SELECT a FROM OPENDATASOURCE('a', 'b').d.dbo.t`,
	readonly.SessionID: `SELECT @@spid`,
	readonly.TransactionID: `SELECT CURRENT_TRANSACTION_ID()
		SELECT * FROM sys.[DM_tran_current_transaction]`,
	readonly.Nested: `BEGIN DISTRIBUTED TRANSACTION
		SAVE TRAN s`,
	readonly.ControlsTransaction: `BEGIN TRAN
		IF @@TRANCOUNT > 0 COMMIT
		ROLLBACK`,
	readonly.Isolation: `SET TRAN ISOLATION LEVEL REPEATABLE READ SELECT a FROM t SET TRAN ISOLATION LEVEL READ COMMITTED
		EXEC ('SET TRANSACTION ISOLATION LEVEL SNAPSHOT')`,
	readonly.OtherStatement: `EXEC sp_getapplock 'r', 'Exclusive'
		EXEC sp_getbindtoken @t OUTPUT
		EXEC sp_sequence_get_range 's', 1
		EXEC sp_rename 'a', 'b'
		EXEC sp_execute 1
		EXEC sp_cursoropen @c OUTPUT, N'DELETE t'
		EXECUTE AS USER = 'u'
		FETCH NEXT FROM c
		DBCC CHECKIDENT (t)
		GRANT SELECT ON t TO u
		WAITFOR (RECEIVE * FROM q)
		IF 1 = 1 SEND ON CONVERSATION @h
		BEGIN DIALOG @h FROM SERVICE a TO SERVICE 'b'
		IF 1 = 1 DISABLE TRIGGER g ON t
		SELECT 1; RENAME OBJECT a TO b
		SELECT TEXTPTR(a) FROM t
		WHILE 1 = 1 BEGIN SELECT a FROM t USE other END
		move
		@procedure
		SELECT 'a`,
	readonly.DynamicSQL: `EXEC (@sql)
		EXEC ('SELECT ' + @a)
		EXEC sp_executesql @sql
		EXEC @p`,
	readonly.UnreadableCode: `EXEC ('SELECT 1') AT s
		EXEC p;2
		EXEC s.d.dbo.p
		IF 1 = 1 USE other SELECT a FROM t`,
	readonly.CodeNotYetRead: `EXEC @r = dbo.p 1
		p 1
		{call p(1)}
		EXEC sp_columns_999`,
}

func describeObjects(f *readonly.Footprint) string {
	var all []string
	for o := range f.Objects() {
		suffix := map[readonly.Access]string{readonly.Applies: "()", readonly.Calls: "!"}[o.Access]
		all = append(all, strings.TrimLeft(o.Database+"."+o.Schema+"."+o.Name, ".")+suffix)
	}
	return strings.Join(all, " ")
}

type onePrepared struct{ text *PreparedText }

func (p onePrepared) Runs(int) *PreparedText { return p.text }

func rpcOf(id tds.ProcID, args ...any) []byte {
	b := tds.RPCHeader{ProcID: id}.Append(nil)
	for _, a := range args {
		switch a := a.(type) {
		case int:
			b = intParam(b, "", int32(a))
		case string:
			b = nvarcharMax(b, "", a, 4000)
		}
	}
	return b
}

// inEveryForm analyzes a text in each kind of request, often enough to have it cached.
func inEveryForm(text string, check func(form string, v *Verdict)) {
	inFormsOf(cachingJudge(text), text, check)
}

func cachingJudge(prepared string) Judge {
	return Judge{Code: Unread{}, Texts: NewTexts(), Prepared: onePrepared{&PreparedText{Text: u16(prepared)}}}
}

func inFormsOf(j Judge, text string, check func(form string, v *Verdict)) {
	rnd := rand.New(rand.NewPCG(1, 1))
	plain := executeSQL("SELECT 1", "")
	for range 3 {
		check("batch", new(j.Batch(u16(text), true, Settings{})))
		check("streamed batch", new(inParts(j.NewScan(BatchText, Settings{}), BatchText, u16(text), 5, rnd)))
		for form, body := range map[string][]byte{
			"sp_executesql":     executeSQL(text, ""),
			"sp_prepexec":       rpcOf(tds.ProcPrepExec, 0, "", text),
			"sp_execute":        rpcOf(tds.ProcExecute, 1),
			"sp_cursoropen":     rpcOf(tds.ProcCursorOpen, 0, text, 1, 0x2001, 0),
			"sp_cursorexecute":  rpcOf(tds.ProcCursorExecute, 1, 0, 2, 4, 0),
			"sp_cursorprepexec": rpcOf(tds.ProcCursorPrepExec, 0, 0, "", text, 2, 8, 0),
			"second call":       bytes.Join([][]byte{plain, executeSQL(text, ""), plain}, []byte{tds.RPCBatchFlag}),
		} {
			check(form, new(j.RPC(body, true, Settings{})))
			check("streamed "+form, new(inParts(j.NewScan(RPCBody, Settings{}), RPCBody, body, 5, rnd)))
		}
	}
}

func TestObstaclesOfTexts(t *testing.T) {
	for want, texts := range obstacleTexts {
		for text := range strings.Lines(texts) {
			t.Run(strings.TrimSpace(text), func(t *testing.T) {
				inEveryForm(text, func(form string, v *Verdict) {
					if got := v.Obstacle(); got != want {
						t.Fatalf("%s: %q, want %q", form, got, want)
					}
				})
			})
		}
	}
}

func TestObstaclesOfCalls(t *testing.T) {
	for want, bodies := range map[readonly.Obstacle][][]byte{
		readonly.None: {
			rpcOf(tds.ProcPrepare, 0, "", "DELETE t"), rpcOf(tds.ProcUnprepare, 1), rpcOf(tds.ProcCursorOpen, 0, "SELECT 1"),
			rpcOf(tds.ProcCursorFetch, 1, 2), rpcOf(tds.ProcCursorClose, 1), rpcOf(tds.ProcCursorUnprepare, 1), rpcOf(tds.ProcCursor, 1, 40),
			rpcOf(tds.ProcCursorOption, 1, 2, "c"), byName("[sys].sp_datatype_info_170"), byName("d..sp_tables"),
		},
		readonly.LockHint: {
			rpcOf(tds.ProcCursorOpen, 0, "SELECT 1", 1, 2), rpcOf(tds.ProcCursorOpen, 0, "SELECT 1", 1, 0x28004),
			rpcOf(tds.ProcCursorPrepExec, 0, 0, "", "SELECT 1", 1, 2), intParam(rpcOf(tds.ProcCursorOpen, 0, "SELECT 1"), "@ccopt", 2),
		},
		readonly.OtherStatement: {
			rpcOf(tds.ProcExecute, 1), rpcOf(tds.ProcCursor, 1, 33), rpcOf(tds.ProcCursor, 1, 16), rpcOf(tds.ProcCursorOption, 1, 5, 2),
			byName("sp_reset_connection"), byName("xp_cmdshell"), byName("sp_addextendedproperty"),
		},
		readonly.UnreadableCode: {byName("trusted"), rpcOf(tds.ProcCursorExecute, 1, 0, 1, 1), rpcOf(tds.ProcExecuteSQL, 1)},
	} {
		for i, body := range bodies {
			if v := (Judge{}).RPC(body, true, Settings{}); v.Obstacle() != want {
				t.Errorf("call %d: %q, want %q", i, v.Obstacle(), want)
			}
		}
	}
}

func TestIncompleteAnalysisIsAnObstacle(t *testing.T) {
	text, body := u16("SELECT 1 "), executeSQL("SELECT 1", "")
	scan := Judge{}.NewScan(BatchText, Settings{})
	scan.Add(text)
	var many strings.Builder
	for i := range 300 {
		fmt.Fprintf(&many, "SELECT a FROM t%0100d ", i)
	}
	var j Judge
	for i, v := range []Verdict{
		{},
		scan.Peek(), scan.Abandon(), j.Batch(text, false, Settings{}), j.RPC(body, false, Settings{}),
		j.RPC(body[:len(body)-1], true, Settings{}), Judge{Blind: true}.Batch(text, true, Settings{}), batch(many.String()),
	} {
		if v.Obstacle() == readonly.None {
			t.Errorf("verdict %d has no obstacle", i)
		}
	}
}

func TestFootprintObjects(t *testing.T) {
	long := strings.Repeat("x", 120)
	for text, want := range map[string]string{
		"SELECT a.b, LEN(c) FROM t a, s.u JOIN d..v ON 1 = 1, [w]]é] WHERE x IN (1, y) ORDER BY a, b": "t s.u d..v w]é",
		"SELECT dbo.f(1), t.x.value('a', 'int') FROM t CROSS APPLY g(1) OUTER APPLY v":                "dbo.f() t g() v",
		"SELECT (SELECT 1 FROM a) FROM (b JOIN c ON 1 = 1), (SELECT 1 x FROM ..d) e, f (NOLOCK)":      "a b c d f()",
		"SELECT 1 FROM {oj a LEFT OUTER JOIN b ON 1 = 1}, #t, @t, sys.objects, a":                     "oj a b",
		"SELECT 1 FROM a USE d SELECT 1 FROM b EXEC p":                                                "a d..b d..p!",
		"EXEC d..sp_executesql N'SELECT 1 FROM a'":                                                    "d..a",

		"SELECT 1 FROM a, " + long: "a " + long,
	} {
		inEveryForm(text, func(form string, v *Verdict) {
			if got := describeObjects(&v.reads.Footprint); got != want {
				t.Fatalf("%s as %s: %q, want %q", text, form, got, want)
			}
		})
	}
}

// A streamed text has the footprint of the whole, and the rest of the analyzer finds no write in a plain read.
func FuzzFootprint(f *testing.F) {
	addTexts(f)
	for _, texts := range obstacleTexts {
		for text := range strings.Lines(texts) {
			f.Add(u16(text), uint64(1))
		}
	}
	for text := range variableWrites {
		f.Add(u16(text), uint64(1))
	}
	f.Fuzz(func(t *testing.T, b []byte, seed uint64) {
		b = b[:min(len(b), maxPartialTokenBytes)]
		whole := Judge{}.Batch(b, true, Settings{})
		parts := inParts(Judge{}.NewScan(BatchText, Settings{}), BatchText, b, 9, rand.New(rand.NewPCG(seed, 1)))
		if whole.Obstacle() != parts.Obstacle() || !slices.Equal(slices.Collect(whole.reads.Objects()), slices.Collect(parts.reads.Objects())) {
			t.Fatalf("whole %+v, in parts %+v", whole.reads, parts.reads)
		}
		refused := Writes | Unseen | Commits | RollsBack | Saves
		if variables, others := writeTargets(b); variables > 0 && others == 0 {
			refused &^= Writes
		}
		if whole.Obstacle() == readonly.None && whole.Effects&refused != 0 {
			t.Fatalf("no obstacle, but effects %b", whole.Effects)
		}
		FootprintOf(tds.DecodeUTF16(b), seed%2 == 0)
	})
}

// Abandon returns the analysis of a request whose remainder will not be seen.
func (c *Scan) Abandon() Verdict { return *c.end(false) }
