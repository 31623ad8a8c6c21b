package statement

import (
	"slices"
	"strings"
)

// Names of the pins for open keys. Symmetric keys have a prefix, by which
// CLOSE ALL finds them.
const (
	masterKey    = "master key"
	symmetricKey = "symmetric key "
	temporaryKey = "temporary key "
)

// OfTemporaryKey reports whether the pin is for a temporary symmetric key. A reset is not known to drop such a key.
func (p *Pin) OfTemporaryKey() bool {
	return p.Reason == OpenKey && strings.HasPrefix(p.Name, temporaryKey)
}

// closedByAll reports whether CLOSE ALL SYMMETRIC KEYS ends the pin of this name.
func closedByAll(name string) bool { return strings.HasPrefix(name, symmetricKey) }

// sessionObjects analyzes the statements that create and drop temporary objects and cursors.
type sessionObjects struct {
	madeTemp        bool   // this procedure or dynamic SQL scope, or an enclosing one, created a #table
	hasLocalCursor  bool   // a LOCAL cursor was declared
	guardedObject   string // x in an unconditional IF OBJECT_ID('x') IS NOT NULL
	alteredDatabase string // the database of ALTER DATABASE ... SET
	into            bool   // the current name is that of a new table after SELECT ... INTO
	intoSuffix      []byte // the placeholders that continue that name
}

// temporaryName reports whether a name is that of a temporary object, #x or ##x.
func temporaryName(sc *scope, t *token) (reason Reason, name string, ok bool) {
	switch {
	case t == nil || t.kind == tokPunct:
		return 0, "", false
	case sc.placeholderIn(t.text[:min(len(t.text), 4)]): // the name starts with a placeholder, so it may be any name
		return GlobalTemp, truncateName(t.value()), true
	case !t.hasPrefix("#"):
		return 0, "", false
	case t.hasPrefix("##"):
		return GlobalTemp, truncateName(t.value()), true
	}
	return TempTable, truncateName(t.value()), true
}

// makeTemporary pins the client if t names a temporary object that the statement creates. A #table in
// a procedure or in dynamic SQL needs no pin, because the server drops it at the end of that scope.
func (p *sessionObjects) makeTemporary(sc *scope, t *token) {
	reason, name, ok := temporaryName(sc, t)
	switch {
	case !ok:
	case reason == TempTable && sc.nested:
		p.madeTemp = true
	default:
		sc.addEvent(event{kind: pinMade, reason: reason, name: name})
	}
}

// doCreate analyzes CREATE: tables and procedures may be temporary.
func (p *sessionObjects) doCreate(sc *scope) {
	toks := sc.toks[:sc.n]
	if len(toks) > 2 && toks[0].kw == kwOr {
		toks = toks[2:]
	}
	if len(toks) < 2 {
		return
	}
	if toks[0].kw != kwTable && toks[0].kw != kwProcedure {
		if e, ok := otherTemporary(toks); ok {
			sc.addEvent(e)
		}
		return
	}
	n := parseName(toks[1:])
	reason, name, ok := temporaryName(sc, n.last())
	if ok && toks[0].kw == kwProcedure { // a #procedure outlives EXEC('CREATE PROCEDURE #p ...')
		sc.v.Effects |= makesTempProcedure
		sc.addEvent(event{kind: pinMade, reason: reason, name: name})
		return
	}
	p.makeTemporary(sc, n.last())
}

// otherTemporary recognizes a temporary object other than a table or procedure, as in CREATE SYMMETRIC
// KEY #k. toks holds the words after CREATE or DROP. Such an object outlives its scope, so the result
// is an event for its pin.
//
// A key's pin has a name, so that DROP can end it. Other pins have none, because it is not known which
// statement ends them.
func otherTemporary(toks []token) (e event, ok bool) {
	for i := range toks {
		t := &toks[i]
		switch {
		case !t.startsName(), t.kw == kwOn, t.kw == kwAs, t.kw == kwFor, t.kw == kwFrom, t.kw == kwWith, t.kw == kwStatistics:
			return e, false
		case t.isWord("INDEX"):
			return e, false // an index is dropped with its table, so it needs no pin
		case !t.hasPrefix("#") || i == 0:
		case toks[i-1].kw == kwKey:
			return event{reason: OpenKey, name: truncateName(temporaryKey + t.value()), exact: true}, true
		default:
			return event{reason: TempTable}, true
		}
	}
	return e, false
}

