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

	outsideQueries ownRow // the statement without its queries, such as an UPDATE with a FROM clause
	cte            ownRow // the common table expressions that the next outermost query may read
	opensCTE       bool   // the last tokens were AS and a parenthesis, outside any query

	depth   int // nesting of parentheses
	n       int // number of open queries
	queries [maxQueryDepth]spidQuery
	tooDeep bool
	// unionStored means that the next SELECT continues a UNION whose result is stored.
	unionStored bool

	itemStart bool // the next token begins an item of a select list
	afterItem bool // the last token was @@SPID at the start of an item
	wantTable bool
	name      spidName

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
}

// spidName is the multi-part name that is being read.
type spidName struct {
	open, table bool
	dot         bool // the last token was a dot
	qualified   bool
	sys         bool // the last part is "sys"
	system      bool
	catalog     bool // see isCatalogName
}

// followSPID checks a token for uses of @@SPID, after the reader has handled it.
func (r *reader) followSPID(t *token) {
	u := &r.spid
	switch spid := isSPID(t); {
	case spid && r.insertsSPID():
		u.inserted = u.inserted || !r.inCatch()
		u.step(&token{kind: tokNumber}, true)
	case spid && u.n == 0:
		u.dependsOnSPID = u.dependsOnSPID || !r.showsSPID()
		u.outsideQueries.filter.step(t)
	default:
		if spid {
			u.queries[u.n-1].inCatch = r.inCatch()
		}
		if u.fetch != nil {
			u.fetch.at = r.lex.pos
		}
		// A fragment of dynamic SQL may be part of any statement.
		u.step(t, r.stmt != kwSelect || r.fragment)
	}
	r.v.sessionInfo |= u.reads // publish early: a streamed request chooses its backend before its text ends
}

// showsSPID reports whether the current statement uses @@SPID only to display it or to describe the
// session. That is assumed for PRINT, RAISERROR, DBCC, sp_who, sp_who2 and sp_lock.
func (r *reader) showsSPID() bool {
	if r.stmt != kwExec {
		return r.stmt == kwPrint || r.stmt == kwRaiserror || r.stmt == kwDBCC
	}
	n := parseName(r.toks[:r.n])
	proc := n.last()
	return proc != nil && (equalsWord(proc.text, "SP_WHO") || equalsWord(proc.text, "SP_WHO2") || equalsWord(proc.text, "SP_LOCK"))
}

// pinForSPID runs at the end of a text, and pins the client if the text depends on @@SPID.
func (r *reader) pinForSPID() {
	r.spid.endStatement()
	if r.spid.dependsOnSPID {
		r.spid.reads |= keysBySPID
	}
	r.v.sessionInfo |= r.spid.reads
	if r.isModule {
		r.v.sessionInfo &^= readsUserTable
	}
	if r.spid.reads.causesPin(&r.j) {
		r.pinForFetch(r.level == 0 && !r.isModule)
	}
	if r.spid.loginTime {
		r.record(event{kind: pinMade, reason: SPID, name: loginTimePin})
	}
	if r.spid.dependsOnSPID || r.spid.inserted {
		r.record(event{kind: pinMade, reason: SPID})
	}
}

func isSPID(t *token) bool { return t.kind == tokVar && equalsWord(t.text, "@@SPID") }

// step consumes the next token. stored is true if the statement does not return its rows
// to the client.
func (u *spidUse) step(t *token, stored bool) {
	derived, isCTE := u.n > 0 && u.wantTable, u.opensCTE
	u.opensCTE = u.n == 0 && u.outsideQueries.afterAs && t.is('(')
	if u.n > 0 {
		u.stepInQuery(&u.queries[u.n-1], t)
	} else {
		u.dependsOnSPID = u.dependsOnSPID || isSPID(t)
		if isSessionIDTaker(t) {
			u.reads |= takesSessionID
		}
		u.outsideQueries.noteName(t)
		if u.outsideQueries.viewCount > 0 || u.outsideQueries.list.views > 0 {
			u.outsideQueries.filter.step(t)
		}
	}
	switch {
	case t.is('('):
		u.depth++
	case t.is(')'):
		open := u.n
		u.closeFrom(u.depth)
		if u.n > 0 && u.n < open { // pass it the closing parenthesis, because it has seen the opening one
			u.queries[u.n-1].stepOwnRow(t)
		}
		u.depth = max(u.depth-1, 0)
	case t.kw == kwSelect:
		u.closeFrom(u.depth)
		if u.n == maxQueryDepth {
			u.tooDeep = true
			return
		}
		u.queries[u.n] = spidQuery{clause: selectList, depth: int32(u.depth), stored: stored || u.depth > 0 || u.unionStored, derived: derived, isCTE: isCTE}
		u.n++
		u.itemStart = true
		u.wantTable = false
		u.unionStored = false
	}
}

