package statement

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestCreatedDatabases(t *testing.T) {
	for text, want := range map[string]string{
		"create database [a b] collate Latin1_General_CI_AS":    "a b",
		"IF DB_ID('x') IS NULL EXEC('CREATE DATABASE x')":       "x",
		"DROP DATABASE y CREATE DATABASE x ON (NAME = a), (b)":  "x",
		"PRINT 'CREATE DATABASE x' -- CREATE DATABASE y":        "",
		"CREATE DATABASE SCOPED CREDENTIAL c WITH IDENTITY='i'": "",
		"GRANT CREATE DATABASE TO app":                          "",
		"DENY ALTER, CREATE DATABASE DDL EVENT NOTIFICATION":    "",
		"CREATE DATABASE": "",
	} {
		_, created, _ := Affected(tds.PacketSQLBatch, tds.AppendUTF16(nil, text), true, tds.V71)
		if got := strings.Join(created, ","); got != want {
			t.Errorf("%s: %q", text, got)
		}
	}
}

func TestExclusive(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"DROP DATABASE app1", "app1"},
		{"drop  database\r\n if exists [my ]]db], two;", "my ]db two"},
		{"ALTER DATABASE [x] SET SINGLE_USER WITH ROLLBACK IMMEDIATE;\nDROP DATABASE [x];", "x"},
		{"ALTER DATABASE x MODIFY NAME = y", "x"},
		{`ALTER DATABASE "a b" SET OFFLINE`, "a b"},
		{"ALTER DATABASE CURRENT SET READ_COMMITTED_SNAPSHOT ON", "CURRENT"},
		{"RESTORE DATABASE x FROM DISK = 'x.bak' WITH REPLACE", "x"},
		{"restore log x from disk = 'x.trn'", "x"},
		{"EXEC sp_renamedb N'x', N'y'", "x"},
		{"EXEC master.dbo.sp_detach_db @dbname = N'x', @skipchecks = 'false'", "x"},
		{"EXEC [sp_detach_db] x", "x"},
		{"sp_dboption 'x', 'single user', 'true'", "x"},
		{"IF DB_ID('x') IS NOT NULL EXEC('DROP DATABASE x')", "x"},
		{"-- DROP DATABASE y\rDROP DATABASE x", "x"},
		{"EXEC ('-- DROP DATABASE y' + CHAR(13) + 'DROP DATABASE x' + NCHAR(10))", "x"},
		{"DECLARE @n char(2) = CHAR(13) + CHAR(10) EXEC ('-- a' + @n + '-- b' + @n + 'DROP DATABASE x')", "x"},
		{"DECLARE @n char = CHAR(13), @q varchar(99) SET @q = '-- a' + @n + 'DROP DATABASE x' EXEC (@q)", "x"},
		{"EXEC ('-- a' + CHAR(9) + 'DROP DATABASE x')", ""},
		{"DROP/**/ /* the old */ DATABASE x", "x"},
		{"EXEC sp_rename N'x', N'y', N'DATABASE'", "x"},
		{"sp_rename @objname = 'x', @newname = 'y', @objtype = 'database'", "x"},
		{"EXEC sp_rename 't.a', 'b', 'COLUMN'", ""},
		{"SELECT 'DATABASE'", ""},
		{"*/ DATABASE x", ""},
		{"SELECT 1", ""},
		{"DROP -- the old\n DATABASE x", "x"},
		{"EXEC sp_executesql N'EXEC(''ALTER DATABASE [x] SET OFFLINE'')'", "x"},
		{"DECLARE @s varchar(99) = 'DROP ' + 'DATABASE x' PRINT @s EXEC (@s)", "x"},
		{"SET @a = 'DROP DATABASE x' SET @b = @a SET @a = '' EXEC (@b)", "x"},
		{"SELECT @n = 1, @s = CONCAT('DROP ', 'DATABASE x') EXEC (@s)", "x"},
		{"SET @s = ' x' SET @s = 'DROP DATABASE' + @s EXEC (@s)", "x"},
		{"SET @n = 'x' EXEC ('DROP DATABASE ' + @n) SET @n = 'y' EXEC ('DROP DATABASE ' + @n)", "x y"},
		{"SET @n = '' FETCH c INTO @n SET @s = 'DROP DATABASE x' + @n EXEC (@s)", ""},
		{"SET @n = '' EXEC p @n OUTPUT EXEC ('DROP DATABASE x' + @n)", ""},
		{"SET @s = REPLACE('DROP DATABASE x', 'x', @n) EXEC (@s)", ""},
		{"SET @s = ' ' " + strings.Repeat("SET @s = @s + @s ", 60) + "EXEC (@s) SET @s = 'DROP DATABASE x' EXEC (@s)", "x"},
		{"{call sp_detach_db(N'x')}", "x"},
		{"EXEC sp_detach_db @skipchecks = 'true', @dbname = 'x'", "x"},
		{"EXEC('DROP DATABASE x' + @n) EXEC('DROP DATABASE [' + QUOTENAME(@n) + ']')", ""},
		{"INSERT t VALUES ('please drop database x') -- drop database y", ""},
		{"/* RESTORE LOG x */ SELECT 1 AS [alter database x set]", ""},
		{"EXEC('PRINT ''DROP DATABASE x''') EXEC note 'sp_detach_db x'", ""},
		{"EXEC sp_executesql N'SELECT @v', N'@v nvarchar(99)', N'DROP DATABASE x'", ""},
		{"CREATE PROCEDURE p AS DROP DATABASE x", ""},
		{"SELECT drop_database FROM database_names", ""},
		{"CREATE DATABASE x", ""},
		{"BACKUP DATABASE x TO DISK = 'x.bak'", ""},
		{"RESTORE HEADERONLY FROM DISK = 'x.bak'", ""},
		{"ALTER DATABASE SCOPED CONFIGURATION SET MAXDOP = 1", ""},
		{"DROP DATABASE @name", ""},
		{"DROP DATABASE ", ""},
		{"DROP DATABASE [x", ""},
		{"sp_detach_db", ""},
	} {
		payload := tds.AppendUTF16(nil, tt.text)
		if got := strings.Join(exclusiveIn(tds.PacketSQLBatch, payload, true, tds.V71), " "); got != tt.want {
			t.Errorf("%s: %q", tt.text, got)
		}
		if got := strings.Join(exclusiveIn(tds.PacketRPC, executeSQL(tt.text, ""), true, tds.V71), " "); got != tt.want {
			t.Errorf("%s, in a call: %q", tt.text, got)
		}
	}
}

