package statement

// maxQueryDepth limits the nested SELECTs that are tracked. Beyond it, any
// @@SPID pins.
const maxQueryDepth = 8

// spidUse decides whether a text depends on @@SPID staying the same between requests. Every use of @@SPID
// counts, except for two that drivers and tools send: returning the value to the client, and looking up
// the session in system views. Inserting it in a CATCH block does not count either. It also records which session properties those two uses read; see ownRow.
type spidUse struct {
	dependsOnSPID bool // the text depends on @@SPID, apart from inserting it
	inserted      bool // the text inserts @@SPID outside a CATCH block
	reads         sessionInfoReads
	loginTime     bool // the text reads its session's login time
	copied        spidCopy

	outsideQueries ownRow // the statement without its queries, such as an UPDATE with a FROM clause
	cte            ownRow // the common table expressions that the next outermost query may read
	opensCTE       bool   // the last tokens were AS and a parenthesis, outside any query

	n       int // number of open queries
	queries [maxQueryDepth]spidQuery
	tooDeep bool
	// unionStored means that the next SELECT continues a UNION whose result is stored.
	unionStored bool

	itemStart bool // the next token begins an item of a select list
	afterItem bool // the last token was @@SPID at the start of an item

	fetch *SPIDFetch // collects the places where @@SPID is fetched; usually nil
}

// spidQuery is one SELECT, without its subqueries.
type spidQuery struct {
	depth    int32
	cases    int32 // open CASE expressions in the select list
	tests    int32 // the depth of the outermost CASE whose condition is being read, or 0
	clause   clause
	stored   bool // the result goes to a table, a variable or another query
	variable bool // the select list has a variable
	idColumn bool // the select list has session_id or spid
	system   bool // the query reads a system view
	user     bool // the query reads another table, or calls a user-defined function
	derived  bool // the query is a table of the enclosing query
	isCTE    bool
	sessions bool // the query names an object that describes sessions
	inCatch  bool // the query is in a CATCH block, so a @@SPID that it returns is a diagnostic
	row      ownRow

	// Where the query uses @@SPID.
	inSelectList    bool // in the select list
	computed        bool // in the select list, as part of an expression
	returned        bool // in the select list, outside the conditions of CASE
	afterSelectList bool // after the select list

	allColumns bool // the select list has *
	hasCopy    bool // the select list has a variable that holds @@SPID
}

// followSPID checks a token for uses of @@SPID, after the reader has handled it.
func (u *spidUse) followSPID(sc *scope, t *token) {
	if t.kind == tokVar {
		u.copied.step(sc, t, u.innermost())
	}
	switch spid := isSPID(t); {
	case spid && u.insertsSPID(sc):
		u.inserted = u.inserted || !sc.inCatch()
		u.step(&sc.syntax, &token{kind: tokNumber}, true)
	case spid && u.n == 0:
		u.dependsOnSPID = u.dependsOnSPID || !showsSPID(sc)
		u.outsideQueries.filter.step(t, noRole, sc.depth)
	default:
		if spid {
			u.queries[u.n-1].inCatch = sc.inCatch()
		}
		// A fragment of dynamic SQL may be part of any statement.
		u.step(&sc.syntax, t, sc.stmt != kwSelect || sc.fragment)
	}
	sc.v.sessionInfo |= u.reads // publish early: a streamed request chooses its backend before its text ends
}

// innermost returns the innermost open query, or nil.
func (u *spidUse) innermost() *spidQuery {
	if u.n == 0 {
		return nil
	}
	return &u.queries[u.n-1]
}

// showsSPID reports whether the current statement uses @@SPID only to display it or to describe the
// session. That is assumed for PRINT, RAISERROR, DBCC, sp_who, sp_who2 and sp_lock.
func showsSPID(sc *scope) bool {
	if sc.stmt != kwExec {
		return sc.stmt == kwPrint || sc.stmt == kwRaiserror || sc.stmt == kwDBCC
	}
	n := parseName(sc.toks[:sc.n])
	proc := n.last()
	return proc != nil && isAmong(proc.text, "SP_WHO", "SP_WHO2", "SP_LOCK")
}

// pinForSPID runs at the end of a text, and pins the client if the text depends on @@SPID.
func (u *spidUse) pinForSPID(sc *scope) {
	u.endStatement()
	if u.dependsOnSPID {
		u.reads |= keysBySPID
	}
	sc.v.sessionInfo |= u.reads
	if sc.isModule {
		sc.v.sessionInfo &^= readsUserTable
	}
	if u.reads.causesPin(&sc.j) {
		sc.pinForFetch(sc.level == 0 && !sc.isModule)
	}
	if u.copied.returned && sc.j.GuardsFetchedSPID && !sc.isModule {
		sc.pinForFetch(false)
	}
	if u.loginTime {
		sc.record(event{kind: pinMade, reason: SPID, name: loginTimePin})
	}
	if u.dependsOnSPID || u.inserted {
		sc.record(event{kind: pinMade, reason: SPID})
	}
}

