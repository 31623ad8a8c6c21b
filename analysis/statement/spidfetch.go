package statement

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/utf16word"
)

// A client that fetches @@SPID can get an alias: a number of its own, which takes the function's place in the text.
// With Judge.GuardsFetchedSPID every fetch pins, until the caller has arranged that and calls Verdict.DropFetchPin.

// The names of the SPID pins for a fetch.
const (
	fetchPin       = "fetched"         // by the request's own text
	fetchInCodePin = "fetched by code" // by stored code or dynamic SQL, where no alias can take its place
)

const (
	// keysBySPID means that the code depends on @@SPID in another way than by inserting it.
	keysBySPID = fetchesSPID << (1 + iota)
	// takesSessionID means that the code has KILL, or describes sessions that may not be its own.
	takesSessionID
	// readsUserTable means that the request's own text queries a table that is not part of the catalog.
	readsUserTable
)

func (e *event) isFetchPin() bool { return e.reason == SPID && e.name == fetchPin }

// DropFetchPin removes the pin for a fetch in the request's own text.
func (v *Verdict) DropFetchPin() {
	v.events = slices.DeleteFunc(slices.Clone(v.events), func(e event) bool { return e.isFetchPin() })
}

// UsesServerSPID reports whether the request, or code that it runs, needs the server's session ID even if the client has an alias.
func (v *Verdict) UsesServerSPID() bool {
	return slices.ContainsFunc(v.events, func(e event) bool { return e.reason == SPID && !e.isFetchPin() })
}

// CodeFetchesSPID reports whether stored code or dynamic SQL returns the server's session ID to the client.
func (v *Verdict) CodeFetchesSPID() bool {
	return slices.ContainsFunc(v.events, func(e event) bool { return e.reason == SPID && e.name == fetchInCodePin })
}

// TakesSessionID reports whether a number in the request may be meant as the ID of a server session, as in KILL or
// in a query of sysprocesses.
func (v *Verdict) TakesSessionID() bool {
	return v.sessionInfo&takesSessionID != 0 || v.OtherSessions() != 0
}

// UsesTables reports whether the request reads or writes an application's table, creates a temporary one, or runs code that may.
func (v *Verdict) UsesTables() bool {
	return v.sessionInfo&readsUserTable != 0 || v.Effects&(Writes|Unseen) != 0 ||
		slices.ContainsFunc(v.events, func(e event) bool { return e.reason == TempTable || e.reason == GlobalTemp })
}

// SPIDFetch has the places where a text returns @@SPID to the client.
type SPIDFetch struct {
	text []byte
	ends []int // the offset after each @@SPID
	// exact is false if the text also returns the server's ID in another way, or may compare @@SPID with it.
	exact bool

	settled int // the number of ends whose query has ended
}

// ReadSPIDFetch parses a whole text.
func ReadSPIDFetch(utf16 []byte) *SPIDFetch {
	f := &SPIDFetch{text: utf16, exact: true}
	var r reader
	r.begin(Judge{}, Settings{}, false, 0)
	r.spid.fetch = f
	r.analyzeWhole(utf16)
	f.exact = f.exact && !r.malformed && !r.lex.ambiguous
	return f
}

// endQuery keeps the places of an outermost query if it fetches @@SPID.
func (f *SPIDFetch) endQuery(q *spidQuery, fetches bool) {
	if !fetches {
		f.ends = f.ends[:f.settled]
		return
	}
	showsServerID := q.system && (q.computed || q.idColumn || q.allColumns)
	f.exact = f.exact && len(f.ends) > f.settled && !showsServerID
	f.settled = len(f.ends)
}

// Substitutable reports whether Substitute replaces every session ID that the text itself returns.
func (f *SPIDFetch) Substitutable() bool { return f.exact && len(f.ends) > 0 }

const spidBytes = 2 * len("@@SPID")

// Substitute returns the text with an alias in place of each fetched @@SPID. The result's type, nullability and column
// name stay the same; see FirstStatement.Substitute.
func (f *SPIDFetch) Substitute(alias uint16) []byte {
	w := rewriter{text: f.text}
	for _, end := range f.ends {
		w.replace(end-spidBytes, end, toUTF16(fmt.Sprintf(" ISNULL(CAST(%d + 0 * @@TRANCOUNT AS smallint), @@SPID)", alias)))
	}
	return w.result()
}

// IsSQLRDDFetch reports whether a text is the one that Harbour's SQLRDD sends after its login.
func IsSQLRDDFetch(utf16 []byte) bool { return bytes.Equal(utf16, sqlrddFetch) }

// IsRailsFetch reports whether a text is the one that the SQL Server adapter of Rails sends after its login. Many
// programs send the same text.
func IsRailsFetch(utf16 []byte) bool { return bytes.Equal(utf16, railsFetch) }

var sqlrddFetch, railsFetch = toUTF16("select cast( @@spid as numeric )"), toUTF16("SELECT @@SPID")

// PinsForSPID reports whether a module, or the expression of a default or a constraint, pins its callers for its own
// use of @@SPID.
func PinsForSPID(definition string) bool {
	j := Judge{Code: Unread{}, GuardsFetchedSPID: true}
	analyze := j.Module
	if strings.HasPrefix(definition, "(") {
		analyze = j.MayWrite
	}
	return slices.ContainsFunc(analyze(definition).changes, func(c change) bool { return c.reason == SPID })
}

// sessionIDTakers are the system objects and commands that describe a session with a given ID.
var sessionIDTakers = newWordTable(map[bool]string{true: `SYSPROCESSES SYSLOCKINFO SP_WHO SP_WHO2 SP_LOCK INPUTBUFFER OUTPUTBUFFER DM_EXEC_SESSIONS
	DM_EXEC_CONNECTIONS DM_EXEC_REQUESTS DM_EXEC_INPUT_BUFFER DM_EXEC_CURSORS DM_EXEC_SESSION_WAIT_STATS
	DM_TRAN_LOCKS DM_TRAN_SESSION_TRANSACTIONS DM_OS_WAITING_TASKS DM_DB_SESSION_SPACE_USAGE
	DM_DB_TASK_SPACE_USAGE`})

func isSessionIDTaker(t *token) bool {
	return t.kw == kwKill || t.isName() && sessionIDTakers.find(t.text)
}

// isCatalogName reports whether a part of a table's name shows that it is in the catalog, which drivers read after their login.
func isCatalogName(part []byte) bool {
	return utf16word.HasPrefix(part, "sys") || utf16word.HasPrefix(part, "spt_") || equalsWord(part, "INFORMATION_SCHEMA")
}

// insertsSPID reports whether the current token, which is @@SPID, is a value of an INSERT.
func (u *spidUse) insertsSPID(sc *scope) bool {
	if sc.stmt != kwInsert || sc.fragment {
		return false
	}
	q := &u.queries[0]
	isItem := q.depth == 0 && q.clause == selectList && q.cases == 0
	return u.n == 0 || u.n == 1 && isItem
}

// onlyLogsSPID reports whether e, an event of the called procedure m, is the pin for a @@SPID that an error handler inserts.
func onlyLogsSPID(sc *scope, m *Module, e *event) bool {
	return e.reason == SPID && e.name == "" && m.sessionInfo&keysBySPID == 0 && sc.inCatch()
}
