package statement

import (
	"bytes"
	"cmp"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Dynamic SQL such as EXEC (@q) is analyzed once the enclosing text has been read to its end.
//
// First, the statements that assign or execute variables are collected (dynamiclog.go). They give each
// variable its possible values (dynamicvalue.go, dynamicexpr.go). Each value that can reach an EXEC is
// then written out as SQL, with placeholders for its unknown parts (dynamichole.go). That SQL is
// analyzed as code that might not run. The callers analyze the parts that are parameters (dynamicparam.go).

// dynamicSQL names the pin for dynamic SQL whose text cannot be determined.
const dynamicSQL = "dynamic SQL"

// dynamicPass finds what the dynamic SQL of a text does, and which of the text's parameters become a part of it. Its
// methods take the reader, because they analyze inner scopes.
type dynamicPass struct {
	log     *variableLog // set only if the text is streamed
	sites   dynamicSites
	pending bool // a site has not been analyzed yet

	textParameters []textParameter // the text's own; their positions are not resolved yet
	passed         []passedVariable
	awaitedText    []textParameter // those of the current RPC call, whose arguments have not arrived yet
	forwards       bool            // the text stands for a synonym, whose call has the arguments
}

// dynamicSites describes the statements of a text that run dynamic SQL.
type dynamicSites struct {
	count        int
	database     databaseRef // the database in which the dynamic SQL runs; unknown unless all statements agree
	inTry        bool        // some of the dynamic SQL runs inside TRY
	impersonates bool        // some of the dynamic SQL may run as another user
	isFirst      bool        // no statement before the first site sets @@ERROR and @@ROWCOUNT
	beforeFetch  bool        // some of the dynamic SQL may run before any FETCH
	beforeOpen   bool        // some of the dynamic SQL runs before any OPEN
}

// noteCursorsAtSite records which cursor values dynamic SQL at the current statement may get from an earlier request.
func (d *dynamicPass) noteCursorsAtSite(r *reader) {
	d.sites.beforeFetch = d.sites.beforeFetch || r.values.fetchDepth == 0
	d.sites.beforeOpen = d.sites.beforeOpen || !r.values.openedCursor
}

// forgetValuesSetAfterSites keeps later statements from hiding that the dynamic SQL reads values of an earlier request.
func (d *dynamicPass) forgetValuesSetAfterSites(r *reader) {
	r.values.insertDepth = 0
	if d.sites.beforeFetch {
		r.values.fetchDepth = 0
	}
	r.values.openedCursor = r.values.openedCursor && !d.sites.beforeOpen
}

// noteOpaqueCode handles a call whose code is not a literal in the text. For EXEC (...) and
// sp_executesql, it records the call's context for analyzeDynamicSQL. Any other call pins the client,
// because only the server can identify the code.
func (d *dynamicPass) noteOpaqueCode(r *reader, what string) {
	if what != "EXEC (...)" && what != "sp_executesql" {
		r.pinForUnknownCode(what)
		return
	}
	in := r.calleeDatabase()
	in.unknown = in.unknown || d.sites.count > 0 && (d.sites.database.unknown || !bytes.Equal(in.name, d.sites.database.name))
	d.sites.database = in
	d.sites.inTry, d.sites.impersonates = d.sites.inTry || r.inTry(), d.sites.impersonates || r.impersonations > 0
	d.sites.isFirst = d.sites.isFirst || d.sites.count == 0 && !r.values.maySetRowCount
	d.noteCursorsAtSite(r)
	d.sites.count++
	d.pending = true
}

// position is where a variable's value is inserted into an executed text.
type position uint8

const (
	atStart     position = iota // the value starts the text, so it may be a bare procedure name
	atStatement                 // the value starts a statement
	atMiddle
)

// variableUse is an entry in the tracer's queue: a variable, its position in the dynamic SQL, and the
// kind of text that follows it.
type variableUse struct {
	variable int
	at       position
	insertion
}

// followingText classifies the text that follows a value in dynamic SQL.
type followingText uint8

const (
	anyText followingText = iota // the following text may continue the value's last word
	newWord
	textEnd
)

// enqueueStart queues a variable whose value begins a statement. The second argument says whether that
// statement is the first of the dynamic SQL.
func (t *tracer) enqueueStart(id int, first bool) {
	u := variableUse{id, atStatement, t.site}
	u.context, u.before = inQuery, anyText
	if first {
		u.at = atStart
	}
	t.enqueue(u)
}

func (t *tracer) enqueue(u variableUse) {
	if u.variable == gapMarker || t.queued[u] {
		return
	}
	if t.queued == nil {
		t.queued = map[variableUse]bool{}
	}
	t.queued[u] = true
	t.queue = append(t.queue, u)
}

// analyzeDynamicSQL analyzes the dynamic SQL of a text that has been read to its end.
func (d *dynamicPass) analyzeDynamicSQL(r *reader) {
	if !d.pending && len(d.passed) == 0 {
		return
	}
	log, passed := d.log, d.passed
	d.pending, d.passed = false, nil
	d.forgetValuesSetAfterSites(r)
	if log == nil {
		log = logVariables(r.text)
	}
	t := newTracer(&r.scope, log, passed)
	if t.overLimit || len(t.executed) < d.sites.count || r.level+1 >= maxLevels {
		noteUnknownText(&r.scope, d.sites.count == 0 && !slices.ContainsFunc(passed, func(v passedVariable) bool { return !v.tentative }))
		return
	}
	t.budget = minExpansionBytes + len(r.text) + log.size()
	site := insertion{before: textEnd, database: string(d.sites.database.name), unknownDatabase: d.sites.database.unknown, inTry: d.sites.inTry}
	for _, id := range t.executed {
		t.enqueue(variableUse{id, atStart, site})
	}
	var n *reader
	maySetRowCount := r.values.maySetRowCount
	defer func() { r.values.maySetRowCount = maySetRowCount }()
	for i := 0; i < len(t.queue); i++ {
		u := t.queue[i]
		v := &t.variables[u.variable]
		t.site, r.inEndedTry = u.insertion, u.inTry
		r.values.maySetRowCount = maySetRowCount && (i > 0 || !d.sites.isFirst)
		if !d.traceOrigin(r, v, u) {
			continue
		}
		for _, value := range v.values {
			if len(value) == 1 && !value[0].literal && len(v.replaced) == 0 {
				t.enqueue(variableUse{value[0].variable, u.at, u.insertion})
				continue
			}
			if n == nil {
				n = new(reader)
			}
			d.analyzeValue(r, n, t, u, value)
		}
		if v.mayBeExternal || v.parameter != "" {
			for _, with := range v.replaced { // the pattern may occur in the part that is not known here
				t.enqueue(variableUse{with.variable, atMiddle, u.insertion})
			}
		}
	}
}

// traceOrigin handles the values that v may get from outside the text. It returns false if no value of v can be
// code in this use.
func (d *dynamicPass) traceOrigin(r *reader, v *variable, u variableUse) bool {
	switch {
	case u.at != atMiddle:
		if v.mayBeExternal || v.parameter != "" || len(v.values) == 0 {
			noteUnknownText(&r.scope, u.tentative)
		}
	case v.inert, v.short && u.context == inString, v.escapedFor.has(u.context):
		return false
	case v.mayBeExternal && u.context == asTable:
		if names := r.j.Code.Names(); names.hasBackendUses() {
			r.useLoginValues(names.LoginValues())
		}
	case v.mayBeExternal:
		noteUnknownText(&r.scope, u.tentative)
	case v.parameter != "":
		d.noteTextParameter(r, v.parameter, u.insertion)
	}
	return true
}

// analyzeValue writes out one possible value of u's variable as SQL, and adds the effects of that SQL
// to r. Variables that remain as placeholders are queued for analysis in turn. n is a scratch reader.
func (d *dynamicPass) analyzeValue(r, n *reader, t *tracer, u variableUse, value []part) {
	w := valueExpander{tracer: t}
	w.writeVariable(u.variable, value)
	if len(w.placeholders) == 0 && u.context.encloses(w.text()) {
		return
	}
	for _, h := range w.placeholders {
		t.variables[h.variable].seenIn = 0
	}
	end, site := len(w.out), fragmentSite{u.at, u.insertion, d.sites.impersonates || d.sites.count == 0}
	text := w.inContext(u)
	analyzeFragment(r, n, t, text, site)
	if n.lex.unterminated && !u.context.quoted() { // a placeholder may hide a quote, or the fragment may begin inside a string
		site.at = atMiddle
		analyzeFragment(r, n, t, "SELECT '"+text, site)
	}
	for _, h := range w.placeholders {
		next := variableUse{h.variable, atMiddle, u.insertion}
		next.before = w.classifyFollowing(h, end, u.before)
		seen := cmp.Or(t.variables[h.variable].seenIn, 1<<inQuery) // a line break in the value can end a comment
		for next.context = range contextCount {
			if seen.has(next.context) {
				t.enqueue(next)
			}
		}
	}
}

// fragmentSite describes where a fragment of dynamic SQL runs.
type fragmentSite struct {
	at position
	insertion
	impersonates bool // the fragment may run as another user
}

func analyzeFragment(r, n *reader, t *tracer, text string, site fragmentSite) {
	r.initInnerReader(n)
	n.level, n.tracing = r.level+1, tracing{tracer: t, fragment: true}
	// The fragment may run any number of times.
	n.mayHaveExited = true
	n.textMayRepeat = true
	n.beforeFirstStatement = site.at == atStart
	n.tables.objects.unknown = site.at == atMiddle
	n.databaseOverride = site.databaseRef()
	if site.impersonates {
		n.impersonations = 1
	}
	n.analyzeWhole(tds.AppendUTF16(nil, text))
	if site.tentative {
		hasEffect := !n.v.Harmless() || n.v.Effects&Transactions&^Implicit != 0
		passesOn := n.v.passesCode || len(n.dynamic.textParameters) > 0
		r.v.passesCode = r.v.passesCode || hasEffect || passesOn
		r.useLoginValues(n.v.LoginValues())
		return
	}
	if n.v.Effects&(NeedsRowCount|NeedsError) != 0 {
		n.v.Effects |= CodeReadsLast
	}
	changes := summarize(n.v.events, n.v.Effects)
	for i := range changes {
		// A pin whose name is partly unknown can be neither ended nor probed. A DROP of such a name may
		// have dropped any temporary object.
		if c := &changes[i]; hasPlaceholder(c.name) {
			c.mayEnd = c.reason.transactional() && (c.mayEnd || c.ends > 0)
			c.name = ""
			c.ends = 0
		}
	}
	n.v.events = n.v.events[:0]
	expand(changes, func(e event) { n.v.events = append(n.v.events, e) })
	r.applyInnerScope(n, r.j.LastingInside)
}