func isSPID(t *token) bool { return t.kind == tokVar && equalsWord(t.text, "@@SPID") }

// step consumes the next token. stored is true if the statement does not return its rows
// to the client.
func (u *spidUse) step(at *syntax, t *token, stored bool) {
	if u.canSkip(at, t) {
		u.opensCTE, u.itemStart = false, false
		return
	}
	derived, isCTE := u.n > 0 && at.position.isRead(), u.opensCTE
	u.opensCTE = u.n == 0 && at.prev == kwAs && t.is('(')
	if u.n > 0 {
		u.stepInQuery(&u.queries[u.n-1], at, t)
	} else {
		u.dependsOnSPID = u.dependsOnSPID || isSPID(t)
		if isSessionIDTaker(t) {
			u.reads |= takesSessionID
		}
		u.outsideQueries.noteName(t)
		if u.outsideQueries.namesView() {
			u.outsideQueries.filter.step(t, at.role, at.depth)
		}
	}
	switch {
	case t.is(')'):
		open := u.n
		u.closeFrom(at.depth + 1)
		if u.n > 0 && u.n < open { // pass it the closing parenthesis too
			u.queries[u.n-1].stepOwnRow(at, t)
		}
	case t.kw == kwSelect:
		u.closeFrom(at.depth)
		if u.n == maxQueryDepth {
			u.tooDeep = true
			return
		}
		u.queries[u.n] = spidQuery{clause: selectList, depth: int32(at.depth), stored: stored || at.depth > 0 || u.unionStored, derived: derived, isCTE: isCTE}
		u.n++
		u.itemStart = true
		u.unionStored = false
	}
}

// canSkip reports whether a token only separates the ones around it, as most do.
func (u *spidUse) canSkip(at *syntax, t *token) bool {
	isPlain := at.isOrdinary() || t.kind == tokNumber || t.is('.')
	if u.n > 0 {
		row := &u.queries[u.n-1].row
		return isPlain && !u.afterItem && row.awaitsNothing() && row.filter.awaitsNothing()
	}
	row := &u.outsideQueries
	isPlain = isPlain || t.kind == tokPunct && t.punct != '*' && at.prev != kwAs
	return isPlain && row.awaitsNothing() && !row.namesView()
}

// stepInQuery consumes a token of the innermost query.
func (u *spidUse) stepInQuery(q *spidQuery, at *syntax, t *token) {
	itemStart, top := u.itemStart, int(q.depth) == at.depth
	if u.afterItem && t.kind == tokPunct && !t.is(',') && !t.is(')') {
		q.computed = true
	}
	u.itemStart = false
	u.afterItem = false
	q.stepOwnRow(at, t)
	switch {
	case isSPID(t):
		u.dependsOnSPID = u.dependsOnSPID || u.tooDeep
		if q.clause != selectList {
			q.afterSelectList = true
			break
		}
		q.inSelectList = true
		q.computed = q.computed || !itemStart
		u.afterItem = itemStart
		q.returned = q.returned || q.tests == 0
		if u.fetch != nil && u.n == 1 {
			u.fetch.ends = append(u.fetch.ends, at.lex.pos)
		}
	case t.is('*'):
		q.allColumns = q.allColumns || q.clause == selectList
	case t.kind == tokVar:
		q.variable = true
		q.user = q.user || at.position.isRead()
	case t.is(',') && top:
		u.itemStart = q.clause == selectList
	case t.is('=') && top:
		q.stored = q.stored || q.clause == selectList && q.variable && q.cases == 0
	case t.isName():
		q.sessions = q.sessions || isSessionIDTaker(t)
		q.idColumn = q.idColumn || q.clause == selectList && isSessionColumn(t)
		if top && (t.kw != noKeyword || at.role != noRole) {
			u.trackClause(q, at)
		}
	}
}

// trackClause consumes a word outside any parentheses of q.
func (u *spidUse) trackClause(q *spidQuery, at *syntax) {
	switch t := &at.tok; {
	case t.kw == kwCase, t.kw == kwEnd, t.kw == kwElse, at.role == roleWhen, at.role == roleThen:
		q.followCase(t)
	case t.kw == kwInto:
		q.stored = true
	case at.role == roleSetOperator:
		u.unionStored = q.stored
	case at.clause > selectList:
		q.clause = at.clause
	}
}

