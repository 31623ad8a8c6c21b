package statement

import (
	"cmp"
	"slices"
	"strings"
)

// After a conditional SET, a verdict's Settings have only an unknown value. To tell whether such a request changes
// anything in the end, the verdict also lists the last assignment of each option and session context key, as if every
// statement ran. A branch, which is the body of an IF, ELSE, WHILE or CATCH, replaces only its own assignments. Earlier
// ones remain as alternatives.
//
// Only netstate.go reads the list. It stays empty while every value is known, and never affects pins.

// maxAssignments limits the list. A value without an entry counts as changed.
const maxAssignments = 64

// target is an option, or a key of the option SessionKeys.
type target struct {
	option Option
	key    string
}

// assignment is a value with which a request may leave its target.
type assignment struct {
	target
	branch    int          // the innermost branch of the statement; see controlFlow
	restores  bool         // the target gets the value that it had before the request or module
	value     Settings     // has the value of an option, which may be unknown
	literal   string       // the value of a key; "" if it is unknown
	readOnly  bool         // the key becomes read-only
	parameter usedVariable // the procedure's parameter that has the value, if its typ is set
	intSize   int          // not 0 if the parameter is cast to a binary type; see castParameter
}

func (v *Verdict) assignmentsOf(t target) (all []assignment) {
	for i := range v.assignments {
		if v.assignments[i].target == t {
			all = append(all, v.assignments[i])
		}
	}
	return all
}

// currentValues returns the values that t may have before the current statement takes effect. There are several
// if earlier branches have assigned different ones.
func (sc *scope) currentValues(t target) []assignment {
	// An option's entries are outdated once a later SET has made its value known.
	listApplies := t.option == SessionKeys || sc.v.Settings.unknown.Has(t.option)
	if listed := sc.v.assignmentsOf(t); listApplies && listed != nil {
		return listed
	}
	return []assignment{sc.v.valueInSettings(t)}
}

// valueInSettings returns the one value that the verdict's Settings have for t.
func (v *Verdict) valueInSettings(t target) assignment {
	a := assignment{target: t}
	changed := diff(&v.initial, &v.Settings).Has(t.option)
	switch {
	case !changed:
		a.restores = true
	case t.option == SessionKeys:
		a.literal, a.readOnly = v.Settings.keyValue(t.key)
	default:
		a.value = Settings{}.Adopt(v.Settings, 1<<t.option)
	}
	return a
}

// noteAssignment records that the current statement gives one of the values to their common target. It copies the
// list, which other verdicts may share.
func (sc *scope) noteAssignment(values ...assignment) {
	t := values[0].target
	list := slices.DeleteFunc(slices.Clone(sc.v.assignments), func(a assignment) bool { return a.target == t })
	others := len(list)
	if sc.branch > 0 {
		list = append(list, slices.DeleteFunc(sc.currentValues(t), func(a assignment) bool { return a.branch >= sc.branch })...)
	}
	for _, a := range values {
		a.branch = sc.branch
		list = append(list, a)
	}
	if len(list) > maxAssignments {
		list = list[:others]
	}
	sc.v.assignments = list
}

// noteOptionValues records the values in next of options that are about to become unknown.
func (sc *scope) noteOptionValues(options Options, next *Settings) {
	for o := range optionCount {
		if options.Has(o) && o != SessionKeys {
			sc.noteAssignment(assignment{target: target{option: o}, value: Settings{}.Adopt(*next, 1<<o)})
		}
	}
}

// noteUnknownValue records what is known about the value t of a SET that has made option o unknown.
func (p *optionStatements) noteUnknownValue(sc *scope, o Option, t *token) {
	a := assignment{target: target{option: o}, value: Settings{}.Forget(1 << o)}
	expression := p.variableValue(sc, o, t)
	a.restores = expression != "" && expression == optionFunctions[o]
	switch {
	case o == ContextInfo && t.isZero():
		a.value = Settings{}
	case o == ContextInfo:
		a.parameter = sc.moduleParameter(t)
		if a.parameter.typ == "" {
			a.parameter, a.intSize = castParameter(sc, expression)
		}
	case o == Language && a.restores:
		sc.noteAssignment(assignment{target: target{option: DateFirst}, restores: true})
		sc.noteAssignment(assignment{target: target{option: DateFormat}, restores: true})
	}
	sc.noteAssignment(a)
}

