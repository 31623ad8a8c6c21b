package statement

import (
	"bytes"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// mentions collects the tables that a text names, and whether the text writes rows or runs DDL. At the
// end of the text, analyzeIndirect uses it to find the triggers that may fire.
type mentions struct {
	writes             bool     // the text has INSERT, UPDATE, DELETE or MERGE
	defines            bool     // the text creates, alters or drops a module or synonym
	inDDL              bool     // inside a CREATE, ALTER or DROP that has not named a temporary object so far
	drops              bool     // the statement is a DROP, which may list several names
	begun              bool     // at least one token has been read
	namesIndirectCode  bool     // the text may fire a table's triggers, or names an object whose result depends on the backend
	hasUntrackedTables bool     // some tables are untracked: their database is unknown, or the list is full
	hasUse             bool     // the text has a USE statement
	afterTemporary     bool     // the last CREATE, ALTER or DROP has named a temporary object
	onlyDefinition     bool     // the text is a definition whose CREATE does not run
	ddlIn              [][]byte // the databases in which the text may fire DDL triggers
	touched            []ObjectName
	queried            []ObjectName // the objects that the text names and that are looked up by name

	ddl      objectDDL
	database databaseDDL
	position tablePosition
	objects  objectPosition
	name     copiedName
	span     targetSpan

	redefined redefinitions
}

// copiedName is the multi-part name that is being read. It copies its parts,
// because the next token may come from another buffer.
type copiedName struct {
	parts int  // parts so far, including omitted ones; 0 between names
	dot   bool // the last token was a dot
	table bool // the name appears where the grammar allows a table
	size  [3]uint16
	text  [3][2 * maxSysname]byte
}

func (n *copiedName) part(i int) []byte {
	if i < 0 || i >= len(n.text) {
		return nil
	}
	return n.text[i][:n.size[i]]
}

func (n *copiedName) add(text []byte) {
	if n.parts < len(n.text) {
		n.size[n.parts] = uint16(copy(n.text[n.parts][:], text))
	}
	n.parts++
}

// maxTouched limits the tables that are tracked by name for one text. Each further table is recorded
// as a wildcard for all tables of its database. The same limit applies to those wildcards.
const maxTouched = 64

// noteMention updates r.mentions with the next token. It assembles multi-part names, records the
// tables that may have triggers, and notes writes and DDL. Keywords count as possible names too,
// because few are reserved.
func (r *reader) noteMention(t *token) {
	s, n := &r.mentions, &r.mentions.name
	r.noteDDL(t)
	r.noteDatabaseDDL(t)
	if !s.begun { // a text passed to Judge.MayWrite may consist of only a table name
		s.begun, s.position.next = true, s.writes
	}
	switch {
	case t.is('.'):
		if s.position.next && !n.table { // a table name may begin with a dot, as in INSERT ..t
			n.parts, n.table = 0, true
		}
		if n.dot && n.parts > 0 { // like parseName, drop empty leading parts
			n.add(nil)
		}
		n.dot = true
		return
	case n.parts > 0 && !n.dot && r.continuesName(t):
		if bytes.HasPrefix(n.part(n.parts-1), []byte("#\x00")) {
			return // a temporary table, whatever the rest of the name is
		}
		n.parts-- // the placeholder replaces the whole name part that it continues
	case n.dot && t.isName() && !startsWrite(t.kw):
		s.position.next = false
	default:
		r.noteUnlistedFunction(t)
		if !n.table && n.parts > 1 && t.is('(') {
			r.noteOtherDatabase()
		}
		if n.parts > 0 && t.is('(') {
			r.noteObject(n.part(n.parts-2), n.part(n.parts-1))
		}
		r.endName()
		r.noteWriteOrDefinition(t)
		n.table = s.position.step(t)
		s.objects.step(t)
		if !t.isName() {
			return
		}
	}
	n.dot = false
	names := r.j.Code.Names()
	text := t.text
	if t.doubled {
		text = tds.AppendUTF16(nil, t.value())
	}
	// No table is expected here, but the statement may have been misparsed. To be safe, record any
	// name that matches an object with triggers.
	if !n.table && names != nil && len(names.objects) > 0 && names.has(text) {
		r.touchInInitialDatabase(n.part(n.parts-1), text)
	}
	if n.table || s.objects.allowsObject() {
		r.noteObject(n.part(n.parts-1), text)
	}
	n.add(text)
}

// noteObject records a name that may be a table, a view or a function.
func (r *reader) noteObject(schema, name []byte) {
	names := r.j.Code.Names()
	r.mentionBackendUse(name, names)
	if names.Unsearched(name) {
		r.noteQueried(schema, name)
	}
}

// continuesName reports whether a token of dynamic SQL is a placeholder that continues the
// preceding word.
func (r *reader) continuesName(t *token) bool {
	_, joined, ok := placeholderAt(t.text)
	return ok && joined && r.tracer != nil && t.kind == tokWord
}

// noteWriteOrDefinition looks for keywords that modify rows or change stored code.
func (r *reader) noteWriteOrDefinition(t *token) {
	s := &r.mentions
	if (r.prev == kwCreate || r.prev == kwAlter) && (t.kw == kwProcedure || equalsWord(t.text, "SYNONYM")) {
		r.v.Effects |= createsCode
	}
	r.noteReplacement(t)
	switch {
	case startsWrite(t.kw):
		s.writes = true
	case t.kw == kwUse && s.position.depth == 0:
		s.hasUse = true
		s.hasUntrackedTables = s.hasUntrackedTables || s.writes && (r.loopNext || r.blockLoops()) // in a loop, earlier writes run again in the new database
	case t.kw == kwProcedure, t.kw == kwFunction, t.kw == kwTrigger, t.kw == kwView:
		if isDefiningKeyword(r.prev) {
			s.defines = true
			r.noteNamedChange(r.database())
			r.v.unnamedChange = r.v.unnamedChange || r.prev == kwEnable || r.prev == kwDisable
		}
	case t.kind == tokWord && t.kw == noKeyword:
		s.defines = s.defines || isDefiningKeyword(r.prev) && equalsWord(t.text, "SYNONYM") || equalsWord(t.text, "CASCADE")
	}
}

// endName finishes the multi-part name that is being read. If the name may be a table with triggers,
// endName records it. It ignores four-part names, because a linked server runs its triggers in a
// session of its own.
func (r *reader) endName() {
	n := &r.mentions.name
	if n.table {
		r.noteOtherDatabase()
	}
	parts, table := n.parts, n.table
	n.parts = 0
	n.dot = false
	n.table = false
	r.v.namesObjects = r.v.namesObjects || !table && parts > 1 // a qualified name may be a function
	if !table || parts == 0 || parts > 3 {
		return
	}
	o := ObjectName{Database: n.part(parts - 3), Schema: n.part(parts - 2), Name: n.part(parts - 1)}
	if bytes.HasPrefix(o.Name, []byte("#\x00")) || equalsWord(o.Schema, "SYS") || equalsWord(o.Schema, "INFORMATION_SCHEMA") {
		return // temporary tables and system views have no triggers
	}
	r.v.namesObjects = true
	known := !r.placeholderIn(o.Database)
	if len(o.Database) == 0 {
		o.Database, known = r.database()
	}
	if !known {
		r.mentions.hasUntrackedTables = true
		return
	}
	if r.placeholderIn(o.Schema) || len(o.Schema) == 0 && r.placeholderIn(o.Name) {
		o.Schema = []byte(anyName)
	}
	if r.placeholderIn(o.Name) {
		o.Name = []byte(anyName)
	}
	if names := r.j.Code.Names(); len(o.Database) > 0 || names == nil || names.Has(o.Name) {
		r.touch(o)
	}
}

// touchInInitialDatabase records a table that the text may write, in the database where the text
// started. It does nothing if names are known to resolve in another database, as after a USE.
func (r *reader) touchInInitialDatabase(schema, name []byte) {
	if r.placeholderIn(schema) {
		schema = []byte(anyName)
	}
	if database, _ := r.database(); len(database) == 0 {
		r.touch(ObjectName{Schema: schema, Name: name})
	}
}

// touch records a table that the text may write.
func (r *reader) touch(n ObjectName) {
	s := &r.mentions
	if _, never := r.j.Code.(Unread); never {
		return
	}
	if len(n.Schema) == 0 && r.defaultSchemaUnknown() {
		n.Schema = []byte(anyName)
	}
	has := func(n ObjectName) bool { return slices.ContainsFunc(s.touched, n.equal) }
	if has(n) {
		return
	}
	if len(s.touched) >= maxTouched {
		n.Schema, n.Name = []byte(anyName), []byte(anyName)
		if has(n) {
			return
		}
	}
	if len(s.touched) == 2*maxTouched {
		s.hasUntrackedTables = true
		return
	}
	s.touched = append(s.touched, n.clone())
}

// defaultSchemaUnknown is true under impersonation, and in the dynamic SQL of a module.
func (r *reader) defaultSchemaUnknown() bool {
	return r.j.Impersonating || r.impersonations > 0 || r.isModule && r.level > 0
}

func (n ObjectName) equal(o ObjectName) bool {
	return bytes.Equal(o.Name, n.Name) && bytes.Equal(o.Schema, n.Schema) && bytes.Equal(o.Database, n.Database)
}

func (n ObjectName) clone() ObjectName {
	return ObjectName{bytes.Clone(n.Database), bytes.Clone(n.Schema), bytes.Clone(n.Name), n.Queried}
}

// noteDDL looks for statements that may fire DDL triggers. Temporary tables fire none.
func (r *reader) noteDDL(t *token) {
	s := &r.mentions
	switch {
	case s.onlyDefinition, t.kw == kwIf && s.inDDL: // DROP TABLE IF EXISTS
	case s.inDDL && s.afterTemporary && isAnyWord(t, "COLUMN", "CONSTRAINT"): // ALTER TABLE #t DROP COLUMN
		s.inDDL, s.drops = false, false
	case t.kw > noKeyword && t.kw < lastStarter:
		if permission := t.kw == kwGrant || t.kw == kwDeny || t.kw == kwRevoke; s.inDDL || permission {
			r.noteCatalogChange()
			r.v.unnamedChange = r.v.unnamedChange || permission
		}
		s.drops = t.kw == kwDrop
		s.afterTemporary = s.afterTemporary && !s.inDDL && (s.drops || t.kw == kwAlter)
		s.inDDL = s.drops || t.kw == kwCreate || t.kw == kwAlter
	case s.drops && t.is(','):
		if s.inDDL {
			r.noteCatalogChange()
		}
		s.inDDL = true
	case s.inDDL && t.isName() && t.hasPrefix("#"):
		s.inDDL, s.afterTemporary = false, true
	case s.inDDL && t.isName() && s.name.dot && s.name.parts == 2: // the last part of a three-part name
		r.noteNamedChange(s.name.part(0), !r.placeholderIn(s.name.part(0)))
		r.noteDDLEvent(s.name.part(0), !r.placeholderIn(s.name.part(0)))
	}
}

// noteCatalogChange records that a statement changes the current database's catalog, and so may fire a
// DDL trigger. It does nothing if Judge.Code is nil. In that case no stored code is analyzed, and
// Judge.Unseen decides whether such code pins.
func (r *reader) noteCatalogChange() {
	if r.j.Code != nil {
		r.noteDDLEvent(r.database())
		r.noteNamedChange(r.database())
	}
}

func isDefiningKeyword(k keyword) bool {
	switch k {
	case kwCreate, kwAlter, kwDrop, kwEnable, kwDisable:
		return true
	}
	return false
}

// analyzeIndirect adds the effects of code that a text runs indirectly: triggers and dynamic SQL. It
// runs at the end of the text. The triggers of every table that may be a target (targets.go) count as
// possibly fired.
func (r *reader) analyzeIndirect() {
	if r.j.Code == nil {
		return
	}
	r.endName()
	s := &r.mentions
	r.v.defines = r.v.defines || s.defines
	if s.inDDL {
		r.noteCatalogChange()
	}
	if names := r.j.Code.Names(); s.writes && names != nil && names.partial {
		r.v.Effects |= Private
	}
	r.noteDefinition()
	r.endObjectDDL()
	s.inDDL, s.drops = false, false
	if s.writes && (s.hasUntrackedTables || s.hasUse && r.hasGoto) {
		r.pinForUnknownCode("triggers of tables that are not known")
	}
	if s.writes && len(s.touched) > 0 {
		r.cond = true // the triggers might not fire: the text may name the table without writing to it
		s.namesIndirectCode = true
		for _, n := range s.touched {
			r.applyModule(r.j.Code.Triggers(n), n, true)
		}
	}
	s.touched = nil
	s.span = targetSpan{}
	r.applyQueried()
	r.applyDDLTriggers()
	if r.runsDynamic || len(r.passed) > 0 {
		r.runsDynamic = false
		r.analyzeDynamicSQL()
	}
	r.applyRedefinitions()
	if both := createsCode | callsMissing; r.v.Effects&both == both {
		r.pinForUnknownCode("a procedure that is created and called at once")
	}
}
