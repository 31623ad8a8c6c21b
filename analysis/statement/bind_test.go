package statement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// declare returns the declaration of the parameters @P1 to @Pn.
func declare(n int) string {
	var list []string
	for i := range n {
		list = append(list, fmt.Sprintf("@P%d nvarchar(4000)", i+1))
	}
	return strings.Join(list, ",")
}

func appendValues(b []byte, values ...string) []byte {
	for _, v := range values {
		b = nvarchar(b, "", v)
	}
	return b
}

// withValues returns a call of sp_executesql that passes its values by position.
func withValues(text, declaration string, values ...string) []byte {
	return appendValues(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil), append([]string{text, declaration}, values...)...)
}

// parameterForms are the ways to run a text with values for @P1 to @Pn.
var parameterForms = map[string]func(j Judge, text string, values ...string) Verdict{
	"sp_executesql": func(j Judge, text string, values ...string) Verdict {
		return j.RPC(withValues(text, declare(len(values)), values...), true, Settings{})
	},
	"named, in reverse order": func(j Judge, text string, values ...string) Verdict {
		b := withValues(text, declare(len(values)))
		for i, v := range slices.Backward(values) {
			b = nvarchar(b, fmt.Sprint("@p", i+1), v)
		}
		return j.RPC(b, true, Settings{})
	},
	"streamed": func(j Judge, text string, values ...string) Verdict {
		b := tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil)
		for _, v := range append([]string{text, declare(len(values))}, values...) {
			b = nvarcharMax(b, "", v, 5)
		}
		scan := j.NewScan(RPCBody, Settings{})
		for part := range slices.Chunk(b, 7) {
			scan.Add(part)
			clear(part)
		}
		return scan.End()
	},
	"sp_prepexec": func(j Judge, text string, values ...string) Verdict {
		b := appendValues(intParam(tds.RPCHeader{ProcID: tds.ProcPrepExec}.Append(nil), "", 0), declare(len(values)), text)
		return j.RPC(appendValues(b, values...), true, Settings{})
	},
	"sp_execute": func(j Judge, text string, values ...string) Verdict {
		p := &PreparedText{Params: u16(declare(len(values))), Text: u16(text)}
		j.Prepared = prepared(func(int) *PreparedText { return p })
		run := intParam(tds.RPCHeader{ProcID: tds.ProcExecute}.Append(nil), "", 1)
		j.RPC(appendValues(slices.Clone(run), slices.Repeat([]string{"Transaction"}, len(values))...), true, Settings{}) // an earlier run must not matter
		return j.RPC(appendValues(run, values...), true, Settings{})
	},
	"sp_executesql in a batch": func(j Judge, text string, values ...string) Verdict {
		batch := "EXEC sp_executesql " + sqlquote.Unicode(text) + ", " + sqlquote.Unicode(declare(len(values)))
		for _, v := range values {
			batch += ", " + sqlquote.Unicode(v)
		}
		return j.Batch(u16(batch), true, Settings{})
	},
}

func TestArgumentsAreBoundInEveryForm(t *testing.T) {
	const lock = "EXEC sp_getapplock @P1, 'Shared', @P2"
	j := Judge{Texts: NewTexts()}
	for _, c := range []struct{ text, p1, p2, want string }{
		{lock, "r", "Transaction", ""},
		{lock, "it's", "Session", "app_lock it's"},
		{lock, "s", "session", "app_lock s"},
		{"sp_getapplock @P1, 'Shared', @P2", "r", "Session", "app_lock r"},
		{"{call sp_getapplock(@P1, 'Shared', @P2)}", "r", "Session", "app_lock r"},
		{"DECLARE @s int; EXEC @s = dbo.sp_getapplock @LockOwner = @P2, @Resource = @p1, @LockMode = 'Shared'; SELECT @s", "r", "Session", "app_lock r"},
		{"IF @P2 = 'x' OR APPLOCK_MODE('public', @P1, @P2) <> 'NoLock' PRINT 1 ELSE " + lock, "r", "Transaction", ""},
		{"EXEC p @P2 = @P2, @P1 = 'x' " + lock, "r", "Session", "app_lock r"},
		{lock + " EXEC sp_releaseapplock @P1, @P2", "r", "Session", ""},
		{lock + "; SET @P1 = 'other'", "r", "Session", "app_lock r"},
		{"SELECT 1 EXEC sp_set_session_context @P1, @P2", "k", "v", "DECLARE @v0 nvarchar(4000) = N'v' EXEC sys.sp_set_session_context N'k', @v0"},
		{"IF 1 = 1 EXEC sp_set_session_context @P1, @P2", "k", "v", "session_context k"},
		{"EXEC sp_rename @P1, @P2", "dbo.t", "u", ""},
		{"EXEC sp_rename @P1, @P2", "tempdb..#t", "#u", "temp_table"},
		{"EXEC sp_executesql @P1", "CREATE TABLE ##t (a int)", "", "global_temp ##t"},
		{"EXEC sp_executesql N'EXEC sp_getapplock @r, ''Shared'', ''Session''', N'@r sysname', @r = @P1", "r", "", "app_lock r"},
	} {
		for form, analyze := range parameterForms {
			for range 3 { // a text is cached when it recurs
				checkVerdict(t, form+": "+c.text, analyze(j, c.text, c.p1, c.p2), c.want)
			}
		}
	}
}

