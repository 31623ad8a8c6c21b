package statement

import "slices"

// A server session keeps some values until another statement sets them.
// @@ROWCOUNT and @@ERROR last until the next statement. @@IDENTITY,
// SCOPE_IDENTITY(), @@FETCH_STATUS and @@CURSOR_ROWS last much longer. A
// request that reads them needs the client's previous connection, even after
// an INSERT of its own, which may generate no identity value.

// MayNeedIdentity marks a request that reads @@IDENTITY or SCOPE_IDENTITY(), and may get either its
// own value or that of an earlier request. This happens if the read follows a conditional INSERT, an
// INSERT ... SELECT or a call, which might insert nothing.
const MayNeedIdentity Effects = 1 << 31

// These effects describe one request, and are never stored.
const (
	// MayNeedFetchStatus is like MayNeedIdentity: the request opens a cursor, and reads @@FETCH_STATUS after a
	// conditional FETCH.
	MayNeedFetchStatus Effects = 1 << (32 + iota)
	// ReplacesIdentity, ReplacesScopeIdentity, ReplacesFetchStatus: unless a statement fails or ignores a duplicate
	// key, the value afterwards does not depend on the value before.
	ReplacesIdentity
	ReplacesScopeIdentity
	ReplacesFetchStatus
	// readsIdentityFirst: a table's column default reads an identity value, before the INSERT sets one.
	readsIdentityFirst
	// CodeReadsLast: a procedure, or dynamic SQL that is not one literal, is among the readers
	// for which NeedsRowCount or NeedsError is set.
	CodeReadsLast

	replacesValues = ReplacesIdentity | ReplacesScopeIdentity | ReplacesFetchStatus
	// ReadsCursorValues combines the effects of reading @@FETCH_STATUS or @@CURSOR_ROWS of an earlier request.
	ReadsCursorValues = NeedsFetchStatus | MayNeedFetchStatus | NeedsCursorRows
)

// RunsUnknownCode reports whether the request runs a procedure or dynamic SQL whose text is
// neither known nor trusted. Such code may read any value of an earlier request.
func (v *Verdict) RunsUnknownCode() bool {
	return slices.ContainsFunc(v.unread, func(ref Reference) bool { return !ref.Triggers }) || v.runsUnseenCode()
}

func (v *Verdict) runsUnseenCode() bool {
	return slices.ContainsFunc(v.events, func(e event) bool { return e.reason == UnseenCode })
}

// LeavesValue reports whether the client's next request is likely to read a value that this request
// leaves only on the server. That is an identity value after an insert, or @@ROWCOUNT after a
// procedure that writes. The response contains neither.
func (v *Verdict) LeavesValue() bool {
	const writingCall = Unseen | Writes
	return v.Effects&Identity != 0 || v.Effects&writingCall == writingCall
}

// lastValues finds which of those values a text sets, and which it reads as an earlier request left them.
type lastValues struct {
	maySetRowCount      bool // a statement may have set @@ROWCOUNT
	didSetRowCount      bool // a statement has certainly set @@ROWCOUNT
	hasJumped           bool // a GOTO or RETURN may have skipped the following statements
	mayKeepRowCount     bool // the current EXEC runs a text that may leave @@ROWCOUNT unchanged
	lastReportsRowCount bool // the last statement reports a row count, and certainly ran
	hiddenCount         bool // the last row count may go unreported, as after a system procedure; see noteHiddenCount
	hasCounted          bool // a statement may have reported a row count
	testFollowsCount    bool // the test of an IF or WHILE may run after such a statement
	hasEquals           bool // the current statement has = outside parentheses, as a DECLARE with a value does

	inserted  bool // a statement may have set @@IDENTITY
	hasValues bool // the current statement is an INSERT ... VALUES
	// insertDepth is 1 + the block depth of an INSERT ... VALUES that has certainly run before the current token, or 0.
	// A read of an identity value is taken to refer to that INSERT.
	insertDepth int

	cursorStatements
}

func (p *lastValues) beginStatement(k keyword) {
	p.hiddenCount = p.hiddenCount && k == kwDeclare
	p.hasEquals, p.hasValues, p.mayKeepRowCount = false, false, false
}