func FuzzExclusive(f *testing.F) {
	f.Add(tds.AppendUTF16(nil, "ALTER DATABASE [x] SET OFFLINE RESTORE LOG y EXEC sp_detach_db 'z'"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, name := range exclusiveIn(tds.PacketSQLBatch, b, true, tds.V71) {
			if len(name) > 3*len(b) {
				t.Errorf("%q out of %d bytes", name, len(b))
			}
		}
	})
}

func BenchmarkExclusive(b *testing.B) {
	payload := tds.AppendUTF16(nil, "SELECT o.id, o.total, c.name FROM orders o JOIN customers c ON c.id = o.customer WHERE o.state = 3 AND c.region = 'north'")
	b.SetBytes(int64(len(payload)))
	for b.Loop() {
		if exclusiveIn(tds.PacketSQLBatch, payload, true, tds.V71) != nil {
			b.Fatal("none is wanted")
		}
	}
}

// Wherever its first packet ends, a request yields either the correct database or none.
func TestExclusiveDatabasesOfRequests(t *testing.T) {
	proc := func(id tds.ProcID) []byte { return tds.RPCHeader{ProcID: id}.Append(nil) }
	const drop = "DROP DATABASE app12; PRINT 'done'"
	for _, c := range []struct {
		name string
		typ  tds.PacketType
		body []byte
		want string
	}{
		{"batch", tds.PacketSQLBatch, u16(drop), "app12"},
		{"dynamic SQL", tds.PacketSQLBatch, u16("EXEC('DROP DATABASE app12; SELECT 1, 2, 3')"), "app12"},
		{"literal", tds.PacketSQLBatch, u16("SELECT 'DROP DATABASE app12; SELECT 1'"), ""},
		{"sp_executesql", tds.PacketRPC, nvarchar(proc(tds.ProcExecuteSQL), "", drop), "app12"},
		{"in chunks", tds.PacketRPC, nvarcharMax(byName("sys.sp_executesql"), "@statement", drop, 41), "app12"},
		{"sp_prepexec", tds.PacketRPC, nvarchar(nvarchar(intParam(proc(tds.ProcPrepExec), "", 0), "", ""), "", drop), "app12"},
		{"second call", tds.PacketRPC, slices.Concat(executeSQL("SELECT 1", ""), []byte{tds.RPCBatchFlag}, executeSQL(drop, "")), "app12"},
		{"sp_renamedb", tds.PacketRPC, nvarchar(nvarchar(byName("master..sp_renamedb"), "", "app12"), "", "other name"), "app12"},
		{"parameter", tds.PacketRPC, nvarchar(executeSQL("SELECT @v", "@v nvarchar(99)"), "@v", drop), ""},
		{"parameter of a procedure", tds.PacketRPC, nvarchar(byName("dbo.note"), "@stmt", drop), ""},
		{"parameter of sp_execute", tds.PacketRPC, nvarchar(intParam(proc(tds.ProcExecute), "", 1), "", drop), ""},
		{"rows", tds.PacketBulkLoad, u16(drop), ""},
	} {
		payload := append(tds.AppendAllHeaders(nil, 0, tds.V74), c.body...)
		for n := range len(payload) + 1 {
			got := strings.Join(exclusiveIn(c.typ, payload[:n], n == len(payload), tds.V74), " ")
			if got != c.want && (got != "" || n > len(payload)-20) {
				t.Errorf("%s, %d of %d bytes: %q", c.name, n, len(payload), got)
			}
		}
	}
}

