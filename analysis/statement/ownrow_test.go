package statement

import (
	"slices"
	"testing"
)

// identity is what a text does with the identity of its session.
type identity struct {
	pinned, fetches bool
	columns         LoginValues
}

func identityOf(v Verdict) identity {
	return identity{slices.Contains(v.Reasons(), SPID), v.FetchesSPID(), v.SessionColumns()}
}

const (
	ownProcess = " FROM master..sysprocesses WHERE spid = @@SPID"
	ownSession = " FROM sys.dm_exec_sessions s WHERE s.session_id = @@SPID"
	dashboard  = "SELECT s.session_id, s.login_time, s.host_name, s.program_name FROM sys.dm_exec_sessions s "
)

var identityTexts = map[identity][]string{
	{pinned: true}: {
		"SELECT CONVERT(char(23), login_time, 21) FROM MASTER.DBO.SYSPROCESSES where SPID = @@SPID",
		"SELECT @t = [login_time]" + ownSession,
		"SELECT sysprocesses.login_time FROM sysprocesses WHERE @@SPID = sysprocesses.spid",
		"SELECT login_time FROM sysprocesses WHERE cmd IS NOT NULL AND (spid IN (@@SPID)) AND (a = 1 OR b = 1)",
		"SELECT login_time FROM (SELECT *" + ownProcess + ") p",
		"WITH me AS (SELECT *" + ownProcess + ") SELECT login_time FROM me",
		"EXEC sp_executesql N'SELECT login_time" + ownProcess + "'",
		"EXEC since",
		"SELECT dbo.started()",
	},
	{columns: LoginHostName}: {
		"SELECT RTRIM(hostname)" + ownProcess,
		"INSERT audit VALUES ((SELECT [host_name]" + ownSession + "))",
		"IF EXISTS (SELECT 1" + ownProcess + " AND hostname = 'a') PRINT 1",
		"SELECT s.host_name FROM sys.dm_exec_connections c JOIN sys.dm_exec_sessions s ON s.session_id = c.session_id WHERE c.session_id = @@SPID",
		"SELECT h FROM (SELECT hostname h, spid FROM sysprocesses) p WHERE spid = @@SPID",
		"SELECT hostname FROM sysprocesses WHERE spid = CONVERT(int, @@SPID)",
		"SELECT dbo.till()",
		"UPDATE audited SET a = 1",
	},
	{columns: LoginAppName | LoginProcessID}: {
		"SELECT program_name, hostprocess" + ownProcess,
		"SELECT program_name, host_process_id" + ownSession,
	},
	{pinned: true, columns: LoginHostName}: {
		"UPDATE t SET h = p.hostname FROM t, sysprocesses p WHERE p.spid = @@SPID",
		"DECLARE @id int = @@SPID SELECT hostname FROM sysprocesses WHERE spid = @id",
	},
	{columns: LoginNames | LoginProcessID}: {
		"SELECT *" + ownProcess,
		"SELECT TOP 1 s.*, 1" + ownSession,
		"INSERT audit SELECT * FROM (SELECT *" + ownProcess + ") p",
	},
	{columns: LoginNames}: {
		"EXEC sp_who2 @@SPID",
		dashboard + "WHERE status = 'running' OR (session_id = @@SPID)",
		dashboard + "WHERE (session_id = @@SPID) OR status = 'running'",
		dashboard + "JOIN sys.dm_exec_sessions me ON me.session_id = @@SPID AND me.database_id = s.database_id",
	},
	{fetches: true}: {
		"select @@spid",
		"SELECT SERVERPROPERTY('ProductLevel'), CAST(@@SPID AS int)",
		"SELECT spid" + ownProcess,
		"EXEC ('SELECT @@SPID')",
		"EXEC myID",
	},
	{}: {
		dashboard,
		dashboard + "WHERE session_id <> @@SPID",
		dashboard + "WHERE session_id != @@SPID AND @@SPID >= session_id",
		dashboard + "WHERE NOT (s.session_id = @@SPID)",
		dashboard + "WHERE session_id NOT IN (@@SPID)",
		dashboard + "WHERE session_id = @id",
		dashboard + "WHERE CASE WHEN session_id = @@SPID THEN 0 ELSE 1 END = 1",
		dashboard + "ORDER BY IIF(session_id = @@SPID, 0, 1)",
		dashboard + "WHERE database_id = (SELECT dbid" + ownProcess + ")",
		dashboard + "CROSS JOIN sys.dm_exec_requests r WHERE r.blocking_session_id = @@SPID",
		dashboard + "SELECT transaction_isolation_level" + ownSession,
		"SELECT login_time, CASE WHEN spid = @@SPID THEN 'me' END FROM sysprocesses",
		"SELECT login_time FROM sysprocesses WHERE spid = 1",
		"IF EXISTS (SELECT *" + ownProcess + ") PRINT 1",
		"SELECT COUNT(*), 2 * MAX(cpu)" + ownProcess,
		"SELECT * FROM (SELECT cmd" + ownProcess + ") p",
		"SELECT loginame AS hostname, 'login_time' /* program_name */" + ownProcess,
		"INSERT audit (hostname, login_time) SELECT loginame, last_batch" + ownProcess,
		"SELECT auth_scheme, connect_time FROM sys.dm_exec_connections WHERE session_id = @@SPID",
	},
}

