package statement

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// maxChangedObjects limits the objects that a verdict names.
const maxChangedObjects = 64

// ObjectChange is a module, synonym or table whose stored code a DDL statement may change. A trigger is listed under
// its table's name.
type ObjectChange struct {
	Schema, Name string // an empty schema means any schema
	Removes      bool   // the object is a table that may lose triggers or other code, but gains none
}

// ChangedObjects narrows ChangedDatabases down to objects, if named is true. DDL that involves no code,
// such as that of an index or of a new table with constant defaults, adds nothing to the list.
//
// The result named is false if a change may add a BackendUse or LoginValues to Code.Names, because those
// also affect requests that do not name the object.
func (v *Verdict) ChangedObjects() (objects []ObjectChange, named bool) {
	if v.changedObjects == nil || v.unnamedChange {
		return nil, !v.unnamedChange
	}
	return *v.changedObjects, true
}

func (v *Verdict) addChangedObject(o ObjectChange) {
	switch objects, named := v.ChangedObjects(); {
	case !named, slices.Contains(objects, o):
	case len(objects) == maxChangedObjects:
		v.unnamedChange = true
	default:
		v.changedObjects = new(append(slices.Clip(objects), o))
	}
}

// addChangesOf adds the changes of nested SQL.
func (v *Verdict) addChangesOf(inner *Verdict) {
	for _, database := range inner.changedDatabases {
		v.addChanged(database)
	}
	objects, named := inner.ChangedObjects()
	v.unnamedChange = v.unnamedChange || !named
	for _, o := range objects {
		v.addChangedObject(o)
	}
}

// ddlStage is the part of a CREATE, ALTER or DROP that the next token belongs to.
type ddlStage uint8

const (
	outsideDDL ddlStage = iota
	inObjectType
	inTriggerName
	inObjectName
	inDefinition
	inReferencedName
)

// objectDDL is the state of followObjectDDL. Any DDL that it does not recognize sets
// Verdict.unnamedChange.
type objectDDL struct {
	stage      ddlStage
	verb       keyword
	objectType keyword // noKeyword stands for SYNONYM
	depth      int     // nesting of parentheses

	object, referenced ddlName
	afterDot           bool
	afterQualifiedName bool        // the last token followed a dot, so it ended a qualified name
	dots               int         // the dots in the current multi-part name
	hasComputed        bool        // a table's definition has a computed column
	beforeFKAction     bool        // the last tokens were ON DELETE or ON UPDATE
	loginFunction      LoginValues // the value that the last token names, if it is a function such as HOST_NAME
}

type ddlName struct {
	schema, name string
	complete     bool // only a dot can continue the name
}

// step reports whether t is part of the name.
func (n *ddlName) step(t *token) bool {
	switch {
	case t.is('.'):
		*n = ddlName{schema: n.name}
	case t.isName() && !n.complete:
		n.name = t.value()
		n.complete = true
	default:
		return false
	}
	return true
}

func (n *ddlName) temporary() bool { return strings.HasPrefix(n.name, "#") }

// followObjectDDL finds the objects for Verdict.ChangedObjects. It gets every token, also of a module's body.
func (r *reader) followObjectDDL(t *token) {
	if d := &r.mentions.ddl; d.stage != outsideDDL {
		r.stepObjectDDL(d, t)
	} else {
		d.begin(t)
	}
}

func (d *objectDDL) begin(t *token) {
	if t.kw == kwCreate || t.kw == kwAlter || t.kw == kwDrop {
		*d = objectDDL{stage: inObjectType, verb: t.kw}
	}
}

func (r *reader) stepObjectDDL(d *objectDDL, t *token) {
	if t.incomplete || r.placeholderIn(t.text) {
		r.v.unnamedChange = true
	}
	switch d.stage {
	case inObjectType:
		r.readObjectType(d, t)
	case inTriggerName:
		if t.kw == kwOn {
			d.stage = inObjectName
		}
	case inObjectName:
		r.readObjectName(d, t)
	case inReferencedName:
		if !d.referenced.step(t) {
			d.stage = inDefinition
			r.readDefinition(d, t)
		}
	default:
		r.readDefinition(d, t)
	}
}

func isAnyWord(t *token, words ...string) bool {
	return t.kind == tokWord && slices.ContainsFunc(words, func(w string) bool { return equalsWord(t.text, w) })
}

func (r *reader) readObjectType(d *objectDDL, t *token) {
	d.objectType = t.kw
	switch {
	case isAnyWord(t, "OR", "ALTER", "UNIQUE", "CLUSTERED", "NONCLUSTERED", "COLUMNSTORE"):
	case isAnyWord(t, "INDEX", "STATISTICS"):
		d.stage = outsideDDL
	case isAnyWord(t, "TABLE", "PROC", "PROCEDURE", "FUNCTION", "VIEW", "SYNONYM"):
		d.stage = inObjectName
	case t.kw == kwTrigger && d.verb != kwDrop: // DROP does not name the table
		d.stage = inTriggerName
	default:
		d.stage = outsideDDL
		r.v.unnamedChange = true
	}
}

