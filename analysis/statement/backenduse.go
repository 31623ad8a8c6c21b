package statement

import (
	"maps"

	"sluice.internal/sluice.git/tds"
)

// Functions and views change no session state, so they are not read for each request. The few whose
// result depends on the backend, for example through HOST_NAME(), are listed in Names. A text that
// names one of them depends on the backend too.

// BackendUse is a set of connection properties, such as HOST_NAME() and @@SPID, that an object reads.
// Such an object can return different results on different backends.
type BackendUse uint16

// Ways to depend on the backend.
const (
	ByHostName BackendUse = 1 << iota
	BySPID
	ByAppName
	ByProcessID
	byHostColumn
	byAppColumn
	byProcessColumn
	byLoginTime
	byIdentity
	byScopeIdentity
	byIdentityDefault // a column default reads an identity value, which only a write evaluates
	bySessionIDs
	byUserList
	byFetchStatus
)

const (
	byLoginDatabase BackendUse = 1 << 14
	// ByLookup marks an object whose dependencies only its own summary shows, because it uses unreadable code or
	// another database. Such objects must also be passed to Names.WithUnsearched.
	ByLookup BackendUse = 1 << 15
)

// SessionColumns returns the login values that are read from the session's row of a system view.
func (use BackendUse) SessionColumns() (values LoginValues) {
	for _, u := range loginUses {
		if use&u.column != 0 {
			values |= u.value
		}
	}
	return values
}

var loginUses = [...]struct {
	use    BackendUse
	column BackendUse // the use of the same value through a system view
	value  LoginValues
}{{ByHostName, byHostColumn, LoginHostName}, {ByAppName, byAppColumn, LoginAppName}, {ByProcessID, byProcessColumn, LoginProcessID}, {byLoginDatabase, 0, LoginDatabase}}

// BackendUseOf returns the connection properties that a function, view, synonym or column default
// reads. If the definition names an object that n lists, that object's properties are included.
func (n *Names) BackendUseOf(definition string) (use BackendUse) {
	var r reader
	r.lex = newLexer(toUTF16(definition))
	for t := &r.tok; r.nextInDefinition(); {
		if name := r.called(); name != nil {
			use |= n.backendUse(name.last())
		}
		if r.tables.objects.step(&r.syntax) && t.isName() {
			use |= n.backendUse(t.unescaped())
		}
		use |= r.values.identityUse(t)
		r.spid.step(&r.syntax, t, true)
	}
	if o := &r.spid.outsideQueries; o.afterView && !o.list.afterFrom { // a synonym's definition is only a name
		use |= byUserList
	}
	r.spid.endStatement()
	if r.spid.dependsOnSPID {
		use |= BySPID
	}
	if r.spid.loginTime {
		use |= byLoginTime
	}
	if r.spid.reads.otherSessions()&ListsSessionIDs != 0 {
		use |= bySessionIDs
	}
	if r.spid.reads.otherSessions()&ListsUsers != 0 {
		use |= byUserList
	}
	for _, u := range loginUses {
		if r.v.LoginValues()&u.value != 0 {
			use |= u.use
		}
		if r.spid.reads.viaColumns()&u.value != 0 {
			use |= u.column
		}
	}
	return use.inDefinition(definition)
}

// WithBackendUses returns a copy of n with more objects whose results depend on the backend.
func (n *Names) WithBackendUses(uses map[string]BackendUse) *Names {
	with := *n
	with.backendUses = map[uint32]BackendUse{}
	maps.Copy(with.backendUses, n.backendUses)
	for name, use := range uses {
		with.backendUses[n.backendUseKey(tds.AppendUTF16(nil, name))] |= use
	}
	return &with
}

func (n *Names) hasBackendUses() bool { return n != nil && len(n.backendUses) > 0 }

func (n *Names) backendUse(name []byte) BackendUse {
	if !n.hasBackendUses() {
		return 0
	}
	return n.backendUses[n.backendUseKey(name)]
}

// NamesObjects reports whether the request may name a view or a function. It
// requires Judge.Code.
func (v *Verdict) NamesObjects() bool { return v.namesObjects }

// noteBackendUse records what the text reads by naming an object.
func (r *reader) noteBackendUse(use BackendUse) {
	if use == 0 {
		return
	}
	r.values.noteIdentityUse(&r.scope, use, r.tables.writes)
	r.spid.dependsOnSPID = r.spid.dependsOnSPID || use&BySPID != 0
	r.spid.loginTime = r.spid.loginTime || use&byLoginTime != 0
	if use&bySessionIDs != 0 {
		r.noteSessionInfoReads(ListsSessionIDs.reads(0))
	}
	if use&byUserList != 0 {
		r.noteSessionInfoReads(ListsUsers.reads(LoginNames))
	}
	for _, u := range loginUses {
		if use&u.use != 0 {
			r.useLoginValues(u.value)
		}
		if use&u.column != 0 {
			r.noteSessionInfoReads(columnReads(u.value))
		}
	}
}
