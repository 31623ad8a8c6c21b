package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestSubstitute(t *testing.T) {
	short := strings.NewReplacer(
		" ISNULL(CAST(208 + 0 * @@TRANCOUNT AS int), @@ERROR)", "<error>", " ISNULL(CAST(70000 + 0 * @@TRANCOUNT AS int), @@ROWCOUNT)", "<rows>",
		" ISNULL(CAST(70000 + 0 * @@TRANCOUNT AS bigint), rowcount_big( ))", "<big rows>",
	)
	for text, want := range map[string]string{
		"SELECT @@ERROR": "SELECT <error>",
		"select @@ERROR AS e, @@ROWCOUNT, rowcount_big( ), '@@ERROR' -- @@ERROR":       "select <error> AS e, <rows>, <big rows>, '@@ERROR' -- @@ERROR",
		"IF @@ERROR <> 0 PRINT @@ERROR":                                                "IF <error> <> 0 PRINT @@ERROR",
		"SELECT @@ERROR SELECT @@ERROR":                                                "SELECT <error> SELECT @@ERROR",
		"DECLARE @e int, @t decimal(5, 2);\nBEGIN SET @e = @@ERROR END":                "DECLARE @e int, @t decimal(5, 2);\nBEGIN SET @e = <error> END",
		"DECLARE @e int = @@ERROR, @r int = @@ROWCOUNT again: SET @e = @@ERROR":        "",
		"DECLARE @e int = @@ERROR; again: SET @e = @@ERROR":                            "DECLARE @e int = <error>; again: SET @e = @@ERROR",
		"SELECT CASE WHEN @@ERROR = 0 THEN 1 ELSE @@ERROR END, @@IDENTITY WHERE 1 = 1": "SELECT CASE WHEN <error> = 0 THEN 1 ELSE <error> END, @@IDENTITY WHERE 1 = 1",
		"PRINT CAST(@@ERROR AS varchar(9))":                                            "PRINT CAST(<error> AS varchar(9))",
		"WHILE @@ERROR <> 0 PRINT 1":                                                   "",
		"again: SELECT @@ERROR":                                                        "",
		"DECLARE @e int again: SET @e = @@ERROR":                                       "",
		"IF 1 = 1 SELECT @@ERROR":                                                      "",
		"BEGIN TRY SELECT @@ERROR END TRY BEGIN CATCH END CATCH":                       "",
		"CREATE PROCEDURE p AS SELECT @@ERROR":                                         "",
		"EXEC ('SELECT @@ERROR')":                                                      "",
		"SELECT 1 ORDER BY @@ERROR":                                                    "",
		"DECLARE c CURSOR FOR SELECT @@ERROR":                                          "",
		"DECLARE @t TABLE (e int DEFAULT @@ERROR) SELECT @@ERROR":                      "",
		"SELECT ROWCOUNT_BIG(\n)":                                                      "",
		"SET":                                                                          "",
		"BEGIN":                                                                        "",
	} {
		got := ""
		if f := ReadFirstStatement(toUTF16(text)); f.Substitutable() {
			f = ReadFirstStatement(f.Substitute(NeedsError, 208))
			got = short.Replace(tds.DecodeUTF16(f.Substitute(NeedsRowCount, 70000)))
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	f := ReadFirstStatement(toUTF16("SELECT @@ERROR, @@ROWCOUNT"))
	if got := short.Replace(tds.DecodeUTF16(f.Substitute(NeedsError, 208))); got != "SELECT <error>, @@ROWCOUNT" {
		t.Errorf("only @@ERROR: got %q", got)
	}
}

// In each text, ? is a read in the first statement, and ! is a later one.
func TestFirstStatementEnds(t *testing.T) {
	toSQL := strings.NewReplacer("?", "@@ERROR", "!", "@@ERROR")
	for _, text := range []string{
		"SELECT ?, dbo.f() FROM dbo.t WITH (NOLOCK) WHERE a = ? GROUP BY a ORDER BY a SELECT !",
		"SELECT ? UNION SELECT ? UNION ALL (SELECT ?) EXCEPT SELECT ? SELECT !",
		"SELECT TOP (1) ?, (SELECT ? FROM t) INTO #t FROM (SELECT ? AS e) q WHERE e IN (SELECT ?) PRINT !",
		"IF EXISTS (SELECT * FROM #t WHERE e = ?) SELECT !",
		"INSERT t VALUES (?), (?) SELECT !", "INSERT INTO dbo.t (a) SELECT ? UNION SELECT ? SELECT !",
		"UPDATE t SET a = CASE WHEN ? = 0 THEN 1 ELSE ? END SET @e = !", "DELETE t WHERE e = ? SELECT !",
		"WITH c AS (SELECT ? AS e) INSERT t SELECT e + ? FROM c SELECT !",
		"MERGE t USING u ON 1 = 1 WHEN MATCHED THEN UPDATE SET e = ? WHEN NOT MATCHED THEN INSERT VALUES (?); SELECT !",
		"EXEC @r = db..[log] ?, @b = ? SELECT !", "RAISERROR('%d', 16, 1, ?) SELECT !",
		"lg ?", "dbo.[lg] 1, @b = ? SELECT !", "(SELECT ? FROM #t) SELECT !", "((SELECT ?) UNION (SELECT ?)) UNION SELECT ? PRINT !",
		"EXEC sp_executesql N'SELECT @e, ''!''', N'@e int', ? SELECT !", "sys.sp_executesql N'EXEC lg @e', N'@e int', @e = ?",
		"DECLARE @a int, @b bit INSERT t VALUES (?)",
	} {
		if f := ReadFirstStatement(toUTF16(toSQL.Replace(text))); len(f.reads) != strings.Count(text, "?") {
			t.Errorf("%s: %d reads", text, len(f.reads))
		}
	}
	for _, text := range []string{
		"SELECT ? (SELECT !)", "IF ? = 0 (SELECT !)", "SELECT ? FROM t ((SELECT !))", "INSERT t (a) (SELECT ?) SELECT !", "INSERT t EXEC p ?",
		"SELECT ? FROM t INNER MERGE JOIN u ON a = ?", "SELECT ? FROM t ORDER BY a OFFSET 0 ROWS FETCH NEXT ? ROWS ONLY",
		"EXEC sys.sp_executesql N'SELECT ?, @e', N'@e int', ?", "EXEC @p ?", "EXEC", "EXEC a.", "SELECT (?", "SELECT ?) SELECT !",
		"; lg ?", "DECLARE @a int; lg ?", "RECEIVE TOP (?) * FROM q", "RECEIVE @e = ? FROM q", "lg (?)", "rowcount_big ?", "a.", "(?)", "(",
		"SET ? = 1", "(SELECT ?) (SELECT !)", "(SELECT ?", "DECLARE @t TABLE (e int) INSERT @t VALUES (?)",
		"EXEC sp_executesql @text, N'@e int', ?", "EXEC sp_executesql N'', N'@e int', ? SELECT !", "sp_executesql N'SELECT ?', N'@e int', ?",
		"EXEC sp_executesql N'EXEC (''SELECT ?'')', N'@e int', ?", "EXEC sp_executesql N'sp_executesql N''SELECT ?''', N'@e int', ?",
	} {
		if f := ReadFirstStatement(toUTF16(toSQL.Replace(text))); f.Substitutable() {
			t.Errorf("%s is substitutable", text)
		}
	}
	for _, call := range []string{"EXEC p ", "p "} {
		f := ReadFirstStatement(toUTF16(call + "@@ERROR,@@ERROR"))
		if got := tds.DecodeUTF16(f.Substitute(NeedsError, 208)); got != call+" 208 , 208 " {
			t.Errorf("arguments: got %q", got)
		}
	}
}

func FuzzSubstituteKeepsLines(f *testing.F) {
	f.Add("DECLARE @e int\nSELECT @e = @@ERROR,\nROWCOUNT_BIG() IF @@ERROR > 0 PRINT 1")
	f.Add("sp_executesql N'EXEC a.b @e', N'@e int', @@ERROR")
	f.Add("((SELECT @@ERROR) UNION SELECT 1)")
	f.Fuzz(func(t *testing.T, text string) {
		first := ReadFirstStatement(toUTF16(text))
		if !first.Substitutable() {
			return
		}
		got := first.Substitute(NeedsError, 1)
		if again := ReadFirstStatement(got); len(again.reads) != len(first.reads) && !first.takesArguments || strings.Count(tds.DecodeUTF16(got), "\n") != strings.Count(text, "\n") {
			t.Errorf("%q became %q", text, tds.DecodeUTF16(got))
		}
	})
}

func TestLaterPartOfAStatementReadsTheEarlierValue(t *testing.T) {
	for text, want := range map[string]bool{
		"SELECT 1 UNION ALL SELECT @@ERROR":                                 true,
		"SELECT 1 EXCEPT SELECT 2 INTERSECT SELECT @@ERROR":                 true,
		"SELECT 1 UNION (SELECT @@ERROR)":                                   true,
		"INSERT t SELECT 1 union SELECT @@ERROR":                            true,
		"WITH c AS (SELECT 1 n) SELECT @@ERROR FROM c":                      true,
		"MERGE t USING u ON 1 = 1 WHEN MATCHED THEN UPDATE SET e = @@ERROR": true,
		"SELECT 1 UNION SELECT 2 SELECT @@ERROR":                            false,
		"SELECT 1 SELECT 2 UNION SELECT @@ERROR":                            false,
		"ALTER TABLE t CHECK CONSTRAINT ALL SELECT @@ERROR":                 false,
	} {
		if v := (Judge{}).Batch(toUTF16(text), true, Settings{}); (v.Effects&NeedsError != 0) != want {
			t.Errorf("%s: %b", text, v.Effects)
		}
	}
}

func TestRunsNothing(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "-- ping": true, ";": true, "DECLARE @a int, @b decimal(5, 2); DECLARE @c bit": true,
		"DECLARE @a int = 1": false, "DECLARE @a int PRINT 1": false, "DECLARE c CURSOR FOR SELECT 1": false,
		"RETURN": false, "p": false, "/* open": false, "-- an old line end\rDELETE t": false, "DECLARE @a int '": false,
	} {
		if got := RunsNothing(toUTF16(text)); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}