// doDrop analyzes DROP TABLE and DROP PROCEDURE, which take lists.
func (p *sessionObjects) doDrop(sc *scope) {
	toks := sc.toks[:sc.n]
	if len(toks) < 2 || toks[0].kw != kwTable && toks[0].kw != kwProcedure && toks[0].kw != kwDatabase {
		if e, ok := otherTemporary(toks); ok && e.reason == OpenKey {
			sc.notePinEnded(e)
		}
		return
	}
	database := toks[0].kw == kwDatabase
	sc.v.dropsDatabase = sc.v.dropsDatabase || database
	table := toks[0].kw == kwTable
	toks = toks[1:]
	ifExists := len(toks) > 2 && toks[0].kw == kwIf && toks[1].kw == kwExists
	if ifExists {
		toks = toks[2:]
	}
	for len(toks) > 0 {
		n := parseName(toks)
		rest := toks[n.size:]
		if sc.truncated && len(rest) == 0 {
			return // the name may be truncated
		}
		if database && n.n == 1 {
			sc.notePinEnded(event{reason: SingleUser, name: truncateName(n.last().value()), exact: ifExists})
		} else if reason, name, ok := temporaryName(sc, n.last()); ok && (reason == GlobalTemp || !table || !p.madeTemp) {
			cond := sc.cond
			if p.guardedObject != "" && name == p.guardedObject {
				sc.cond = false // the table is gone whether or not it existed
			}
			// With IF EXISTS, require an exact match: a name in the wrong case may drop
			// nothing and raise no error.
			sc.notePinEnded(event{reason: reason, name: name, exact: ifExists})
			sc.cond = cond
		}
		if len(rest) == 0 || !rest[0].is(',') {
			return
		}
		toks = rest[1:]
	}
}

// handleDropListComma handles a comma in DROP TABLE or DROP PROCEDURE, and returns false for any other comma.
// It analyzes the preceding name and discards its tokens, so that the list may have any length.
func (p *sessionObjects) handleDropListComma(sc *scope) bool {
	if sc.stmt != kwDrop || sc.n < 2 || sc.toks[0].kw != kwTable && sc.toks[0].kw != kwProcedure {
		return false
	}
	p.doDrop(sc)
	keywords := 1
	if sc.n > 2 && sc.toks[1].kw == kwIf {
		keywords = 3 // TABLE IF EXISTS
	}
	sc.n = keywords
	sc.copiedTokens = min(sc.copiedTokens, keywords)
	return true
}

// doIf recognizes IF OBJECT_ID('tempdb..#t' [, 'U']) IS NOT NULL.
func (p *sessionObjects) doIf(sc *scope) {
	toks := sc.toks[:sc.n]
	namesObject := len(toks) >= 7 && toks[1].is('(') && toks[2].isWholeText()
	if sc.cond || sc.truncated || !namesObject {
		return
	}
	what := &toks[2]
	toks = toks[3:]
	if toks[0].is(',') && toks[1].isText() && equalsWord(toks[1].text, "U") {
		toks = toks[2:]
	}
	isNotNull := len(toks) == 4 && toks[1].kw == kwIs && toks[2].kw == kwNot && toks[3].kw == kwNull
	if !isNotNull || !toks[0].is(')') {
		return
	}
	// Without the tempdb prefix, the server would look for the name in the current database.
	if full := what.value(); len(full) > len("tempdb.") && equalFold(full[:len("tempdb.")], "tempdb.") {
		p.guardedObject = lastPart(full)
	}
}

// endInto analyzes the name after SELECT ... INTO, which has ended.
func (p *sessionObjects) endInto(sc *scope) {
	p.makeTemporary(sc, &token{kind: tokWord, text: append(slices.Clip(sc.name.last()), p.intoSuffix...)})
	p.into, p.intoSuffix = false, nil
	sc.v.Effects |= Writes
	sc.noteInsert()
}

// doDeclare analyzes DECLARE c CURSOR. Without LOCAL, a database option
// decides the scope, and its default is GLOBAL.
func (p *sessionObjects) doDeclare(sc *scope) {
	toks := sc.toks[:sc.n]
	if len(toks) < 2 || !toks[0].isName() {
		return
	}
	at := 1 + slices.IndexFunc(toks[1:min(len(toks), 4)], func(t token) bool { return t.kw == kwCursor })
	if at == 0 {
		return
	}
	for i := at + 1; i < len(toks) && toks[i].kw != kwFor; i++ {
		if toks[i].kw == kwLocal {
			p.hasLocalCursor = true
			return
		}
	}
	sc.addEvent(event{kind: pinMade, reason: Cursor, name: truncateName(toks[0].value())})
}

// doDeallocate analyzes DEALLOCATE [GLOBAL] c. A local cursor takes precedence
// over a global one with the same name.
func (p *sessionObjects) doDeallocate(sc *scope) {
	toks := sc.toks[:sc.n]
	global := len(toks) == 2 && toks[0].kw == kwGlobal
	if global {
		toks = toks[1:]
	}
	if len(toks) != 1 || !toks[0].isName() || p.hasLocalCursor && !global {
		return
	}
	sc.notePinEnded(event{reason: Cursor, name: truncateName(toks[0].value())})
}

