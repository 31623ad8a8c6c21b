package statement

import (
	"strings"

	"sluice.internal/sluice.git/analysis/readonly"
)

// readAnalysis records whether a request is a plain read, which leaves no write or lock in its
// transaction. A readonly.Obstacle is a reason why it may not be one. The footprint is that obstacle, and
// the objects that the request reads or calls.
type readAnalysis struct {
	readonly.Footprint
	complete bool // the request was analyzed to its end
	withCode bool // Judge.Code was set

	undo *undoScan // nil except with Judge.ForUndo
}

func (a *readAnalysis) finish(j *Judge) {
	a.complete = !j.Blind
	a.withCode = j.Code != nil
}

// Obstacle returns why the request's own text may not be a plain read. If the result is None, the views and functions
// of the Footprint remain to be checked. If it is CodeNotYetRead, its procedures do too.
func (v *Verdict) Obstacle() readonly.Obstacle {
	switch {
	case v.reads.Obstacle != readonly.None:
		return v.reads.Obstacle
	case !v.reads.complete:
		return readonly.OtherStatement
	case v.reads.Has(readonly.Calls):
		return readonly.CodeNotYetRead
	}
	return readonly.None
}

// ReadsOrLocks reports whether the request's own text is a plain read, apart from any locks that it takes. The objects
// of the Footprint remain to be checked.
func (v *Verdict) ReadsOrLocks() bool { return v.reads.complete && !v.reads.BeyondLocks }

// Footprint returns the objects that the request reads or calls, and whether Judge.Code was set.
func (v *Verdict) Footprint() (f *readonly.Footprint, withCode bool) {
	f = &v.reads.Footprint
	return f, v.reads.withCode
}

// FullFootprint reports whether the whole request was analyzed with Judge.FullFootprint. Otherwise the analysis may
// have stopped at an Inspectable obstacle, and missed a Final one later in the text. The Footprint's objects and
// unreadable code may have Final obstacles in either case.
func (v *Verdict) FullFootprint() bool { return v.reads.Full && v.reads.complete && !v.reads.Partial }

// FootprintOf analyzes the CREATE statement of a procedure. If procedure is false, the text is one that
// cannot write: the definition of a view or function, or an expression. The analysis uses
// Judge.FullFootprint, and reports @@SPID as the hazard readonly.ReadsSPID.
func FootprintOf(definition string, procedure bool) readonly.Footprint {
	f, _ := FootprintAndUndoOf(definition, procedure)
	return f
}

// FootprintAndUndoOf is FootprintOf, and also returns the definition's Undo. A trigger counts as a procedure.
func FootprintAndUndoOf(definition string, procedure bool) (readonly.Footprint, Undo) {
	var r reader
	if procedure {
		r.beginStored(Judge{}.ForUndo(), definition)
		r.v.reads.Impersonates = impersonates(r.skipModuleHeader())
		r.run()
		r.end()
		undo := UndoOf(&r.v)
		return r.v.reads.Footprint, undo
	}
	r.begin(Judge{FullFootprint: true}, Settings{}, true, 0) // a text without writes needs no search for targets
	r.isModule = true
	r.lex = newLexer(toUTF16(definition))
	for t := &r.tok; r.nextInDefinition(); {
		if r.prev == kwExec && t.kw != kwAs { // a function may call an extended procedure
			r.v.reads.Note(readonly.UnreadableCode)
		}
		r.reads.followImpersonation(&r.scope, t)
		r.reads.followQuery(&r.scope, t)
		r.tempdb.step(&r.scope, t)
	}
	r.reads.endReads(&r.scope, true)
	return r.v.reads.Footprint, Undo{Irreversible: !r.v.FullFootprint() || r.v.reads.Irreversible}
}

func (p *readScan) followImpersonation(sc *scope, t *token) {
	if p.impersonation.step(t, sc.prev) {
		sc.v.reads.Impersonates = true
	}
}

