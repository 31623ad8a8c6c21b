package statement

import (
	"slices"
	"strings"
	"testing"
)

func TestSPID(t *testing.T) {
	const ownRow = " FROM sys.dm_exec_sessions WHERE session_id = @@SPID"
	pins := []string{
		"INSERT who VALUES (@@SPID, 'a')",
		"INSERT who SELECT @@spid, 'a'",
		"INSERT who SELECT 1 UNION ALL SELECT @@SPID",
		"INSERT who SELECT session_id, login_name" + ownRow,
		"UPDATE who SET spid = @@SPID",
		"DELETE who WHERE spid = @@SPID",
		"MERGE who USING (SELECT @@SPID id) s ON s.id = who.spid WHEN MATCHED THEN DELETE;",
		"SELECT @@SPID id INTO who",
		"SELECT name FROM who WHERE spid = @@SPID",
		"SELECT name FROM [sys who] WHERE @@SPID IN (a, b) SELECT 1",
		"SELECT (SELECT name FROM who WHERE spid = @@SPID)" + ownRow,
		"SELECT CASE WHEN spid = @@SPID THEN 1 ELSE 0 END FROM who",
		"SELECT @@SPID - spid FROM who",
		"SELECT CASE WHEN @@SPID = (SELECT spid FROM owner) THEN 1 END",
		"SELECT w.name FROM sys.dm_exec_sessions s JOIN who w ON w.spid = s.session_id WHERE s.session_id = @@SPID",
		"SELECT w.name FROM sysprocesses p, who w WHERE w.spid = @@SPID",
		"SELECT 1 FROM sys.objects CROSS APPLY rowsOf(@@SPID)",
		"SELECT 1 FROM who w WHERE EXISTS (SELECT 1 WHERE w.spid = @@SPID)",
		"SELECT dbo.UserOf(@@SPID)",
		"WITH me AS (SELECT @@SPID id) SELECT name FROM who JOIN me ON id = spid",
		"DECLARE @id int = @@SPID",
		"SET @id = @@SPID",
		"SELECT TOP 1 @id = @@SPID",
		"IF EXISTS (SELECT * FROM who WHERE spid = @@SPID) PRINT 'in'",
		"IF @owner = @@SPID PRINT 'mine'",
		"EXEC quiet @@SPID",
		"EXEC ('DELETE who WHERE spid = @@SPID')",
		"EXEC sp_executesql N'SELECT 1 FROM who WHERE spid = @@SPID'",
		"DECLARE @q nvarchar(99) = 'SELECT 1 FROM who WHERE 1 = 1' IF @a = 1 SET @q += ' AND spid = @@SPID' EXEC (@q)",
		"SELECT " + strings.Repeat("(SELECT ", 20) + "@@SPID" + strings.Repeat(")", 20),
		"EXEC signIn",
		"UPDATE audited SET a = 1",
	}
	shares := []string{
		"SELECT @@SPID",
		"select @@spid as id, @@TRANCOUNT; SELECT name FROM who",
		"SELECT spid = CAST(@@SPID AS varchar(9)), CASE WHEN @edition = 5 THEN 1 END",
		"SELECT name, @@SPID id FROM who ORDER BY name, id",
		"INSERT who VALUES (1) SELECT @@SPID",
		"SELECT 1 UNION SELECT @@SPID",
		"SELECT session_id, transaction_isolation_level" + ownRow + " ORDER BY a, b",
		"SELECT @host = hostname FROM master..sysprocesses WHERE spid = @@SPID",
		"SELECT * FROM [master].[dbo].[sysprocesses] WITH (NOLOCK) WHERE spid = @@SPID",
		"SELECT t.text FROM [sys].dm_exec_requests r CROSS APPLY sys.dm_exec_sql_text(r.sql_handle) t WHERE r.session_id <> @@SPID",
		"SELECT event_info FROM sys.dm_exec_input_buffer(@@SPID, NULL)",
		"SELECT a FROM (SELECT * FROM sys.dm_exec_connections) c WHERE session_id = @@SPID",
		"INSERT audit SELECT login_name" + ownRow,
		"UPDATE t SET who = (SELECT login_name" + ownRow + ")",
		"IF EXISTS (SELECT *" + ownRow + ") DELETE who",
		"PRINT @@SPID DBCC INPUTBUFFER(@@SPID) EXEC sp_who @@SPID",
		"EXEC sp_executesql N'SELECT @@SPID'",
		"SELECT '@@SPID', [@@SPID], @spid FROM who -- WHERE spid = @@SPID",
		"CREATE PROC p AS DELETE who WHERE spid = @@SPID",
		"EXEC whoAmI",
	}
	code := newFakeCode(
		[2]string{"quiet", "CREATE PROC quiet @a int AS SELECT @a"},
		[2]string{"whoAmI", "CREATE PROC whoAmI AS BEGIN SELECT @@SPID, login_name" + ownRow + " END"},
		[2]string{"signIn", "CREATE PROC signIn AS BEGIN TRY INSERT who VALUES (@@SPID) END TRY BEGIN CATCH END CATCH"},
		[2]string{"on audited", "CREATE TRIGGER g ON audited AFTER UPDATE AS INSERT audit SELECT name FROM who WHERE spid = @@SPID"},
	)
	code.names = NewNames([]string{"audited"}, nil)
	j := Judge{Code: code}
	for _, text := range slices.Concat(pins, shares) {
		scan := j.NewScan(BatchText, Settings{})
		for part := range slices.Chunk(u16(text), 3) {
			scan.Add(part)
		}
		for how, v := range map[string]Verdict{"whole": j.Batch(u16(text), true, Settings{}), "streamed": scan.End()} {
			if got, want := slices.Contains(v.Reasons(), SPID), slices.Contains(pins, text); got != want {
				t.Errorf("%s (%s): pinned is %v, want %v", text, how, got, want)
			}
		}
	}
}

func TestSPIDInWrittenView(t *testing.T) {
	j := Judge{Code: newFakeCode()}
	for text, harmless := range map[string]bool{
		"CREATE VIEW v AS SELECT a FROM work WHERE spid = @@SPID":                                false,
		"CREATE VIEW v AS SELECT login_name FROM sys.dm_exec_sessions WHERE session_id = @@SPID": true,
	} {
		if got := j.MayWrite(text).Harmless(); got != harmless {
			t.Errorf("%s: harmless is %v", text, got)
		}
	}
}
