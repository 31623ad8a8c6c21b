package statement

import (
	"slices"
	"strings"
)

// Limits on the values that are traced in one text.
const (
	maxVariables      = 1<<16 - 2 // the number of variables that placeholders can encode
	maxNesting        = 24        // depth of parentheses and CASE in an expression
	maxAppended       = 1 << 17   // appended parts, counted once for each value that receives them
	minExpansionBytes = 64 << 10  // the part of tracer.budget that does not depend on the text
	maxReplacements   = 16        // REPLACE calls on one variable
)

// Reserved variable numbers.
const (
	externalValue = 0 // an unknown value from outside the text: a column, a function's result
	gapMarker     = 1 // marks the following parts of a value as optional
	inertValue    = 2 // an unknown value that cannot be code; see dynamictype.go
)

// part is one operand of a string concatenation: a literal, or a reference to a variable.
type part struct {
	text     string
	variable int // valid if literal is false
	literal  bool
	source   int32 // for a string of the text, the capacity of its token's text, which locates it; else 0
}

// variable holds all values that a T-SQL variable may have anywhere in a text. An expression with
// several possible results, such as CASE, gets an unnamed variable too.
type variable struct {
	values        [][]part     // each element is an assignment, followed by the parts appended to it
	mayBeExternal bool         // the variable may also hold an unknown value from outside the text
	parameter     string       // the variable may also hold the argument for the parameter of this name
	inert         bool         // no value can be code
	short         bool         // no value can be code between quotes
	escapedFor    textContexts // the contexts whose delimiter is doubled or removed in every value
	blank         bool         // a value may be white space only
	replaced      []replacement

	// These fields are used while the assignments are read.
	name     string
	traced   int32  // the occurrences of its name that the tracer has read
	declared bool   // the text declares the variable; otherwise it is a parameter
	entry    int    // for a parameter, the variable for a read that may see the argument; 0 if there is no such read
	initial  []part // the initial value from DECLARE; moved to values once a statement may read it
	// overwritten is 1 + the index in values of the latest assignment that has certainly run, or 0 if
	// there is none. Older values are no longer current, so += does not extend them.
	overwritten int
	// region identifies the branch-free run of statements that last assigned the variable. Text that a
	// later run appends is optional, because that run may be skipped.
	region int

	// These fields are used while the values are analyzed.
	seenIn   textContexts // the contexts of the variable's placeholders in the current fragment
	inlining bool
}

// overwrite records an assignment that is certain to have run only while its block is open. After the
// block's END, the variable may hold its older values again, so tracer.enter restores
// variable.overwritten.
type overwrite struct {
	variable, blocks int
	before           int // the previous value of variable.overwritten
}

// replacement describes a REPLACE call: each occurrence of pattern becomes the value of the variable.
type replacement struct {
	pattern  string
	variable int
}

// tracer determines which strings of a text can flow into its dynamic SQL.
type tracer struct {
	outer     *tracer // the tracer that has expanded this text, or nil
	variables []variable
	named     map[string]int
	executed  []int // the variable of each EXEC whose text is not a literal
	outputs   []outputArgument
	// region numbers the current branch-free run of statements. It increases wherever control may
	// branch or join, and after each EXEC of dynamic SQL.
	region      int
	overwrites  []overwrite
	appended    int
	current     loggedStatement
	nesting     int
	converting  bool   // the current expression is converted like a number or date
	declaration []byte // of the text's parameters, if it is known
	exact       bool   // see executedparts.go
	overLimit   bool   // a limit was exceeded

	queue  []variableUse
	queued map[variableUse]bool
	site   insertion // of the use that is being analyzed
	budget int       // remaining bytes for the expansion of variables
}

func emptyTracer() tracer {
	reserved := []variable{externalValue: {mayBeExternal: true}, gapMarker: {}, inertValue: {mayBeExternal: true, inert: true}}
	return tracer{variables: reserved}
}

