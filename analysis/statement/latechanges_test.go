package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestLateChanges(t *testing.T) {
	check := func(text, want string) {
		t.Helper()
		databases, logins := LateChanges(tds.PacketSQLBatch, tds.AppendUTF16(nil, text), true, tds.V71)
		if got := strings.Join(append(databases, logins...), " "); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	preambles := []string{
		"", "USE master; SET NOCOUNT ON ", "IF EXISTS (SELECT 1 FROM master.sys.server_principals) ", "DROP USER u ALTER LOGIN u DISABLE ",
		"ALTER DATABASE b SET READ_ONLY WITH NO_WAIT ", "PRINT 'WAITFOR' /* EXEC p */ ",
	}
	delays := []string{
		"WAITFOR DELAY '1:00' ", "EXEC p ", "p; ", "EXEC ('p') ", "EXEC (@unknown) ", "UPDATE t SET a = 1 ", "SELECT * INTO u FROM t ", "SELECT dbo.f() ",
		"SET NOCOUNT ON BACKUP DATABASE b TO DISK = 'f' ", "CREATE INDEX i ON t (a) ", "ALTER DATABASE b SET READ_ONLY ", "WHILE 1 = 1 ",
	}
	for change, want := range map[string]string{
		"DROP LOGIN a":                                "a",
		"ALTER LOGIN a DISABLE":                       "a",
		"ALTER LOGIN a WITH DEFAULT_DATABASE = b":     "a",
		"ALTER DATABASE a SET READ_ONLY WITH NO_WAIT": "a",
		"ALTER DATABASE a MODIFY NAME = b":            "a",
		"ALTER DATABASE a COLLATE Latin1_General_BIN": "a",
		"DROP DATABASE a":                             "a",
		"RESTORE DATABASE a FROM DISK = 'f'":          "a",
		"EXEC sp_droplogin 'a'":                       "a",
		"EXEC sp_detach_db 'a'":                       "a",
		"EXEC ('DROP LOGIN a')":                       "a",
		"EXEC sp_executesql N'DROP LOGIN a'":          "a",
		"ALTER DATABASE a SET RECOVERY FULL":          "",
		"ALTER DATABASE a ADD FILE (NAME = f)":        "",
		"ALTER LOGIN a WITH PASSWORD = 'p'":           "",
	} {
		for _, preamble := range preambles {
			check(preamble+change+" WAITFOR DELAY '1:00' EXEC ('p')", "")
		}
		for _, delay := range delays {
			check(delay+change, want)
		}
		check("SET NOCOUNT ON again: "+change+" GOTO again", want)
	}
	check("DROP DATABASE a; EXEC p; DROP LOGIN b", "b")
}
