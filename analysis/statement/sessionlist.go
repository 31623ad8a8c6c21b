package statement

import (
	"strings"

	"sluice.internal/sluice.git/analysis/utf16word"
)

// OtherSessions is a set of ways in which code reads the rows of other sessions, in sysprocesses,
// sys.dm_exec_sessions, sys.dm_exec_connections or sp_who. Those rows describe server connections,
// and not clients. Queries about load, waits and locks are not in the set, because server connections
// are what they ask for.
type OtherSessions uint8

// The ways to read other sessions.
const (
	// FindsSessions means that sessions are looked up by their IDs. That is right for a stored ID,
	// because its client keeps the session.
	FindsSessions OtherSessions = 1 << iota
	// ListsSessionIDs may test the owners of stored IDs, or may count users.
	ListsSessionIDs
	// ListsUsers counts or lists sessions, or looks them up by a name.
	ListsUsers
	// ListsAsOwner means that such a list is made by a module with EXECUTE AS, whatever its caller may see.
	ListsAsOwner
	// killsSessions means that the code builds a KILL command. The IDs that it lists are then meant as
	// server connections.
	killsSessions
)

// OtherSessions returns how the request, or code that it runs, reads other sessions.
func (v *Verdict) OtherSessions() OtherSessions { return v.sessionInfo.otherSessions() }

// OtherSessions is like Verdict.OtherSessions.
func (m *Module) OtherSessions() OtherSessions { return m.sessionInfo.otherSessions() }

// ListedColumns returns the login values that the request reads from a list of sessions.
func (v *Verdict) ListedColumns() LoginValues { return (v.sessionInfo >> listedShift).viaFunctions() }

func (i sessionInfoReads) otherSessions() OtherSessions {
	o := OtherSessions(i>>otherSessionsShift) & (killsSessions<<1 - 1)
	if o&killsSessions != 0 {
		o &^= killsSessions | ListsSessionIDs
	}
	return o
}

func (o OtherSessions) reads(columns LoginValues) sessionInfoReads {
	return sessionInfoReads(o)<<otherSessionsShift | sessionInfoReads(columns)<<listedShift
}

// sessionList collects what one query shows of other sessions. It is part of an ownRow.
type sessionList struct {
	selected, tested sessionWord // the words in the select list, and those in the conditions
	views            uint8       // how often the query reads one of SessionViews
	afterFrom        bool
	afterConditions  bool
	afterView        bool
	kills            bool
}

// note consumes a token, whose meaning is w.
func (l *sessionList) note(t *token, w sessionWord) {
	if l.afterView && t.is('.') { // the view's name only qualifies a column
		l.views--
	}
	l.afterView = l.afterFrom && w&(wordSessionView|wordConnectionView) != 0
	switch {
	case l.afterView:
		l.views++
	case t.kw == kwFrom:
		l.afterFrom = true
	case t.kind == tokString:
		l.kills = l.kills || utf16word.HasPrefix(t.text, "kill ")
	case !l.afterFrom || l.afterConditions:
		l.selected |= w
	case l.views > 0 && t.isWord("GROUP", "ORDER"):
		l.afterConditions = true
	default:
		l.tested |= w
	}
}

// otherSessions classifies a query that has ended. stored means that the client does not get its rows.
func (o *ownRow) otherSessions(stored bool) OtherSessions {
	l := &o.list
	named := l.selected | l.tested
	listsIDs := l.selected&wordSessionID != 0 && named&wordCount == 0
	switch {
	case l.views == 0, l.tested&wordActivity != 0, l.selected&wordActivity != 0 && l.tested&userWords == 0:
		return 0
	case o.filter.keys.count() >= l.views && o.filter.onlyOwnSession():
		return 0
	case o.filter.keys.count() >= l.views, listsIDs && stored && named&userWords == 0:
		return FindsSessions
	case listsIDs && (stored || l.selected&userWords == 0):
		return ListsSessionIDs
	case o.allColumns, named&(userWords|wordSessionID|wordCount) != 0:
		return ListsUsers
	}
	return 0
}

