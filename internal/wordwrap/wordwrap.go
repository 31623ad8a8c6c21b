// Package wordwrap breaks messages into lines.
package wordwrap

import (
	"strings"
	"unicode/utf8"
)

// Fill joins words to lines of at most width characters, or of any length if width is 0. It never splits a word. first
// precedes the first line, and rest the others. Every line ends with a line break.
func Fill(first, rest string, words []string, width int) string {
	var lines strings.Builder
	line := first
	for i, word := range words {
		switch {
		case i == 0:
			line += word
		case width > 0 && utf8.RuneCountInString(line+word) >= width:
			lines.WriteString(line + "\n")
			line = rest + word
		default:
			line += " " + word
		}
	}
	return lines.String() + line + "\n"
}
