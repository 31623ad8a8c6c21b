package statement

import "strings"

// An apostrophe that a program has not escaped, as in 'D'Avila', turns the following values into SQL and the SQL
// between them into strings. A second one restores the balance. Only the text before the first quote is then certain
// to contain no value.

// displayLexer reads a text that operators will see. If its quotes may be wrong, it ends after the first quoted token.
type displayLexer struct {
	lexer
	checked bool
}

func newDisplayLexer(text []byte) displayLexer {
	return displayLexer{lexer: lexer{b: text[:min(len(text), ShapeReads)&^1], final: true}}
}

func (l *displayLexer) next(t *token) {
	l.lexer.next(t)
	if l.checked || t.kind != tokString && t.kind != tokDouble {
		return
	}
	l.checked = true
	if mayBeMisquoted(l.b) {
		l.b = l.b[:l.pos]
	}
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
	l := lexer{b: text, final: true}
	var (
		t     token
		check quoteCheck
	)
	for {
		before := l.pos
		l.next(&t)
		if t.kind == tokEnd {
			return l.unterminated
		}
		if !check.accepts(&t, l.pos-tokenSize(&t) == before) {
			return true
		}
		check.step(&t, before == 0)
	}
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
