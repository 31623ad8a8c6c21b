package statement

import (
	"math"
	"slices"
)

// A driver sends EXEC sp_getapplock @P1, @P2, @P3 and the three values separately. scope.bind replaces
// such variables by their values, so the rest of the analyzer sees only literals and unknown values.

// parameters are the parameters of a text or module. The zero value has none.
type parameters struct {
	declaration []byte     // such as "@a int, @b int", or a module's header
	values      []argument // the values of this run; a module has none
	textStart   int        // offset of the first statement in the lexer's input
	// used lists the variables whose value the analysis has asked for, at most maxArgs. They need
	// not be parameters.
	used []usedVariable
}

// usedVariable is a variable that a text passes to a procedure.
type usedVariable struct {
	name       string
	typ        string // the declared type; "" unless the variable is a parameter
	position   int    // the parameter's position in the declaration, or -1
	assignedAt int    // offset in the text from which the value may have changed, or neverAssigned
}

// neverAssigned is the assignedAt of a parameter that keeps its value throughout the text.
const neverAssigned = math.MaxInt

// index returns the index of a variable in p.used, or -1.
func (p *parameters) index(name string) int {
	return slices.IndexFunc(p.used, func(u usedVariable) bool { return equalFold(u.name, name) })
}

// use records that the analysis depends on a variable of text. ok is true if it is a parameter.
func (p *parameters) use(variable *token, text []byte) (u usedVariable, ok bool) {
	u.name = variable.value()
	if i := p.index(u.name); i >= 0 {
		return p.used[i], p.used[i].typ != ""
	}
	if len(p.used) == maxArgs {
		return u, false
	}
	u.position = declaredPosition(p.declaration, u.name)
	if u.position >= 0 {
		u.typ, u.assignedAt = declaredType(p.declaration, u.name), firstAssignment(text, p.textStart, u.name)
	}
	p.used = append(p.used, u)
	return u, u.typ != ""
}

// bind replaces an argument that is a parameter of the text by the parameter's value. The argument
// stays a variable unless that value is certain at the current statement.
func (sc *scope) bind(a *argument) {
	if a == nil || a.value.kind != tokVar {
		return
	}
	u, ok := sc.params.use(&a.value, sc.lex.b)
	if !ok || u.assignedAt <= sc.lex.pos {
		return
	}
	if passed := findArgument(sc.params.values, u.name, u.position); passed != nil {
		if value := passed.exactValue().convertTo(u.typ); value.kind != tokEnd {
			a.value, a.length = value, passed.lengthAs(u.typ)
		}
	}
}

// exactValue returns the argument as an RPC would carry it, or the zero token if it is not known
// exactly. Of literals it accepts NULL, strings and int values.
func (a *argument) exactValue() token {
	t := a.value
	switch {
	case a.minus || t.incomplete || t.origin == fromUnpadded || t.origin == fromMoney:
	case t.kw == kwNull || t.kind == tokTyped || t.origin != fromText:
		return t
	case t.kind == tokNumber:
		if n, ok := t.integer(); ok && n < 1<<31 {
			return t
		}
	case t.kind == tokString:
		if s := t.value(); isVerbatimSafe(s) && (t.unicode || isASCII(s)) {
			return token{kind: tokString, unicode: t.unicode, origin: fromValue, text: toUTF16(s)}
		}
	}
	return token{}
}

// inlineParameters returns the parameters that EXEC sp_executesql passes to its text.
func inlineParameters(args []argument) parameters {
	if len(args) < 3 || !args[1].value.isText() || args[1].value.incomplete {
		return parameters{}
	}
	return parameters{declaration: toUTF16(args[1].value.value()), values: slices.Clone(args[2:])}
}

// firstAssignment returns the offset in text from which a variable's value may differ from its value at offset start,
// or neverAssigned. A use that might be an assignment counts as one.
func firstAssignment(text []byte, start int, name string) int {
	l := lexer{b: text, pos: start, final: true}
	var before, t token
	at, loops := neverAssigned, false
	inCall, inTargets := true, false // a text may begin with a call that lacks EXEC
	for l.next(&t); t.kind > tokCut; l.next(&t) {
		switch {
		case t.kind == tokWord && t.kw != noKeyword && t.kw != kwNull && t.kw != kwDefault:
			inCall, inTargets = t.kw == kwExec || t.kw == kwCall, t.kw == kwInto
			loops = loops || t.kw == kwWhile || t.kw == kwGoto
		case at != neverAssigned, !t.isVariable(name):
		case inTargets, mayAssign(&before, l, inCall):
			at = l.pos
		}
		before = t
	}
	if loops && at != neverAssigned {
		return start
	}
	return at
}

// mayAssign reports whether the variable that a lexer has just read may get a value there. before is
// the preceding token. inCall means that the statement is a procedure call.
func mayAssign(before *token, rest lexer, inCall bool) bool {
	var next, second token
	rest.next(&next)
	rest.next(&second)
	switch {
	case next.is('=') && inCall:
		return before.kw == kwExec || before.is('{') // otherwise it names an argument, as in @Resource = @Resource
	case next.is('='):
		return !beginsCondition(before)
	case next.kind == tokPunct: // @v += 1, @v.WRITE(...)
		return next.is('.') || second.is('=') && next.isMark(operators)
	case isOutput(&next), before.kw == kwDialog, before.kw == kwConversation, equalsWord(before.text, "GROUP"):
		return true
	}
	// A case-sensitive server lets a text declare @V beside the parameter @v.
	typeFollows := next.isName() && next.kw.in(noKeyword, kwAs)
	return before.kw == kwDeclare || before.is(',') && !inCall && typeFollows
}

// beginsCondition reports whether "@v =" after t is certainly a comparison.
func beginsCondition(t *token) bool {
	return t.is('(') || t.kw.in(kwIf, kwWhile, kwOr, kwNot) ||
		t.isWord("WHERE", "AND", "WHEN")
}
