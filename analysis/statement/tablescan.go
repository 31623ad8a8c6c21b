package statement

import "strings"

// tableScan is the pass that fills a TableReach. It runs only with Judge.FollowsTables. A string counts only as the
// argument of a metadata function: dynamic SQL has its own analysis, and any other use of a name makes the reach unknown.
type tableScan struct {
	awaits reachPart
	dots   uint8

	outsideFrom    TableNames // the names that are not in a FROM clause
	inserts        bool       // the text has INSERT or INTO
	hasCTE         bool
	mayChangeNamed bool // a statement may change any table that the text names, as through an alias or a cursor

	rolledBack bool // a ROLLBACK may have preceded the current token
	straight   bool // no branch has begun or ended since that ROLLBACK, so a RETURN ends its effect on this text
	repeats    bool // earlier statements may run again after that ROLLBACK
}

// reachPart is the next token of a construct that may name a #table.
type reachPart uint8

const (
	noReachPart   reachPart = iota
	reachInTempdb           // the rest of tempdb.schema.object
	reachCall               // the parenthesis after a metadata function
	reachArgument
	reachArgumentEnd
)

// sessionViews are the dynamic management views that audit triggers read. They show nothing about #tables.
var sessionViews = []string{"DM_EXEC_SESSIONS", "DM_EXEC_CONNECTIONS", "DM_EXEC_REQUESTS"}

func (p *tableScan) step(sc *scope, t *token) {
	if sc.v.tables == nil || p.awaits != noReachPart && p.continues(sc, t) {
		return
	}
	p.followStatements(sc, t)
	switch {
	case !t.isName(), sc.lex.unlisted && !hasShortPrefix(t):
	case t.incomplete:
		p.noteUnknown(sc)
	case t.hasPrefix("##"):
	case t.hasPrefix("#"):
		p.noteTable(sc, TablesNamed(t.value()))
	case equalsWord(t.text, "tempdb"):
		p.awaits, p.dots = reachInTempdb, 0
	case metadataFunctions.find(t.text):
		p.awaits = reachCall
	case isMetadataName(t) && !isAmong(t.text, sessionViews...):
		p.noteUnknown(sc)
	}
}

// continues checks a token of the construct that is being read, and reports whether it has consumed it.
func (p *tableScan) continues(sc *scope, t *token) bool {
	part := p.awaits
	p.awaits = noReachPart
	switch {
	case part == reachInTempdb && (t.is('.') || p.dots == 1):
		p.awaits = part
		if t.is('.') {
			p.dots++
		}
		return true
	case part == reachInTempdb && (p.dots == 0 || !t.hasPrefix("#")):
		p.noteSilent(sc, AllTables())
	case part == reachCall && t.is('('): // otherwise it is a column
		p.awaits = reachArgument
		return true
	case part == reachArgument && t.kind == tokString && !t.incomplete:
		p.noteLiteral(sc, t.value())
		p.awaits = reachArgumentEnd
		return true
	case part == reachArgument && (t.kw == kwObjectID || t.kind == tokVar && equalsWord(t.text, "@@PROCID")):
	case part == reachArgument, part == reachArgumentEnd && !t.is(')') && !t.is(','):
		p.noteUnknown(sc)
	}
	return false
}

// noteLiteral records the name that a metadata function gets.
func (p *tableScan) noteLiteral(sc *scope, value string) {
	switch name := lastPart(value); {
	case strings.Count(value, "#") == 1 && strings.HasPrefix(name, "#"):
		p.noteSilent(sc, TablesNamed(name))
	case strings.Contains(value, "#") && !strings.HasPrefix(name, "##"):
		p.noteUnknown(sc)
	}
}

func (p *tableScan) noteTable(sc *scope, name TableNames) {
	isQueried := sc.position.isRead() && sc.verb.in(kwSelect, kwIf, kwWhile, kwSet, kwDeclare)
	if isQueried || sc.verb.in(kwInsert, kwUpdate, kwDelete, kwMerge) {
		p.note(sc, name)
	} else {
		p.noteSilent(sc, name)
	}
	if !sc.position.isRead() {
		p.outsideFrom = p.outsideFrom.With(name)
	}
	if t := sc.v.tables; sc.verb.in(kwDrop, kwTruncate) {
		t.Emptied = t.Emptied.With(name)
	}
}

func (p *tableScan) note(sc *scope, names TableNames) {
	t := sc.v.tables
	t.Named = t.Named.With(names)
	if p.rolledBack {
		t.AfterRollback = t.AfterRollback.With(names)
	}
}

// noteSilent is note for a use that need not end the request if the table is missing.
func (p *tableScan) noteSilent(sc *scope, names TableNames) {
	p.note(sc, names)
	p.markSilent(sc, names)
}

