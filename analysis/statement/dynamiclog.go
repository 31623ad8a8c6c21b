package statement

import (
	"math"
	"unsafe"
)

// Limits on the tokens that are kept to trace dynamic SQL, in bytes.
const (
	maxLogCopied = 512 << 10 // for a streamed text
	maxLogWhole  = 8 << 20   // for a text in memory, whose tokens are not copied
)

// variableLog keeps the statements of a text that assign variables or execute them.
type variableLog struct {
	statements []loggedStatement
	toks       []token
	copies     bool   // the input buffer is reused, so tokens are copied
	texts      []byte // copies of the tokens' texts
	full       bool   // the limit was exceeded and the log is incomplete

	next              loggedStatement // the statement that is being read
	keeping           bool
	textsStart        int  // offset in texts where the current statement begins
	nextIsConditional bool // the next statement is the body of an IF, ELSE or WHILE
	compares          bool // the last token is an operator or a word such as WHERE, so no assignment follows
}

// loggedStatement is a statement in a variableLog.
type loggedStatement struct {
	kind     keyword
	guarded  bool // the statement is the body of an IF, ELSE or WHILE
	branches bool // control may branch or join between the previous statement and this one
	blocks   int  // number of enclosing blocks
	// blocksStillOpen is the lowest block depth reached since the previous logged statement. A label
	// makes it negative, because a GOTO can arrive from outside any block.
	blocksStillOpen int
	from, to        int // the statement's range in toks
}

// logVariables returns the log of a whole text.
func logVariables(text []byte) *variableLog {
	log, s := new(variableLog), newSyntax(text)
	for s.next() {
		log.add(&s)
	}
	return log
}

// size returns the approximate memory of the log, in bytes.
func (l *variableLog) size() int {
	return len(l.toks)*int(unsafe.Sizeof(token{})) + len(l.statements)*int(unsafe.Sizeof(loggedStatement{})) + len(l.texts)
}

// add reads the current token of the text.
func (l *variableLog) add(text *syntax) {
	if l.full {
		return
	}
	s, t := &l.next, &text.tok
	if text.prev == kwBegin && s.kind == kwBegin && t.isWord("TRAN", "TRANSACTION", "DISTRIBUTED", "DIALOG", "CONVERSATION") {
		s.blocks-- // the preceding BEGIN did not open a block
	}
	switch {
	case text.depth > 0:
	case t.is(';') && len(l.toks) > s.from && equalsWord(l.toks[len(l.toks)-1].text, "SP_EXECUTESQL"): // as in sp_executesql;1
	case t.starts != startsNo:
		l.begin(t.kw)
		if t.is(':') {
			s.branches, s.blocksStillOpen = true, math.MinInt
		}
		return
	case t.kw == kwSet: // it begins a list of assignments
		t = &token{kind: tokPunct, punct: ','}
	case t.kind == tokVar && text.cases == 0:
		l.keeping = l.keeping || !l.compares && s.kind != kwIf && s.kind != kwWhile
	}
	isOperator := t.kind == tokPunct && !t.is(',') && !t.is(')')
	l.compares = isOperator || text.role.takesSubquery() && t.isWord("ON", "OR", "NOT", "WHERE", "AND")
	if l.keeping {
		l.keep(*t)
	}
}

// begin finishes the current statement, and starts a new one with keyword k. The finished statement
// stays in the log only if it may assign a variable or run dynamic SQL.
func (l *variableLog) begin(k keyword) {
	s := &l.next
	s.to = len(l.toks)
	if l.keeping && assignsOrExecutes(s.kind, l.toks[s.from:]) {
		l.statements = append(l.statements, *s)
		s.from = s.to
		s.branches = false
		s.blocksStillOpen = s.blocks
		l.textsStart = len(l.texts)
	}
	l.toks, l.texts = l.toks[:s.from], l.texts[:l.textsStart]
	s.kind, s.branches = k, s.branches || s.guarded
	s.guarded, l.nextIsConditional = l.nextIsConditional, l.nextIsConditional && k == noKeyword
	l.keeping = k == kwExec
	l.compares = false
	switch k {
	case kwIf, kwElse, kwWhile:
		l.nextIsConditional, s.branches = true, true
	case kwBegin:
		s.blocks++
		s.branches = true
	case kwEnd:
		s.blocks--
		s.branches, s.blocksStillOpen = true, min(s.blocksStillOpen, s.blocks)
	case kwGoto, kwBreak, kwContinue:
		s.branches = true
	}
}

// assignsOrExecutes reports whether a statement may assign a variable or run dynamic SQL.
func assignsOrExecutes(kind keyword, toks []token) bool {
	if kind == kwDeclare || kind == kwFetch || kind == kwExec && len(executedText(toks)) > 0 {
		return true
	}
	for i := range toks {
		if kind == kwExec && isOutput(&toks[i]) || kind != kwExec && assignmentPrefixLen(toks[i:]) > 0 {
			return true
		}
	}
	return false
}

func (l *variableLog) keep(t token) {
	limit := maxLogWhole
	if l.copies {
		l.texts, limit = append(l.texts, t.text...), maxLogCopied
		t.text = l.texts[len(l.texts)-len(t.text):]
	}
	l.toks = append(l.toks, t)
	if l.size() > limit {
		*l = variableLog{full: true}
	}
}

func isOutput(t *token) bool { return t.isWord("OUTPUT", "OUT") }

// assignmentPrefixLen returns the number of tokens of "@v =" or "@v +=" at the start of toks, or 0.
func assignmentPrefixLen(toks []token) int {
	switch {
	case len(toks) < 3 || toks[0].kind != tokVar:
	case toks[1].is('='):
		return 2
	case toks[1].is('+') && toks[2].is('='):
		return 3
	}
	return 0
}

// executedText returns the expression that EXEC (...) or sp_executesql runs. toks starts after the
// word EXEC. The result is nil for other calls. It is also nil for a single literal, because the
// reader has already analyzed that.
func executedText(toks []token) []token {
	if text := executeSQLText(toks); text != nil && !text[0].isText() {
		return text
	}
	c, ok := parseCall(toks)
	isLiteral := len(c.rest) >= 3 && c.rest[1].isText() && c.rest[2].is(')')
	if !ok || c.proc != nil || isLiteral {
		return nil
	}
	return c.rest[:skipGroup(c.rest)]
}

// executeSQLText returns the one token that is the text of a call of sp_executesql, or nil for other calls. toks starts
// after the word EXEC.
func executeSQLText(toks []token) []token {
	c, _ := parseCall(toks)
	if !c.isExecuteSQL() || len(c.rest) == 0 {
		return nil
	}
	return c.rest[assignmentPrefixLen(c.rest):][:1]
}

// skipGroup returns the length of the parenthesized group or CASE at the start of toks.
func skipGroup(toks []token) int {
	depth := 0
	for i := range toks {
		switch t := &toks[i]; {
		case t.is('(') || t.kw == kwCase:
			depth++
		case t.is(')') || t.kw == kwEnd:
			depth--
		}
		if depth <= 0 {
			return i + 1
		}
	}
	return len(toks)
}
