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

// deferToParams postpones an assignment such as SET CONTEXT_INFO @p until the call's parameter values
// arrive. It reports whether it has added p to r.awaiting.
//
// The assignment must use a variable and be certain to run. All earlier statements must have been
// postponed too, because any other statement could have changed the variable.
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

// awaitedParam checks whether a pending assignment needs the named RPC parameter. If so, it returns
// the index at which to store the parameter for bindParams, and the name as the SQL text spells it.
// Otherwise the index is -1.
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

// withParamValue resolves an argument that names a parameter, such as @p. It finds the parameter's
// value in args, and converts the value to the declared type. Any other argument is returned
// unchanged.
func (a argument) withParamValue(args []argument, declaration []byte) argument {
	for _, arg := range args {
		if a.name != "" && equalFold(arg.name, a.name) {
			return argument{value: arg.value.convertTo(declaredType(declaration, a.name))}
		}
	}
	return a
}

// bindParams applies the assignments that deferToParams postponed, now that the parameter values have
// arrived. n is the reader that analyzed the call's SQL text. args holds the values, at the indexes
// that awaitedParam chose. declaration is the parameter list, such as "@a int, @b int".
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