// stepInQuery consumes a token of the innermost query.
func (u *spidUse) stepInQuery(q *spidQuery, t *token) {
	itemStart, wantTable, top := u.itemStart, u.wantTable, int(q.depth) == u.depth
	if u.afterItem && t.kind == tokPunct && !t.is(',') && !t.is(')') {
		q.computed = true
	}
	u.itemStart = false
	u.afterItem = false
	u.wantTable = false
	u.readName(q, t, wantTable)
	q.stepOwnRow(t)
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
			u.fetch.ends = append(u.fetch.ends, u.fetch.at)
		}
	case t.is('*'):
		q.allColumns = q.allColumns || q.clause == selectList
	case t.kind == tokVar:
		q.variable = true
		q.user = q.user || wantTable
	case t.is('('):
		u.wantTable = wantTable
	case t.is(',') && top:
		u.itemStart, u.wantTable = q.clause == selectList, q.clause == fromClause
	case t.is('=') && top:
		q.stored = q.stored || q.clause == selectList && q.variable && q.cases == 0
	case t.isName():
		q.sessions = q.sessions || isSessionIDTaker(t)
		q.idColumn = q.idColumn || q.clause == selectList && isSessionColumn(t)
		if t.kind == tokWord {
			u.trackClause(q, t, top)
		}
	}
}

// trackClause tracks the clauses of a query. top means that t is outside any parentheses of q.
func (u *spidUse) trackClause(q *spidQuery, t *token, top bool) {
	switch {
	case equalsWord(t.text, "JOIN"), equalsWord(t.text, "APPLY"):
		u.wantTable, u.name = true, spidName{}
	case !top:
	case t.kw == kwCase, t.kw == kwEnd, t.kw == kwElse, t.isWord("WHEN"), t.isWord("THEN"):
		q.followCase(t)
	case t.kw == kwInto:
		q.stored = true
	case t.kw == kwFrom:
		q.clause, u.wantTable = fromClause, true
	case equalsWord(t.text, "WHERE"), equalsWord(t.text, "GROUP"), equalsWord(t.text, "HAVING"), equalsWord(t.text, "ORDER"):
		q.clause = filterClause
	case equalsWord(t.text, "UNION"), equalsWord(t.text, "EXCEPT"), equalsWord(t.text, "INTERSECT"):
		u.unionStored = q.stored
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

// readName records the tables and the schema-qualified functions of a query.
func (u *spidUse) readName(q *spidQuery, t *token, wantTable bool) {
	n := &u.name
	if t.is('.') {
		if wantTable { // a table name may begin with a dot, as in FROM ..t
			u.endName(q)
			n.open, n.table = true, true
		}
		n.dot = true
		n.qualified = true
		n.system = n.system || n.sys
		return
	}
	if !n.dot || !t.isName() {
		n.table = n.table || n.qualified && t.is('(')
		u.endName(q)
		if !t.isName() || t.kw == kwSelect {
			return
		}
		n.open, n.table = true, wantTable
	}
	n.dot, n.sys = false, equalsWord(t.text, "SYS")
	n.catalog = n.catalog || n.table && isCatalogName(t)
	n.system = n.system || equalsWord(t.text, "SYSPROCESSES") || equalsWord(t.text, "SYSLOCKINFO")
}

func (u *spidUse) endName(q *spidQuery) {
	if n := u.name; n.open && n.table {
		q.system, q.user = q.system || n.system, q.user || !n.system
		if !n.system && !n.catalog {
			u.reads |= readsUserTable
		}
	}
	u.name = spidName{}
}

// closeFrom ends the open queries at the given parenthesis depth or deeper.
func (u *spidUse) closeFrom(depth int) {
	for u.n > 0 && int(u.queries[u.n-1].depth) >= depth {
		u.n--
		q := &u.queries[u.n]
		u.endName(q)
		u.dependsOnSPID = u.dependsOnSPID || q.dependsOnSPID()
		u.closeOwnRow(q)
		if q.clause == selectList && q.inSelectList {
			u.enclosingFilter().step(&token{kind: tokVar, text: spidText})
		}
		if u.n > 0 {
			outer := &u.queries[u.n-1]
			outer.system, outer.user = outer.system || q.system, outer.user || q.user
		}
	}
}

var spidText = toUTF16("@@SPID")

// enclosingFilter returns the filter of the innermost open query, or else that of the statement.
func (u *spidUse) enclosingFilter() *sessionFilter {
	if u.n == 0 {
		return &u.outsideQueries.filter
	}
	return &u.queries[u.n-1].row.filter
}

func (q *spidQuery) stepOwnRow(t *token) {
	q.row.noteName(t)
	if q.clause != selectList {
		q.row.filter.step(t)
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
	fetches := !q.stored && !q.inCatch && (q.returned || q.inSelectList && !q.system || q.idColumn && row.viewCount <= 1 && row.filter.onlyOwnSession())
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
	u.depth = 0
	u.tooDeep = false
	u.afterItem = false
}

func (q *spidQuery) dependsOnSPID() bool {
	stores := q.stored && (q.inSelectList || q.afterSelectList && q.idColumn)
	looksUp := q.user && (q.computed || q.afterSelectList) || q.afterSelectList && !q.system
	return stores || looksUp
}