// newTracer reads the assignments of a text, and queues the variables that it passes to other code. Those may have any
// of their values.
func newTracer(sc *scope, l *variableLog, passed []passedVariable) *tracer {
	l.begin(noKeyword)
	t := new(emptyTracer())
	t.declaration = sc.params.declaration
	t.outer = sc.tracer
	t.overLimit, t.region = l.full, 1
	t.readStatements(l)
	t.traceOutputs()
	for _, p := range passed {
		id := t.variableNamed(p.name)
		t.variables[id].overwritten = 0
		t.enqueue(variableUse{t.read(id), atMiddle, p.insertion})
	}
	for i := range t.variables {
		v := &t.variables[i]
		v.blank = v.blank || slices.ContainsFunc(v.values, mayBeBlank)
		if v.entry != 0 && (len(v.values) > 0 || v.mayBeExternal) {
			entry := &t.variables[v.entry]
			entry.values, entry.blank = [][]part{{{variable: i}}}, v.blank
		}
	}
	return t
}

func (t *tracer) readStatements(l *variableLog) {
	for _, s := range l.statements {
		t.enter(s)
		t.statement(s.kind, l.toks[s.from:s.to])
	}
}

// enter makes s the current statement. It starts a new region if control may branch or join before s.
// Assignments in blocks that have ended stop counting as certain.
func (t *tracer) enter(s loggedStatement) {
	t.current = s
	if s.branches {
		t.region++
	}
	for n := len(t.overwrites); n > 0 && t.overwrites[n-1].blocks > s.blocksStillOpen; n-- {
		t.variables[t.overwrites[n-1].variable].overwritten = t.overwrites[n-1].before
		t.overwrites = t.overwrites[:n-1]
	}
}

func (t *tracer) statement(k keyword, toks []token) {
	switch k {
	case kwExec:
		if text := executedText(toks); len(text) > 0 {
			t.executed = append(t.executed, t.newAnonymousVariable(t.expression(text)))
			t.region++ // text that is appended later is not part of this execution
		}
		t.noteOutputs(toks)
	case kwFetch:
		for i := range toks {
			if toks[i].kind == tokVar {
				t.variables[t.variable(&toks[i])].mayBeExternal = true
			}
		}
	case kwDeclare:
		for _, d := range splitAtCommas(toks) {
			if len(d) > 0 && d[0].kind == tokVar {
				v := t.variable(&d[0])
				t.variables[v].declared = true
				t.variables[v].setType(typeAt(d[1:]))
				if at := slices.IndexFunc(d, func(t token) bool { return t.is('=') }); at > 0 {
					initial := t.resolved(t.expression(d[at+1:]))
					t.variables[v].initial, t.variables[v].region = append(initial, part{literal: true}), t.region
				}
			}
		}
	default:
		for _, a := range splitAtCommas(toks) {
			t.assignments(a)
		}
	}
}

// assignments records the assignment in one item of a SET or SELECT list, if the item has one.
func (t *tracer) assignments(toks []token) {
	for i := 0; i < len(toks); i += skipGroup(toks[i:]) {
		if n := assignmentPrefixLen(toks[i:]); n > 0 {
			t.assign(t.variable(&toks[i]), t.expression(toks[i+n:]), n == 3)
			return
		}
	}
}

