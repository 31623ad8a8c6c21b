package statement

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// A text that inserts one of its parameters into dynamic SQL is analyzed without the parameter's value, and
// lists the parameter as a textParameter. Each call then analyzes only its own argument, in that context. A caller
// that passes on a parameter of its own gets a textParameter in turn.

const (
	// anyArgument is the position of a textParameter that may get any of a call's arguments.
	anyArgument = -1
	// maxTextParameters limits the textParameters of one text or module.
	maxTextParameters = 512
	// maxArgumentBytes limits the arguments that are kept for one call of an RPC or a streamed batch.
	maxArgumentBytes = 256 << 10
	// maxArgumentLevel limits the nesting of arguments that contain calls, because each level multiplies the work.
	maxArgumentLevel = 2
)

// insertion describes how dynamic SQL uses a value.
type insertion struct {
	context         textContext
	before          followingText
	database        string // in UTF-16LE; "" for the database that the enclosing text began in
	unknownDatabase bool
	inTry           bool
	// tentative means that the value is an argument of a procedure that has not been read yet. Its effects are
	// not applied. If it has any, Verdict.passesCode is set.
	tentative bool
}

func (at insertion) databaseRef() databaseRef {
	d := databaseRef{set: true, unknown: at.unknownDatabase}
	if at.database != "" {
		d.name = []byte(at.database)
	}
	return d
}

// textParameter is a parameter whose value becomes part of dynamic SQL.
type textParameter struct {
	name     string // in upper case, with the @
	position int
	insertion
}

// unreadParameters stands for the textParameters of a procedure that has not been read yet.
var unreadParameters = []textParameter{
	{position: anyArgument, insertion: insertion{context: inQuery, tentative: true}},
	{position: anyArgument, insertion: insertion{context: inString, tentative: true}},
}

// passedVariable is a variable that a call passes for a textParameter.
type passedVariable struct {
	name string
	insertion
}

// addTextParameter adds p to a list. Entries that differ only in the text that follows them are merged.
func addTextParameter(list []textParameter, p textParameter) []textParameter {
	for i, o := range list {
		o.before = p.before
		if o == p {
			list[i].before = min(list[i].before, p.before)
			return list
		}
	}
	return append(list, p)
}

// normalizeTextParameters returns a module's list in order and without duplicates.
func normalizeTextParameters(all []textParameter) (list []textParameter) {
	for _, p := range all {
		list = addTextParameter(list, p)
	}
	flags := func(p textParameter) (n int) {
		for _, set := range [...]bool{p.unknownDatabase, p.inTry} {
			if n *= 2; set {
				n++
			}
		}
		return n
	}
	slices.SortFunc(list, func(a, b textParameter) int {
		return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.name, b.name), cmp.Compare(a.context, b.context),
			cmp.Compare(a.database, b.database), cmp.Compare(flags(a), flags(b)))
	})
	return slices.Clone(list)
}

// noteTextParameter records that dynamic SQL uses a parameter of the text.
func (d *dynamicPass) noteTextParameter(r *reader, name string, at insertion) {
	if len(d.textParameters) == maxTextParameters {
		noteUnknownText(&r.scope, at.tentative)
		return
	}
	d.textParameters = addTextParameter(d.textParameters, textParameter{name, anyArgument, at})
}

// noteUnknownText records that dynamic SQL has a part that may be any code.
func noteUnknownText(sc *scope, tentative bool) {
	if tentative {
		sc.v.passesCode = true
		return
	}
	sc.v.tranNames.savepoint = true
	sc.pinForUnknownCode(dynamicSQL)
}

// abandonTextParameters handles the textParameters of n for which no call has supplied arguments.
func (d *dynamicPass) abandonTextParameters(r, n *reader) {
	for _, p := range n.dynamic.takeTextParameters() {
		noteUnknownText(&r.scope, p.tentative)
	}
}

func (d *dynamicPass) takeTextParameters() (list []textParameter) {
	list, d.textParameters = d.textParameters, nil
	return list
}

// locate sets the positions of the parameters from a declaration, and drops those whose types are inert.
func locate(list []textParameter, declaration []byte) []textParameter {
	for i := range list {
		if p := &list[i]; p.position == anyArgument {
			p.position = declaredPosition(declaration, p.name)
		}
	}
	return slices.DeleteFunc(list, func(p textParameter) bool {
		return p.position != anyArgument && isInertType(declaredType(declaration, p.name))
	})
}

// moduleTextParameters returns the textParameters of the module that r has read. It analyzes their defaults as part
// of the module, so that a call need not.
func (d *dynamicPass) moduleTextParameters(r *reader) []textParameter {
	list := locate(d.takeTextParameters(), r.params.declaration)
	for _, p := range list {
		if p.position != anyArgument {
			d.passArgument(r, declaredDefault(r.params.declaration, p.name), p.insertion)
		} else if !d.forwards {
			r.pinForUnknownCode(dynamicSQL)
		}
	}
	return list
}

// declaredDefault returns the default value of a parameter in a module's header, or NULL.
func declaredDefault(header []byte, name string) *token {
	l := afterParameter(header, name)
	var t token
	for l.next(&t); t.kind > tokCut && t.kind != tokVar; l.next(&t) {
		if t.is('=') {
			l.next(&t)
			if t.kind > tokCut && t.kind != tokPunct {
				return &t
			}
			break
		}
	}
	return &token{kind: tokWord, kw: kwNull}
}