// doOpen analyzes OPEN SYMMETRIC KEY and OPEN MASTER KEY. A cursor pins at its
// DECLARE instead.
func doOpen(sc *scope) {
	if name, ok := keyName(sc); ok {
		sc.addEvent(event{kind: pinMade, reason: OpenKey, name: name})
	}
}

func doClose(sc *scope) {
	if tokenList(sc.toks[:sc.n]).areWords("ALL", "SYMMETRIC", "KEYS") {
		sc.notePinEnded(event{kind: pinsAllEnded, reason: OpenKey})
		return
	}
	if name, ok := keyName(sc); ok {
		sc.notePinEnded(event{reason: OpenKey, name: name, exact: true})
	}
}

func keyName(sc *scope) (string, bool) {
	toks := sc.toks[:sc.n]
	switch {
	case len(toks) < 2 || toks[0].kind != tokWord || toks[1].kw != kwKey:
		return "", false
	case equalsWord(toks[0].text, "MASTER"):
		return masterKey, true
	case equalsWord(toks[0].text, "SYMMETRIC") && len(toks) > 2 && toks[2].isName():
		return symmetricKey + truncateName(toks[2].value()), true
	}
	return "", false
}

// doSetuser analyzes SETUSER. With a user name it begins an impersonation, and without
// one it ends it.
func doSetuser(sc *scope) {
	if sc.n == 0 {
		revert(sc, event{reason: ExecuteAs})
		return
	}
	sc.impersonations++
	sc.addEvent(event{kind: pinMade, reason: ExecuteAs, principal: principalIn(sc.toks[:sc.n])})
}

// harmlessDBCC are the commands that leave no session state. Some undocumented
// commands do leave state.
var harmlessDBCC = [...]string{
	"CHECKALLOC", "CHECKCATALOG", "CHECKCONSTRAINTS", "CHECKDB", "CHECKFILEGROUP", "CHECKIDENT", "CHECKTABLE", "CLEANTABLE",
	"CLONEDATABASE", "DBREINDEX", "DROPCLEANBUFFERS", "FLUSHAUTHCACHE", "FREEPROCCACHE", "FREESESSIONCACHE", "FREESYSTEMCACHE",
	"HELP", "INDEXDEFRAG", "INPUTBUFFER", "LOGINFO", "MEMORYSTATUS", "OPENTRAN", "OUTPUTBUFFER", "PDW_SHOWEXECUTIONPLAN",
	"PDW_SHOWMATERIALIZEDVIEWOVERHEAD", "PDW_SHOWPARTITIONSTATS", "PDW_SHOWSPACEUSED", "PROCCACHE", "SHOWCONTIG",
	"SHOW_STATISTICS", "SHRINKDATABASE", "SHRINKFILE", "SHRINKLOG", "SQLPERF", "TRACESTATUS", "UPDATEUSAGE", "USEROPTIONS",
}

// doDBCC analyzes DBCC. Trace flags pin unless they are global.
func doDBCC(sc *scope) {
	toks := sc.toks[:sc.n]
	if len(toks) == 0 || sc.truncated {
		sc.addEvent(event{kind: pinMade, reason: TraceFlag})
		return
	}
	on := equalsWord(toks[0].text, "TRACEON")
	if !on && !equalsWord(toks[0].text, "TRACEOFF") {
		if isAmong(toks[0].text, harmlessDBCC[:]...) {
			return
		}
		if len(toks) == 4 && toks[1].is('(') && equalsWord(toks[2].text, "FREE") {
			return // DBCC dllname (FREE) unloads a library of the server
		}
		sc.addEvent(event{kind: pinMade, reason: TraceFlag, name: "DBCC " + truncateName(toks[0].value())})
		return
	}
	global := false
	for i := 1; i+1 < len(toks); i++ {
		global = global || toks[i].is('-') && equalsWord(toks[i+1].text, "1")
	}
	if global {
		return
	}
	for i := 1; i < len(toks) && !toks[i].is(')'); i++ {
		switch t := &toks[i]; {
		case t.kind == tokNumber && on:
			sc.addEvent(event{kind: pinMade, reason: TraceFlag, name: truncateName(t.value())})
		case t.kind == tokNumber:
			sc.notePinEnded(event{reason: TraceFlag, name: truncateName(t.value()), exact: true})
		case t.kind == tokVar && on:
			sc.addEvent(event{kind: pinMade, reason: TraceFlag})
		}
	}
}
