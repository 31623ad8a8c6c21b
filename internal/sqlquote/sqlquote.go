// Package sqlquote quotes names and text for T-SQL and for console commands.
package sqlquote

import "strings"

// Name returns a delimited identifier, such as [a]]b].
func Name(s string) string { return "[" + strings.ReplaceAll(s, "]", "]]") + "]" }

// String returns a string literal, in which each apostrophe is doubled.
func String(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// Unicode returns a Unicode string literal, such as N'text'.
func Unicode(s string) string { return "N" + String(s) }