// passToModule analyzes the arguments of the current call of a procedure, if they become part of its dynamic
// SQL. m is nil if the procedure has not been read yet.
func (d *dynamicPass) passToModule(r *reader, m *Module, n ObjectName) {
	list := unreadParameters
	if m != nil {
		list = m.textParameters
	} else if _, never := r.j.Code.(Unread); never || r.isModule { // no later analysis replaces this one
		return
	}
	if len(list) == 0 {
		return
	}
	list = slices.Clone(list)
	for i := range list {
		list[i].database = cmp.Or(list[i].database, string(n.Database))
	}
	switch {
	case d.forwards:
		d.textParameters = list
	case r.stmt == kwExec:
		args, complete := r.allArguments()
		d.passArguments(r, list, args, complete)
	default:
		d.awaitedText = list
	}
}

// passToText analyzes the arguments of the current EXEC for the textParameters of the literal text that it runs.
func (d *dynamicPass) passToText(r *reader, list []textParameter) {
	if len(list) == 0 {
		return
	}
	args, complete := r.allArguments()
	if r.toks[0].is('(') || len(args) < 2 { // only sp_executesql has parameters
		d.passArguments(r, list, nil, false)
		return
	}
	d.passArguments(r, locate(list, toUTF16(args[1].value.value())), args[2:], complete)
}

// passArguments analyzes the arguments for a call's textParameters. complete is false if args may lack some.
func (d *dynamicPass) passArguments(r *reader, list []textParameter, args []argument, complete bool) {
	hidden := r.hidesArguments(args)
	each := func(pass func(*token, insertion)) {
		for _, p := range list {
			some := args
			if p.position != anyArgument {
				some = nil
				if a := findAny(args, p.name, p.position); a != nil {
					some = []argument{*a}
				}
			}
			if hidden || !complete && (p.position == anyArgument || some == nil) {
				noteUnknownText(&r.scope, p.tentative)
			}
			for i := range some {
				if !some[i].omitted {
					pass(&some[i].value, p.insertion)
				}
			}
		}
	}
	var unbalanced *token
	each(func(value *token, at insertion) {
		if d.passArgument(r, value, at) && !at.tentative {
			unbalanced = value
		}
	})
	if unbalanced == nil {
		return
	}
	each(func(value *token, at insertion) { // one argument has left a quote open, so the others may be outside theirs
		if !bytes.Equal(value.text, unbalanced.text) && at.context.quoted() && at.context != asTable {
			at.context = inQuery
			d.passArgument(r, value, at)
		}
	})
}

// hidesArguments reports whether an argument is a placeholder that may stand for several.
func (x *tracing) hidesArguments(args []argument) bool {
	return x.tracer != nil && slices.ContainsFunc(args, func(a argument) bool {
		id, _, ok := placeholderAt(a.value.text)
		return ok && a.value.kind == tokWord && (id >= len(x.tracer.variables) || !x.tracer.variables[id].inert)
	})
}

// passArgument analyzes one argument. It reports whether the argument leaves a quote or comment open.
func (d *dynamicPass) passArgument(r *reader, value *token, at insertion) (unbalanced bool) {
	switch {
	case value.is('?'): // a marker of an ODBC call escape
		d.noteTextParameter(r, "", at)
	case value.is('{'), value.kind == tokNumber, value.kind == tokTyped, value.kw == kwNull, value.kw == kwDefault:
	case value.kind == tokVar:
		d.passVariable(r, value.value(), at)
	case value.incomplete, value.kind == tokEnd, value.kind == tokBinary:
		noteUnknownText(&r.scope, at.tentative)
	default:
		return passText(r, value.value(), at)
	}
	return false
}

// passVariable leaves a variable to analyzeDynamicSQL, which knows its values.
func (d *dynamicPass) passVariable(r *reader, name string, at insertion) {
	at.inTry = at.inTry || r.inTry()
	if !at.tentative {
		d.noteCursorsAtSite(r)
	}
	v := passedVariable{strings.ToUpper(name), at}
	switch {
	case slices.Contains(d.passed, v):
	case len(d.passed) == maxTextParameters:
		noteUnknownText(&r.scope, at.tentative)
	default:
		d.passed = append(d.passed, v)
	}
}

// passText analyzes a known argument.
func passText(r *reader, text string, at insertion) (unbalanced bool) {
	t := r.tracer
	switch traced := t != nil && hasPlaceholder(text); {
	case !traced && at.context.encloses(text):
		return false
	case r.level >= maxArgumentLevel, traced && at.tentative:
		noteUnknownText(&r.scope, at.tentative)
		return false
	case !traced:
		t, text = new(emptyTracer()), strings.Map(func(c rune) rune { return min(c, firstPlaceholder-1) }, text)
	}
	w := valueExpander{tracer: t, out: []byte(text)}
	n := new(reader)
	was := r.inEndedTry
	r.inEndedTry = was || at.inTry
	analyzeFragment(r, n, t, w.inContext(variableUse{at: atMiddle, insertion: at}), fragmentSite{atMiddle, at, true})
	r.inEndedTry = was
	return n.lex.unterminated
}
