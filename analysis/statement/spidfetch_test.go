package statement

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func guarded(sql string) Verdict {
	return Judge{GuardsFetchedSPID: true}.Batch(toUTF16(sql), true, Settings{})
}

func TestAliasReplacesEachFetchedSPID(t *testing.T) {
	// A $ marks a @@SPID that is replaced.
	for _, marked := range []string{
		"SELECT $",
		"select cast($as numeric)",
		"SELECT $ AS id, DB_NAME(), '@@SPID' -- @@SPID\nSELECT id = $",
		"SELECT CASE WHEN 1 = 1 THEN $END",
		"SELECT $ UNION ALL SELECT 2 * $",
		"PRINT @@SPID SELECT $",
		"SELECT $, login_name FROM sys.dm_exec_sessions WHERE session_id = @@SPID",
		"SELECT CASE WHEN spid = @@SPID THEN 1 END FROM sys.sysprocesses SELECT $",
		"SELECT CASE spid WHEN 1 THEN 0 WHEN CASE WHEN 1 = 1 THEN @@SPID END THEN 1 END FROM sys.sysprocesses SELECT $",
	} {
		sql := strings.ReplaceAll(marked, "$", "@@spid ")
		want := strings.ReplaceAll(marked, "$", " ISNULL(CAST(12345 + 0 * @@TRANCOUNT AS smallint), @@SPID) ")
		f, v := ReadSPIDFetch(toUTF16(sql)), guarded(sql)
		if got := tds.DecodeUTF16(f.Substitute(12345)); !f.Substitutable() || got != want {
			t.Errorf("%s: substitutable %v, text %s", sql, f.Substitutable(), got)
		}
		if !slices.Contains(v.Reasons(), SPID) || v.UsesServerSPID() || v.UsesTables() || v.ChangesSession() {
			t.Errorf("%s: reasons %v, uses the server's ID %v, uses tables %v", sql, v.Reasons(), v.UsesServerSPID(), v.UsesTables())
		}
		v.DropFetchPin()
		if !v.Harmless() {
			t.Errorf("%s: with an alias, it pins as %v", sql, v.Reasons())
		}
	}
}

func TestFetchThatNoAliasCanAnswerKeepsItsPin(t *testing.T) {
	for _, sql := range []string{
		"SELECT session_id FROM sys.dm_exec_sessions WHERE session_id = @@SPID",
		"SELECT @@SPID, * FROM sys.sysprocesses",
		"SELECT IIF(spid = @@SPID, 1, 0) FROM sys.sysprocesses",
		"SELECT CASE WHEN blocked = 0 THEN @@SPID END FROM sys.sysprocesses",
		"SELECT CASE WHEN CASE blocked WHEN 0 THEN 1 END = 1 THEN 0 ELSE @@SPID END FROM sys.sysprocesses",
		"SELECT @@SPID SELECT spid FROM master..sysprocesses WHERE spid = @@SPID",
		"SELECT @@SPID EXEC ('SELECT @@SPID')",
		"DECLARE @id int = @@SPID SELECT @id",
		"SELECT @@SPID INTO #t",
	} {
		v := guarded(sql)
		if ReadSPIDFetch(toUTF16(sql)).Substitutable() {
			v.DropFetchPin()
		}
		if !slices.Contains(v.Reasons(), SPID) {
			t.Errorf("%s: reasons %v", sql, v.Reasons())
		}
	}
}

func TestCopyOfSPIDThatIsReturnedIsAFetch(t *testing.T) {
	for sql, want := range map[string]bool{
		"DECLARE @id int = @@SPID SELECT @ID":                               true,
		"SET @id = CAST(@@SPID AS int) SELECT 1, @id AS id":                 true,
		"SELECT @other = 1, @id = @@SPID SELECT @id":                        true,
		"SET @id = @@SPID INSERT log VALUES (@id) SELECT @other":            false,
		"SET @id = @@SPID INSERT log SELECT @id":                            false,
		"SET @id = @@SPID SELECT @other = @id":                              false,
		"SET @id = @@SPID SELECT name FROM who WHERE spid = @id":            false,
		"SET @id = @@SPID SELECT dbo.name_of(@id)":                          false,
		"SET @n = (SELECT COUNT(*) FROM who WHERE spid = @@SPID) SELECT @n": false,
	} {
		if v := guarded(sql); v.CodeFetchesSPID() != want || !v.UsesServerSPID() {
			t.Errorf("%s: reasons %v, a fetch: %t", sql, v.Reasons(), v.CodeFetchesSPID())
		}
	}
}

func TestSPIDInErrorHandlerDoesNotPin(t *testing.T) {
	for handler, pins := range map[string]bool{
		"INSERT log VALUES (@@SPID, ERROR_MESSAGE())":                 false,
		"IF 1 = 1 BEGIN INSERT log SELECT STR(@@SPID), 'failed' END":  false,
		"SELECT ERROR_NUMBER(), @@SPID":                               false,
		"DELETE locks WHERE owner = @@SPID":                           true,
		"INSERT log SELECT name FROM who WHERE spid = @@SPID":         true,
		"INSERT log VALUES ((SELECT name FROM who WHERE s = @@SPID))": true,
		"PRINT 1 END CATCH INSERT log VALUES (@@SPID) BEGIN CATCH":    true,
	} {
		v := guarded("BEGIN TRY SELECT 1 END TRY BEGIN CATCH " + handler + " END CATCH")
		if slices.Contains(v.Reasons(), SPID) != pins {
			t.Errorf("%s: reasons %v", handler, v.Reasons())
		}
	}
}

func TestUsesTables(t *testing.T) {
	for sql, want := range map[string]bool{
		"SET ANSI_DEFAULTS ON SELECT @@VERSION":                      false,
		"select usertype, type, name from systypes where usertype>1": false,
		"SELECT 1 FROM INFORMATION_SCHEMA.TABLES, sys.objects":       false,
		"EXEC sp_datatype_info 1":                                    false,
		"SELECT @@SPID, name FROM goods":                             true,
		"DELETE goods":                                               true,
		"EXEC report":                                                true,
	} {
		if v := guarded(sql); v.UsesTables() != want {
			t.Errorf("%s: %v", sql, !want)
		}
	}
}

func TestSessionIDInText(t *testing.T) {
	for sql, want := range map[string][2]bool{
		"KILL 12345":               {true, true},
		"KILL 57":                  {true, false},
		"DBCC INPUTBUFFER (12345)": {true, true},
		"EXEC sp_who '12345'":      {true, true},
		"SELECT 1 FROM sysprocesses WHERE spid IN (57, 12345)":             {true, true},
		"SELECT 1 FROM sys.dm_tran_locks WHERE request_session_id = 12345": {true, true},
		"SELECT 1 FROM sys.dm_exec_requests WHERE wait_time > 12345":       {true, false},
		"SELECT 12345 FROM sysprocesses WHERE spid = @@SPID":               {false, false},
		"SELECT 1 FROM goods WHERE id = 12345":                             {false, false},
	} {
		v := guarded(sql)
		if got := [2]bool{v.TakesSessionID(), ReadSessionIDs(toUTF16(sql)).Highest >= 10_000}; got != want {
			t.Errorf("%s: %v, want %v", sql, got, want)
		}
	}
}
