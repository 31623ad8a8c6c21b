package statement

import "strings"

// LoginValues is a set of values that were fixed when the backend logged in.
type LoginValues uint8

// Values that are fixed at login.
const (
	LoginHostName  LoginValues = 1 << iota // HOST_NAME()
	LoginAppName                           // APP_NAME() and PROGRAM_NAME()
	LoginProcessID                         // HOST_ID()
	LoginDatabase                          // ORIGINAL_DB_NAME()

	// LoginNames is the host name and the application name. Code is assumed to read both if all that
	// is known is that it has the effect UsesHostName.
	LoginNames = LoginHostName | LoginAppName
)

// UsesHostName marks code that calls HOST_NAME(), APP_NAME(), PROGRAM_NAME() or HOST_ID(). These
// functions identify the client. ORIGINAL_DB_NAME() does not count.
const UsesHostName Effects = 1 << 28

// LoginValueCalls are the lower-case strings to search for in the catalog, to find stored code
// that may read LoginValues. Do not modify the list.
var LoginValueCalls = []string{
	"host_name(", "host_name (", "app_name(", "app_name (", "program_name(", "program_name (", "host_id(", "host_id (",
	"original_db_name(", "original_db_name (",
}

var loginFunctions = newWordTable(map[LoginValues]string{
	LoginHostName: "HOST_NAME", LoginAppName: "APP_NAME PROGRAM_NAME", LoginProcessID: "HOST_ID", LoginDatabase: "ORIGINAL_DB_NAME",
})

// LoginValueOf returns the value that an element of LoginValueCalls stands for.
func LoginValueOf(call string) LoginValues {
	return loginFunctions.find(toUTF16(strings.TrimRight(call, " (")))
}

// LoginValues returns the values that the request, or code that it runs, uses.
func (v *Verdict) LoginValues() LoginValues { return v.sessionInfo.viaFunctions() }

// UsesLoginDatabase reports whether the request calls ORIGINAL_DB_NAME().
func (v *Verdict) UsesLoginDatabase() bool { return v.LoginValues()&LoginDatabase != 0 }

// LoginValues returns the values that the module, or code that it runs, uses.
func (m *Module) LoginValues() LoginValues { return m.sessionInfo.viaFunctions() }

// WithLoginValues returns a copy of n that also records these values as used
// by modules or column defaults.
func (n *Names) WithLoginValues(used LoginValues) *Names {
	with := *n
	with.loginValues |= used
	return &with
}

// LoginValues returns the values that any code of the database is known to use. n may be nil.
func (n *Names) LoginValues() LoginValues {
	if n == nil {
		return 0
	}
	return n.loginValues
}

// Foreseen are the login values that a client must have before it is tied to a backend, because a later request may
// reach code that reads them.
type Foreseen struct {
	ForTransaction LoginValues // before a transaction can no longer be released
	ForPin         LoginValues // before a pin; includes ForTransaction
}

// WithUnreadable returns a copy of n for a database with unreadable code, which may read the client's names. triggers
// means that any write may run such code.
func (n *Names) WithUnreadable(triggers bool) *Names {
	with := *n
	with.foreseen.ForPin = LoginNames
	if triggers {
		with.foreseen.ForTransaction = LoginNames
	}
	return &with
}

// HasUnreadable reports whether the database has unreadable code. n may be nil.
func (n *Names) HasUnreadable() bool { return n != nil && n.foreseen.ForPin != 0 }

// Foreseen returns the values that the database's code may read. n may be nil.
func (n *Names) Foreseen() Foreseen {
	if n == nil {
		return Foreseen{}
	}
	return Foreseen{n.foreseen.ForTransaction | n.loginValues, n.foreseen.ForPin | n.loginValues}
}

// calledLoginValue returns the value of the function that the current token calls, if it is among loginFunctions.
// Without parentheses, such a name is a column.
func calledLoginValue(at *syntax) LoginValues {
	if n := at.called(); n != nil && n.bare {
		return loginFunctions.find(n.last())
	}
	return 0
}

func (sc *scope) useLoginValues(used LoginValues) {
	sc.v.sessionInfo |= sessionInfoReads(used)
	if used&^LoginDatabase != 0 {
		sc.v.Effects |= UsesHostName
	}
}
