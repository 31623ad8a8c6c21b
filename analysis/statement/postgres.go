package statement

// Babelfish lets T-SQL change PostgreSQL's settings, such as the time zone. They cannot be read
// back or restored.

func notePostgresSetting(sc *scope, by string) {
	sc.addEvent(event{kind: pinMade, reason: NotUnderstood, name: by})
}

// setConfigCall finds calls of set_config. SQL Server objects are not mistaken for it: a user function of
// that name is called with its schema, and a table of that name is followed by column names.
type setConfigCall struct{ atArgument bool }

func (p *setConfigCall) step(sc *scope, t *token) {
	if p.atArgument || t.punct == '(' {
		p.stepInCall(sc, t)
	}
}

func (p *setConfigCall) stepInCall(sc *scope, t *token) {
	if p.atArgument && (t.kind == tokString || t.kind == tokVar) {
		notePostgresSetting(sc, "set_config")
	}
	n := sc.called()
	isCall := n != nil && sc.stmt != kwExec && equalsWord(n.last(), "SET_CONFIG")
	p.atArgument = isCall && (!n.qualified || equalsWord(n.object().Schema, "PG_CATALOG"))
}
