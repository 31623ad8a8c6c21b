package statement

import (
	"bytes"
	"slices"
)

// tableMentions collects the tables that a text may write, and the objects that must be looked up by name. At the end
// of the text, analyzeIndirect uses it to find the triggers that may fire.
type tableMentions struct {
	writes             bool // the text has INSERT, UPDATE, DELETE or MERGE
	namesIndirectCode  bool // the text may fire a table's triggers, or names an object whose result depends on the backend
	hasUntrackedTables bool // some tables are untracked: their database is unknown, or the list is full
	hasUse             bool // the text has a USE statement
	touched            []ObjectName
	queried            []ObjectName // the objects that the text names and that are looked up by name

	objects objectPosition
	span    targetSpan
}

// step consumes a token. It returns the dependencies on the backend of an object that the token may name.
func (m *tableMentions) step(sc *scope, t *token) BackendUse {
	switch {
	case sc.link != outsideName:
	case startsWrite(t.kw):
		m.writes = true
	case t.kw == kwUse && sc.depth == 0:
		m.hasUse = true
		mayRepeat := sc.loopNext || sc.blockLoops() // earlier writes then run again in the new database
		m.hasUntrackedTables = m.hasUntrackedTables || m.writes && mayRepeat
	}
	mayBeObject := m.objects.step(&sc.syntax)
	if !t.isName() || sc.link == linkSuffix && sc.name.isTemporary() {
		return 0
	}
	text := t.unescaped()
	// No table is expected here, but the statement may have been misparsed. To be safe, record any
	// name that matches an object with triggers.
	if names := sc.j.Code.Names(); !sc.atTable() && names != nil && len(names.objects) > 0 && names.has(text) {
		m.touchInInitialDatabase(sc, sc.qualifier(), text)
	}
	if !mayBeObject {
		return 0
	}
	return m.noteObject(sc, sc.qualifier(), text)
}

// noteObject records a name that may be a table, a view or a function. The text counts as reading what that object
// reads of its backend, except in a DROP or GRANT.
func (m *tableMentions) noteObject(sc *scope, schema, name []byte) BackendUse {
	names := sc.j.Code.Names()
	if names.Unsearched(name) {
		m.noteQueried(sc, schema, name)
	}
	use := names.backendUse(name)
	m.namesIndirectCode = m.namesIndirectCode || use != 0
	if sc.stmt == kwDrop || sc.stmt == kwGrant {
		return 0
	}
	return use
}

// endName is like step, for a name that has ended. inDDL means that the statement does not query the object.
func (m *tableMentions) endName(sc *scope, inDDL bool) (use BackendUse) {
	n := &sc.name
	isTable, isCall := n.position.mayBeWritten(), sc.called() != nil
	sc.v.namesObjects = sc.v.namesObjects || !isTable && n.parts > 1 // a qualified name may be a function
	if !isTable && !isCall {
		return 0
	}
	o := n.object()
	if !inDDL && !isTable && n.parts == 2 {
		m.noteUnlistedFunction(sc, o)
	}
	if !inDDL && !n.isRemote() && (isTable || n.parts > 1) {
		m.noteOtherDatabase(sc, o, isTable)
	}
	if isCall {
		use = m.noteObject(sc, o.Schema, o.Name)
	}
	// A linked server runs its triggers in a session of its own. Temporary tables and system views have none.
	if isTable && !n.isRemote() && !n.isTemporary() && !o.inSystemSchema() {
		m.noteTable(sc, o)
	}
	return use
}

func (n ObjectName) inSystemSchema() bool { return isAmong(n.Schema, "SYS", "INFORMATION_SCHEMA") }

// mayHaveTriggers reports whether a table needs a lookup. Names describes only the initial database.
func (j *Judge) mayHaveTriggers(n ObjectName) bool {
	names := j.Code.Names()
	return len(n.Database) > 0 || names == nil || names.Has(n.Name)
}

// noteTable records a table, if it may have triggers.
func (m *tableMentions) noteTable(sc *scope, o ObjectName) {
	sc.v.namesObjects = true
	known := !sc.placeholderIn(o.Database)
	if len(o.Database) == 0 {
		o.Database, known = sc.database()
	}
	if !known {
		m.hasUntrackedTables = true
		return
	}
	if sc.placeholderIn(o.Schema) || len(o.Schema) == 0 && sc.placeholderIn(o.Name) {
		o.Schema = []byte(anyName)
	}
	if sc.placeholderIn(o.Name) {
		o.Name = []byte(anyName)
	}
	if sc.j.mayHaveTriggers(o) {
		m.touch(sc, o)
	}
}

// maxTouched limits the tables that are tracked by name for one text. Each further table is recorded
// as a wildcard for all tables of its database. The same limit applies to those wildcards.
const maxTouched = 64

// touchInInitialDatabase records a table that the text may write, in the database where the text
// started. It does nothing if names are known to resolve in another database, as after a USE.
func (m *tableMentions) touchInInitialDatabase(sc *scope, schema, name []byte) {
	if sc.placeholderIn(schema) {
		schema = []byte(anyName)
	}
	if database, _ := sc.database(); len(database) == 0 {
		m.touch(sc, ObjectName{Schema: schema, Name: name})
	}
}

// touch records a table that the text may write.
func (m *tableMentions) touch(sc *scope, n ObjectName) {
	if _, never := sc.j.Code.(Unread); never && !sc.j.forUndo {
		return
	}
	if len(n.Schema) == 0 && sc.defaultSchemaUnknown() {
		n.Schema = []byte(anyName)
	}
	has := func(n ObjectName) bool { return slices.ContainsFunc(m.touched, n.equal) }
	if has(n) {
		return
	}
	if len(m.touched) >= maxTouched {
		n.Schema, n.Name = []byte(anyName), []byte(anyName)
		if has(n) {
			return
		}
	}
	if len(m.touched) == 2*maxTouched {
		m.hasUntrackedTables = true
		return
	}
	m.touched = append(m.touched, n.clone())
}

func (n ObjectName) equal(o ObjectName) bool {
	return bytes.Equal(o.Name, n.Name) && bytes.Equal(o.Schema, n.Schema) && bytes.Equal(o.Database, n.Database)
}

func (n ObjectName) clone() ObjectName {
	return ObjectName{bytes.Clone(n.Database), bytes.Clone(n.Schema), bytes.Clone(n.Name), n.Queried}
}
