package statement

// doExec analyzes EXECUTE of a procedure or dynamic SQL, and EXECUTE AS.
func (r *reader) doExec() {
	r.calls++
	r.callee = ObjectName{}
	toks := r.toks[:r.n]
	if len(toks) > 2 && toks[0].kind == tokVar && toks[1].is('=') {
		toks = toks[2:] // skip "@status ="
	}
	if len(toks) == 0 {
		r.noteUnseenCode("EXEC")
		return
	}
	switch t := &toks[0]; {
	case t.kw == kwAs && len(toks) > 1:
		executeAs(&r.scope, toks[1:])
	case t.is('('):
		r.execDynamicSQL(toks)
	case t.kind == tokString:
		r.callee = ObjectName{Name: t.text}
		r.analyzeTextCall(t, toks[1:])
	case t.startsName():
		n := parseName(toks)
		last := n.last()
		if n.n == 4 {
			noteRemoteCall(&r.scope)
		}
		if last == nil || last.incomplete || n.n == 4 {
			r.noteUnseenCode("EXEC") // the name is incomplete, or the procedure is on another server
			return
		}
		r.callee = n.objectName()
		rest := toks[n.size:]
		if isNumberedProcedure(&r.scope, last, rest) {
			r.noteUnseenCode("a numbered procedure")
			return
		}
		if len(rest) > 1 && rest[0].is(';') {
			rest = rest[2:]
		}
		r.analyzeTextCall(last, rest)
	default:
		r.noteDynamicSQL("EXEC @procedure")
	}
}

// isNumberedProcedure reports whether the callee's name is followed by a number other than ;1. Such a
// procedure has its own definition, which is not read. The numbered forms of a catalog procedure act like
// the first. Other system procedures have none, so such a call must not be given the system procedure's
// effect.
func isNumberedProcedure(sc *scope, name *token, after []token) bool {
	if len(after) < 2 || !after[0].is(';') {
		return false
	}
	if n, _ := after[1].integer(); n == 1 {
		return false
	}
	p := classifyCallee(sc, name.value())
	return p != procHarmless && p != procMetadataCursor
}

// analyzeTextCall analyzes a procedure call in SQL text. It recognizes user
// procedures without allocating.
func (r *reader) analyzeTextCall(proc *token, toks []token) {
	r.firstArgToken = r.n - len(toks)
	if !proc.isSystem() {
		r.userProcedure(proc)
		return
	}
	name := proc.value()
	r.values.hiddenCount = procedureNamed(name) != procText
	var buf [maxTokens]argument
	args, ok := parseArguments(buf[:0], toks)
	if r.truncated {
		ok = false
	}
	if len(args) < 3 && procedureNamed(name) == procGetAppLock && r.hidesArguments(args) { // the placeholder may have the owner
		ok = false
	}
	r.analyzeCall(name, args, ok)
}

func (r *reader) userProcedure(proc *token) {
	if r.callStored(r.callee) {
		return
	}
	name := ""
	if r.j.Unseen == PinUnseen {
		name = truncateName(proc.value())
	}
	r.noteUnseenCode(name)
}

// parseArguments parses the arguments of a call. ok is false if the call was not
// understood.
func parseArguments(args []argument, toks []token) (_ []argument, ok bool) {
	closes := len(toks) > 0 && toks[0].is('(') // {call p(...)}
	if closes {
		toks = toks[1:]
	}
	for len(toks) > 0 {
		if closes && toks[0].is(')') {
			return args, len(toks) == 1
		}
		if toks[0].kw == kwWith {
			return args, true // WITH RECOMPILE, WITH RESULT SETS
		}
		var a argument
		if len(toks) > 2 && toks[0].kind == tokVar && toks[1].is('=') {
			a.name = toks[0].value()
			toks = toks[2:]
		}
		if len(toks) > 1 && toks[0].is('-') {
			a.minus = true
			toks = toks[1:]
		}
		switch {
		case len(toks) > 2 && toks[0].is('{') && toks[2].kind == tokString: // a date or GUID escape, as in {d '2024-01-31'}
			toks = toks[2:]
			a.value = token{kind: tokPunct, punct: '{'}
		case toks[0].kind != tokPunct, toks[0].is('?'):
			a.value, a.omitted = toks[0], toks[0].kw == kwDefault
		}
		args = append(args, a)
		toks = toks[1:]
		for len(toks) > 0 && toks[0].isWord("OUTPUT", "OUT") {
			toks = toks[1:]
		}
		switch {
		case len(toks) == 0:
			return args, !closes
		case toks[0].is(','):
			toks = toks[1:]
		case toks[0].kw == kwWith || closes && toks[0].is(')'):
		default:
			return args, false
		}
	}
	return args, !closes
}

