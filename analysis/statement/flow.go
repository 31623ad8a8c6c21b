package statement

// handleKeyword handles a word that may begin a statement. It returns false if the
// word is an ordinary token of the current statement.
func (r *reader) handleKeyword(t *token) bool {
	k := t.kw
	if k >= kwLastRowCount {
		r.noteLastValueRead(k)
		return false
	}
	if k > lastStarter {
		r.innerKeyword(k)
		return k == kwCall && r.inODBCCall
	}
	if k == kwSelect && r.paren > 0 {
		r.noteImplicitBegin(k)
	}
	if r.paren > 0 || r.stmt == kwExec && r.n == 0 || !r.startsStatement(k) { // EXEC is followed by a name
		return false
	}
	r.beforeFirstStatement = false
	switch k {
	case kwBegin, kwEnd:
		r.endStatement()
		r.pendingBeginOrEnd = k
	case kwElse:
		r.endStatement()
		r.nextIsGuarded, r.loopNext = true, r.statementMayRepeat
		r.beginBranch()
		r.nextTest = statusTest{r.lastTest.lock, !r.lastTest.impliesGranted}
	case kwThrow: // after anything but a semicolon THROW may be an alias
		if r.stmt == noKeyword && !r.nextIsGuarded {
			r.doThrow()
		}
		r.start(k)
	default:
		r.start(k)
	}
	return true
}

// innerKeyword handles keywords inside a statement that affect how the rest is
// read.
func (r *reader) innerKeyword(k keyword) {
	switch k {
	case kwCase:
		if r.paren == 0 {
			r.push(frame{isCase: true, cond: r.blockCond()})
		}
	case kwCall:
		if r.inODBCCall {
			r.start(kwExec)
		}
	case kwInto:
		if r.stmt != kwFetch && r.stmt != kwSelect { // OUTPUT ... INTO and RECEIVE ... INTO insert rows too
			r.noteInsert()
		}
		if r.paren > 0 && r.prev != kwInsert && r.prev != kwMerge || r.paren == 0 && r.stmt == kwSelect {
			r.into = 1
		}
	case kwValues, kwDefault:
		if r.stmt == kwInsert && r.paren == 0 {
			r.sawRowSource, r.values = true, r.values || !r.sawRowSource
		}
	case kwStatistics:
		if r.prev == kwUpdate {
			r.expectsUpdateSet = false
		}
	case kwOn, kwTo, kwFrom:
		r.inPermissionList = false
	case kwFunction, kwProcedure, kwTrigger, kwView:
		if (r.stmt == kwCreate || r.stmt == kwAlter) && (r.n == 0 || r.n == 2 && r.prev == kwAlter) {
			if r.statements > 0 || r.frameCount > 0 || r.overflowFrames > 0 {
				r.malformed = true // a module definition must be the only statement of its batch
				return
			}
			r.inModuleBody = true
		}
	}
}

// startsStatement reports whether a reserved word outside parentheses starts a
// statement here. It returns true if that is unclear.
func (r *reader) startsStatement(k keyword) bool {
	inCase := r.frameCount > 0 && r.overflowFrames == 0 && r.frames[r.frameCount-1].isCase
	switch k {
	case kwElse:
		return !inCase
	case kwEnd:
		if inCase {
			r.frameCount--
			return false
		}
	case kwSet:
		if r.expectsUpdateSet {
			r.expectsUpdateSet = false
			return false
		}
		// SET continues the statement in ALTER DATABASE x SET and in ALTER
		// DATABASE SCOPED CONFIGURATION ... SET.
		if r.stmt == kwAlter && r.n >= 2 && r.toks[0].kw == kwDatabase && (r.n == 2 || r.n <= 5 && r.toks[1].kind == tokWord && equalsWord(r.toks[1].text, "SCOPED")) {
			r.alteredDatabase = r.toks[1].value()
			if r.n > 2 || r.toks[1].kind == tokWord && equalsWord(r.toks[1].text, "CURRENT") {
				r.alteredDatabase = currentDatabase
			}
			r.n = maxTokens // only the first SET belongs to the ALTER
			return false
		}
	case kwIf:
		return r.stmt != kwDrop || r.n != 1 // the IF of DROP TABLE IF EXISTS starts no statement
	case kwInsert, kwUpdate, kwDelete:
		switch r.prev {
		case kwOn: // DELETE starts a statement after SET NOCOUNT ON, but not in ON DELETE CASCADE
			return !r.inPermissionList && (k == kwInsert || r.stmt != kwCreate && r.stmt != kwAlter)
		case kwFor: // FOR UPDATE starts no statement
			return false
		}
		return !r.inPermissionList
	case kwSelect:
		if r.stmt == kwInsert && !r.sawRowSource {
			r.sawRowSource = true // INSERT ... SELECT
			return false
		}
		return !r.inPermissionList
	case kwAlter:
		if r.stmt == kwCreate && r.prev == kwOr {
			return false
		}
		return !r.inPermissionList
	case kwExec, kwCreate, kwBackup:
		return !r.inPermissionList
	case kwGrant:
		return r.prev != kwWith && !r.inPermissionList
	case kwRollback:
		return r.prev != kwWith // ALTER DATABASE ... WITH ROLLBACK IMMEDIATE
	case kwBulk:
		if r.prev == kwInsert || r.stmt == kwWritetext || r.stmt == kwUpdatetext {
			r.v.Effects |= Bulk
			r.addEvent(event{kind: pinMade, reason: BulkLoad})
			return false
		}
	}
	return true
}

