package statement

// UsesHostName is the effect of calling HOST_NAME(), which returns a name that was fixed
// when the backend logged in.
const UsesHostName Effects = 1 << 28

// LoginValueCalls are the lower-case texts by which a catalog search finds the definitions that
// may use a value fixed at login. Do not modify the list.
var LoginValueCalls = []string{
	"host_name(", "host_name (", "app_name(", "app_name (", "program_name(", "program_name (", "host_id(", "host_id (",
}

// UsesLoginDatabase reports whether the request calls ORIGINAL_DB_NAME(), which was also fixed then.
func (v *Verdict) UsesLoginDatabase() bool { return v.loginDatabase }

// UsesHostName reports whether the module, or code that it runs, calls HOST_NAME().
func (m *Module) UsesHostName() bool { return m.effects&UsesHostName != 0 }

// WithHostNameCall returns n for a database in which a module or a column default calls HOST_NAME().
func (n *Names) WithHostNameCall() *Names {
	with := *n
	with.callsHostName = true
	return &with
}

// CallsHostName reports whether any code of the database is known to call HOST_NAME(). n may be nil.
func (n *Names) CallsHostName() bool { return n != nil && n.callsHostName }

// followHostName looks for ORIGINAL_DB_NAME, and for a call of HOST_NAME, which without parentheses
// is a column's name.
func (r *reader) followHostName(t *token) {
	if r.afterHostName && t.is('(') && !r.body {
		r.v.Effects |= UsesHostName
	}
	if t.kind == tokWord && !r.body && is(t.text, "ORIGINAL_DB_NAME") {
		r.v.loginDatabase = true
	}
	r.afterHostName = t.kind == tokWord && is(t.text, "HOST_NAME")
}
