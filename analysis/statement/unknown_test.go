package statement

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Unusual spellings are recognized, or pin.
func TestUnusualForms(t *testing.T) {
	j := Judge{Code: dynamicFakeCode()}
	table(t, 0, []row{
		{"EXEC sp_executesql @statement = N'EXEC OpenKeys'", openKey},
		{"EXEC sp_executesql @sql = N'EXEC OpenKeys', @params = N''", openKey},
		{"EXEC sp_executesql N'SELECT @stmt', N'@stmt nvarchar(99)', @stmt = N'EXEC OpenKeys'", ""},
		{"EXEC sp_set_session_context @key = N'k', @value = 1, @readonly = 1", "EXEC sys.sp_set_session_context N'k', 1, @read_only = 1"},
		{"EXEC sp_getapplock @P1 = 'r', @P2 = 'Shared', @P3 = 'Session'", "app_lock r"},
		{"EXEC sys.sp_getapplock ; 1 'r', 'Shared', 'Session'", "app_lock r"},
		{"{call sp_getapplock;1('r', 'Shared', 'Session')}", "app_lock r"},
		{"sp_executesql;1 N'EXEC OpenKeys'", openKey},
		{"EXEC quiet;1; EXEC quiet;;", ""},
		{"EXEC quiet;2", "unseen_code a numbered procedure"},

		{"EXEC ('CREATE SYMMETRIC KEY [#k] WITH ALGORITHM = AES_256 ENCRYPTION BY PASSWORD = ''p''') CLOSE ALL SYMMETRIC KEYS", "open_key temporary key #k"},
		{"CREATE SYMMETRIC KEY #k WITH ALGORITHM = AES_256 ENCRYPTION BY PASSWORD = 'p' DROP SYMMETRIC KEY #k", ""},
		{"CREATE CERTIFICATE #c WITH SUBJECT = 's'", "temp_table"},
		{"CREATE UNIQUE INDEX #i ON #t (a) CREATE STATISTICS s ON #t (a) CREATE SYNONYM s FOR #t", ""},

		{"EXEC msdb.dbo.sp_send_dbmail @query = 'EXEC OpenKeys' EXEC master..xp_logevent 60000, 'x'", ""},
		{"EXEC dbo.sp_send_dbmail", "unseen_code sp_send_dbmail"},
		{"IF OBJECT_ID('v') IS NULL EXEC ('CREATE PROC v AS EXEC OpenKeys')", ""},
		{"SELECT 1 EXEC sp_executesql N'ALTER VIEW v AS SELECT 1 a'", ""},
		{"SET @v = 1" + repeated(40, "+ %d"), ""},

		{"SELECT RAND(), FLOOR(RAND() * 10), RAND(ABS(CHECKSUM(NEWID()))), RAND(CRYPT_GEN_RANDOM(4))", ""},
		{"SELECT RAND((@seed)), NEWID()", "rand_seed"},
		{"EXEC ('SELECT rand(1)')", "rand_seed"},
		{"CREATE PROC p AS SELECT RAND(1)", ""},

		{"EXECUTE AS USER = 'u' EXEC quiet REVERT", ""},
		{"EXECUTE AS USER = 'u' EXEC dbo.quiet REVERT EXEC quiet", ""},
		{"IF @x = 1 USE other EXEC quiet", "unseen_code quiet | unknown DATABASE"},
		{"IF @x = 1 USE other EXEC app.dbo.quiet", "unknown DATABASE"},
	}, func(text string) Verdict { return j.Batch(u16(text), true, Settings{}) })

	run := tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil)
	for want, body := range map[string][]byte{
		"":                                   nvarchar(nvarchar(nvarchar(slices.Clone(run), "", "SELECT @stmt"), "", "@stmt nvarchar(99)"), "@stmt", "EXEC OpenKeys"),
		openKey:                              nvarchar(slices.Clone(run), "@sql", "EXEC OpenKeys"),
		"unseen_code a numbered procedure":   byName("dbo.quiet;3"),
		"not_understood sp_reset_connection": slices.Concat(byName("quiet"), []byte{tds.RPCBatchFlag}, byName("sp_reset_connection")),
	} {
		if v := j.RPC(body, true, Settings{}); formatVerdict(&v, Resets) != want {
			t.Errorf("got %q, want %q", formatVerdict(&v, Resets), want)
		}
	}
}

