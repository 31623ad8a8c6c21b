package statement

// longLiteral analyzes the text of EXEC ('...') or sp_executesql N'...' as it arrives, because it is too
// long to be kept.
type longLiteral struct {
	inner           *reader
	parts           partReader
	unquoted        []byte // buffer for the current part
	statementNumber int    // the number of the EXEC statement in the enclosing text
	quote           byte
	complete        bool
}

// beginLongLiteral is called after each part of a streamed text. It starts a longLiteral if the part ends
// inside a string that the lexer has just begun to skip, and that the statement executes.
func (r *reader) beginLongLiteral() {
	from := r.lex.skippedFrom
	r.lex.skippedFrom = 0
	inString := from != 0 && r.lex.closer != ']'
	if !inString || r.stmt != kwExec || r.truncated || r.level+1 >= maxLevels {
		return
	}
	callee, ok := lastTokenIsSQLText(r.toks[:r.n])
	if !ok {
		return
	}
	r.callee = callee
	r.longLiteral = &longLiteral{inner: r.newInnerReader(), statementNumber: r.statements, quote: r.lex.closer}
	r.longLiteral.read(r.lex.b[from:], false)
}

// lastTokenIsSQLText reports whether the last of an EXEC's tokens is in the position of its SQL text.
func lastTokenIsSQLText(toks []token) (callee ObjectName, ok bool) {
	toks = toks[assignmentPrefixLen(toks):]
	if len(toks) == 2 && toks[0].is('(') {
		return callee, true
	}
	n := parseName(toks)
	if t := n.last(); t == nil || n.n == 4 || !equalsWord(t.text, "SP_EXECUTESQL") {
		return callee, false
	}
	toks = toks[n.size:]
	return n.objectName(), len(toks) == assignmentPrefixLen(toks)+1
}

// read analyzes b up to the closing quote. Like the lexer, it leaves a quote at the end of b for the
// next call, unless b is final. l may be nil.
func (l *longLiteral) read(b []byte, final bool) {
	if l == nil || l.complete {
		return
	}
	stop, after, _ := findClosingDelimiter(b, 0, l.quote, final)
	l.unquoted = l.unquoted[:0]
	for i := 0; i < stop; i += 2 {
		l.unquoted = append(l.unquoted, b[i], b[i+1])
		if b[i] == l.quote && b[i+1] == 0 {
			i += 2
		}
	}
	l.parts.read(l.inner, l.unquoted)
	if after >= 0 {
		l.parts.finish(l.inner, true)
		l.complete = true
	}
}

// applyLongLiteral applies the effects of an executed literal whose token has no text.
func (r *reader) applyLongLiteral() {
	l := r.longLiteral
	r.longLiteral = nil
	if l == nil || !l.complete || l.statementNumber != r.statements {
		r.v.Effects |= Unseen
		r.addEvent(event{kind: pinMade, reason: TooLong})
		return
	}
	r.values.mayKeepRowCount = !l.inner.values.didSetRowCount
	r.applyInnerScope(l.inner, r.j.LastingInside)
}
