package status

import (
	"strconv"
	"strings"
	"unicode"
)

// Clients choose their names, and operators read them in terminals and spreadsheets, so the names
// must be escaped.

func unprintable(r rune) bool {
	return unicode.IsControl(r) || r >= 0x61c && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Printable replaces the characters that a terminal would act on by escapes such as \n and \x1b.
func Printable(s string) string {
	if !strings.ContainsFunc(s, unprintable) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if unprintable(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// csvCell returns a value as text that a spreadsheet does not interpret as a formula.
func csvCell(v any) string {
	s, isText := v.(string)
	if !isText {
		return Text(v)
	}
	parts := strings.Split(Printable(s), ";") // the CSV separator in many locales
	for i, p := range parts {
		if strings.IndexAny(strings.TrimLeft(p, ` "`), "=+-@") == 0 {
			parts[i] = "'" + p
		}
	}
	return strings.Join(parts, ";")
}
