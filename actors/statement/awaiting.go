package statement

import "strings"

// maxPendingAssignments limits the statements per text that set context from parameters.
const maxPendingAssignments = 4

// pendingAssignment is a statement that sets a session context key or CONTEXT_INFO from
// parameters of its sp_executesql call. The parameters arrive after the text.
type pendingAssignment struct {
	option     Option
	key, value argument
	mode       keyMode
}

// paramBindings holds the statements of a text that cannot be analyzed until its
// parameter values arrive.
type paramBindings struct {
	params   bool // the text may have parameters
	awaiting []pendingAssignment
}

// deferToParams records that a key or value comes from a parameter. The parameter's
// value is reliable only if no statement can have assigned to variables, so all earlier
// statements must be pending assignments too. It returns false if the value cannot be
// known.
func (r *reader) deferToParams(p pendingAssignment) bool {
	if !r.params || p.key.value.kind != tokVar && p.value.value.kind != tokVar || r.cond || r.noExecOptions() != 0 || r.statements != len(r.awaiting) || len(r.awaiting) == maxPendingAssignments {
		return false
	}
	for _, a := range [...]*argument{&p.key, &p.value} {
		if a.name = ""; a.value.kind == tokVar {
			a.name = a.value.value()
		}
		a.value.text = append([]byte(nil), a.value.text...) // the input buffer may be reused
	}
	r.awaiting = append(r.awaiting, p)
	return true
}

// awaitedParam returns the argument index for a parameter that a pendingAssignment
// uses, and its name as the text spells it. The index is -1 for other parameters.
func (r *reader) awaitedParam(name []byte) (int, string) {
	if len(name) == 0 {
		return -1, ""
	}
	for i := range r.awaiting {
		for k, a := range [...]*argument{&r.awaiting[i].key, &r.awaiting[i].value} {
			if a.name != "" && equalsWord(name, strings.ToUpper(a.name)) {
				return 2*i + k, a.name
			}
		}
	}
	return -1, ""
}

// withParamValue returns the argument with the value of its parameter, converted to the declared
// type.
func (a argument) withParamValue(args []argument, declaration []byte) argument {
	for _, arg := range args {
		if a.name != "" && equalFold(arg.name, a.name) {
			return argument{value: arg.value.convertTo(declaredType(declaration, a.name))}
		}
	}
	return a
}

// bindParams applies the pending statements of the inner text that reader n has
// analyzed. args holds the parameters at the indexes from awaitedParam, and declaration
// declares their types.
func (r *reader) bindParams(n *reader, args []argument, declaration []byte) {
	const both = 1<<SessionKeys | 1<<ContextInfo
	setAgain := n.v.varied&both != 0 // a later statement of the text sets the context again
	for i := range n.awaiting {
		p := &n.awaiting[i]
		key, value := p.key.withParamValue(args, declaration), p.value.withParamValue(args, declaration)
		switch {
		case p.option == ContextInfo:
			next := r.v.Settings
			_, exact := value.literal()
			if setAgain || !exact || value.value.kind != tokBinary || !next.setContextInfo(value.value.value()) {
				next = next.Forget(1 << ContextInfo)
			}
			r.assign(&next, false)
		case setAgain:
			r.pinKey(&key, p.mode)
		default:
			r.assignKey(&key, &value, p.mode, false)
		}
	}
}

// declaredParamName returns the name of parameter i of a declaration such as
// @a int, @b decimal(5, 2) OUTPUT.
func declaredParamName(text []byte, i int) []byte {
	l := lexer{b: text, final: true}
	var t token
	depth, begins := 0, true
	for l.next(&t); t.kind > tokCut; l.next(&t) {
		switch {
		case t.is('('):
			depth++
		case t.is(')'):
			depth--
		case t.is(',') && depth == 0:
			i--
			begins = true
			continue
		}
		if begins && i == 0 && t.kind == tokVar {
			return t.text
		}
		begins = false
	}
	return nil
}
