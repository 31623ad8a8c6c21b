package workload

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
)

// Texts that differ only in their literals are normalized once.
func TestRoughKnowsValues(t *testing.T) {
	for _, text := range []string{
		"SELECT a1 FROM [t 2] WHERE a = % AND b IN (%, %)", "INSERT t VALUES (%, N'%')", "SELECT % -- it's %\n FROM t", "/* trace % */ EXEC p %, @a3 = %",
		"SELECT % -- it's %\r FROM tab", "SELECT % -- it's %\r\n FROM tab", "/* one\r% */ SELECT a",
	} {
		one, ok := roughHash(utf16(strings.ReplaceAll(text, "%", "17")))
		two, also := roughHash(utf16(strings.ReplaceAll(text, "%", "2")))
		if !ok || !also || one != two {
			t.Errorf("%s: not the same with other values", text)
		}
		if three, _ := roughHash(utf16(strings.ReplaceAll(text, "a", "x"))); three == one {
			t.Errorf("%s: the same with other names", text)
		}
	}
	a, _ := roughHash(utf16("SELECT 'x'"))
	if b, _ := roughHash(utf16("SELECT 'a longer one'")); a != b {
		t.Error("strings are told apart")
	}
}

// Any two texts with the same roughHash have the same shape.
func FuzzRough(f *testing.F) {
	for _, s := range []string{"SELECT a% FROM [t%] WHERE a=%", "a%b'%'c%", "--%\n%", "/*%*/%/*", "[%]]%]%", "\"%\"% '", "1.%e% 0x%F $% @% N%", "%\r%\n--\r%"} {
		f.Add(s, "1", "22")
		f.Add(s, "'x'", "'%'")
		f.Add(s, "", "'")
	}
	f.Fuzz(func(t *testing.T, text, a, b string) {
		one, two := utf16(strings.ReplaceAll(text, "%", a)), utf16(strings.ReplaceAll(text, "%", b))
		h, ok := roughHash(one)
		if i, also := roughHash(two); !ok || !also || h != i || len(one) > statement.ShapeReads || len(two) > statement.ShapeReads {
			return
		}
		s, id := statement.Shape(one)
		if r, other := statement.Shape(two); id != other {
			t.Errorf("%q and %q are %q and %q", text, []string{a, b}, s, r)
		}
	})
}
