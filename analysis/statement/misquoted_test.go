package statement

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnescapedApostropheShowsNoValue(t *testing.T) {
	names := []string{"D'Avila", "O' Neil", "O' Neil   ", "Jones'", "D'Ávila", "Мар'яна", "L'OR", "5'11", "Jones', Ltd", "Ma'(x)", "rock 'n' roll"}
	values := []string{"secret", "  secret  ", "(secret)", "%secret%", "+secret+", "<a>secret</a>", "@secret", "[secret]", "secret -- x", "€secret€", "and secret or"}
	for form, want := range map[string]string{
		"INSERT t VALUES ('%s', '%s', '%s')":                    "INSERT t VALUES (?",
		"INSERT t SELECT N'%s',N'%s',N'%s'":                     "INSERT t SELECT ?",
		"UPDATE t SET a='%s', b='%s' WHERE c LIKE '%s'":         "UPDATE t SET a=?",
		"EXEC p '%s', @b = '%s', @c = '%s'":                     "EXEC p ?",
		"{call p(1, '%s', '%s', '%s')}":                         "{call p(?, ",
		"EXEC ('DELETE t WHERE a IN (''%s'', ''%s'', ''%s'')')": "EXEC (?",
	} {
		for _, first := range append(names, "'t Hooft") { // after Jones', this name can make the text valid
			for _, second := range append(names, "Smith") {
				for _, value := range values {
					text := fmt.Sprintf(form, first, value, second)
					for _, got := range []string{shapeOf(text), Digest(u16(text))} {
						if rest, ok := strings.CutPrefix(got, want); !ok || strings.Trim(rest, "?., )}") != "" {
							t.Fatalf("%s is shown as %s", text, got)
						}
					}
				}
			}
		}
	}
}

func TestMisquotedTextShowsNoValueWhereverItIsCut(t *testing.T) {
	for _, text := range []string{
		"INSERT t VALUES ('D'zz', 'zz', 'O'zz')",
		"INSERT t VALUES ('O' zz ', ' zz ', 'O' zz ')",
		"INSERT t VALUES ('the 'open zz on' day')",
		"INSERT t VALUES ('zz'', 'zz', 'zz'')",
		`INSERT t VALUES ("5"zz", "zz", "3"zz")`,
	} {
		for end := range len(text) + 1 {
			if got := shapeOf(text[:end]); strings.Contains(got, "z") {
				t.Errorf("%s is shown as %s", text[:end], got)
			}
		}
	}
}

func TestUsualStringsKeepTheWholeShape(t *testing.T) {
	for text := range strings.Lines(`SELECT 'a' kind, 'b' AS [c], d AS 'e', 'f' + g + N'h', 'i' = 1 FROM t
		SELECT a FROM t WHERE b='D''Avila'AND c LIKE'x%' ESCAPE '!' OR d BETWEEN 'a' AND 'b' ORDER BY a
		SELECT CASE a WHEN 'x' THEN 'y' ELSE '' END FROM t JOIN u ON b <> 'x' LEFT JOIN v ON 'x' < c
		UPDATE "s"."t" SET "a"='x', b = {d '2001-02-03'} WHERE c IN ('x', 'y') -- it's done
		PRINT 'a' WAITFOR DELAY '0:0:1' EXEC dbo.p 'x', @b = 'y'; RAISERROR ('x', 10, 1)`) {
		if got := shapeOf(text + " COMMIT"); !strings.HasSuffix(got, "COMMIT") {
			t.Errorf("%s is shown as %s", text, got)
		}
	}
}