// executeAs analyzes EXECUTE AS, which REVERT ends unless it says NO REVERT.
func executeAs(sc *scope, toks []token) {
	if equalsWord(toks[0].text, "CALLER") {
		return // EXECUTE AS CALLER has no effect outside modules, including in dynamic SQL
	}
	name := sc.scopeName()
	for i := range toks {
		if equalsWord(toks[i].text, "NO") {
			name = noRevertPin
		}
	}
	sc.impersonations++
	// In dynamic SQL or a module, the pin is uncertain, so a probe query checks whether the impersonation
	// has outlived that scope.
	sc.addEvent(event{kind: pinMade, reason: ExecuteAs, name: name, principal: principalIn(toks), cond: sc.nested, uncounted: sc.truncated})
}

// revert analyzes a statement that ends an impersonation.
func revert(sc *scope, e event) {
	if sc.impersonations > 0 && !sc.cond {
		sc.impersonations--
	}
	sc.notePinEnded(e)
}

// scopeName returns the name for an EXECUTE AS pin: "" at batch level, and a fixed label in an inner
// scope. The names differ because REVERT ends only an impersonation that began in its own scope.
func (sc *scope) scopeName() string {
	if sc.nested {
		return "in a scope of its own"
	}
	return ""
}

// execDynamicSQL analyzes EXEC (...).
func (r *reader) execDynamicSQL(toks []token) {
	if len(toks) < 3 || !toks[1].isText() || !toks[2].is(')') {
		r.noteDynamicSQL("EXEC (...)")
		return
	}
	if len(toks) > 4 && equalsWord(toks[3].text, "AT") {
		r.noteUnseenCode("EXEC ... AT")
		return
	}
	r.analyzeLiteralScope(&toks[1], parameters{})
}

// analyzeLiteralScope analyzes a literal text that runs in a scope of its own.
func (r *reader) analyzeLiteralScope(text *token, params parameters) {
	if text.incomplete {
		r.applyLongLiteral()
		return
	}
	if r.level+1 >= maxLevels {
		r.addEvent(event{kind: pinMade, reason: NotUnderstood, name: "EXEC inside EXEC"})
		return
	}
	n := r.newInnerReader()
	n.params = params
	n.analyzeWhole(text.unescaped())
	r.values.mayKeepRowCount = !n.values.didSetRowCount
	list := n.dynamic.takeTextParameters()
	r.applyInnerScope(n, r.j.LastingInside)
	r.dynamic.passToText(r, list)
}

// newInnerReader returns a reader for a text in EXEC.
func (r *reader) newInnerReader() *reader {
	n := new(reader)
	r.initInnerReader(n)
	n.level = r.level + 1
	return n
}

// initInnerReader prepares n for a text that is nested in r's text.
func (r *reader) initInnerReader(n *reader) {
	n.clear()
	n.begin(r.j, r.v.Settings, true, r.level)
	n.v.initial = r.v.initial
	n.v.assignments = r.v.assignments
	n.branches, n.outerBranch = r.branches, r.branch
	n.mayHaveExited = r.mayNotRun()
	n.values.maySetRowCount = r.values.maySetRowCount
	n.values.didSetRowCount = r.values.didSetRowCount
	n.values.inserted = r.values.inserted
	n.objects.madeTemp = r.objects.madeTemp
	n.isModule = r.isModule
	n.tran = r.tran
	n.tranMayHaveEnded = r.tranMayHaveEnded
	n.textMayRepeat = r.statementMayRepeat
	n.tracer, n.fragment = r.tracer, r.fragment
	n.nameResolution = r.nameResolution
	if len(r.callee.Database) > 0 {
		n.databaseOverride = r.calleeDatabase()
	}
}

