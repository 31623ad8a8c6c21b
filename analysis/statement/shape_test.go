package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func shapeOf(text string) string {
	s, _ := Shape(tds.AppendUTF16(nil, text))
	return s
}

func TestShape(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT a FROM t WHERE b = 'x' AND c=-1.5":                 "SELECT a FROM t WHERE b = ? AND c=-?",
		"/* 17 */ SELECT  1\n-- secret\n, N'a'":                    "SELECT ?, ...",
		"SELECT * FROM [t 1] WHERE a IN (1, 2,3 , 'x')":            "SELECT * FROM [t 1] WHERE a IN (?, ...)",
		"SELECT * FROM t WHERE a IN (1,2)":                         "SELECT * FROM t WHERE a IN (?, ...)",
		"INSERT t VALUES (1, 'a'), (2, 'b'), (3, 'c')":             "INSERT t VALUES (?, ...)",
		"INSERT t VALUES (1),(2),(3),(4)":                          "INSERT t VALUES (?)",
		"SELECT 0xaa\\\nc0ffee\\\r\nbeef AS b":                     "SELECT ? AS b",
		"SELECT a, 1, b":                                           "SELECT a, ?, b",
		"EXEC sp_password old, [new], 'x'":                         "EXEC sp_password ?, ...",
		"EXEC @r = dbo.[p] @a = secret, @b = @c OUTPUT; SELECT x":  "EXEC @r = dbo.[p] @a = ?, @b = @c ?; SELECT x",
		"sp_addlogin bob, secret SELECT x":                         "sp_addlogin ?, ... SELECT x",
		"EXEC('SELECT 1') SELECT x FROM y":                         "EXEC(?) SELECT x FROM y",
		"CREATE LOGIN bob WITH PASSWORD = 0x0102 HASHED, SID = $5": "CREATE LOGIN bob WITH PASSWORD = ? HASHED, SID = ?",
		"SELECT 'it''s not clo":                                    "SELECT ?",
		"":                                                         "",
	} {
		if got := shapeOf(text); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
	long := strings.Repeat("SELECT column_name FROM a_table ", 30)
	one, id := Shape(tds.AppendUTF16(nil, long+"WHERE a = 1"))
	two, other := Shape(tds.AppendUTF16(nil, long+"WHERE b = 1"))
	if len(one) != shapeLength || one != two || id == other {
		t.Errorf("what begins alike: %d characters, ids %x and %x", len(one), id, other)
	}
}

// No quoted text appears in a shape, however the input is written or truncated.
func FuzzShape(f *testing.F) {
	for _, s := range []string{"SELECT %", "EXEC p @a = %, %", "INSERT t VALUES (%, %), (%, %)", "/* % */ x %", "SELECT 'a' % [b", "\"%"} {
		f.Add(s, 100)
	}
	f.Fuzz(func(t *testing.T, text string, most int) {
		const secret = "hUnTeR2"
		if strings.ContainsAny(text, "'\"[]/-") || strings.Contains(strings.ToLower(text), "hunter") {
			return // quotes inside the fuzzed input would change which text is quoted
		}
		b := tds.AppendUTF16(nil, strings.ReplaceAll(text, "%", " '"+secret+"' "))
		if most >= 0 {
			b = b[:min(len(b), most)]
		}
		if got, _ := Shape(b); strings.Contains(got, "hUnT") {
			t.Errorf("%q is %q", text, got)
		}
	})
}