func (r *reader) readObjectName(d *objectDDL, t *token) {
	if d.object == (ddlName{}) && (t.kw == kwIf || t.kw == kwExists) {
		return
	}
	if d.objectType == kwTrigger && isAnyWord(t, "DATABASE", "ALL") {
		r.v.unnamedChange = true
	}
	if d.object.step(t) {
		return
	}
	table := d.objectType == kwTable
	if !table || d.verb == kwDrop || t.kw == kwDrop {
		r.noteChangedObject(d.object, table)
	}
	switch {
	case d.verb == kwDrop && t.is(','):
		d.object = ddlName{}
	case d.verb == kwDrop:
		d.stage = outsideDDL
		d.begin(t)
	case table && (t.kw == kwDrop || t.kw == kwAlter): // a clause of ALTER TABLE
		d.stage = inDefinition
	default:
		d.stage = inDefinition
		r.readDefinition(d, t)
	}
}

func (r *reader) noteChangedObject(n ddlName, removes bool) {
	if n.name == "" || len(n.schema)+len(n.name) > 6*maxSysname {
		r.v.unnamedChange = true
	} else if !n.temporary() {
		r.v.addChangedObject(ObjectChange{n.schema, n.name, removes})
	}
}

func (r *reader) readDefinition(d *objectDDL, t *token) {
	if d.endsAt(t, r.prev) {
		d.stage = outsideDDL
		d.begin(t)
		return
	}
	if !d.object.temporary() {
		r.noteBackendUsesInDDL(d, t)
		if d.objectType == kwTable {
			r.noteTableCode(d, t)
		}
	}
	if t.is('(') {
		d.depth++
	} else if t.is(')') {
		d.depth--
	}
	if t.is('.') {
		d.dots++
	} else if !d.afterDot {
		d.dots = 0
	}
	d.afterQualifiedName = d.afterDot
	d.afterDot = t.is('.')
	d.beforeFKAction = r.prev == kwOn && (t.kw == kwDelete || t.kw == kwUpdate)
}

// endsAt reports whether t begins another statement. A module extends to the end of its text.
func (d *objectDDL) endsAt(t *token, prev keyword) bool {
	switch {
	case d.objectType != kwTable && d.objectType != noKeyword, d.depth > 0, d.beforeFKAction:
		return false
	case t.kw == kwDelete, t.kw == kwUpdate:
		return prev != kwOn
	case isAnyWord(t, "ELSE", "END", "THROW", "DUMP", "LOAD"): // no end: may be part of a CASE, or a column name
		return false
	}
	return t.is(';') || t.kw > noKeyword && t.kw < lastStarter
}

// noteTableCode looks for cascades, computed columns and calls of user-defined functions.
func (r *reader) noteTableCode(d *objectDDL, t *token) {
	switch {
	case isAnyWord(t, "REFERENCES"):
		d.stage = inReferencedName
		d.referenced = ddlName{}
	case d.beforeFKAction && !isAnyWord(t, "NO"):
		r.noteChangedObject(d.referenced, false)
		r.noteCascade(d.object)
	case t.kw == kwAs, t.is('(') && d.afterQualifiedName:
		d.hasComputed = d.hasComputed || t.kw == kwAs
		r.noteChangedObject(d.object, false)
	}
}

// noteBackendUsesInDDL looks for @@SPID, login values and other dependencies on the backend in a definition.
func (r *reader) noteBackendUsesInDDL(d *objectDDL, t *token) {
	names := r.j.Code.Names()
	var values LoginValues
	if t.is('(') {
		values = d.loginFunction
	}
	d.loginFunction = 0
	for _, f := range loginFunctions {
		if isAnyWord(t, f.name) {
			d.loginFunction = f.value
		}
	}
	if t.kind == tokString || t.kind == tokDouble { // perhaps dynamic SQL
		text := strings.ToLower(tds.DecodeUTF16(t.text))
		for _, call := range LoginValueCalls {
			if strings.Contains(text, call) {
				values |= LoginValueOf(call)
			}
		}
	}
	direct := values != 0 || t.kind == tokVar && strings.EqualFold(tds.DecodeUTF16(t.text), "@@SPID") ||
		sessionWordOf(t)&(wordSessionView|wordConnectionView) != 0
	affectsOtherRequests := values&^names.LoginValues() != 0
	hidesText := isAnyWord(t, "ENCRYPTION", "EXTERNAL")
	switch d.objectType {
	case kwProcedure, kwTrigger:
		affectsOtherRequests = affectsOtherRequests || hidesText && LoginNames&^names.LoginValues() != 0
	case kwTable:
		affectsOtherRequests = affectsOtherRequests || direct && d.hasComputed || d.afterDot && names.backendUse(t) != 0
	default:
		affectsOtherRequests = direct || hidesText || d.dots > 1 || names.backendUse(t) != 0
	}
	if affectsOtherRequests {
		r.v.unnamedChange = true
	} else if direct {
		r.noteChangedObject(d.object, false)
	}
}

// followModuleBody passes the rest of a module's body, which the reader skips, to followObjectDDL.
func (r *reader) followModuleBody() {
	lex := r.lex
	var t token
	for r.j.Code != nil && lex.final && !r.v.unnamedChange {
		lex.next(&t)
		if t.kind <= tokCut {
			break
		}
		r.followObjectDDL(&t)
	}
	if !lex.final || lex.ambiguous {
		r.v.unnamedChange = true
	}
}

// endObjectDDL is called at the end of the text.
func (r *reader) endObjectDDL() {
	d := &r.mentions.ddl
	if d.stage == inObjectType || d.stage == inTriggerName || r.lex.ambiguous || r.fragment && len(r.v.changedDatabases) > 0 {
		r.v.unnamedChange = true
	}
	r.followObjectDDL(&token{kind: tokPunct, punct: ';'})
}