// A procedure is looked up in the database in which its call runs.
func TestCallsAfterUse(t *testing.T) {
	for text, want := range map[string][]Reference{
		"EXEC p USE [b] EXEC p":                                      {{Name: "p"}, {Database: "b", Name: "p"}},
		"USE b EXEC c.dbo.p EXEC ('EXEC s.q')":                       {{Database: "c", Schema: "dbo", Name: "p"}, {Database: "b", Schema: "s", Name: "q"}},
		"EXEC ('USE b EXEC p') EXEC q":                               {{Database: "b", Name: "p"}, {Name: "q"}},
		"EXEC b.sys.sp_executesql N'EXEC p' EXEC ('EXEC q')":         {{Database: "b", Name: "p"}, {Name: "q"}},
		"DECLARE @q nvarchar(9) = 'EXEC p' EXEC (@q) USE b":          {{Name: "p"}},
		"DECLARE @q nvarchar(9) = 'EXEC p' EXEC b..sp_executesql @q": {{Database: "b", Name: "p"}},
	} {
		if v := (Judge{Code: Unread{}}).Batch(u16(text), true, Settings{}); !slices.Equal(v.Unread(), want) {
			t.Errorf("%s: %v", text, v.Unread())
		}
	}
}

// Only a request that did not compile is known not to have run.
func TestErrorsAreNoEvidence(t *testing.T) {
	s := newFakeCode([2]string{"seeds", "CREATE PROC p AS SELECT RAND(7)"})
	s.modules["hidden"] = Unreadable("hidden")
	for text, want := range map[string]string{
		"EXEC hidden SELECT 1/0":    "unseen_code hidden",
		"EXEC unread SELECT 1/0":    "unseen_code unread",
		"EXEC (@q)":                 unknownText,
		"EXEC seeds":                "rand_seed",
		"SELECT 1 -- a\rEXEC p":     "unseen_code p",
		"SELECT 1EXEC p":            "not_understood, unseen_code p",
		"SET NOCOUNT ON SELECT 1/0": "set_option NOCOUNT",
	} {
		v := Judge{Code: s}.Batch(u16(text), true, Settings{})
		var ran, refused State
		ran.Apply(&v, Outcome{Errors: true})
		refused.Apply(&v, Outcome{Errors: true, NotCompiled: true})
		if pinsOf(&ran) != want || refused.Pinned() || refused.Settings != (Settings{}) {
			t.Errorf("%s: pinned by %q, and if it did not compile by %q", text, pinsOf(&ran), pinsOf(&refused))
		}
	}
	for errors, want := range map[bool]string{false: "", true: "temp_table #t"} {
		var st State
		st.Pin(TempTable, "#t", "", time.Time{})
		v := Judge{}.RPC(byName("sp_reset_connection"), true, Settings{})
		st.Apply(&v, Outcome{Errors: errors})
		if pinsOf(&st) != want {
			t.Errorf("a reset with errors %v: pinned by %q", errors, pinsOf(&st))
		}
	}
}

// A write through an API cursor runs the triggers of the cursor's tables.
func TestWritesThroughCursors(t *testing.T) {
	s := newFakeCode([2]string{"on keyed", "CREATE TRIGGER g ON keyed AFTER UPDATE AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"})
	s.names = NewNames([]string{"keyed", "late"}, nil)
	j := Judge{Code: s}
	call := func(id tds.ProcID, handle int32) []byte {
		return intParam(tds.RPCHeader{ProcID: id}.Append(nil), "", handle)
	}
	const update, refresh = 33, 40
	for _, c := range []struct {
		query  string
		optype int32
		want   string
	}{
		{"SELECT a FROM keyed", update, openKey},
		{"SELECT a FROM keyed", refresh, ""},
		{"SELECT a FROM plain", update, ""},
		{"SELECT a FROM late", update, "set_option CONTEXT_INFO"},
		{"EXEC sp_who", update, "unseen_code triggers of a cursor's tables"},
	} {
		var st State
		apply := func(body []byte) Verdict {
			v := j.RPC(body, true, st.Settings)
			st.Apply(&v, Outcome{})
			return v
		}
		opened := apply(nvarchar(call(tds.ProcCursorOpen, 0), "", c.query))
		st.NameCursor(7)
		for _, ref := range opened.Unread() {
			st.Learn(ref, j.Module("CREATE TRIGGER g ON late AFTER UPDATE AS SET CONTEXT_INFO 0x01"), false, time.Time{})
			st.Settle(Settings{}, time.Time{}) // as if the settings had been read back
		}
		v := apply(intParam(call(tds.ProcCursor, 7), "", c.optype))
		apply(call(tds.ProcCursorClose, 7))
		if writes := v.Effects&(Writes|Identity) == Writes|Identity; pinsOf(&st) != c.want || writes != (c.optype == update) {
			t.Errorf("%s, optype %d: pinned by %q, writes %v", c.query, c.optype, pinsOf(&st), writes)
		}
	}
}
