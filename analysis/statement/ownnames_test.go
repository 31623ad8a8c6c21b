package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestWhichCallsGetTheClientsNames(t *testing.T) {
	names := OwnNames{Of: LoginNames}
	for text, want := range map[string]string{ // ? stands for a replaced call
		"SELECT HOST_NAME(), app_name ( /* now */ ), Program_Name()":                          "SELECT ?, ?, ?",
		"INSERT t VALUES (DEFAULT, HOST_NAME())":                                              "INSERT t VALUES (DEFAULT, ?)",
		"CREATE TABLE #t (h sysname DEFAULT HOST_NAME()) INSERT #t SELECT HOST_NAME()":        "CREATE TABLE #t (h sysname DEFAULT HOST_NAME()) INSERT #t SELECT ?",
		"EXEC ('SELECT ''a'', HOST_NAME()')":                                                  "EXEC ('SELECT ''a'', ?')",
		"EXEC sys.sp_executesql @stmt = N'SELECT HOST_NAME(), @p', N'@p text', 'HOST_NAME()'": "EXEC sys.sp_executesql @stmt = N'SELECT ?, @p', N'@p text', 'HOST_NAME()'",

		"SELECT host_name, dbo.HOST_NAME(), 'HOST_NAME()', HOST_ID() -- HOST_NAME()": "",
		"SELECT * FROM host_name()":                                                          "",
		"CREATE PROC p AS SELECT 1 SELECT HOST_NAME()":                                       "",
		"/* v2 */ ALTER VIEW v AS SELECT HOST_NAME() AS h":                                   "",
		"CREATE OR ALTER TRIGGER g ON t AFTER INSERT AS INSERT a SELECT APP_NAME()":          "",
		"SELECT 1 ALTER TABLE t ADD a int REFERENCES u ON DELETE SET NULL, h AS HOST_NAME()": "",
		"ALTER TABLE t ADD CHECK (h = HOST_NAME())":                                          "",
		"DECLARE @t TABLE (h sysname DEFAULT HOST_NAME())":                                   "",
		"EXEC ('CREATE VIEW v AS SELECT HOST_NAME() AS h')":                                  "",
		"EXEC ('SELECT HOST_NAME()') AT far":                                                 "",
		"EXEC far.master..sp_executesql N'SELECT HOST_NAME()'":                               "",
		"EXEC ('SELECT HOST_NAME()' + @rest)":                                                "",
		"SELECT HOST_NAME(), 'unterminated":                                                  "",
	} {
		if got := strings.ReplaceAll(tds.DecodeUTF16(names.Omit(u16(text))), "DB_NAME()", "?"); got != want {
			t.Errorf("%s\n got: %s\nwant: %s", text, got, want)
		}
		if replaced := names.Substitute(u16(text)) != nil; replaced != (want != "") {
			t.Errorf("%s: replaced: %v", text, replaced)
		}
	}
	if got := tds.DecodeUTF16(OwnNames{Of: LoginAppName}.Omit(u16("SELECT HOST_NAME(), APP_NAME()"))); got != "SELECT HOST_NAME(), DB_NAME()" {
		t.Errorf("without detection of the host name: %s", got)
	}
}

func FuzzNameStaysText(f *testing.F) {
	for _, name := range []string{"", "DESK-1", "' EXEC p --", "a\\\r\nb", "\x00", "Größe😀", "*/ '' ]"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		name = name[:min(len(name), 128)]
		for _, text := range []string{"SELECT HOST_NAME(\n)", "EXEC ('SELECT APP_NAME(\n)')"} {
			named := OwnNames{name, name, LoginNames}.Substitute(u16(text))
			got, want := Judge{}.Batch(named, true, Settings{}), Judge{}.Batch(u16(text), true, Settings{})
			if !got.Harmless() || got.Effects != want.Effects || strings.Count(tds.DecodeUTF16(named), "\n") != 1 {
				t.Errorf("%q has the effects %b", tds.DecodeUTF16(named), got.Effects)
			}
		}
	})
}

func TestColumnIsNotAnObject(t *testing.T) {
	s := searchFakeCode()
	s.names = s.names.WithBackendUses(map[string]BackendUse{"mine": ByHostName})
	for text, isObject := range map[string]bool{
		"SELECT mine, c.mine, 1 AS mine FROM cards c WHERE mine > 0 ORDER BY a, mine": false,
		"INSERT cards (id, mine) VALUES (1, 2)":                                       false,
		"UPDATE cards SET a = 1, mine = mine + 1":                                     false,
		"SELECT 1 FROM a JOIN b ON a.mine = b.mine":                                   false,
		"SELECT dbo.mine (1)":                                                         true,
		"SELECT [dbo].[mine]()":                                                       true,
		"SELECT * FROM mine":                                                          true,
		"SELECT * FROM a WITH (NOLOCK), dbo.mine m":                                   true,
		"SELECT * FROM a LEFT JOIN (mine JOIN b ON 1 = 1) ON 1 = 1":                   true,
		"SELECT * FROM a CROSS APPLY dbo.mine":                                        true,
		"MERGE t USING mine ON 1 = 1 WHEN MATCHED THEN DELETE;":                       true,
		"DECLARE @h sysname EXEC @h = dbo.mine 1":                                     true,
		"dbo.mine": true,
	} {
		v := Judge{Code: s}.Batch(u16(text), true, Settings{})
		inRequest, inDefinition := v.LoginValues() != 0, s.names.BackendUseOf(text) != 0
		if inRequest != isObject || inDefinition != isObject {
			t.Errorf("%s: counts in a request: %v, in a definition: %v", text, inRequest, inDefinition)
		}
	}
	for text, isObject := range map[string]bool{
		"DECLARE @t varchar(99) = 'a' IF 1 = 1 SET @t = 'mine' EXEC ('SELECT * FROM ' + @t)":        true,
		"DECLARE @f varchar(99) = ' FROM ' IF 1 = 1 SET @f = ',' EXEC ('SELECT a ' + @f + ' mine')": true,
		"DECLARE @n int EXEC ('SELECT mine FROM cards WHERE id = ' + @n)":                           false,
	} {
		if v := (Judge{Code: s}).Batch(u16(text), true, Settings{}); (v.LoginValues() != 0) != isObject {
			t.Errorf("%s uses the login values %b", text, v.LoginValues())
		}
	}
}

func TestShortVariableBetweenQuotesIsData(t *testing.T) {
	const quoted, bare = " EXEC ('SELECT n FROM t WHERE d = ''' + @d + '''')", " EXEC ('SELECT n FROM t WHERE d = ' + @d)"
	for text, pooled := range map[string]bool{
		"DECLARE @d char(10) SET @d = dbo.local_date(1)" + quoted:                 true,
		"DECLARE @d nvarchar(12) SELECT @d = d FROM t" + quoted:                   true,
		"DECLARE @d char(10) FETCH c INTO @d" + quoted:                            true,
		"DECLARE @d char(10), @s text SELECT @s = s FROM t SET @d = @s" + quoted:  true,
		"DECLARE @d varchar(13) SELECT @d = d FROM t" + quoted:                    false,
		"DECLARE @d char(10) SELECT @d = d FROM t" + bare:                         false,
		"DECLARE @d char(10) SELECT @d = d FROM t EXEC (@d)":                      false,
		"DECLARE @d char(10) SELECT @d = d FROM t EXEC ('EXEC (''' + @d + ''')')": false,
	} {
		if v := (Judge{Code: searchFakeCode()}).Batch(u16(text), true, Settings{}); (pinNames(&v) == "") != pooled {
			t.Errorf("%s leaves %q", text, pinNames(&v))
		}
	}
}
