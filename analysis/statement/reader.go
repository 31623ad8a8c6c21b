package statement

// Limits on the work for one text.
const (
	maxTokens            = 32       // tokens kept per statement
	maxFrames            = 32       // maximum depth of nested blocks
	maxLevels            = 4        // nesting of dynamic SQL, as in EXEC('EXEC(''...'')')
	maxPartialTokenBytes = 16 << 10 // bytes of an unfinished token that are kept
)

// reader analyzes one text, token by token. It drives the passes, and follows calls into stored code and inner scopes.
type reader struct {
	scope
	readerState
}

// readerState has the passes. Each answers one question, and knows no other pass.
type readerState struct {
	// These see complete statements; see dispatch.go.
	options      optionStatements
	objects      sessionObjects
	transactions ownTransactions
	locks        lockStatus
	handles      textHandles

	// These see each token.
	values    lastValues
	spid      spidUse
	reads     readScan
	tempdb    tempdbScan
	seed      randSeed
	setConfig setConfigCall
	reach     tableScan

	// These run only if Judge.Code is set; see analyzeIndirect.
	tables    tableMentions
	catalog   catalogChanges
	objectDDL objectDDL
	redefined redefinitions
	dynamic   dynamicPass

	beforeFirstStatement bool // no statement has begun yet
	semicolon            bool // the previous token is a semicolon in an EXEC
	inODBCCall           bool // inside ODBC's {call ...} escape
	pendingBeginOrEnd    keyword
	overflow             overflow
	longLiteral          *longLiteral // the latest executed string that was too long to keep; usually nil
	cursorTriggers       *Module      // for an API cursor's query, the triggers that a write through the cursor may fire
}

// savedReader is the state of a reader between statements and outside blocks.
type savedReader struct {
	scopeState
	controlFlow
	readerState
}

// clear makes a used reader ready for begin.
func (r *reader) clear() {
	r.scopeState = scopeState{}
	r.controlFlow = controlFlow{}
	r.readerState = readerState{}
}

// begin prepares a new or cleared reader for a text.
func (r *reader) begin(j Judge, s Settings, nested bool, level int) {
	r.j = j
	r.nested = nested
	r.level = level
	r.v.Settings, r.v.initial = s, s
	r.v.reads.Full = j.FullFootprint
	if j.forUndo {
		r.v.reads.undo = new(undoScan)
	}
	r.beforeFirstStatement = true
	if j.FollowsTables {
		r.v.tables = new(TableReach)
	}
	r.lex.maxRetryBytes = maxPartialTokenBytes
}

// run analyzes the available tokens.
func (r *reader) run() {
	r.hasPlaceholders = r.tracer != nil
	for !r.inModuleBody {
		if !r.read() {
			return
		}
		r.step(&r.tok)
		if r.v.tables != nil {
			r.reach.step(&r.scope, &r.tok)
		}
	}
	r.skipModuleBody()
}

// step gives a token to each pass.
func (r *reader) step(t *token) {
	sc := &r.scope
	if r.semicolon {
		r.afterSemicolon(t)
	}
	consumed := r.tracer != nil && handleTracedToken(r, t)
	if !consumed {
		r.place()
		if r.nameEnded {
			r.endName()
		}
		if r.j.Code != nil {
			r.followCode(t)
		}
		r.handleToken(t)
	} else if r.objectDDL.stage != outsideDDL {
		r.v.unnamedChange = true // a placeholder hides a part of the DDL
	}
	if t.kind == tokPunct || t.kw != noKeyword {
		r.values.step(sc, t)
	}
	r.spid.followSPID(sc, t)
	r.reads.followReads(sc, t)
	r.tempdb.step(sc, t)
	r.seed.step(sc, t)
	r.setConfig.step(sc, t)
}

// followCode is step for the passes that find the stored code which a text runs or changes.
func (r *reader) followCode(t *token) {
	sc := &r.scope
	if r.dynamic.log != nil {
		r.dynamic.log.add(&r.syntax)
	}
	if r.objectDDL.followObjectDDL(sc, t) {
		r.redefined.noteCascade(sc, r.objectDDL.object)
	}
	r.catalog.step(sc, t)
	if use := r.tables.step(sc, t); use != 0 {
		r.noteBackendUse(use)
	}
	r.tables.followTargets(sc, t)
}