func FuzzExecutedText(f *testing.F) {
	f.Add(u16("DECLARE @s text = 'EXEC sp_execute 7 ' SET @s += 'DROP DATABASE x' EXEC (@s + f(1)) EXEC sp_executesql @s"))
	f.Add(nvarcharMax(byName("sp_executesql"), "", "DROP DATABASE x", 9))
	f.Fuzz(func(t *testing.T, b []byte) {
		for c := range ExecutedCalls(b) {
			if c.From < 0 || c.To < c.From || c.To > len(b) {
				t.Errorf("a number at %d to %d of %d bytes", c.From, c.To, len(b))
			}
		}
		for _, typ := range []tds.PacketType{tds.PacketSQLBatch, tds.PacketRPC} {
			if names := exclusiveIn(typ, b, false, tds.V71); slices.Contains(names, "") {
				t.Errorf("%q", names)
			}
		}
	})
}

func TestAffectedLogins(t *testing.T) {
	for text, want := range map[string]string{
		"alter login [a b] with default_database = x":             "a b",
		"ALTER LOGIN a WITH NAME = c DROP/**/LOGIN b":             "a,b",
		"ALTER LOGIN a WITH PASSWORD = 'p' ALTER LOGIN b DISABLE": "b",
		"EXEC('DROP LOGIN a')":                                    "a",
		"EXEC sp_defaultdb 'a', 'x'":                              "a",
		"EXEC sp_defaultlanguage 'a', 'x'":                        "a",
		"EXEC sp_droplogin @loginame = 'a'":                       "a",
		"ALTER LOGIN a ENABLE":                                    "",
		"GRANT ALTER ANY LOGIN TO a":                              "",
		"PRINT 'DROP LOGIN a' -- DROP LOGIN b":                    "",
		"CREATE PROCEDURE p AS DROP LOGIN a":                      "",
		"DROP LOGIN":                                              "",
	} {
		_, _, logins := Affected(tds.PacketSQLBatch, tds.AppendUTF16(nil, text), true, tds.V71)
		if got := strings.Join(logins, ","); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func exclusiveIn(typ tds.PacketType, payload []byte, whole bool, v tds.Version) []string {
	exclusive, _, _ := Affected(typ, payload, whole, v)
	return exclusive
}