func (t *tracer) assign(id int, value []part, appends bool) {
	if len(value) > 0 && t.isRead(value[0], id) {
		value, appends = value[1:], true
	}
	value = t.resolved(value)
	if len(value) == 1 && !value[0].literal && !appends { // as in SET @v = REPLACE(@v, '''', '''''')
		if e := &t.variables[value[0].variable]; e.escapedFor != 0 && len(e.values) == 1 && len(e.values[0]) == 1 && t.isRead(e.values[0][0], id) {
			t.variables[id].escapedFor |= e.escapedFor
		}
	}
	if !appends {
		v := &t.variables[id]
		v.values, v.region = append(v.values, value), t.region
		if !t.current.guarded {
			t.overwrites = append(t.overwrites, overwrite{id, t.current.blocks, v.overwritten})
			v.overwritten = len(v.values)
		}
		return
	}
	before := t.read(id)
	v := &t.variables[id]
	switch {
	case len(v.values) == 0 && (v.mayBeExternal || before != id):
		v.values = [][]part{{{variable: before}}}
	case len(v.values) == 0:
		v.values = [][]part{nil}
	}
	if v.region != t.region {
		value, v.region = slices.Insert(value, 0, part{variable: gapMarker}), t.region
	}
	for i := max(v.overwritten-1, 0); i < len(v.values) && !t.overLimit; i++ {
		v.values[i] = append(v.values[i], value...)
		t.appended += len(value) + 1
		t.overLimit = t.appended > maxAppended
	}
}

// read records a read of a variable, and returns the variable that has the values which it may see. Unless an
// assignment has certainly run, those include the initial value: the one from DECLARE, or a parameter's argument.
func (t *tracer) read(id int) int {
	switch v := &t.variables[id]; {
	case v.overwritten > 0 || v.name == "":
	case strings.HasPrefix(v.name, "@@"):
		return inertValue
	case !v.declared:
		if v.entry == 0 {
			entry := t.newVariable(variable{parameter: v.name, inert: v.inert, short: v.short})
			t.variables[id].entry = entry
		}
		return t.variables[id].entry
	case v.initial != nil:
		v.values, v.initial = slices.Insert(v.values, 0, v.initial), nil
	}
	return id
}

// isRead reports whether p is a result of read for a variable.
func (t *tracer) isRead(p part, id int) bool {
	return !p.literal && (p.variable == id || p.variable != externalValue && p.variable == t.variables[id].entry)
}

// mayBeBlank reports whether a value may be empty or only white space. It ignores the parts after the
// first gapMarker, which might not have been appended.
func mayBeBlank(value []part) bool {
	if at := slices.Index(value, part{variable: gapMarker}); at >= 0 {
		value = value[:at]
	}
	return isBlank(value)
}

func isBlank(value []part) bool {
	return !slices.ContainsFunc(value, func(p part) bool { return !p.literal || strings.TrimSpace(p.text) != "" })
}

func (t *tracer) variable(name *token) int {
	id := t.variableOf(name)
	t.variables[id].traced++
	return id
}

// variableOf is variableNamed for a token. It allocates nothing for a known ASCII name.
func (t *tracer) variableOf(name *token) int {
	key := make([]byte, 0, maxSysname)
	for i := 0; i < len(name.text); i += 2 {
		key = append(key, upper[asciiAt(name.text, i)])
	}
	if id, ok := t.named[string(key)]; ok {
		return id
	}
	return t.variableNamed(strings.ToUpper(name.value()))
}

func (t *tracer) variableNamed(name string) int {
	id, ok := t.named[name]
	if !ok {
		v := variable{name: name}
		v.setType(declaredType(t.declaration, name))
		id = t.newVariable(v)
		if t.named == nil {
			t.named = map[string]int{}
		}
		t.named[name] = id
	}
	return id
}

// newAnonymousVariable makes a variable for an expression that has one of the given
// values.
func (t *tracer) newAnonymousVariable(values ...[]part) int {
	return t.newVariable(variable{values: values, declared: true})
}

func (t *tracer) newVariable(v variable) int {
	if len(t.variables) >= maxVariables {
		t.overLimit = true
		return externalValue
	}
	t.variables = append(t.variables, v)
	return len(t.variables) - 1
}

// splitAtCommas splits tokens at the commas outside of parentheses.
func splitAtCommas(toks []token) (items [][]token) {
	from := 0
	for i := 0; i < len(toks); i += skipGroup(toks[i:]) {
		if toks[i].is(',') {
			items, from = append(items, toks[from:i]), i+1
		}
	}
	return append(items, toks[from:])
}