// applyInnerScope merges into r the results of reader n, which has analyzed nested SQL such as the
// text of EXEC (...). Of n's settings, it normally keeps only CONTEXT_INFO and the session context. If
// the second argument is true, it keeps them all.
func (r *reader) applyInnerScope(n *reader, lasts bool) {
	r.dynamic.abandonTextParameters(r, n)
	r.v.passesCode = r.v.passesCode || n.v.passesCode
	r.values.noteInnerScope(&r.scope, n.v.Effects)
	r.v.reads.Merge(&n.v.reads.Footprint)
	r.v.reads.undo = r.v.reads.undo.with(n.v.reads.undo)
	r.reach.noteInnerScope(&r.scope, &n.scope)
	r.v.Effects |= n.v.Effects &^ (LeavesLast | dependsOnOrder)
	r.v.tranControl.inner |= n.v.TransactionControl()
	r.v.tranNames.add(n.v.tranNames)
	r.v.endsConditionally = n.v.endsConditionally
	r.v.lacksCommit = r.v.lacksCommit || n.v.lacksCommit
	for _, e := range n.v.events {
		e.lock, e.endedInTry = 0, 0 // lock and TRY block numbers are valid only within the inner text
		if e.kind != pinTransient {
			r.record(e)
		}
		if e.kind == pinTransient || e.kind == pinUndone && r.inTry() {
			r.addEvent(event{kind: pinTransient, reason: e.reason, name: e.name, inCurrentDB: e.inCurrentDB, uncounted: e.uncounted})
		}
	}
	for _, ref := range n.v.unread {
		r.addUnread(ref)
	}
	r.v.replacesDatabase = r.v.replacesDatabase || n.v.replacesDatabase
	r.v.addChangesOf(&n.v)
	r.redefined.merge(&n.redefined, n.tables.writes)
	r.v.defines = r.v.defines || n.v.defines
	r.v.hidesErrors = r.v.hidesErrors || n.v.hidesErrors
	r.v.compacted = r.v.compacted || n.v.compacted
	r.v.namesObjects, r.v.sessionInfo = r.v.namesObjects || n.v.namesObjects, r.v.sessionInfo|n.v.sessionInfo
	r.v.dropsDatabase = r.v.dropsDatabase || n.v.dropsDatabase
	r.v.cursor.writes = r.v.cursor.writes || n.v.cursor.writes
	r.v.setsContextKey = r.v.setsContextKey || n.v.setsContextKey
	r.setInInnerScope |= n.setInInnerScope
	r.tran = n.tran
	r.tranMayHaveEnded = n.tranMayHaveEnded
	r.hasGoto = r.hasGoto || n.hasGoto
	if lasts {
		r.v.varied |= n.v.varied
		r.assign(&n.v.Settings, false)
		r.adoptAssignments(n, allOptions)
		return
	}
	r.v.varied |= n.v.varied & survivesScope
	next := r.v.Settings
	next.adoptSurviving(&n.v.Settings)
	r.assign(&next, false)
	r.adoptAssignments(n, survivesScope)
}

// leaveScope ends the scope of a text, and keeps only the settings that survive it.
func (r *reader) leaveScope() {
	r.dynamic.abandonTextParameters(r, r)
	if !r.nested || r.j.Lasting {
		return
	}
	inner := r.v.Settings
	r.v.Settings = r.v.initial
	r.v.Settings.adoptSurviving(&inner)
	r.v.varied &= survivesScope
}

// survivesScope are the options whose changes outlive the procedure or dynamic SQL that
// makes them.
const survivesScope = 1<<ContextInfo | 1<<SessionKeys

// adoptSurviving copies to s those options of an inner scope that outlive the scope.
func (s *Settings) adoptSurviving(inner *Settings) {
	s.unknown = s.unknown&^survivesScope | inner.unknown&survivesScope
	s.contextInfo, s.keys = inner.contextInfo, inner.keys
}

// noteUnseenCode records the execution of code that this package cannot see.
func (r *reader) noteUnseenCode(name string) {
	r.noteUnreadableCall()
	r.v.Effects |= Unseen | Identity | Writes | Remembered
	r.tran, r.tranMayHaveEnded = tranUnclear, true
	r.noteImplicitBegin(kwExec)
	switch {
	case r.j.Unseen == PinUnseen:
		r.addEvent(event{kind: pinMade, reason: UnseenCode, name: name})
	case r.j.Code != nil:
		r.dynamic.noteOpaqueCode(r, name)
	}
}