// listReads returns what a query that has ended reads of other sessions. If the query is a derived table
// of outer, that query decides, because it may select fewer rows.
func (o *ownRow) listReads(stored bool, outer *ownRow) (reads sessionInfoReads) {
	if o.list.kills {
		reads = killsSessions.reads(0)
	}
	if o.list.views == 0 {
		return reads
	}
	switch how := o.otherSessions(stored && outer == nil); {
	case how&(ListsSessionIDs|ListsUsers) == 0:
		return reads | how.reads(0)
	case outer == nil:
		return reads | how.reads(o.readColumns())
	}
	outer.list.views += o.list.views
	outer.list.selected |= o.list.selected &^ wordActivity
	outer.list.tested |= o.list.tested
	outer.filter.keys.settled += o.filter.keys.count()
	return reads
}

// sessionIDTests counts the conditions that select a session by its ID, such as "spid = l.owner".
type sessionIDTests struct {
	settled uint8 // in joins, which an OR in the WHERE clause does not undo
	open    uint8
	depth   uint8 // how many parentheses enclose all open conditions
	seen    idComparison
}

type idComparison uint8

const (
	noID idComparison = iota
	afterID
	afterOtherEquals
	afterInequality
)

func (k *sessionIDTests) count() uint8 { return k.settled + k.open }

// step consumes a token of a comparison, and reports whether it completes such a condition.
func (k *sessionIDTests) step(t *token) bool {
	before := k.seen
	k.seen = noID
	switch {
	case before == afterID && (t.is('=') || t.isWord("IN")), before == afterOtherEquals && isSessionColumn(t):
		return true
	case isSessionColumn(t):
		k.seen = afterID
	case t.is('<'), t.is('>'), t.is('!'):
		k.seen = afterInequality
	case t.is('=') && before != afterInequality, before == afterOtherEquals && t.startsName():
		k.seen = afterOtherEquals
	}
	return false
}

func (k *sessionIDTests) add(depth uint8) {
	if k.open == 0 || depth < k.depth {
		k.depth = depth
	}
	k.open++
}

// columnsListedBy returns the login values in a system procedure's list of sessions, or 0 if it has no such list.
func columnsListedBy(procedure string) LoginValues {
	switch {
	case strings.EqualFold(procedure, "sp_who"):
		return LoginHostName
	case strings.EqualFold(procedure, "sp_who2"):
		return LoginNames
	}
	return 0
}

func noteSessionProcedure(sc *scope, name string, args []argument) {
	sc.noteSessionInfoReads(sessionProcedureReads(sc, name, args))
}

// sessionProcedureReads analyzes a call of sp_who or sp_who2, whose argument is a login, a session ID or ACTIVE.
// It returns 0 for any other procedure.
func sessionProcedureReads(sc *scope, name string, args []argument) sessionInfoReads {
	columns := columnsListedBy(name)
	if columns == 0 {
		return 0
	}
	if a := findArgument(args, "@loginame", 0); a != nil {
		sc.bind(a)
		switch value := strings.TrimSpace(a.value.value()); {
		case isSPID(&a.value):
			return columnReads(columns)
		case a.value.kind == tokVar:
			return ListsSessionIDs.reads(columns)
		case strings.EqualFold(value, "active"):
			return 0
		case value != "" && strings.Trim(value, "0123456789") == "":
			return FindsSessions.reads(0)
		}
	}
	return ListsUsers.reads(columns)
}

// noteListAsOwner adds ListsAsOwner if the module lists sessions, and its header has EXECUTE AS for anybody but the caller.
func (m *Module) noteListAsOwner(header []byte) {
	if m.OtherSessions()&(ListsSessionIDs|ListsUsers) != 0 && impersonates(header) {
		m.sessionInfo |= ListsAsOwner.reads(0)
	}
}

// SessionReadsOf returns what a definition itself reads of its own session and of others. It may be that of any
// module, an expression, or the target of a synonym.
func SessionReadsOf(definition string) (own LoginValues, others OtherSessions) {
	var r reader
	r.noteBackendUse(NewNames(nil, nil).BackendUseOf(definition))
	reads := r.v.sessionInfo | Judge{Code: Unread{}}.Module(definition).sessionInfo
	return reads.viaFunctions() | reads.viaColumns(), reads.otherSessions()
}
