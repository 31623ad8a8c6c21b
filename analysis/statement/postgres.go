package statement

// Babelfish lets T-SQL change PostgreSQL's settings, such as the time zone. They cannot be read
// back or restored.

func (r *reader) notePostgresSetting(by string) {
	r.addEvent(event{kind: pinMade, reason: NotUnderstood, name: by})
}

// setConfigCall tracks how much of "[pg_catalog.]set_config(" the last tokens have matched.
type setConfigCall uint8

const (
	outsideSetConfig setConfigCall = iota
	afterPostgresSchema
	afterOtherSchema
	afterSetConfig
	inSetConfig
)

// followSetConfig finds calls of set_config. SQL Server objects are not mistaken for it: a user function of
// that name is called with its schema, and a table of that name is followed by column names.
func (r *reader) followSetConfig(t *token) {
	was := r.setConfig
	r.setConfig = outsideSetConfig
	switch {
	case was == inSetConfig && (t.kind == tokString || t.kind == tokVar):
		r.notePostgresSetting("set_config")
	case was == afterSetConfig && t.is('(') && r.stmt != kwExec:
		r.setConfig = inSetConfig
	case was != afterPostgresSchema && t.is('.'):
		r.setConfig = afterOtherSchema
	case !t.isName():
	case equalsWord(t.text, "PG_CATALOG"):
		r.setConfig = afterPostgresSchema
	case was != afterOtherSchema && equalsWord(t.text, "SET_CONFIG"):
		r.setConfig = afterSetConfig
	}
}
