package statement

// currentDatabase is a placeholder for the session's current database when its name is
// unknown.
const currentDatabase = "CURRENT"

// noteDatabaseAccess analyzes a word of ALTER DATABASE ... SET. Exclusive access
// belongs to the connection, so another client on that connection would get it
// too.
func (r *reader) noteDatabaseAccess(t *token) {
	e := event{reason: SingleUser, name: truncateName(r.alteredDatabase)}
	if now := r.v.Settings.database; e.name == currentDatabase && now != "" && !r.v.Settings.unknown.Has(Database) {
		e.name = truncateName(now)
	}
	switch {
	case equalsWord(t.text, "SINGLE_USER"), equalsWord(t.text, "RESTRICTED_USER"):
		r.addEvent(event{kind: pinMade, reason: SingleUser, name: e.name})
	case equalsWord(t.text, "MULTI_USER"):
		r.notePinEnded(e)
	}
}
