package statement

// loginTimePin names the SPID pin of a client that has read its session's login time. Together with
// @@SPID, that time identifies the owner of a row in a lock table.
const loginTimePin = "login_time"

// ownRow finds the columns that one query reads, by name, from its own session's row of sysprocesses or
// sys.dm_exec_sessions. It does not resolve aliases. A query that lists all sessions does not count.
type ownRow struct {
	filter    sessionFilter
	columns   LoginValues
	loginTime bool
	viewCount uint8 // how often the query reads one of the two views
	afterView bool
	afterAs   bool
}

// noteName consumes a token of any clause.
func (o *ownRow) noteName(t *token) {
	if o.afterView && t.is('.') { // the view's name only qualifies a column
		o.viewCount--
	}
	isAlias := o.afterAs
	o.afterView = false
	o.afterAs = t.kw == kwAs
	if isAlias || !t.isName() || len(t.text) < 2*len("HOSTNAME") {
		return
	}
	switch name := t.text; {
	case equalsWord(name, "SYSPROCESSES"), equalsWord(name, "DM_EXEC_SESSIONS"):
		o.viewCount++
		o.afterView = true
	case equalsWord(name, "HOSTNAME"), equalsWord(name, "HOST_NAME"):
		o.columns |= LoginHostName
	case equalsWord(name, "PROGRAM_NAME"):
		o.columns |= LoginAppName
	case equalsWord(name, "HOSTPROCESS"), equalsWord(name, "HOST_PROCESS_ID"):
		o.columns |= LoginProcessID
	case equalsWord(name, "LOGIN_TIME"):
		o.loginTime = true
	}
}

// include adds the findings for a derived table or a common table expression that the query reads.
func (o *ownRow) include(table *ownRow) {
	o.columns |= table.columns
	o.loginTime = o.loginTime || table.loginTime
	o.viewCount += table.viewCount
	o.filter.hasCondition = o.filter.hasCondition || table.filter.onlyOwnSession()
}

// ownColumns returns the login values that the query reads. spidStored means that a variable may
// hold @@SPID.
func (o *ownRow) ownColumns(spidStored bool) LoginValues {
	if o.viewCount > 0 && (o.filter.hasCondition || spidStored && o.filter.byVariable) {
		return o.columns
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
	byVariable   bool // the query compares the session ID with a variable

	seen           comparison
	negated        bool // a NOT applies to the current comparison
	ended          bool
	cases          uint8  // open CASE expressions, whose conditions select no rows
	depth          uint8  // open parentheses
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

func isSessionColumn(t *token) bool {
	return t.isName() && (equalsWord(t.text, "SESSION_ID") || equalsWord(t.text, "SPID"))
}

func isBareWord(t *token, upper string) bool { return t.kind == tokWord && equalsWord(t.text, upper) }

func (f *sessionFilter) step(t *token) {
	switch {
	case f.ended:
	case t.kw == kwCase:
		f.cases++
	case f.cases > 0:
		if t.kw == kwEnd {
			f.cases--
		}
	case t.is('('):
		f.depth++
	case t.is(')'):
		f.orDepths &^= 1 << f.depth
		f.depth--
		f.conditionDepth = min(f.conditionDepth, f.depth)
	case t.kw == kwIf, isBareWord(t, "ORDER"): // needed in a function's definition, which is not split into statements
		f.ended = true
	case isBareWord(t, "OR"):
		f.orDepths |= 1 << f.depth
		f.admitsOthers = f.admitsOthers || f.hasCondition && f.depth == f.conditionDepth
		f.beginCondition()
	case isBareWord(t, "AND"):
		f.beginCondition()
	case isBareWord(t, "WHERE"):
		f.orDepths = 0
		f.beginCondition()
	case isBareWord(t, "NOT"):
		f.negated = true
	case !f.negated:
		f.stepComparison(t)
	}
}

func (f *sessionFilter) beginCondition() {
	f.seen = noOperand
	f.negated = false
}

func (f *sessionFilter) stepComparison(t *token) {
	before := f.seen
	f.seen = noOperand
	switch {
	case before == afterColumnEquals && isSPID(t), before == afterSPIDEquals && isSessionColumn(t):
		f.hasCondition = true
		f.admitsOthers = f.orDepths != 0
		f.conditionDepth = f.depth
	case before == afterColumnEquals && t.kind == tokVar:
		f.byVariable = true
	case before == afterSPIDEquals && t.startsName(): // the column's qualifier
		f.seen = before
	case before == afterColumn && (t.is('=') || isBareWord(t, "IN")):
		f.seen = afterColumnEquals
	case before == afterSPID && t.is('='):
		f.seen = afterSPIDEquals
	case isSessionColumn(t):
		f.seen = afterColumn
	case isSPID(t):
		f.seen = afterSPID
	}
}
