package statement

// loginTimePin names the SPID pin of a client that has read its session's login time. Together with
// @@SPID, that time identifies the owner of a row in a lock table.
const loginTimePin = "login_time"

// ownRow finds the columns that one query reads from its own session's row of sysprocesses or
// sys.dm_exec_sessions. It does not resolve aliases. For a query of other rows, see sessionList.
type ownRow struct {
	filter      sessionFilter
	list        sessionList
	columns     LoginValues // the columns that the query names
	allColumns  bool        // the select list has *
	loginTime   bool
	viewCount   uint8 // how often the query reads one of the two views
	afterView   bool
	afterAs     bool
	afterStar   bool
	afterExists bool
}

// noteName consumes a token of any clause.
func (o *ownRow) noteName(t *token) {
	if o.afterView && t.is('.') { // the view's name only qualifies a column
		o.viewCount--
	}
	var w sessionWord
	if !o.afterAs {
		w = sessionWordOf(t)
	}
	o.allColumns = o.allColumns || o.afterStar && (t.kw.in(kwFrom, kwInto) || t.is(','))
	o.afterExists = t.kw == kwExists || o.afterExists && (t.is('(') || t.kw == kwSelect)
	o.afterAs = t.kw == kwAs
	o.afterStar = t.is('*')
	o.afterView = w == wordSessionView
	if o.afterView {
		o.viewCount++
	}
	o.columns |= LoginValues(w & loginValueWords)
	o.loginTime = o.loginTime || w == wordLoginTime
	o.list.note(t, w)
}

// awaitsNothing reports whether the previous token has no influence on the meaning of the next.
func (o *ownRow) awaitsNothing() bool {
	return !o.afterView && !o.afterAs && !o.afterStar && !o.afterExists && !o.list.afterView
}

func (o *ownRow) namesView() bool { return o.viewCount > 0 || o.list.views > 0 }

// readColumns returns the login values among the columns that the query reads.
func (o *ownRow) readColumns() LoginValues {
	if o.allColumns {
		return LoginNames | LoginProcessID
	}
	return o.columns
}

// include adds the findings for a derived table or a common table expression that the query reads.
func (o *ownRow) include(table *ownRow) {
	o.columns |= table.columns
	o.allColumns = o.allColumns && (table.allColumns || table.viewCount == 0)
	o.loginTime = o.loginTime || table.loginTime
	o.viewCount += table.viewCount
	o.filter.hasCondition = o.filter.hasCondition || table.filter.onlyOwnSession()
}

// ownColumns returns the login values that the query reads. spidStored means that a variable may
// hold @@SPID.
func (o *ownRow) ownColumns(spidStored bool) LoginValues {
	if o.viewCount > 0 && (o.filter.hasCondition || spidStored && o.filter.byVariable) {
		return o.readColumns()
	}
	return 0
}

// readsLoginTime reports whether the query reads its own session's login time. That causes a pin, so the test is
// stricter than in ownColumns: the query must read no other session's row.
func (o *ownRow) readsLoginTime() bool {
	return o.loginTime && o.viewCount == 1 && o.filter.onlyOwnSession()
}

// sessionFilter looks for a condition such as "session_id = @@SPID" after a query's select list.
type sessionFilter struct {
	hasCondition bool // the query compares the session ID with @@SPID
	admitsOthers bool // an OR admits other sessions too
	settled      bool // the condition is in an earlier join, which later clauses do not undo
	byVariable   bool // the query compares the session ID with a variable
	keys         sessionIDTests

	seen           comparison
	negated        bool // a NOT applies to the current comparison
	ended          bool
	cases          uint8  // open CASE expressions, whose conditions select no rows
	conditionDepth uint8  // how many parentheses enclose the comparison with @@SPID
	orDepths       uint16 // the open parentheses that have an OR, as one bit per depth
}

// comparison is how much of the condition has been read.
type comparison uint8

const (
	noOperand comparison = iota
	afterColumn
	afterColumnEquals
	afterSPID
	afterSPIDEquals
)

func (f *sessionFilter) onlyOwnSession() bool { return f.hasCondition && !f.admitsOthers }

func (f *sessionFilter) awaitsNothing() bool { return f.seen == noOperand && f.keys.seen == noID }

var sessionColumns = newWordTable(map[bool]string{true: "SESSION_ID SPID MOST_RECENT_SESSION_ID"})

func isSessionColumn(t *token) bool { return t.isName() && sessionColumns.find(t.text) }

// wrapsValue reports whether t may precede the value in CONVERT(int, @@SPID) or (SELECT @@SPID).
func wrapsValue(t *token) bool {
	return t.is(',') || t.kw == kwSelect || t.isWord("CAST", "CONVERT", "INT", "SMALLINT")
}

// step consumes a token that is inside the given number of the query's own parentheses.
func (f *sessionFilter) step(t *token, word role, parentheses int) {
	depth := uint8(parentheses)
	switch {
	case f.ended:
	case t.kw == kwCase:
		f.cases++
	case f.cases > 0:
		if t.kw == kwEnd {
			f.cases--
		}
	case t.is('('):
	case t.is(')'):
		f.orDepths &^= 1 << (depth + 1)
		f.conditionDepth = min(f.conditionDepth, depth)
		f.keys.depth = min(f.keys.depth, depth)
	case t.kw == kwIf, word == roleOrder: // needed in a function's definition, which is not split into statements
		f.ended = true
	case t.kw == kwOr:
		f.orDepths |= 1 << depth
		f.admitsOthers = f.admitsOthers || f.hasCondition && !f.settled && depth == f.conditionDepth
		if depth <= f.keys.depth {
			f.keys.open = 0
		}
		f.beginCondition()
	case word == roleBeforeValue && t.isWord("AND"):
		f.beginCondition()
	case word == roleJoin, word == roleFilter && t.isWord("WHERE"):
		f.orDepths = 0
		f.settled = f.onlyOwnSession()
		f.keys = sessionIDTests{settled: f.keys.count()}
		f.beginCondition()
	case t.kw == kwNot:
		f.negated = true
	case f.awaitsNothing() && t.isName() && !sessionColumns.find(t.text): // the usual name
	case !f.negated:
		f.stepComparison(t, depth)
		if f.keys.step(t) && f.orDepths == 0 {
			f.keys.add(depth)
		}
	}
}

func (f *sessionFilter) beginCondition() {
	f.seen, f.keys.seen = noOperand, noID
	f.negated = false
}

func (f *sessionFilter) stepComparison(t *token, depth uint8) {
	before := f.seen
	f.seen = noOperand
	switch {
	case before == afterColumnEquals && isSPID(t), before == afterSPIDEquals && isSessionColumn(t):
		f.hasCondition = true
		f.admitsOthers = f.orDepths != 0 && !f.settled
		f.conditionDepth = depth
	case before == afterColumnEquals && t.kind == tokVar:
		f.byVariable = true
	case before == afterColumnEquals && wrapsValue(t), before == afterSPIDEquals && t.startsName(): // a name is the column's qualifier
		f.seen = before
	case before == afterColumn && (t.is('=') || t.isWord("IN")):
		f.seen = afterColumnEquals
	case before == afterSPID && t.is('='):
		f.seen = afterSPIDEquals
	case isSessionColumn(t):
		f.seen = afterColumn
	case isSPID(t):
		f.seen = afterSPID
	}
}
