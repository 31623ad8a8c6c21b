package console

import (
	"strings"
	"testing"
)

func TestPastedPunctuationIsRefused(t *testing.T) {
	for _, tc := range [][2]string{
		{"PAUSE DATABASE “acme”, “globex”", "typographic quotation mark (U+201C)"},
		{"RELOAD; RESUME USER „acme“", "typographic"},
		{"FLEET KILL WHERE user = N‘acme’", "typographic"},
		{"PAUSE USER acme,\u00a0globex", "special space"},
		{"PAUSE USER acme\u200b", "invisible"},
		{"PAUSE USER acme，globex", "separator"},
		{"PAUSE USER caf\xe9", "encoding"},
		{"PAUSE USER café, o’brien, 東京, a\u200cb", ""},
		{"PAUSE USER [“acme”], 'a\u00a0b' -- “comment”", ""},
	} {
		bad := checkIntent(parseBatch(tc[0]))
		if (bad != nil) != (tc[1] != "") || bad != nil && !strings.Contains(bad.Error(), tc[1]) {
			t.Errorf("%q: got %v, want %q", tc[0], bad, tc[1])
		}
	}
}