// followReads checks a token for obstacles, after the reader has handled it.
func (p *readScan) followReads(sc *scope, t *token) {
	if sc.isModule {
		p.followImpersonation(sc, t)
	}
	if sc.v.reads.Settled() {
		return
	}
	if !sc.v.reads.BeyondLocks && !p.scratch.followWrites(sc, t) {
		sc.v.reads.NoteReversible(readonly.Writes)
	}
	undo := sc.v.reads.undo
	if undo != nil {
		undo.step(sc, t)
	}
	if sc.stmt == kwExec && p.queries.lastPunct == ')' && equalsWord(t.text, "AT") {
		noteRemoteCall(sc)
	}
	if o := p.statements.step(t, sc.prev, sc.stmt == kwExec); o == readonly.OtherStatement && undo.usesOwnCursor(t) {
		sc.v.reads.NoteReversible(o)
	} else if o != readonly.None {
		sc.v.reads.Note(o)
	}
	p.followQuery(sc, t)
}

func (p *readScan) followQuery(sc *scope, t *token) {
	if o := p.queries.step(t, sc.prev, sc.depth); o == readonly.SessionID && sc.isModule {
		sc.v.reads.Hazards |= readonly.ReadsSPID // clients with different settings share the footprint
	} else if o != readonly.None {
		sc.v.reads.Note(o)
	}
}

// endReads completes the analysis of a text. balanced means that it ends each transaction that it begins.
func (p *readScan) endReads(sc *scope, balanced bool) {
	if !p.scratch.endWrites(sc) {
		sc.v.reads.NoteReversible(readonly.Writes)
	}
	sc.v.reads.Note(p.statements.end())
	sc.v.reads.Hazards |= p.transactionHazards(sc, balanced)
	if !sc.fragment && (sc.malformed || !sc.lex.isClear()) { // a fragment of dynamic SQL already counts as unreadable code
		sc.v.reads.NoteGap(readonly.OtherStatement)
	}
	sc.v.reads.finish(&sc.j)
}

// transactionHazards returns the hazards of the text's own transaction statements.
func (p *readScan) transactionHazards(sc *scope, balanced bool) readonly.Hazards {
	switch {
	case sc.v.tranControl.own == 0, balanced:
		return 0
	case p.statements.hasNamedBegin:
		return readonly.Unbalanced | readonly.LeavesNamed
	}
	return readonly.Unbalanced
}

// noteAnalysisGap records an obstacle for any part of a request that was not analyzed.
func (sc *scope) noteAnalysisGap(e *event) {
	if e.reason == NotUnderstood || e.reason == TooLong {
		sc.v.reads.NoteGap(readonly.OtherStatement)
	}
}

func (sc *scope) noteUnreadableCall() {
	sc.v.reads.Note(readonly.UnreadableCode)
	sc.v.tranNames.unknownCode = true
}

// noteDynamicSQL is noteUnseenCode for a text or procedure name that is computed at run time.
func (r *reader) noteDynamicSQL(name string) {
	r.v.reads.Note(readonly.DynamicSQL)
	r.noteUnseenCode(name)
}

// noteRemoteCall records a call on a linked server. Only Judge.FullFootprint reports readonly.Remote
// instead of readonly.UnreadableCode.
func noteRemoteCall(sc *scope) {
	sc.noteUnreadableCall()
	sc.v.reads.Note(readonly.Remote)
}

// noteUserCall records the call of a user procedure. Its summary m may be nil. If m shows that the
// procedure writes, no lookup is needed.
func noteUserCall(sc *scope, n ObjectName, m *Module) {
	switch {
	case m != nil && m.lastingWrites && m.effects&Unseen == 0 && m.Unseen() == "":
		sc.v.reads.Note(readonly.Writes)
	case len(n.Schema) == 0 && sc.isModule && sc.level > 0: // the schema depends on the module's EXECUTE AS
		sc.v.reads.Note(readonly.UnreadableCode)
		n.Schema = []byte(anyName)
	}
	addToFootprint(sc, readonly.Calls, n)
}

// addToFootprint records a name, unless dynamic SQL computes a part of it.
func addToFootprint(sc *scope, a readonly.Access, n ObjectName) {
	sc.v.reads.undo.noteAccess(a == readonly.Calls)
	if !sc.placeholderIn(n.Database, n.Schema, n.Name) {
		sc.v.reads.Add(a, n.Database, n.Schema, n.Name)
	}
}

