package statement

// currentDatabase is a placeholder for the session's current database when its name is
// unknown.
const currentDatabase = "CURRENT"

// noteDatabaseAccess analyzes a word of ALTER DATABASE ... SET. Exclusive access
// belongs to the connection, so another client on that connection would get it
// too.
func (p *sessionObjects) noteDatabaseAccess(sc *scope, t *token) {
	e := event{reason: SingleUser, name: truncateName(p.alteredDatabase)}
	if now := sc.v.Settings.database; e.name == currentDatabase && now != "" && !sc.v.Settings.unknown.Has(Database) {
		e.name = truncateName(now)
	}
	switch {
	case equalsWord(t.text, "SINGLE_USER"), equalsWord(t.text, "RESTRICTED_USER"):
		sc.addEvent(event{kind: pinMade, reason: SingleUser, name: e.name})
	case equalsWord(t.text, "MULTI_USER"):
		sc.notePinEnded(e)
	}
}

// beginDatabaseOptions handles the SET of an ALTER DATABASE.
func (p *sessionObjects) beginDatabaseOptions(sc *scope) {
	p.alteredDatabase = sc.toks[1].value()
	if sc.n > 2 || sc.toks[1].isWord("CURRENT") {
		p.alteredDatabase = currentDatabase
	}
}