// A parameter that the text may have changed is an unknown value.
func TestAssignedParametersAreNotBound(t *testing.T) {
	const lock = " EXEC sp_getapplock 'r', 'Shared', @P1 "
	for _, text := range []string{
		"SET @P1 = 'Session'" + lock,
		"SET @p1 += ''" + lock,
		"SELECT @x = 1, @P1 = a FROM t" + lock,
		"SELECT TOP (1) @P1 = a FROM t" + lock,
		"EXEC p SELECT @P1 = @P1 + a FROM t" + lock,
		"UPDATE t SET a = 1, @P1 = b" + lock,
		"EXEC p @a = @P1 OUTPUT" + lock,
		"EXEC p 1, @P1 OUT" + lock,
		"EXEC @P1 = p" + lock,
		"FETCH NEXT FROM c INTO @x, @P1" + lock,
		"RECEIVE @P1 = message_body FROM q;" + lock,
		"EXEC p; RECEIVE TOP (1) @x = a, @P1 = b FROM q;" + lock,
		"SET @P1.WRITE(N'Session', 0, NULL)" + lock,
		"DECLARE @x int, @p1 sysname = 'Session'" + lock,
		"WHILE @x = 1 BEGIN" + lock + "SET @P1 = 'Session' END",
		"again:" + lock + "SET @P1 = 'Session' IF @x = 1 GOTO again",
	} {
		for form, analyze := range parameterForms {
			checkVerdict(t, form+": "+text, analyze(Judge{}, text, "Transaction"), "app_lock r")
		}
	}
	checkVerdict(t, "an inner scope has other variables", parameterForms["sp_executesql"](Judge{}, "EXEC ('EXEC sp_getapplock @P1, ''Shared'', ''Session''')", "r"), "app_lock")
}

// A value is unknown unless it is certain to reach the procedure unchanged.
func TestUncertainValuesAreNotBound(t *testing.T) {
	const lock = "EXEC sp_getapplock @r, 'Shared', 'Session'"
	byDefault := tds.ParamHeader{Status: tds.ParamDefault, Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 64}}.Append(withValues(lock, "@r sysname = 'x'"))
	for what, body := range map[string][]byte{
		"truncated":      withValues(lock, "@r nvarchar(2)", "abc"),
		"padded":         withValues(lock, "@r nchar(9)", "abc"),
		"not passed":     withValues(lock, "@r sysname = 'x'"),
		"the default":    append(byDefault, 2, 0, 'a', 0),
		"two spellings":  withValues(lock, "@R sysname, @r sysname", "a", "b"),
		"a long text":    appendValues(nvarcharMax(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil), "", lock+strings.Repeat(" ", maxBoundText), 4000), "@r sysname", "a"),
		"a code page":    withValues("EXEC sp_executesql N'"+strings.ReplaceAll(lock, "'", "''")+"', N'@r sysname', 'ä'", ""),
		"a local":        withValues("DECLARE @r sysname "+lock, "@other sysname", "a"),
		"a user's type":  withValues(lock, "@r dbo.name", "a"),
		"like a summary": withValues(lock, "@r sysname", "\x00"),
	} {
		checkVerdict(t, what, Judge{}.RPC(body, true, Settings{}), "app_lock")
	}
}

// The cache must not hide a later call whose values have an effect.
func TestTextsWithVariableArgumentsAreNotCached(t *testing.T) {
	const text = "EXEC sp_cursorclose @p1"
	j := Judge{Texts: NewTexts()}
	for range 3 {
		j.Text(u16(text), true, Settings{})
	}
	var st State
	st.Pin(Cursor, cursorName(7), "", Outcome{}.Now)
	v := j.RPC(executeSQL(text, "@p1 int", 7), true, Settings{})
	st.Apply(&v, Outcome{})
	if st.Pinned() {
		t.Errorf("pinned by %s", pinsOf(&st))
	}
}

// Analyzing a text again neither repeats nor drops the effects of the message's other calls.
func TestBindingKeepsOtherCalls(t *testing.T) {
	lock := func(name string) []byte {
		return withValues("EXEC q3 EXEC sp_getapplock @P1, 'Shared', 'Session'", declare(1), name)
	}
	next := []byte{tds.RPCBatchFlag}
	body := slices.Concat(byName("q1"), next, byName("q2"), next, lock("a"), next, lock("b"), next, lock("a"))
	checkVerdict(t, "five calls", Judge{Code: Unread{}}.RPC(body, true, Settings{}), "app_lock a *2 | app_lock b | unseen_code q1 | unseen_code q2 | unseen_code q3")
}