// noteKeyValue records an assignment of a session context key.
func noteKeyValue(sc *scope, key, value *argument, mode keyMode) {
	name, named := key.contextKey()
	if !named {
		return
	}
	a := assignment{target: target{SessionKeys, name}, readOnly: mode == keyReadOnly}
	if mode != keyModeUnknown {
		a.literal, _ = value.literal()
		a.parameter = sc.moduleParameter(&value.value)
	}
	sc.noteAssignment(a)
}

// moduleParameter returns the parameter that t names, if r analyzes a module that never assigns it.
func (sc *scope) moduleParameter(t *token) usedVariable {
	if t.kind == tokVar && sc.isModule && sc.level == 0 {
		if u, ok := sc.params.use(t, sc.lex.b); ok && u.assignedAt == neverAssigned {
			return u
		}
	}
	return usedVariable{}
}

// lastingAssignments returns the assignments of the module that r has read.
func lastingAssignments(sc *scope) []assignment {
	list := slices.DeleteFunc(slices.Clone(sc.v.assignments), func(a assignment) bool { return a.option != SessionKeys })
	if sc.v.varied.Has(ContextInfo) {
		list = append(list, sc.currentValues(target{option: ContextInfo})...)
	}
	return list
}

// normalizeAssignments returns a module's list in order, without duplicates and within its limit.
func normalizeAssignments(list []assignment) []assignment {
	for i := range list {
		list[i].branch = 0
	}
	slices.SortFunc(list, func(a, b assignment) int { return cmp.Compare(a.sortKey(), b.sortKey()) })
	list = slices.Compact(list)
	return slices.Clone(list[:min(len(list), maxAssignments)])
}

// sortKey identifies an assignment of a context value. It begins with the target.
func (a *assignment) sortKey() string {
	flags := []byte("---")
	for i, set := range [...]bool{a.restores, a.readOnly, a.value.unknown != 0} {
		if set {
			flags[i] = '+'
		}
	}
	p := &a.parameter
	return strings.Join([]string{a.key, a.literal, a.value.contextInfo, p.name, p.typ, itoa(int64(p.position)), itoa(int64(a.intSize)), string(flags)}, keyEnd)
}

// calleeValues returns the values that the current call of m may leave, in one group for each target.
func calleeValues(sc *scope, m *Module) (groups [][]assignment) {
	for i, a := range m.assignments {
		if i == 0 || a.target != m.assignments[i-1].target {
			groups = append(groups, nil)
		}
		values := []assignment{a}
		switch {
		case a.restores:
			values = sc.currentValues(a.target)
		case a.parameter.typ == "":
		case sc.stmt == kwExec:
			bindAssignment(sc, &values[0], sc.calleeArguments())
		default: // the arguments of an RPC have not arrived yet
			sc.argumentsPending = true
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], values...)
	}
	return groups
}

// bindPendingAssignments completes the assignments that calleeValues has left.
func bindPendingAssignments(sc *scope, args []argument) {
	sc.v.assignments = slices.Clone(sc.v.assignments)
	for i := range sc.v.assignments {
		if a := &sc.v.assignments[i]; a.parameter.typ != "" {
			bindAssignment(sc, a, args)
		}
	}
}

// bindAssignment replaces the parameter of a called procedure by the call's argument, if that arrives unchanged.
func bindAssignment(sc *scope, a *assignment, args []argument) {
	p := a.parameter
	a.parameter = usedVariable{}
	passed := findArgument(args, p.name, p.position)
	if passed == nil {
		return
	}
	sc.bind(passed)
	if own := sc.moduleParameter(&passed.value); own.typ == p.typ {
		a.parameter = own
		return
	}
	value := passed.exactValue()
	if passed.value.kind == tokBinary && !passed.value.incomplete {
		value = passed.value
	}
	converted := argument{value: value.convertTo(p.typ), length: passed.lengthAs(p.typ)}
	if a.option == SessionKeys {
		a.literal, _ = converted.literal()
	} else {
		a.value.setContextInfo(binaryLiteral(&converted.value, a.intSize))
	}
}

// adoptAssignments takes the assignments of the given options from an inner scope, which began with r's list.
func (r *reader) adoptAssignments(n *reader, options Options) {
	r.branches = max(r.branches, n.branches)
	if len(n.v.assignments) == 0 {
		return
	}
	list := slices.DeleteFunc(slices.Clone(r.v.assignments), func(a assignment) bool { return options.Has(a.option) })
	for i := range n.v.assignments {
		if options.Has(n.v.assignments[i].option) {
			list = append(list, n.v.assignments[i])
		}
	}
	r.v.assignments = list
}
