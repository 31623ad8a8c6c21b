package statement

// This file divides the tokens into statements, and passes each complete one to its handler. A token that may start a
// statement counts as a start, so that no statement is missed.

// handleToken adds a token to the current statement, or begins the next one.
func (r *reader) handleToken(t *token) {
	if r.pendingBeginOrEnd != noKeyword && r.afterBeginOrEnd(t) {
		return
	}
	r.objects.into = r.objects.into && (r.prev != kwInto || t.startsName())
	switch {
	case t.kind == tokPunct:
		r.handlePunct(t)
		return
	case r.isVerb:
		r.handleVerb(t.kw)
		return
	case t.kw == kwCall && r.inODBCCall:
		r.start(kwExec)
		return
	case t.kind == tokVar:
		r.transactions.forgetBegunVariable(&r.scope, t)
	case t.kw != noKeyword:
		r.innerKeyword(t.kw)
	case t.kind == tokWord && r.objects.alteredDatabase != "":
		r.objects.noteDatabaseAccess(&r.scope, t)
	}
	if r.beforeFirstStatement {
		r.handleFirstToken(t)
	}
	if r.collect {
		r.add(t)
	}
}

// afterSemicolon ends an EXEC, unless t is the number of a procedure, as in p;1. No statement begins with a number.
func (r *reader) afterSemicolon(t *token) {
	r.semicolon = false
	if t.kind == tokNumber {
		r.add(&token{kind: tokPunct, punct: ';'})
	} else {
		r.endStatement()
	}
}

// handleFirstToken recognizes a call at the start of a batch, which needs no EXEC.
func (r *reader) handleFirstToken(t *token) {
	r.beforeFirstStatement = false
	if t.startsName() && !canStartStatement(t.kw) {
		r.start(kwExec)
		r.isBareCall = true
	}
}

func (r *reader) handlePunct(t *token) {
	if r.beforeFirstStatement && t.punct != ';' {
		r.handleFirstToken(t)
	}
	switch {
	case t.starts == startsYes:
		if r.semicolon = r.stmt == kwExec; !r.semicolon {
			r.endStatement()
		}
		return
	case t.is('(') && r.stmt == kwUpdate && r.prev == kwUpdate: // the function in IF UPDATE(column), not a statement
		r.nextIsGuarded, r.nextBranch = true, r.branch
	case t.is(',') && r.objects.handleDropListComma(&r.scope):
		return
	case t.is('{'):
		r.inODBCCall = true
	case t.is('}'):
		r.inODBCCall = false
		return
	case t.is(':') && r.isBareCall && r.n == 1: // a label, not a procedure
		r.clearStatement()
		r.beforeFirstStatement = true
	case t.is(':') && r.stmt == kwSet && r.n > 1 && r.toks[r.n-1].kind == tokWord: // a label after the statement
		r.n--
		r.endStatement()
	}
	if r.collect {
		r.add(t)
	}
}

func (r *reader) handleVerb(k keyword) {
	r.beforeFirstStatement = false
	switch k {
	case kwBegin, kwEnd:
		r.endStatement()
		r.pendingBeginOrEnd = k
	case kwElse:
		r.endStatement()
		r.enterElse()
	case kwThrow: // after anything but a semicolon THROW may be an alias
		if r.stmt == noKeyword && !r.nextIsGuarded {
			r.doThrow()
		}
		r.start(k)
	default:
		r.start(k)
	}
}

// innerKeyword handles a keyword inside a statement.
func (r *reader) innerKeyword(k keyword) {
	switch k {
	case kwSelect:
		r.noteImplicitBegin(k)
	case kwBulk:
		if r.depth == 0 {
			r.v.Effects |= Bulk
			r.addEvent(event{kind: pinMade, reason: BulkLoad})
		}
	case kwSet:
		if r.stmt == kwAlter && r.n >= 2 && r.toks[0].kw == kwDatabase {
			r.objects.beginDatabaseOptions(&r.scope)
		}
	case kwInto:
		if r.stmt != kwFetch && r.stmt != kwSelect { // OUTPUT ... INTO and RECEIVE ... INTO insert rows too
			r.noteInsert()
		}
		r.objects.into = r.stmt == kwSelect
		if r.depth > 0 {
			r.objects.into = r.prev != kwInsert && r.prev != kwMerge
		}
	case kwFunction, kwProcedure, kwTrigger, kwView:
		followsVerb := r.n == 0 || r.n == 2 && r.prev == kwAlter
		switch {
		case r.stmt != kwCreate && r.stmt != kwAlter, !followsVerb:
		case r.statements > 0, r.frameCount > 0, r.overflowFrames > 0:
			r.malformed = true // a module definition must be the only statement of its batch
		default:
			r.inModuleBody = true
		}
	}
}

