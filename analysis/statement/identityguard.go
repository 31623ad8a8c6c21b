package statement

// These enclose a read of an identity value. They keep its type, and any value of up to 37 digits.
var guardBefore, guardAfter = toUTF16(" CAST(CAST("), toUTF16(" AS numeric(37, 0)) AS numeric(38, 0))")

// takesExpressions lists the keywords after which any expression may take the place of a function call.
var takesExpressions = []keyword{kwSelect, kwInsert, kwUpdate, kwDelete, kwMerge, kwSet, kwDeclare, kwIf, kwWhile, kwPrint, kwElse, kwEnd}

// GuardIdentity returns a whole text in which each read of @@IDENTITY or SCOPE_IDENTITY() overflows if the value has 38
// digits. That includes dynamic SQL that is one literal, but not the arguments of a call. It returns nil if there is
// no such read, or if the text has a definition, which must stay as it is.
func GuardIdentity(utf16 []byte) []byte { return guardIdentity(utf16, 0) }

func guardIdentity(text []byte, level int) []byte {
	s, w := newSyntax(text), rewriter{text: text}
	inExpression := false
	for t := &s.tok; s.next(); {
		if level < maxLevels {
			w.replaceInExecuted(&s, func(sql []byte) []byte { return guardIdentity(sql, level+1) })
		}
		switch from := t.offsetIn(text); {
		case t.kw == kwCreate, t.kw == kwAlter:
			return nil
		case t.isStarter(), t.is(';'):
			inExpression = t.kw.in(takesExpressions...)
		case !inExpression, from < w.copied:
		case t.kw == kwScopeIdentity && s.ahead(make(tokenList, 3)).hasEmptyArguments(0):
			s.next()
			s.next()
			fallthrough
		case t.kw == kwLastIdentity:
			w.replace(from, s.lex.pos, guardBefore, text[from:s.lex.pos], guardAfter)
		}
	}
	if !s.lex.isClear() {
		return nil
	}
	return w.changed()
}
