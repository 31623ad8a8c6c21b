package console

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
)

// This file parses console input, which consists of short commands and is not T-SQL. Statements
// that drivers and tools send automatically are recognized and ignored.

// parsedStatement is one statement of a batch.
type parsedStatement struct {
	// verb is the command in upper case, or SELECT for a query. It is "" for an ignored statement,
	// such as the SET statements that drivers send at login.
	verb string
	args []token // the tokens after the verb

	all        []token
	terminated bool // the statement ends with a semicolon

	// The clauses of a command; see parseClauses.
	fleet bool
	where status.Filter
	limit int

	allNodes bool // this node has received the command as part of a FLEET command for all nodes
}

func (st parsedStatement) isCommand() bool { return len(st.all) > 0 && beginsCommand(st.all[0]) }

// isReadOnly reports whether a command only returns rows, and changes nothing for clients.
func (st parsedStatement) isReadOnly() bool { return st.verb == "SHOW" || st.verb == "TRACE" }

func beginsCommand(t token) bool {
	return t.is("FLEET") || !t.quoted && roleFor(strings.ToUpper(t.text)) != ""
}

// token is a word, a quoted string or a punctuation character.
type token struct {
	text   string
	quoted bool // enclosed in '', "" or []
	first  bool // the first token on its line
	// unclosed marks a quoted text or a comment that lasts to the end of the batch.
	unclosed bool
}

func (t token) is(word string) bool { return !t.quoted && strings.EqualFold(t.text, word) }

// ignoredKeywords lists the first keywords of the statements that the console ignores.
var ignoredKeywords = []string{"SET", "USE", "DECLARE", "IF", "BEGIN", "COMMIT", "ROLLBACK", "SAVE", "PRINT", "GO", "END", "ELSE"}

func wordIn(t token, words []string) bool {
	return !t.quoted && slices.Contains(words, strings.ToUpper(t.text))
}

// parseBatch splits a batch into statements. A new statement starts after a semicolon, or on a line
// that begins with a statement keyword. A console command can also start in the middle of a line after
// ignored T-SQL, as in SET NOCOUNT ON SHOW CLIENTS.
func parseBatch(text string) []parsedStatement {
	var (
		all []parsedStatement
		cur []token
	)
	flush := func(terminated bool) {
		if len(cur) > 0 {
			st := newParsedStatement(cur)
			st.all, st.terminated = cur, terminated
			all, cur = append(all, st), nil
		}
	}
	for _, t := range tokenize(text) {
		command := beginsCommand(t)
		begins := command || wordIn(t, ignoredKeywords) || t.is("SELECT") || t.is("EXEC")
		switch {
		case !t.quoted && t.text == ";":
			flush(true)
			continue
		case len(cur) == 1 && cur[0].is("FLEET"), len(cur) > 0 && beginsCommand(cur[0]) && cur[len(cur)-1].is("="):
		case begins && t.first, command && len(cur) > 0 && wordIn(cur[0], ignoredKeywords):
			flush(false)
		}
		cur = append(cur, t)
	}
	flush(false)
	return all
}

// isPoolerSet reports whether a statement is SET key = value or SET key TO value. Such statements are
// meant for a pooler; the SET statements of T-SQL look different.
func isPoolerSet(ts []token) bool {
	return len(ts) > 2 && ts[0].is("SET") && !strings.HasPrefix(ts[1].text, "@") && (ts[2].is("=") || ts[2].is("TO"))
}

func newParsedStatement(ts []token) parsedStatement {
	if isPoolerSet(ts) {
		return parsedStatement{verb: "SET", args: ts[1:]}
	}
	if wordIn(ts[0], ignoredKeywords) || ts[0].unclosed && !ts[0].quoted {
		return parsedStatement{}
	}
	return parsedStatement{verb: strings.ToUpper(ts[0].text), args: ts[1:]}
}

// tokenize splits text into tokens, skipping comments.
func tokenize(text string) []token {
	var out []token
	first := true
	add := func(s string, quoted bool) {
		out = append(out, token{text: s, quoted: quoted, first: first})
		first = false
	}
	for i := 0; i < len(text); {
		rest := text[i:]
		switch c := text[i]; {
		case c == '\r' || c == '\n':
			first = true
			i++
		case c == ' ' || c == '\t' || c == 0:
			i++
		case strings.HasPrefix(rest, "--"):
			n := strings.IndexAny(rest, "\r\n")
			if n < 0 {
				return out
			}
			i += n
		case strings.HasPrefix(rest, "/*"):
			n := commentLength(rest)
			if n < 0 {
				return append(out, token{text: "/*", unclosed: true})
			}
			i += n
		case c == '\'' || c == '"' || c == '[':
			s, n, closed := quotedText(rest)
			add(s, true)
			out[len(out)-1].unclosed = !closed
			i += n
		case isWordByte(c):
			n := 1
			for n < len(rest) && isWordByte(rest[n]) {
				n++
			}
			if n == 1 && (c == 'N' || c == 'n') && len(rest) > 1 && rest[1] == '\'' {
				i++ // skip the N of N'text'
				continue
			}
			add(rest[:n], false)
			i += n
		default:
			add(rest[:1], false)
			i++
		}
	}
	return out
}

// commentLength returns the length of the block comment that s begins with, -1 if it does not
// end. Comments nest, as in T-SQL.
func commentLength(s string) int {
	depth := 0
	for i := 0; i+1 < len(s); i++ {
		switch s[i : i+2] {
		case "/*":
			depth++
			i++
		case "*/":
			if depth--; depth == 0 {
				return i + 2
			}
			i++
		}
	}
	return -1
}

// quotedText parses the quoted text at the start of s, and returns it with the number of bytes
// consumed. A doubled closing quote is an escape.
func quotedText(s string) (text string, n int, closed bool) {
	end := s[0]
	if end == '[' {
		end = ']'
	}
	var b strings.Builder
	for n = 1; n < len(s); n++ {
		if s[n] == end {
			if n+1 >= len(s) || s[n+1] != end {
				return b.String(), n + 1, true
			}
			n++
		}
		b.WriteByte(s[n])
	}
	return b.String(), n, false
}

// isWordByte reports whether c can be part of a word. That includes the dots and dashes of bucket
// names, and the @ of server variables.
func isWordByte(c byte) bool {
	letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= 0x80
	digit := c >= '0' && c <= '9'
	return letter || digit || strings.IndexByte("_.-@#$*", c) >= 0
}
