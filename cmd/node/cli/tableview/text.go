package tableview

import (
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

func runeWidth(r rune) int {
	if r < 0x300 {
		return 1
	}
	if unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf) {
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}

// Width returns how many terminal columns a printable text takes.
func Width(s string) (columns int) {
	for _, r := range s {
		columns += runeWidth(r)
	}
	return columns
}

// prefix returns the longest prefix of s that fits, but at least one character.
func prefix(s string, columns int) string {
	for i, r := range s {
		if columns -= runeWidth(r); columns < 0 && i > 0 {
			return s[:i]
		}
	}
	return s
}

// Wrap breaks a printable text into lines of at most the given width, at spaces if possible. 0 means unlimited.
func Wrap(s string, columns int) (lines []string) {
	for columns > 0 {
		line := prefix(s, columns)
		if line == s {
			break
		}
		if space := strings.LastIndexByte(line, ' '); space > 0 && s[len(line)] != ' ' {
			line = line[:space]
		}
		lines = append(lines, line)
		if s = strings.TrimPrefix(s[len(line):], " "); s == "" {
			return lines
		}
	}
	return append(lines, s)
}

// Shorten cuts a printable text to the given width, and marks the cut. 0 means unlimited.
func Shorten(s string, columns int) string {
	if columns <= 0 || Width(s) <= columns {
		return s
	}
	return prefix(s, columns-1) + "…"
}

// Pad pads s with spaces to the given width, on the left if alignRight is set.
func Pad(s string, columns int, alignRight bool) string {
	spaces := strings.Repeat(" ", max(columns-Width(s), 0))
	if alignRight {
		return spaces + s
	}
	return s + spaces
}