// noteSystemCall checks a call for obstacles. User procedures and SQL texts are checked where they
// are analyzed.
func noteSystemCall(sc *scope, p procedure, name string, args []argument) {
	const (
		refreshOrPosition = 0x08 | 0x20 | 0x40 // operations of sp_cursor
		setConcurrency    = 5                  // a code of sp_cursoroption
	)
	reads := &sc.v.reads
	allowed := true
	switch p {
	case procUser, procText, procSessionContext, procCursorUnprepare:
	case procHandle:
		allowed = strings.EqualFold(name, "sp_unprepare")
	case procHarmless: // a list of users may be refused, and must then count as a skipped read
		allowed = traitsOf(name, sc.callee.Schema).onlyReads || sessionProcedureReads(sc, name, args).otherSessions()&(ListsSessionIDs|ListsUsers) != 0
	case procMetadataCursor: // the cursor reads a private copy of the result, so its options lock nothing else
		source, _ := findArgument(args, "@procname", 1).text()
		allowed = traitsOfQualifiedName(source).onlyReads
		reads.Cursors.Opened++
	case procGetAppLock, procReleaseAppLock:
		reads.NoteAppLock()
	case procCursorClose:
		reads.Cursors.Closed++
	case procCursorUse:
		code, known := integerAt(args, 1, "@code")
		allowed = strings.EqualFold(name, "sp_cursorfetch") || known && code != setConcurrency
		reads.Cursors.Fetched = true
	case procCursorWrite:
		operation, known := integerAt(args, 1, "@optype")
		allowed = known && operation != 0 && operation&^refreshOrPosition == 0
		reads.Cursors.Fetched = true
	default:
		allowed = false
	}
	if !allowed {
		reads.Note(readonly.OtherStatement)
	}
	noteCallReach(sc, p, name)
	if p == procBind || strings.EqualFold(name, "sp_getbindtoken") { // another session may share the transaction
		reads.Note(readonly.TransactionID)
	}
}

// noteRPCObstacles checks a call of an RPC request for obstacles, unless analyzeCall will.
func noteRPCObstacles(sc *scope, q *rpcCall) {
	switch q.proc {
	case procCursorUse, procCursorClose, procCursorWrite:
	case procPrepare, procCursorOpen:
		if !q.textAnalyzed {
			sc.v.tables.setUnknown()
			sc.v.reads.Note(readonly.UnreadableCode)
		}
		if q.opensCursor() {
			sc.v.reads.Cursors.Opened++
			sc.v.reads.Note(q.concurrencyObstacle())
		}
	case procMetadataCursor:
		noteSystemCall(sc, q.proc, q.name, q.args[:min(q.n, maxArgs)])
	default:
		noteSystemCall(sc, q.proc, q.name, nil)
	}
}

// concurrencyObstacle checks the argument ccopt of a call that opens an API cursor.
func (q *rpcCall) concurrencyObstacle() readonly.Obstacle {
	const (
		lockFree    = 0x1 | 0x4 | 0x8 // READ_ONLY and both kinds of OPTIMISTIC
		scrollLocks = 0x2 | 0x20000   // requested, or acceptable as a substitute
	)
	position := 3
	if q.name == "sp_cursorprepexec" {
		position = 5
	}
	args := q.args[:min(q.n, maxArgs)]
	if q.name == "sp_cursoropen" && q.n <= position && !anyNamed(args) { // the default is OPTIMISTIC
		return readonly.None
	}
	if ccopt, known := integerAt(args, position, "@ccopt"); known && ccopt&lockFree != 0 && ccopt&scrollLocks == 0 {
		return readonly.None
	}
	return readonly.LockHint
}

// integerAt returns an argument's value, if the server finds the same one by position and by name.
func integerAt(args []argument, position int, name string) (n int64, known bool) {
	if position >= len(args) {
		return 0, false
	}
	a := &args[position]
	if named := findAny(args, name, len(args)); a.omitted || a.minus || named != nil && named != a {
		return 0, false
	}
	return a.value.integer()
}
