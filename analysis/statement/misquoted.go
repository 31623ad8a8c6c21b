package statement

import "strings"

// An apostrophe that a program has not escaped, as in 'D'Avila', turns the following values into SQL and the SQL
// between them into strings. A second one restores the balance. Only the text before the first quote is then certain
// to contain no value.

// displayLexer reads a text that operators will see. If its quotes may be wrong, it ends after the first quoted token.
type displayLexer struct {
	Scanner
	isValue bool
	spaced  bool // white space or a comment precedes the token
	call    callPart
	checked bool
}

func newDisplayLexer(text []byte) displayLexer {
	return displayLexer{Scanner: NewScanner(text[:min(len(text), ShapeReads)])}
}

func (l *displayLexer) next() bool {
	before := l.At()
	if !l.Next() {
		return false
	}
	l.isValue = l.call.value(&l.tok, before == 0)
	l.spaced = before > 0 && l.At()-tokenSize(&l.tok) > before
	if !l.checked && l.tok.isText() {
		l.checked = true
		if mayBeMisquoted(l.lex.b) {
			l.lex.b = l.lex.b[:l.At()]
		}
	}
	return true
}

// The words that valid SQL commonly has next to a string. Any statement may also follow one.
var (
	wordsBeforeString = strings.Fields(`SELECT DISTINCT ALL AS FROM ON WHERE HAVING BY AND OR NOT LIKE ESCAPE BETWEEN
CASE WHEN THEN ELSE IF WHILE PRINT RETURN DEFAULT DELAY TIME ZONE LANGUAGE DATEFORMAT`)
	wordsAfterString = strings.Fields(`AS INTO FROM ON WHERE GROUP HAVING ORDER UNION EXCEPT INTERSECT OPTION FOR WITH OUTPUT
AND OR NOT LIKE ESCAPE BETWEEN IN IS NULL COLLATE AT WHEN THEN ASC DESC JOIN INNER LEFT RIGHT FULL CROSS OUTER`)
)

// mayBeMisquoted reports whether a quote is unmatched, or a quoted token has an unusual neighbor. The result must not
// depend on the content of literals, because texts that differ only in those share a cached shape.
func mayBeMisquoted(text []byte) bool {
	var check quoteCheck
	s := NewScanner(text)
	for before := 0; s.Next(); before = s.At() {
		if !check.accepts(&s.tok, s.At()-tokenSize(&s.tok) == before) {
			return true
		}
		check.step(&s.tok, before == 0)
	}
	return s.lex.unterminated
}

// quoteCheck is the context in which mayBeMisquoted checks a token.
type quoteCheck struct {
	last         token
	call         callPart
	hasString    bool // an earlier token is a string, so the next one may begin inside a value
	inSelectList bool // an alias may follow a string
	inEscape     bool // the last token names an ODBC escape, as in {d '2001-02-03'}
}

// accepts reports whether t is usual after the last token. adjacent means that nothing separates them.
func (c *quoteCheck) accepts(t *token, adjacent bool) bool {
	switch {
	case c.last.kind == tokString:
		isAlias := c.inSelectList && t.isName()
		startsStatement := t.isStarter()
		return (isAlias || startsStatement) && !adjacent || t.isPunctOrWord(",);}+|=<>!", wordsAfterString)
	case t.kind == tokString:
		return !c.hasString || c.inEscape || c.call == afterName || c.last.isPunctOrWord(",(+|=<>", wordsBeforeString)
	case c.last.kind == tokDouble, t.kind == tokDouble: // usually a name, which may have any neighbor
		return !adjacent || c.last.kind == tokEnd || c.last.kind == tokPunct || t.kind == tokPunct
	}
	return true
}

func (c *quoteCheck) step(t *token, first bool) {
	c.call.argument(t, first)
	c.hasString = c.hasString || t.kind == tokString
	c.inSelectList = t.kw == kwSelect || c.inSelectList && !t.kw.in(kwFrom, kwExec) && !startsWrite(t.kw)
	c.inEscape = c.last.is('{')
	c.last = *t
}

func (t *token) isPunctOrWord(marks string, words []string) bool {
	return t.isMark(marks) || t.isWord(words...)
}