// afterBeginOrEnd reads the token after BEGIN or END. It returns true if the
// token is part of that construct.
func (r *reader) afterBeginOrEnd(t *token) bool {
	w := r.pendingBeginOrEnd
	r.pendingBeginOrEnd = noKeyword
	if w == kwEnd {
		switch t.kw {
		case kwConversation:
			r.start(kwSend)
			return true
		case kwTry, kwCatch:
			r.closeBlock()
			return true
		}
		r.closeBlock()
		return false
	}
	cond := r.blockCond() || r.nextIsGuarded || r.mayHaveExited
	switch t.kw {
	case kwTransaction:
		r.start(kwBegin)
		return true
	case kwDistributed:
		r.start(kwBegin)
		r.addEvent(event{kind: pinMade, reason: DTC, name: DistributedTransaction})
		return true
	case kwDialog, kwConversation:
		r.start(kwSend)
		return true
	case kwTry: // an error inside TRY ends the block, and is not sent to the client
		r.tries++
		r.push(frame{cond: cond || !r.j.Completes, try: r.tries}, len(r.v.events))
		return true
	case kwCatch:
		r.beginBranch()
		r.push(frame{cond: true, catch: true, catches: r.lastTry}, len(r.v.events))
		return true
	}
	r.push(frame{cond: cond}, len(r.v.events))
	return false
}

func (r *reader) closeBlock() {
	switch {
	case r.overflowFrames > 0:
		r.overflowFrames--
	case r.frameCount > 0:
		r.frameCount--
		r.endBlock(&r.frames[r.frameCount])
		r.values.forgetValuesSetBelow(r.frameCount)
	default:
		r.malformed, r.mayHaveExited = true, true
	}
	r.transactions.noteBlockEnd(&r.scope)
}

// start begins the analysis of a statement whose first keyword is k.
func (r *reader) start(k keyword) {
	inherit := k == kwExec && r.stmt == kwInsert && r.cond
	r.endStatement()
	r.stmt = k
	r.enterStatement(k, inherit)
	r.noteEarlyExit(k)
	r.noteImplicitBegin(k)
	r.transactions.noteTransactionControl(&r.scope, k)
	r.values.beginStatement(k)
	switch k {
	case kwSet, kwUse, kwExec, kwCreate, kwAlter, kwDrop, kwDBCC, kwDeallocate, kwDeclare, kwOpen, kwClose, kwSetuser,
		kwIf, kwBegin, kwRollback:
		r.collect = true
	case kwUpdate, kwDelete, kwTruncate:
		r.v.Effects |= Writes
	case kwInsert, kwMerge:
		r.v.Effects |= Writes
		r.noteInsert()
	}
}

// add appends a token to the current statement.
func (r *reader) add(t *token) {
	if r.n == maxTokens {
		r.truncated = true
		if r.stmt == kwExec {
			r.addOverflow(t)
		}
		return
	}
	r.toks[r.n] = *t
	r.n++
	if r.n == maxTokens {
		r.overflow = overflow{from: r.lex.pos}
	}
	if r.n > 1 {
		return
	}
	switch r.stmt { // the first token decides whether the statement's other tokens are collected
	case kwDeclare, kwSet:
		r.collect = t.kind != tokVar
	case kwIf:
		r.collect = t.kw == kwObjectID || r.locks.followsLock(&r.scope)
	}
}

// endStatement passes the statement that was read to its handler. If that needs the tokens, start must collect them.
func (r *reader) endStatement() {
	r.spid.endStatement()
	switch r.stmt {
	case noKeyword:
		return
	case kwSet:
		r.options.doSet(&r.scope)
	case kwUse:
		doUse(&r.scope)
	case kwExec:
		r.doExec()
	case kwCreate:
		r.objects.doCreate(&r.scope)
		r.redefined.noteAliasStatement(&r.scope)
	case kwAlter:
		r.redefined.noteAliasStatement(&r.scope)
	case kwDrop:
		r.objects.doDrop(&r.scope)
	case kwDBCC:
		doDBCC(&r.scope)
	case kwDeclare:
		r.objects.doDeclare(&r.scope)
	case kwDeallocate:
		r.objects.doDeallocate(&r.scope)
	case kwOpen:
		doOpen(&r.scope)
	case kwClose:
		doClose(&r.scope)
	case kwSetuser:
		doSetuser(&r.scope)
	case kwRevert:
		revert(&r.scope, event{reason: ExecuteAs, name: r.scopeName(), exact: true})
	case kwBegin:
		r.transactions.doBegin(&r.scope)
	case kwRollback:
		r.transactions.doRollback(&r.scope)
	case kwIf:
		r.objects.doIf(&r.scope)
		r.locks.readLockStatusTest(&r.scope)
	}
	r.values.noteLastValuesSet(&r.scope)
	if r.stmt != kwIf {
		r.objects.guardedObject = ""
	}
	r.objects.alteredDatabase = ""
	r.leaveStatement(r.stmt)
	r.clearStatement()
}