// noteUnknown records a use that may test any table for its existence.
func (p *tableScan) noteUnknown(sc *scope) {
	sc.v.tables.setUnknown()
	p.markSilent(sc, AllTables())
}

func (p *tableScan) markSilent(sc *scope, names TableNames) {
	t := sc.v.tables
	t.silent = t.silent.With(names)
	if p.rolledBack {
		t.SilentAfterRollback = t.SilentAfterRollback.With(names)
	}
}

// followStatements notes the keywords that may write, and the paths that lead from a ROLLBACK to other statements.
func (p *tableScan) followStatements(sc *scope, t *token) {
	p.hasCTE = p.hasCTE || sc.prev == kwAs && t.is('(')
	switch t.kw {
	case kwInsert, kwInto:
		p.inserts = true
	case kwUpdate, kwDelete, kwMerge, kwTruncate, kwCreate, kwAlter, kwDrop, kwUpdatetext, kwWritetext, kwCursor, kwGrant, kwDeny, kwRevoke:
		p.mayChangeNamed = true
	case kwOpen, kwFetch:
		p.markSilent(sc, TablesNamed(TablesOfCursors))
	case kwDBCC:
		p.noteUnknown(sc)
	case kwRollback:
		p.straight = p.straight || !p.rolledBack
		p.noteRollback(sc)
	case kwReturn:
		if p.straight && !sc.inTry() {
			p.rolledBack = false
			p.repeats = false
			p.straight = false
		}
	case kwGoto:
		p.repeats, p.straight = p.rolledBack, false
	case kwIf, kwElse, kwEnd, kwWhile, kwBreak, kwContinue:
		p.straight = false
	}
}

func (p *tableScan) noteRollback(sc *scope) {
	sc.v.tables.rollsBack = true
	p.rolledBack, p.repeats = true, p.repeats || sc.statementMayRepeat
}

// noteCallee adds the reach of a procedure, a trigger or an inner scope.
func (p *tableScan) noteCallee(sc *scope, callee TableReach, isTrigger bool) {
	if sc.v.tables == nil {
		return
	}
	if isTrigger {
		callee.aborts, callee.rollsBack = callee.aborts || callee.rollsBack, false
	}
	if sc.tries > 0 { // a CATCH block gets error 208 of an inner scope, though not that of its own
		callee.silent = callee.silent.With(callee.Named)
		callee.SilentAfterRollback = callee.SilentAfterRollback.With(callee.AfterRollback)
	}
	p.note(sc, callee.Named)
	p.markSilent(sc, callee.silent)
	sc.v.tables.add(&callee)
	if callee.rollsBack {
		p.straight = false
		p.noteRollback(sc)
	}
}

// noteInnerScope is noteCallee for dynamic SQL. A fragment is analyzed after the text, wherever it runs.
func (p *tableScan) noteInnerScope(sc, inner *scope) {
	if t := inner.v.tables; t != nil {
		p.noteCallee(sc, *t, false)
		p.repeats = p.repeats || inner.fragment && t.rollsBack
	}
}

// notePrepared adds a statement that is only prepared. The server compiles it, and returns its columns.
func (p *tableScan) notePrepared(sc *scope, prepared *Verdict) {
	if sc.v.tables != nil {
		t := ownReach(prepared)
		p.noteCallee(sc, TableReach{Unknown: t.Unknown, Named: t.Named, sources: t.sources}, false)
	}
}

// end follows the analysis of the text's triggers and dynamic SQL.
func (p *tableScan) end(sc *scope) {
	t := sc.v.tables
	if t == nil {
		return
	}
	if p.awaits == reachInTempdb {
		p.noteSilent(sc, AllTables())
	}
	switch {
	case p.mayChangeNamed, p.inserts && p.hasCTE:
		t.Changed = t.Named
	case p.inserts:
		t.Changed = t.Changed.With(p.outsideFrom)
	}
	if p.repeats || t.aborts && sc.tries > 0 {
		t.AfterRollback = t.Named
		t.SilentAfterRollback = t.silent
	}
}

// noteCallReach checks a call of a system procedure, whose arguments may name a #table.
func noteCallReach(sc *scope, p procedure, name string) {
	switch p {
	case procUser, procText, procSessionContext, procGetAppLock, procReleaseAppLock, procXMLPrepare, procXMLRemove,
		procCursorUse, procCursorWrite, procCursorClose, procCursorUnprepare:
	case procHandle:
		if !strings.EqualFold(name, "sp_unprepare") {
			sc.v.tables.setUnknown()
		}
	default:
		sc.v.tables.setUnknown()
	}
}