// start begins the analysis of a statement whose first keyword is k.
func (r *reader) start(k keyword) {
	inherit := k == kwExec && r.stmt == kwInsert && r.cond
	rowCountWasSet := r.maySetRowCount
	r.endStatement()
	if r.continues {
		r.maySetRowCount = rowCountWasSet
	}
	r.stmt = k
	r.hasEquals = false
	r.hiddenCount = r.hiddenCount && (k == kwDeclare || r.continues)
	r.mayKeepRowCount = false
	r.cond = r.blockCond() || r.nextIsGuarded || r.mayHaveExited || inherit
	r.statementMayRepeat = r.loopNext || r.blockLoops()
	r.guarded = r.nextIsGuarded || inherit
	r.branch = max(r.nextBranch, r.blockBranch())
	r.nextBranch = 0
	r.test, r.nextTest = r.nextTest, statusTest{}
	r.noteEarlyExit(k)
	r.nextIsGuarded, r.loopNext = false, false
	r.noteImplicitBegin(k)
	r.noteOpenTransaction(k)
	r.noteTransactionControl(k)
	switch k {
	case kwSet, kwUse, kwExec, kwCreate, kwAlter, kwDrop, kwDBCC, kwDeallocate, kwDeclare, kwOpen, kwClose, kwSetuser:
		r.collect = true
	case kwIf:
		r.collect = true
		r.nextIsGuarded = true
		r.loopNext = r.statementMayRepeat
		r.beginBranch()
	case kwWhile:
		r.nextIsGuarded, r.loopNext = true, true
		r.beginBranch()
	case kwReturn, kwGoto:
		r.mayHaveExited = true
		r.hasGoto = r.hasGoto || k == kwGoto
	case kwUpdate:
		r.expectsUpdateSet = true
		r.v.Effects |= Writes
	case kwDelete, kwTruncate:
		r.v.Effects |= Writes
	case kwInsert, kwMerge:
		r.v.Effects |= Writes
		r.merging = r.merging || k == kwMerge
		r.noteInsert()
	case kwBegin:
		r.v.Effects |= Begins
		r.collect = true
		r.tran = tranUnclear
		if !r.cond && r.noExecOptions() == 0 && !r.tranMayHaveEnded {
			r.tran = tranInside
		}
	case kwCommit:
		r.v.Effects |= Commits
		r.tran, r.tranMayHaveEnded = tranUnclear, true
	case kwRollback:
		r.v.Effects |= RollsBack
		r.collect = true
	case kwSave:
		r.v.Effects |= Saves
		r.v.tranNames.savepoint = true
	case kwGrant, kwDeny, kwRevoke:
		r.inPermissionList = true
	}
}

// noteImplicitBegin records that a statement may begin a transaction where
// IMPLICIT_TRANSACTIONS is ON. A subquery counts as a statement.
func (r *reader) noteImplicitBegin(k keyword) {
	if !r.v.Settings.MayBe(ImplicitTransactions, false) {
		return
	}
	switch k {
	case kwSet, kwUse, kwDeclare, kwIf, kwPrint, kwBegin, kwCommit, kwRollback:
	default:
		r.v.Effects |= Implicit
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
			r.pop()
			return true
		}
		r.pop()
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
		r.push(frame{cond: cond || !r.j.Completes, try: r.tries})
		return true
	case kwCatch:
		r.beginBranch()
		r.push(frame{cond: true, catch: true, catches: r.lastTry})
		return true
	}
	r.push(frame{cond: cond})
	return false
}