// followCase consumes a keyword of a CASE expression.
func (q *spidQuery) followCase(t *token) {
	if t.kw == kwCase {
		q.cases++
	}
	switch opensTest := t.kw == kwCase || t.isWord("WHEN"); {
	case opensTest && q.tests == 0:
		q.tests = q.cases
	case !opensTest && q.tests == q.cases:
		q.tests = 0
	}
	if t.kw == kwEnd {
		q.cases--
	}
}

// endName records a table or a schema-qualified function of the innermost query.
func (u *spidUse) endName(at *syntax) {
	n := &at.name
	if u.n == 0 || !n.position.isRead() && (!n.qualified || at.called() == nil) {
		return
	}
	var system, catalog bool
	for i := range min(n.parts, maxNameParts) {
		part := n.part(i)
		system = system || i < n.parts-1 && equalsWord(part, "SYS") || isAmong(part, "SYSPROCESSES", "SYSLOCKINFO")
		catalog = catalog || n.position.isRead() && isCatalogName(part)
	}
	q := &u.queries[u.n-1]
	q.system, q.user = q.system || system, q.user || !system
	if !system && !catalog {
		u.reads |= readsUserTable
	}
}

// closeFrom ends the open queries at the given parenthesis depth or deeper.
func (u *spidUse) closeFrom(depth int) {
	for u.n > 0 && int(u.queries[u.n-1].depth) >= depth {
		u.n--
		q := &u.queries[u.n]
		u.dependsOnSPID = u.dependsOnSPID || q.dependsOnSPID()
		u.closeOwnRow(q)
		if q.clause == selectList && q.inSelectList {
			u.stepEnclosingFilter(&token{kind: tokVar, text: spidText}, int(q.depth))
		}
		if u.n > 0 {
			outer := &u.queries[u.n-1]
			outer.system, outer.user = outer.system || q.system, outer.user || q.user
		}
	}
}

var spidText = toUTF16("@@SPID")

// stepEnclosingFilter passes a token to the filter of the innermost open query, or else to that of the statement.
func (u *spidUse) stepEnclosingFilter(t *token, depth int) {
	if u.n == 0 {
		u.outsideQueries.filter.step(t, noRole, depth)
		return
	}
	q := &u.queries[u.n-1]
	q.row.filter.step(t, noRole, depth-int(q.depth))
}

func (q *spidQuery) stepOwnRow(at *syntax, t *token) {
	q.row.noteName(t)
	if q.clause != selectList {
		q.row.filter.step(t, at.role, at.depth-int(q.depth))
	}
}

// closeOwnRow records what a query that has just ended reads about its own session.
func (u *spidUse) closeOwnRow(q *spidQuery) {
	row := &q.row
	var outer *ownRow
	switch {
	case q.isCTE:
		u.cte.include(row)
		u.cte.allColumns = u.cte.allColumns || row.allColumns
	case q.derived && u.n > 0:
		outer = &u.queries[u.n-1].row
		outer.include(row)
	case u.n == 0:
		row.include(&u.cte)
		u.cte = ownRow{}
	}
	u.reads |= row.listReads(q.stored, outer)
	if u.n > 0 || q.isCTE || u.outsideQueries.afterExists {
		row.allColumns = false // at most an enclosing query reads them
	}
	u.reads |= columnReads(row.ownColumns(u.dependsOnSPID))
	u.loginTime = u.loginTime || row.readsLoginTime()
	if q.sessions && !row.filter.onlyOwnSession() {
		u.reads |= takesSessionID
	}
	u.copied.returned = u.copied.returned || q.hasCopy && !q.stored
	returnsFunction := q.returned || q.inSelectList && !q.system
	returnsOwnID := q.idColumn && row.viewCount <= 1 && row.filter.onlyOwnSession()
	fetches := !q.stored && !q.inCatch && (returnsFunction || returnsOwnID)
	if fetches {
		u.reads |= fetchesSPID
	}
	if u.fetch != nil && u.n == 0 {
		u.fetch.endQuery(q, fetches)
	}
}

func (u *spidUse) endStatement() {
	u.closeFrom(0)
	u.reads |= columnReads(u.outsideQueries.ownColumns(u.dependsOnSPID)) | u.outsideQueries.listReads(true, nil)
	u.outsideQueries = ownRow{}
	u.tooDeep = false
	u.afterItem = false
}

func (q *spidQuery) dependsOnSPID() bool {
	stores := q.stored && (q.inSelectList || q.afterSelectList && q.idColumn)
	looksUp := q.afterSelectList && (q.user || !q.system)
	return stores || looksUp || q.user && q.computed
}
