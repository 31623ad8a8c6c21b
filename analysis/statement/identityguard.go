package statement

import "slices"

// These enclose a read of an identity value. They keep its type, and any value of up to 37 digits.
var guardBefore, guardAfter = toUTF16(" CAST(CAST("), toUTF16(" AS numeric(37, 0)) AS numeric(38, 0))")

// takesExpressions lists the keywords after which any expression may take the place of a function call.
var takesExpressions = []keyword{kwSelect, kwInsert, kwUpdate, kwDelete, kwMerge, kwSet, kwDeclare, kwIf, kwWhile, kwPrint, kwElse, kwEnd}

// GuardIdentity returns a whole text in which each read of @@IDENTITY or SCOPE_IDENTITY() overflows if the value has 38
// digits. That includes dynamic SQL that is one literal, but not the arguments of a call. It returns nil if there is
// no such read, or if the text has a definition, which must stay as it is.
func GuardIdentity(utf16 []byte) []byte { return guardIdentity(utf16, 0) }

func guardIdentity(text []byte, level int) []byte {
	toks, ends := allTokens(text)
	w := rewriter{text: text}
	inExpression := false
	for i := range toks {
		last := i
		switch k := toks.kw(i); {
		case k == kwCreate, k == kwAlter:
			return nil
		case toks[i].isStarter(), toks[i].is(';'):
			inExpression = slices.Contains(takesExpressions, k)
		case toks.isExecutedLiteral(i) && level < maxLevels:
			w.replaceInLiteral(&toks[i], ends[i], func(sql []byte) []byte { return guardIdentity(sql, level+1) })
		case !inExpression:
		case k == kwScopeIdentity && toks.hasEmptyArguments(i):
			last += 2
			fallthrough
		case k == kwLastIdentity:
			from := ends[i] - len(toks[i].text)
			w.replace(from, ends[last], guardBefore, text[from:ends[last]], guardAfter)
		}
	}
	return w.changed()
}