func TestSessionIdentity(t *testing.T) {
	code := newFakeCode(
		[2]string{"since", "CREATE PROC since AS SELECT login_time" + ownProcess},
		[2]string{"myID", "CREATE PROC myID AS SELECT @@SPID"},
		[2]string{"on audited", "CREATE TRIGGER g ON audited AFTER UPDATE AS INSERT audit SELECT hostname, login_time" + ownProcess},
	)
	names := NewNames([]string{"audited"}, nil)
	code.names = names.WithBackendUses(map[string]BackendUse{
		"till":    names.BackendUseOf("CREATE FUNCTION till() RETURNS sysname BEGIN RETURN (SELECT hostname" + ownProcess + ") END"),
		"started": names.BackendUseOf("CREATE FUNCTION started() RETURNS datetime BEGIN SELECT @t = login_time" + ownProcess + " IF 1 = 1 OR 2 = 2 RETURN @t END"),
	})
	cache := NewTexts() // routes with and without the raised pin share it
	for _, raised := range []bool{false, true, false} {
		j := Judge{Code: code, Texts: cache, PinsFetchedSPID: raised}
		for want, texts := range identityTexts {
			want.pinned = want.pinned || raised && want.fetches
			for _, text := range texts {
				scan := j.NewScan(BatchText, Settings{})
				for part := range slices.Chunk(u16(text), 3) {
					scan.Add(part)
				}
				for _, v := range []Verdict{scan.End(), j.Batch(u16(text), true, Settings{}), j.Batch(u16(text), true, Settings{})} {
					if got := identityOf(v); got != want || v.LoginValues() != 0 {
						t.Errorf("%s (raised: %v): got %+v and calls %b, want %+v", text, raised, got, v.LoginValues(), want)
						break
					}
				}
			}
		}
	}
}

func TestOwnRowByASubquery(t *testing.T) {
	for _, sql := range []string{
		"SELECT hostname FROM master..sysprocesses WHERE spid = (SELECT @@SPID)",
		"SELECT hostname FROM master..sysprocesses WHERE spid IN (SELECT @@SPID)",
		"UPDATE t SET desk = p.hostname FROM t, master..sysprocesses p WHERE p.spid = (SELECT @@SPID)",
	} {
		if v := guarded(sql); v.SessionColumns() != LoginHostName {
			t.Errorf("%s reads %v", sql, v.SessionColumns())
		}
	}
}