func (r *reader) push(f frame) {
	f.loop = r.loopNext || r.blockLoops()
	f.branch = max(r.nextBranch, r.blockBranch())
	if !f.isCase {
		r.nextBranch = 0
		f.guarded = r.nextIsGuarded
		f.test = r.nextTest
		r.nextTest = statusTest{}
		r.nextIsGuarded, r.loopNext = false, false
	}
	if r.overflowFrames > 0 || r.frameCount == maxFrames {
		r.overflowFrames++
		return
	}
	f.isLoopBody = r.nextBlockIsLoop
	f.events = len(r.v.events)
	f.undoableFrom = len(r.v.events)
	r.nextBlockIsLoop = false
	r.frames[r.frameCount] = f
	r.frameCount++
}

func (r *reader) pop() {
	switch {
	case r.overflowFrames > 0:
		r.overflowFrames--
	case r.frameCount > 0:
		r.frameCount--
		r.endBlock(&r.frames[r.frameCount])
		r.forgetValuesSetBelow(r.frameCount)
	default:
		r.malformed, r.mayHaveExited = true, true
	}
	r.noteBlockEnd()
}

func (r *reader) blockCond() bool {
	return r.overflowFrames > 0 || r.frameCount > 0 && r.frames[r.frameCount-1].cond
}

// beginBranch makes the next statement or block a branch; see assignments.go.
func (r *reader) beginBranch() {
	r.branches++
	r.nextBranch = r.branches
}

func (r *reader) blockBranch() int {
	if r.frameCount == 0 {
		return r.outerBranch
	}
	return r.frames[r.frameCount-1].branch
}

// isOptional reports whether a test or a jump decides if the current statement runs. A TRY block alone does not.
func (r *reader) isOptional() bool {
	for i := range r.frames[:r.frameCount] {
		if r.frames[i].guarded || r.frames[i].catch {
			return true
		}
	}
	return r.guarded || r.mayHaveExited
}

func (r *reader) blockLoops() bool {
	return r.textMayRepeat || r.overflowFrames > 0 || r.frameCount > 0 && r.frames[r.frameCount-1].loop
}

// endStatement analyzes the statement that was read.
func (r *reader) endStatement() {
	r.spid.endStatement()
	switch r.stmt {
	case noKeyword:
		return
	case kwSet:
		r.doSet()
	case kwUse:
		r.doUse()
	case kwExec:
		r.doExec()
	case kwCreate:
		r.doCreate()
		r.noteAliasStatement()
	case kwAlter:
		r.noteAliasStatement()
	case kwDrop:
		r.doDrop()
	case kwDBCC:
		r.doDBCC()
	case kwDeclare:
		r.doDeclare()
	case kwDeallocate:
		r.doDeallocate()
	case kwOpen:
		r.doOpen()
	case kwClose:
		r.doClose()
	case kwSetuser:
		r.doSetuser()
	case kwRevert:
		r.revert(event{reason: ExecuteAs, name: r.scopeName(), exact: true})
	case kwBegin:
		r.doBegin()
	case kwRollback:
		r.doRollback()
	case kwIf:
		r.doIf()
		r.readLockStatusTest()
	}
	r.noteLastValuesSet()
	if r.stmt != kwIf {
		r.guardedObject = ""
	}
	r.lastTest, r.test = r.test, (statusTest{})
	if r.stmt == kwIf || r.stmt == kwWhile {
		r.lastTest = statusTest{}
	}
	r.statements++
	r.stmt = noKeyword
	r.n = 0
	r.copiedTokens = 0
	r.truncated = false
	r.collect = false
	r.isBareCall = false
	r.alteredDatabase = ""
	r.expectsUpdateSet = false
	r.sawRowSource = false
	r.values = false
	r.inPermissionList = false
}

// notePinEnded records that a pin has ended, or may have.
func (r *reader) notePinEnded(e event) {
	if r.cond && r.noExecOptions() == 0 && r.undo(e) {
		return
	}
	switch cond := r.cond || r.noExecOptions() != 0; {
	case r.noExecOptions()&^r.v.Settings.unknown != 0, cond && e.kind == pinsAllEnded:
		return
	case cond:
		e.kind = pinMayHaveEnded
	case e.kind != pinsAllEnded:
		e.kind = pinEnded
	}
	r.addEvent(e)
}

// noExecOptions returns the options that are or may be ON and keep statements
// from executing.
func (r *reader) noExecOptions() Options { return r.v.Settings.noExecOptions() }

func (s *Settings) noExecOptions() Options { return (s.on | s.unknown) & noExecMask }
