package statement

import (
	"slices"
	"testing"
)

var sessionListTexts = map[OtherSessions][]string{
	ListsUsers: {
		"SELECT COUNT(*) FROM master..sysprocesses WHERE dbid = DB_ID() AND program_name = 'desk' AND spid <> @@SPID",
		"SELECT COUNT(DISTINCT host_name) FROM sys.dm_exec_sessions",
		"SELECT COUNT(spid) FROM [master].[dbo].[sysprocesses]",
		"SELECT * FROM sysprocesses",
		"SELECT spid, hostname, cpu FROM sysprocesses WHERE dbid = 5 ORDER BY cpu",
		"SELECT client_net_address FROM sys.dm_exec_connections",
		"SELECT s.login_name FROM sys.dm_exec_sessions s JOIN sys.dm_exec_connections c ON c.session_id = s.session_id",
		"SELECT o.hostname FROM sysprocesses o JOIN sysprocesses me ON me.spid = @@SPID AND me.dbid = o.dbid",
		"SELECT hostname FROM sysprocesses WHERE spid = @@SPID OR dbid = 5",
		"SELECT hostname FROM sysprocesses WHERE dbid = 5 OR (spid = 60)",
		"SELECT hostname FROM sysprocesses WHERE spid >= 50 AND 99 >= spid AND NOT spid = 60",
		"SELECT COUNT(*) FROM (SELECT DISTINCT hostname FROM sysprocesses) p",
		"WITH p AS (SELECT hostname FROM sysprocesses) DELETE t WHERE desk NOT IN (SELECT * FROM p)",
		"IF EXISTS (SELECT 1 FROM sysprocesses WHERE spid <> @@SPID AND spid > 50) RETURN",
		"DELETE editing WHERE desk NOT IN (SELECT RTRIM(hostname) FROM master..sysprocesses)",
		"DELETE e FROM editing e LEFT JOIN sysprocesses p ON p.hostname = e.desk WHERE p.spid IS NULL",
		"EXEC ('SELECT loginame FROM sysprocesses')",
		"sp_who",
		"EXEC master.dbo.SP_WHO2 'app'",
		"INSERT #who EXEC sp_who",
		"EXEC users",
		"EXEC asCaller",
		"SELECT * FROM desks",
		"SELECT COUNT(*) FROM processes",
	},
	ListsUsers | ListsAsOwner: {"EXEC asOwner"},
	ListsSessionIDs: {
		"SELECT spid, login_time FROM sysprocesses",
		"SELECT spid FROM sysprocesses WHERE dbid = DB_ID()",
		"DELETE locks WHERE owner NOT IN (SELECT spid FROM sysprocesses WHERE program_name = 'desk')",
		"EXEC sp_who @who",
	},
	FindsSessions: {
		"DELETE locks WHERE CONCAT(owner, since) NOT IN (SELECT CONCAT(spid, login_time) FROM master.dbo.sysprocesses)",
		"SELECT COUNT(*) FROM sysprocesses WHERE spid = 60 AND (dbid = 5 OR dbid = 6)",
		"SELECT hostname FROM sysprocesses WHERE spid IN (60, 61)",
		"SELECT p.hostname FROM locks l JOIN sysprocesses p ON l.owner = p.spid WHERE l.a = 1 OR l.a = 2",
		"SELECT h FROM (SELECT hostname h, spid FROM sysprocesses) p WHERE spid = @id",
		"EXEC sp_who 60",
		"EXEC sp_who2 @loginame = '60'",
	},
	0: {
		"SELECT s.host_name FROM a JOIN b ON b.id = a.id AND b.n IS NOT NULL JOIN sys.dm_exec_sessions s ON s.session_id = @@SPID",
		"SELECT s.host_name FROM a JOIN b ON b.id = a.id OR b.n = 0 JOIN sys.dm_exec_sessions s ON s.session_id = @@SPID",
		"SELECT s.host_name FROM a JOIN sys.dm_exec_sessions s ON s.session_id = @@SPID WHERE a.n = 2 OR a.n = 3",
		"SELECT client_net_address FROM sys.dm_exec_connections WHERE most_recent_session_id = @@SPID",
		"SELECT *" + ownProcess,
		"SELECT COUNT(*)" + ownSession,
		"SELECT sysprocesses.hostname FROM sysprocesses WHERE @@SPID = sysprocesses.spid",
		"SELECT h FROM (SELECT hostname h, spid FROM sysprocesses) p WHERE spid = @@SPID",
		"SELECT s.host_name FROM sys.dm_exec_connections c JOIN sys.dm_exec_sessions s ON s.session_id = c.session_id WHERE c.session_id = @@SPID",
		"SELECT COUNT(*) FROM sysprocesses WHERE blocked <> 0 AND dbid = DB_ID()",
		"SELECT program_name, SUM(cpu_time) FROM sys.dm_exec_sessions GROUP BY program_name",
		"SELECT s.host_name FROM sys.dm_exec_sessions s JOIN sys.dm_exec_requests r ON r.session_id = s.session_id",
		"SELECT MIN(login_time) FROM sysprocesses",
		"SELECT @sql = @sql + 'kill ' + STR(spid) FROM sysprocesses WHERE dbid = 5",
		"SELECT @id = MIN(spid) FROM sysprocesses WHERE dbid = 5 EXEC ('KILL ' + @id)",
		"SELECT COUNT(*), hostname FROM t WHERE a = 'sysprocesses' -- sysprocesses",
		"GRANT SELECT ON sys.sysprocesses TO app",
		"EXEC sp_help sysprocesses",
		"EXEC sp_who2 'active'",
		"EXEC sp_who @@SPID",
		"CREATE PROC p AS SELECT COUNT(*) FROM sysprocesses",
		"DROP VIEW desks",
	},
}

func TestOtherSessions(t *testing.T) {
	const count = " AS SELECT COUNT(*) FROM sysprocesses"
	code := newFakeCode(
		[2]string{"users", "CREATE PROC users" + count},
		[2]string{"asCaller", "CREATE PROC asCaller WITH EXECUTE AS CALLER" + count},
		[2]string{"asOwner", "CREATE PROC asOwner WITH EXECUTE AS OWNER" + count},
	)
	names := NewNames(nil, nil)
	code.names = names.WithBackendUses(map[string]BackendUse{
		"desks":     names.BackendUseOf("CREATE VIEW desks AS SELECT hostname FROM sysprocesses"),
		"processes": names.BackendUseOf("[master].[dbo].[sysprocesses]"),
	})
	j := Judge{Code: code, Texts: NewTexts()}
	for want, texts := range sessionListTexts {
		for _, text := range texts {
			scan := j.NewScan(BatchText, Settings{})
			for part := range slices.Chunk(u16(text), 3) {
				scan.Add(part)
			}
			batch := func() Verdict { return j.Batch(u16(text), true, Settings{}) }
			for _, v := range []Verdict{scan.End(), batch(), batch(), batch()} { // the last is cached
				if got := v.OtherSessions(); got != want {
					t.Errorf("%s: got %04b, want %04b", text, got, want)
					break
				}
			}
		}
	}
	if v := j.RPC(byName("sp_who"), true, Settings{}); v.OtherSessions() != ListsUsers || v.ListedColumns() != LoginHostName {
		t.Errorf("an RPC of sp_who: got %04b and columns %b", v.OtherSessions(), v.ListedColumns())
	}
	if v := j.RPC(nvarchar(byName("sp_who2"), "@loginame", "60"), true, Settings{}); v.OtherSessions() != FindsSessions {
		t.Errorf("an RPC of sp_who2 for one session: got %04b", v.OtherSessions())
	}
}
