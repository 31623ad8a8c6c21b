package storedcode

import (
	"regexp"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// A logon trigger sees the names with which a backend logs in, and runs again at each reset. Every check for changes
// fingerprints the server's logon triggers, so a server without any, or with only those of Amazon RDS, costs no query.

const (
	rowLogonTriggers = 'L' // a fingerprint of the logon triggers; empty if there are none
	rowLogonText     = 'T' // the definition of a logon trigger; empty if the server withholds it
)

// Logon describes what a server's logon triggers may do with a client's names. The zero value is nothing.
type Logon struct {
	// Version changes with the triggers. It is empty unless one of them may read the host name, and so refuse a computer.
	Version string
	// Stored lists the login values that a trigger may put into the session. A client then needs them on every backend.
	Stored statement.LoginValues
}

// logonFinding is the last analysis of the logon triggers. It is immutable.
type logonFinding struct {
	Logon
	stamp  string // the fingerprint of the analyzed triggers
	user   string // the login that has listed them
	unread bool   // the query for their definitions has failed
}

// Logon returns what the last check has found. l may be nil.
func (l *Library) Logon() Logon {
	if l == nil {
		return Logon{}
	}
	if found := l.logon.Load(); found != nil {
		return found.Logon
	}
	return Logon{}
}

// IsCurrent reports whether the checks are recent enough for the current request, so that Library.Logon is up to date.
func (k *Client) IsCurrent() bool { return k.view != nil && k.view.current.Load().validAt(k.event) }

func logonTriggers(modules bool) string { return serverTriggersFor("= N'LOGON'", modules) }

func logonTextQuery() Query {
	text := "SELECT CONCAT(N'T', m.definition" + collateBinary + ")" + logonTriggers(true) + unionAll + "SELECT N'.'"
	return Query{Kind: roundtrip.CatalogDefinitions, Text: text}
}

// updateLogon analyzes the logon triggers if they have changed. stamp is the fingerprint that a check has returned.
func (s source) updateLogon(stamp string) {
	known, user := s.catalog.lib.logon.Load(), s.reader.login.User()
	switch {
	case stamp == "":
		if known != nil && known.user == user { // another login may just lack the permission to list them
			s.catalog.lib.logon.Store(nil)
		}
		return
	case known != nil && known.stamp == stamp && !known.unread:
		return
	}
	found := &logonFinding{stamp: stamp, user: user}
	rows, _, err := askForRow(s.ask, logonTextQuery(), rowEnd)
	if err != nil {
		found.unread = true
		found.Version = stamp
	}
	for _, definition := range taggedRows(rows, rowLogonText) {
		if mayReadHostName(definition) {
			found.Version = stamp
		}
		found.Stored |= storedLoginValues(definition)
	}
	s.catalog.lib.logon.Store(found)
}

var (
	// builtInClauses look like uses of other code, but are not.
	builtInClauses = regexp.MustCompile(`(?i)\b(from|join)\s+(master\.)?sys\.\w+|\bexec(ute)?\s+as\b`)
	// hostOrOtherCode matches the host name, a statement that names an object, or a call of a user's function.
	hostOrOtherCode = regexp.MustCompile(`(?i)host_?name|\b(exec|execute|from|join|apply|insert|update|delete|merge)\b|\.(\w+|\[[^]]*\]|"[^"]*")\s*\(`)
)

// mayReadHostName errs toward true, which costs only a server login for each computer. So it does not follow the trigger
// into other objects.
func mayReadHostName(definition string) bool {
	return definition == "" || hostOrOtherCode.MatchString(builtInClauses.ReplaceAllString(definition, " "))
}

// storedLoginValues returns the names that a trigger reads, if it also sets a context value.
func storedLoginValues(definition string) statement.LoginValues {
	text := strings.ToLower(definition)
	if !strings.Contains(text, "context_info") && !strings.Contains(text, "sp_set_session_context") {
		return 0
	}
	own, _ := statement.SessionReadsOf(definition)
	return own & statement.LoginNames
}
