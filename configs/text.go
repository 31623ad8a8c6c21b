package configs

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// isStrangeSpace reports whether r is an unusual space or invisible character, as found in text
// copied from a web page or word processor.
func isStrangeSpace(r rune) bool {
	return r == '\u00a0' || r >= '\u2000' && r <= '\u200b' || r == '\u202f' || r == '\u3000' || r == '\ufeff'
}

const typographicQuotes = "“”„‟‘’‚‛«»"

const backslashHint = `has a \ in double quotation marks, where it starts an escape sequence; use single quotation marks`

var (
	escapeError     = regexp.MustCompile(`escape|hexa?decimal`)               // "C:\Users" causes the error about hexadecimal digits
	quotedBackslash = regexp.MustCompile(`^[^"]*("[^"\\]*"[^"]*)*"[^"\\]*\\`) // a backslash after an opening quotation mark
)

// isEscaped reports whether r results from a YAML escape sequence, as in "C:\new".
func isEscaped(r rune) bool {
	return r < ' ' || r == '\u0085' || r == '\u00a0' || r == '\u2028' || r == '\u2029'
}

// describeBadIndent describes an error in a line's indentation.
func describeBadIndent(line string) string {
	for _, r := range line {
		switch {
		case r == '\t':
			return "is indented with a tab; YAML requires spaces"
		case isStrangeSpace(r):
			return fmt.Sprintf("is indented with a non-ASCII space character (%U); use regular spaces", r)
		case r != ' ' && r != '-':
			return ""
		}
	}
	return ""
}

// describeForeignSyntax describes a line that has another format's syntax, or that a word processor has altered.
func describeForeignSyntax(text, message string) string {
	first, size := utf8.DecodeRuneInString(text)
	_, value, _ := strings.Cut(text, ":")
	afterColon, _ := utf8.DecodeRuneInString(value)
	quote, _ := utf8.DecodeRuneInString(strings.TrimLeft(value, " "))
	switch {
	case strings.HasPrefix(text, "```"):
		return "is a Markdown code fence, not YAML; remove it"
	case strings.ContainsRune("–—−•", first) && strings.HasPrefix(text[size:], " "):
		return fmt.Sprintf("begins with %c instead of a hyphen; replace it with -", first)
	case first == ';', strings.HasPrefix(text, "//"):
		return "is not a comment in YAML: comments begin with #"
	case first == '[' && strings.HasSuffix(text, "]") && !strings.ContainsAny(text, ",: "):
		return "is an INI section header; in YAML, write the name with a colon and indent its key: value lines below it"
	case strings.ContainsRune(text, '：') && !strings.ContainsRune(text, ':'):
		return "has a full-width colon; replace it with :"
	case isStrangeSpace(afterColon):
		return "has a non-ASCII space character after the colon; replace it with a regular space"
	case strings.ContainsRune(typographicQuotes, quote):
		return fmt.Sprintf(`has %c, which is not a quotation mark in YAML; replace it with "`, quote)
	case escapeError.MatchString(message) && quotedBackslash.MatchString(text):
		return backslashHint
	}
	return ""
}

// withCause adds the probable cause to a YAML parser error.
func withCause(message string, data []byte) string {
	deeper, indent, hasValue := "", 0, false
	for i, line := range strings.Split(string(data), "\n") {
		text := strings.TrimSpace(line)
		if text == "" || strings.HasPrefix(text, "#") {
			continue
		}
		if what := cmp.Or(describeBadIndent(line), describeForeignSyntax(text, message)); what != "" {
			return fmt.Sprintf("line %d %s (%s)", i+1, what, message)
		}
		before, had := indent, hasValue
		indent = len(line) - len(strings.TrimLeft(line, " "))
		_, value, _ := strings.Cut(text, ": ")
		hasValue = value != "" && !strings.HasPrefix(text, "- ") && !strings.ContainsAny(value[:1], `|>"'[{&`)
		if had && indent > before && strings.Contains(message, fmt.Sprintf("line %d: mapping values", i+1)) {
			deeper = fmt.Sprintf("line %d is indented more than the line above it, which has a value already (%s)", i+1, message)
		}
	}
	if line := firstMisindentedLine(strings.Split(string(data), "\n")); line > 0 && deeper == "" && strings.Contains(message, "did not find expected") {
		return fmt.Sprintf("line %d has an indentation that matches no line above it (%s)", line, message)
	}
	return cmp.Or(deeper, message)
}

// describePastedText describes typographic quotation marks or non-ASCII spaces in an unquoted value. Inside
// straight quotation marks they count as intentional.
func describePastedText(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	last, _ := utf8.DecodeLastRuneInString(text)
	switch {
	case strings.ContainsRune(typographicQuotes, first):
		return fmt.Sprintf(`must be in straight quotation marks ("), not %c`, first)
	case isStrangeSpace(first) || isStrangeSpace(last):
		return "begins or ends with a non-ASCII space character; remove it"
	}
	if _, after, found := strings.Cut(text, ":"); found {
		if next, _ := utf8.DecodeRuneInString(after); isStrangeSpace(next) {
			return "has a non-ASCII space character after the colon; replace it with a regular space"
		}
	}
	return ""
}