func (p *lastValues) step(sc *scope, t *token) {
	switch {
	case t.kw >= kwLastRowCount:
		p.noteLastValueRead(sc, t.kw)
	case t.kw == kwValues, t.kw == kwDefault:
		p.hasValues = p.hasValues || sc.clause == valuesClause
	case t.is('='):
		p.hasEquals = p.hasEquals || sc.depth == 0
	case t.is(':'): // a GOTO to this label may skip an earlier INSERT or FETCH
		p.hasValues = false
		p.forgetValuesSetBelow(-1)
	}
}

func (p *lastValues) end(sc *scope) {
	if sc.nested && !p.lastReportsRowCount || p.hiddenCount {
		sc.v.Effects |= Uncounted
	}
	if !p.didSetRowCount {
		sc.v.Effects |= LeavesLast
	}
}

// noteLastValueRead records a read of a value that an earlier statement left.
func (p *lastValues) noteLastValueRead(sc *scope, k keyword) {
	certain := p.maySetRowCount
	switch k {
	case kwLastRowCount:
		noteNeedsEarlier(sc, NeedsRowCount, p.maySetRowCount)
	case kwLastError:
		noteNeedsEarlier(sc, NeedsError, p.maySetRowCount)
	case kwLastIdentity:
		sc.v.Effects |= ReadsRemembered
		p.noteIdentityRead(sc, NeedsIdentity, p.hasInserted(sc, Identity))
		certain = p.inserted
	case kwScopeIdentity:
		if sc.nested { // in an inner scope, SCOPE_IDENTITY() is NULL until that scope inserts
			return
		}
		sc.v.Effects |= ReadsScopeIdentity
		p.noteIdentityRead(sc, NeedsScopeIdentity, p.hasInserted(sc, BatchIdentity))
		certain = p.inserted
	case kwLastFetch:
		p.noteCursorReads(sc, NeedsFetchStatus)
		return
	case kwLastCursor:
		p.noteCursorReads(sc, NeedsCursorRows)
		return
	}
	if !certain {
		sc.v.Effects |= ReadsLast
	}
}

// noteNeedsEarlier records that the request reads a value, such as @@ROWCOUNT, that an earlier request
// left. It does nothing if this request may have set the value itself.
func noteNeedsEarlier(sc *scope, value Effects, set bool) {
	if !set {
		sc.v.Effects |= value
	}
}

// noteIdentityRead records a read of @@IDENTITY or SCOPE_IDENTITY(). If an INSERT ... VALUES has
// certainly run, it adds no effect. If the request only may have inserted rows (maybeSet), it adds
// MayNeedIdentity. Otherwise it adds the given effect.
func (p *lastValues) noteIdentityRead(sc *scope, value Effects, maybeSet bool) {
	switch {
	case p.insertDepth > 0:
	case maybeSet:
		sc.v.Effects |= MayNeedIdentity
	default:
		sc.v.Effects |= value
	}
}

const (
	readsIdentity = NeedsIdentity | MayNeedIdentity
	// dependsOnOrder are the effects that cannot simply be copied from an inner scope, because the outer text may have
	// set a value first, or may skip that scope; see noteInnerReads.
	dependsOnOrder = readsIdentity | readsIdentityFirst | ReadsCursorValues | replacesValues
)

// noteInnerScope records the effects in dependsOnOrder of dynamic SQL or of an RPC's text.
func (p *lastValues) noteInnerScope(sc *scope, e Effects) {
	p.noteInnerReads(sc, e)
	if !sc.cond {
		sc.v.Effects |= e & replacesValues
	}
}

// noteInnerReads records an inner scope's reads of @@IDENTITY and of the cursor values. e holds that scope's effects.
func (p *lastValues) noteInnerReads(sc *scope, e Effects) {
	p.noteCursorReads(sc, e)
	if e&readsIdentity != 0 {
		p.noteIdentityRead(sc, NeedsIdentity, e&NeedsIdentity == 0 || p.hasInserted(sc, Identity))
	}
}

// noteModuleReads records whether the module n reads a value, such as @@ROWCOUNT, as an earlier
// request left it. e holds the module's effects.
//
// A trigger sees the @@ROWCOUNT and @@ERROR of the statement that fired it. @@IDENTITY can be older, if
// that statement inserted nothing.
func (p *lastValues) noteModuleReads(sc *scope, e Effects, n ObjectName, trigger bool) {
	if !trigger {
		noteNeedsEarlier(sc, e&(NeedsRowCount|NeedsError), p.maySetRowCount)
		if e&(NeedsRowCount|NeedsError) != 0 {
			noteNeedsEarlier(sc, CodeReadsLast, p.maySetRowCount)
		}
		p.noteInnerReads(sc, e)
		return
	}
	if e&readsIdentityFirst != 0 || e&readsIdentity != 0 && (n.Queried || sc.v.Effects&Inserts == 0) {
		sc.v.Effects |= MayNeedIdentity | e&readsIdentityFirst
	}
	if e&ReadsCursorValues != 0 {
		sc.v.Effects |= MayNeedFetchStatus
	}
}