// endName gives a complete name to each pass, before the token that follows it.
func (r *reader) endName() {
	sc := &r.scope
	if r.j.Code != nil {
		r.noteBackendUse(r.tables.endName(sc, r.catalog.inDDL))
	}
	if r.name.position == elsewhere && r.called() == nil { // a column, an alias or a keyword
		return
	}
	if r.objects.into {
		r.objects.endInto(sc)
		r.values.inserted = true
		if !r.name.isTemporary() {
			r.catalog.noteCatalogChange(sc)
		}
	}
	r.spid.endName(&r.syntax)
	r.useLoginValues(calledLoginValue(&r.syntax))
	if !r.v.reads.Settled() || r.v.tables != nil {
		noteSource(sc)
	}
}

// skipModuleBody reads the rest of a definition, which does not run. Only its name matters, and what followObjectDDL
// finds. A fault in its text does not pin.
func (r *reader) skipModuleBody() {
	malformed := r.malformed
	for r.n < maxTokens && r.next() {
		r.add(&r.tok)
		if r.j.Code != nil {
			r.objectDDL.followObjectDDL(&r.scope, &r.tok)
		}
	}
	r.malformed = malformed
	if r.n < maxTokens {
		return
	}
	lex := r.lex
	for r.j.Code != nil && lex.final && !r.v.unnamedChange && r.next() {
		r.objectDDL.followObjectDDL(&r.scope, &r.tok)
	}
	r.v.unnamedChange = r.v.unnamedChange || !lex.final || r.lex.ambiguous
	r.lex, r.malformed = lex, malformed
	r.lex.pos = len(lex.b)
}

// end completes the analysis. It is called once, after the last call of run.
func (r *reader) end() {
	r.endText()
	if r.nameEnded && !r.inModuleBody {
		r.endName()
	}
	if r.pendingBeginOrEnd == kwEnd {
		r.pendingBeginOrEnd = noKeyword
		r.closeBlock()
	}
	r.endStatement()
	r.spid.pinForSPID(&r.scope)
	r.reads.endReads(&r.scope, r.transactions.balancesTransactions(&r.scope))
	r.tables.endTargets(&r.scope)
	if u := r.v.reads.undo; u != nil {
		u.end(&r.scope, &r.tables, r.reads.statements.hasLoop)
	}
	r.values.end(&r.scope)
	r.analyzeIndirect()
	r.reach.end(&r.scope)
	if r.tables.namesIndirectCode { // an INSTEAD OF trigger may insert nothing
		r.v.Effects &^= ReplacesIdentity | ReplacesScopeIdentity
	}
	bindPendingArguments(&r.scope, nil)
	r.v.mayCall = r.mayCall()
	if !r.fragment && (r.isInvalid() || r.lex.ambiguous) {
		r.addEvent(event{kind: pinMade, reason: NotUnderstood})
	}
	if r.v.varied.Has(ParseOnly) && r.statements > 1 {
		// PARSEONLY takes effect at parse time, so earlier statements may not
		// run either.
		r.addEvent(event{kind: pinMade, reason: NotUnderstood, name: "SET PARSEONLY"})
	}
	if r.hasGoto && r.calls > 0 && r.j.Code != nil && r.v.varied.Has(Database) {
		r.pinForUnknownCode("USE and GOTO") // earlier calls may have run again in the new database
	}
	r.v.reported, r.v.scoped = r.v.reported&^r.setInInnerScope, r.setInInnerScope
	for i := range r.v.events {
		e := &r.v.events[i]
		e.uncounted = e.uncounted || r.hasGoto
		if e.kind == pinWithStatus && (r.nested || r.calls > 1 || e.uncounted) {
			e.kind, e.cond = pinMade, true // the response does not show whether the lock was granted
		}
	}
}

// noteTruncated records that the rest of the text will not be seen.
func (r *reader) noteTruncated() {
	r.v.unnamedChange = true
	r.v.reads.Partial = true
	if r.inModuleBody {
		return
	}
	r.v.Effects |= Cut
	r.addEvent(event{kind: pinMade, reason: TooLong})
}
