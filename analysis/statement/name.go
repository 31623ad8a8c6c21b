package statement

import (
	"strings"

	"sluice.internal/sluice.git/analysis/utf16word"
	"sluice.internal/sluice.git/tds"
)

// maxName is the significant length of a name or resource, in UTF-16 units. It
// is the limit for an application lock, and servers truncate longer names too.
const maxName = 255

// isName reports whether a token can be a name, or a part of one.
func (t *token) isName() bool {
	return t.kind == tokWord || t.kind == tokBracket || t.kind == tokDouble
}

// startsName reports whether a token can begin a multi-part name, whose leading parts may be empty.
func (t *token) startsName() bool { return t.isName() || t.is('.') }

// isText reports whether a token can be a string.
func (t *token) isText() bool { return t.kind == tokString || t.kind == tokDouble }

func (t *token) is(punct byte) bool { return t.punct == punct }

// isMark reports whether a token is one of the punctuation marks.
func (t *token) isMark(marks string) bool {
	return t.kind == tokPunct && strings.IndexByte(marks, t.punct) >= 0
}

// isVariable reports whether a token is the variable, in any case. It allocates nothing for ASCII names.
func (t *token) isVariable(name string) bool {
	if t.kind == tokVar && isPlainASCII(t.text) && isASCII(name) {
		return equalsWord(t.text, name)
	}
	return t.kind == tokVar && equalFold(t.value(), name)
}

// isWholeText is isText for a token whose text was kept.
func (t *token) isWholeText() bool { return t.isText() && !t.incomplete }

// isWord reports whether a token is one of the bare words, in any case.
func (t *token) isWord(words ...string) bool { return t.kind == tokWord && isAmong(t.text, words...) }

// isAmong reports whether UTF-16LE text equals one of the ASCII words, in any case.
func isAmong(text []byte, words ...string) bool {
	for _, w := range words {
		if len(text) == 2*len(w) && equalsWord(text, w) {
			return true
		}
	}
	return false
}

// isStarter reports whether a token is a keyword that can start a statement. Its field starts says whether it does.
func (t *token) isStarter() bool { return t.kw > noKeyword && t.kw < lastStarter }

// isUnreservedStarter reports whether a starter can also be a name.
func (t *token) isUnreservedStarter() bool {
	return t.kw == kwThrow || (t.kw == kwBackup || t.kw == kwRestore) && t.isWord("DUMP", "LOAD")
}

// isJoinedPlaceholder reports whether a token of dynamic SQL is a placeholder that continues the preceding word.
func (t *token) isJoinedPlaceholder() bool {
	_, joined, ok := placeholderAt(t.text)
	return ok && joined && t.kind == tokWord
}

// unescaped is like value, in UTF-16LE. The result may alias the input.
func (t *token) unescaped() []byte {
	if t.doubled {
		return toUTF16(t.value())
	}
	return t.text
}

// value returns the unescaped name or string, or "" if the text was not kept.
func (t *token) value() string {
	s := tds.DecodeUTF16(t.text)
	if !t.doubled {
		return s
	}
	switch t.kind {
	case tokBracket:
		return strings.ReplaceAll(s, "]]", "]")
	case tokDouble:
		return strings.ReplaceAll(s, `""`, `"`)
	}
	return strings.ReplaceAll(s, "''", "'")
}

// valueOr is like value, but avoids an allocation by returning its argument if that equals the token's value.
func (t *token) valueOr(known string) string {
	if len(t.text) != 2*len(known) || t.doubled {
		return t.value()
	}
	for i := range len(known) {
		if t.text[2*i] != known[i] || t.text[2*i+1] != 0 || known[i] >= 0x80 {
			return t.value()
		}
	}
	return known
}

// hasPrefix reports whether a name or string begins with the ASCII prefix s, in any case.
func (t *token) hasPrefix(s string) bool { return utf16word.HasPrefix(t.text, s) }

// truncateName truncates a name to maxName.
func truncateName(s string) string {
	if len(s) <= maxName {
		return s
	}
	n := 0
	for i, c := range s {
		if n++; c > 0xFFFF {
			n++
		}
		if n > maxName {
			return s[:i]
		}
	}
	return s
}

// name is a parsed multi-part name.
type name struct {
	parts [4]*token // nil where a part is left out, as in tempdb..t
	n     int
	size  int // number of tokens consumed
}

// last returns the last part of the name, or nil if there is no name.
func (n *name) last() *token {
	if n.n == 0 || n.n > 4 {
		return nil
	}
	return n.parts[n.n-1]
}

// parseName reads a name of one to four parts. It drops empty leading parts, so ..t equals t.
func parseName(toks []token) (n name) {
	part := true
	for i := range toks {
		t := &toks[i]
		switch {
		case t.is('.'):
			if part && n.n > 0 { // an omitted part, as in tempdb..t
				n.n++
			}
			part = true
		case part && t.isName():
			if n.n < len(n.parts) {
				n.parts[n.n] = t
			}
			n.n++
			part = false
		default:
			return n
		}
		n.size = i + 1
	}
	return n
}

// fill reads as many tokens of a whole text as fit in toks, and returns them.
func (l *lexer) fill(toks tokenList) tokenList {
	for n := range toks {
		l.next(&toks[n])
		if toks[n].kind == tokEnd {
			return toks[:n]
		}
	}
	return toks
}

// maxNameTokens suffice for a multi-part name and the number of a procedure.
const maxNameTokens = 12

// lexName reads the name at the start of a text into buf. rest are the further tokens that fit.
func lexName(buf *[maxNameTokens]token, text []byte) (n name, rest []token) {
	l := newLexer(text)
	toks := l.fill(buf[:])
	n = parseName(toks)
	return n, toks[n.size:]
}

// appendRest appends the remaining tokens of a whole text.
func (l lexer) appendRest(toks []token) []token {
	var t token
	for l.next(&t); t.kind > tokCut; l.next(&t) {
		toks = append(toks, t)
	}
	return toks
}

// lastPart returns the last part of a procedure name in an RPC request, such
// as [db].dbo.[name];1.
func lastPart(s string) string {
	nm, _ := lexName(new([maxNameTokens]token), tds.AppendUTF16(make([]byte, 0, 2*len(s)), s))
	if t := nm.last(); t != nil {
		return t.value()
	}
	return s
}
