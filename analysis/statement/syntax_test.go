package statement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"sluice.internal/sluice.git/tds"
)

// In each text, ^ precedes a token that starts a statement, and ~ one that may.
func TestStatementStarts(t *testing.T) {
	for _, want := range []string{
		"^SELECT 1 ^SELECT 2 ^; ^PRINT 3",
		"^SELECT 1 UNION ALL SELECT 2 EXCEPT SELECT 3 ^SET ROWCOUNT 1",
		"( ~SELECT 1 ) UNION SELECT 2",
		"^SELECT a FROM t WHERE a IN ( SELECT 1 ) ( ( ~SELECT 2 ) )",
		"^SELECT CASE WHEN a = 1 THEN load ELSE CASE b WHEN 1 THEN 2 END END ^END",
		"^SELECT t . load , a ~THROW ^; ^THROW",
		"^SELECT a FROM t ORDER BY a OFFSET 1 ROWS FETCH NEXT 1 ROWS ONLY ^FETCH c",
		"^SELECT 1 rows ^FETCH c",
		"^SELECT a FROM t ORDER BY rows ^FETCH c",
		"^SELECT a FROM t INNER ~MERGE JOIN u ON 1 = 1 ^MERGE t",
		"^INSERT t SELECT 1 UNION SELECT 2 ^SELECT 3",
		"^INSERT INTO load VALUES ( 1 ) ^SELECT 1 ^INSERT t DEFAULT VALUES ^EXEC p",
		"^INSERT t ~EXEC p ^INSERT BULK t",
		"^UPDATE t SET a = 1 ^SET NOCOUNT ON ^DELETE t",
		"^UPDATE STATISTICS t ^SET ROWCOUNT 1",
		"^IF ~UPDATE ( a ) ^SET ROWCOUNT 1 ^ELSE ^UPDATE t SET a = 1",
		"^MERGE t USING u ON 1 = 1 WHEN MATCHED THEN UPDATE SET a = 1 WHEN NOT MATCHED THEN INSERT VALUES ( 1 ) ^;",
		"^WITH c AS ( SELECT 1 a ) UPDATE c SET a = 1 ^SELECT 1",
		"^IF 1 = 1 WITH c AS ( SELECT 1 a ) ~DELETE c",
		"p WITH RECOMPILE ^SELECT 1",
		"^DECLARE c CURSOR FOR ~SELECT a FROM t FOR UPDATE ^SET ROWCOUNT 1",
		"^DROP TABLE IF EXISTS t ^IF 1 = 1 again ~: ^PRINT 1",
		"^GRANT SELECT , INSERT , EXECUTE , CREATE TABLE ON t TO u WITH GRANT OPTION ^SELECT 1",
		"^CREATE OR ALTER VIEW v AS ~SELECT 1",
		"^ALTER TABLE t ~DROP COLUMN c",
		"^ALTER TABLE t ADD FOREIGN KEY ( a ) REFERENCES u ON DELETE SET NULL ON UPDATE CASCADE ~SET ROWCOUNT 1",
		"^ALTER DATABASE d SET SINGLE_USER WITH ROLLBACK IMMEDIATE ~SET ROWCOUNT 1",
		"^ALTER DATABASE SCOPED CONFIGURATION FOR SECONDARY SET MAXDOP = 1",
	} {
		words := strings.Fields(strings.NewReplacer("^", "", "~", "").Replace(want))
		s := newSyntax(u16(strings.Join(words, " ")))
		for i := 0; s.next(); i++ {
			words[i] = [...]string{startsMaybe: "~", startsYes: "^"}[s.tok.starts] + words[i]
		}
		if got := strings.Join(words, " "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestNamesOfTables(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT a.b FROM s.t x, ..u JOIN [v]]w] ON a = 1, y WHERE a IN (b, c)":    "source s.t, source u, source v]w, source y",
		"INSERT TOP (1) PERCENT INTO d..t (a, b) SELECT 1 FROM (u CROSS APPLY f)": "target d..t, source u, applied f",
		"MERGE t USING (SELECT a, b FROM u) x ON 1 = 1; PRINT c, d":               "target t, source u",
		"SELECT 1 FROM {oj t LEFT JOIN a.b.c.d ON 1 = 1} ORDER BY x, y":           "source oj, source t, source a.b.c.d",
		"DELETE FROM t": "source t",
	} {
		var got []string
		for s, more := newSyntax(u16(text)), true; more; {
			if more = s.next(); !s.nameEnded || s.name.position == elsewhere {
				continue
			}
			var parts []string
			for i := range s.name.parts {
				parts = append(parts, tds.DecodeUTF16(s.name.part(i)))
			}
			position := [...]string{asApplied: "applied", asSource: "source", asTarget: "target"}[s.name.position]
			got = append(got, position+" "+strings.Join(parts, "."))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %s", text, got, want)
		}
	}
}

func TestDepthAndClause(t *testing.T) {
	var got string
	for s := newSyntax(u16("SELECT a FROM (SELECT b WHERE c) d WHERE e ORDER BY f PRINT g")); s.next(); {
		if len(s.tok.text) == 2 {
			got += fmt.Sprintln(s.tok.value(), s.depth, s.clause, s.inCondition)
		}
	}
	want := fmt.Sprintf("a 0 %d false\nb 1 %[1]d false\nc 1 %d true\nd 0 %d false\ne 0 %[2]d true\nf 0 %[4]d true\ng 0 %d false\n",
		selectList, filterClause, fromClause, orderClause, noClause)
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// The limits on kept tokens are in bytes, so a larger token would pin clients earlier.
func TestTokenSize(t *testing.T) {
	if size := unsafe.Sizeof(token{}); size > 32 {
		t.Errorf("a token has %d bytes", size)
	}
}

func TestPlaceholderRightAfterInto(t *testing.T) {
	text := u16("DECLARE @x sysname = DB_NAME() EXEC ('SELECT 1 a INTO' + @x)")
	v := Judge{Code: Unread{}}.Batch(text, true, Settings{})
	if !slices.Contains(v.Reasons(), GlobalTemp) {
		t.Errorf("pins %v, but the new table may have any name", v.Reasons())
	}
}