// hasInserted reports whether a completed statement may have inserted rows. Pass Identity to count
// inserts in any scope, or BatchIdentity for only the batch's scope.
func (p *lastValues) hasInserted(sc *scope, scope Effects) bool {
	return p.inserted && sc.v.Effects&scope != 0
}

// noteLastValuesSet records which values, such as @@ROWCOUNT and @@IDENTITY, the completed
// statement sets. A conditional statement is no exception for @@ROWCOUNT and @@ERROR: if it is skipped, its IF or
// WHILE has set them, or an earlier statement of a TRY block.
func (p *lastValues) noteLastValuesSet(sc *scope) {
	p.noteHiddenCount(sc)
	sc.v.endsConditionally = sc.cond && sc.stmt != kwCommit && sc.stmt != kwRollback && sc.stmt != kwBegin
	p.lastReportsRowCount = false
	switch sc.stmt {
	case kwGoto, kwBreak, kwContinue, kwReturn:
		p.hasJumped = true
		return
	case kwDeclare:
		if !p.hasEquals {
			return
		}
	case kwSelect, kwUpdate, kwDelete:
		p.lastReportsRowCount = !sc.cond
	case kwExec:
		p.inserted = true
		if p.mayKeepRowCount {
			return
		}
	case kwInsert, kwMerge:
		p.inserted, p.lastReportsRowCount = true, !sc.cond
		if p.hasValues {
			p.noteInsertOfValues(sc)
		}
	case kwFetch:
		p.noteFetch(sc)
	case kwOpen:
		p.openedCursor = true
		sc.v.Effects |= Remembered
	}
	p.maySetRowCount = true
	p.didSetRowCount = p.didSetRowCount || !p.hasJumped
}

// noteInsertOfValues records a completed INSERT ... VALUES. It sets the identity values, to NULL if the table has no
// identity column.
func (p *lastValues) noteInsertOfValues(sc *scope) {
	if !sc.guarded && sc.overflowFrames == 0 && p.insertDepth == 0 {
		p.insertDepth = sc.frameCount + 1
	}
	switch {
	case sc.cond:
	case sc.nested:
		sc.v.Effects |= ReplacesIdentity
	default:
		sc.v.Effects |= ReplacesIdentity | ReplacesScopeIdentity
	}
}

// forgetValuesSetBelow records that statements in blocks deeper than the given depth are no longer certain to have run.
// A negative depth stands for all statements.
func (p *lastValues) forgetValuesSetBelow(depth int) {
	if p.insertDepth > depth+1 {
		p.insertDepth = 0
	}
	if p.fetchDepth > depth+1 {
		p.fetchDepth = 0
	}
}

// EndsConditionally reports whether the request's last statement is conditional, and does not begin or end a transaction.
func (v *Verdict) EndsConditionally() bool { return v.endsConditionally }

// noteHiddenCount records whether a text that ends with the completed statement may set @@ROWCOUNT after its last DONE
// token. Neither a DECLARE with a value nor the test of an IF or WHILE is certain to send one.
func (p *lastValues) noteHiddenCount(sc *scope) {
	switch sc.stmt {
	case kwIf, kwWhile:
		p.testFollowsCount = p.testFollowsCount || p.hasCounted || sc.stmt == kwWhile
	case kwSelect, kwInsert, kwUpdate, kwDelete, kwMerge, kwFetch, kwExec:
		p.hasCounted = true
	case kwSet, kwDeclare:
		p.hasCounted = p.hasCounted || p.hasEquals
	}
	declaresValue := sc.stmt == kwDeclare && p.hasEquals
	p.hiddenCount = p.hiddenCount || sc.cond && p.testFollowsCount || declaresValue
}

// noteInsert records that rows may be inserted.
func (sc *scope) noteInsert() {
	sc.v.Effects |= Identity | Inserts
	if !sc.nested {
		sc.v.Effects |= BatchIdentity
	}
}
