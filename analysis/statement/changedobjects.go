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

	object, referenced ddlName
	hasComputed        bool // a table's definition has a computed column
	beforeFKAction     bool // the last tokens were ON DELETE or ON UPDATE
}

type ddlName struct{ schema, name string }

// step reports whether the current token is a part of the name.
func (n *ddlName) step(at *syntax) bool {
	switch {
	case at.link == linkDot:
	case at.link == linkPart, *n == ddlName{} && at.tok.isName():
		*n = ddlName{schema: n.name, name: at.tok.value()}
		if len(at.qualifier()) == 0 { // omitted, as in db..t
			n.schema = ""
		}
	default:
		return false
	}
	return true
}

func (n *ddlName) temporary() bool { return strings.HasPrefix(n.name, "#") }

func (d *objectDDL) begin(t *token) {
	if t.kw == kwCreate || t.kw == kwAlter || t.kw == kwDrop {
		*d = objectDDL{stage: inObjectType, verb: t.kw}
	}
}

// followObjectDDL finds the objects for Verdict.ChangedObjects. It gets every token, also of a module's body. It
// reports whether the token adds a cascading foreign key to the table d.object.
func (d *objectDDL) followObjectDDL(sc *scope, t *token) (cascades bool) {
	if d.stage == outsideDDL {
		d.begin(t)
		return false
	}
	if t.incomplete || sc.placeholderIn(t.text) {
		sc.v.unnamedChange = true
	}
	switch d.stage {
	case inObjectType:
		d.readObjectType(sc, t)
	case inTriggerName:
		if t.kw == kwOn {
			d.stage = inObjectName
		}
	case inObjectName:
		d.readObjectName(sc, t)
	case inReferencedName:
		if d.referenced.step(&sc.syntax) {
			break
		}
		if d.stage = inDefinition; !t.is('(') { // the referenced columns are no call
			d.readDefinition(sc, t)
		}
	default:
		cascades = d.addsCascade(t)
		d.readDefinition(sc, t)
	}
	return cascades
}

func (d *objectDDL) readObjectType(sc *scope, t *token) {
	d.objectType = t.kw
	switch {
	case t.isWord("OR", "ALTER", "UNIQUE", "CLUSTERED", "NONCLUSTERED", "COLUMNSTORE"):
	case t.isWord("INDEX", "STATISTICS"):
		d.stage = outsideDDL
	case t.isWord("TABLE", "PROC", "PROCEDURE", "FUNCTION", "VIEW", "SYNONYM"):
		d.stage = inObjectName
	case t.kw == kwTrigger && d.verb != kwDrop: // DROP does not name the table
		d.stage = inTriggerName
	default:
		d.stage = outsideDDL
		sc.v.unnamedChange = true
	}
}

func (d *objectDDL) readObjectName(sc *scope, t *token) {
	if d.object == (ddlName{}) && (t.kw == kwIf || t.kw == kwExists) {
		return
	}
	if d.objectType == kwTrigger && t.isWord("DATABASE", "ALL") {
		sc.v.unnamedChange = true
	}
	if d.object.step(&sc.syntax) {
		return
	}
	table := d.objectType == kwTable
	if !table || d.verb == kwDrop || t.kw == kwDrop {
		noteChangedObject(sc, d.object, table)
	}
	switch {
	case d.verb == kwDrop && t.is(','):
		d.object = ddlName{}
	case d.verb == kwDrop:
		d.stage = outsideDDL
		d.begin(t)
	case t.is('('), table && (t.kw == kwDrop || t.kw == kwAlter): // no call, or a clause of ALTER TABLE
		d.stage = inDefinition
	default:
		d.stage = inDefinition
		d.readDefinition(sc, t)
	}
}

func noteChangedObject(sc *scope, n ddlName, removes bool) {
	if n.name == "" || len(n.schema)+len(n.name) > 6*maxSysname {
		sc.v.unnamedChange = true
	} else if !n.temporary() {
		sc.v.addChangedObject(ObjectChange{n.schema, n.name, removes})
	}
}

func (d *objectDDL) readDefinition(sc *scope, t *token) {
	// A module extends to the end of its text. Otherwise the next DDL may begin wherever a reserved verb does.
	ends := t.is(';') || sc.isVerb && !t.isUnreservedStarter()
	if ends && d.objectType.in(kwTable, noKeyword) {
		d.stage = outsideDDL
		d.begin(t)
		return
	}
	if !d.object.temporary() {
		d.noteBackendUsesInDDL(sc, t)
		if d.objectType == kwTable {
			d.noteTableCode(sc, t)
		}
	}
	d.beforeFKAction = sc.prev == kwOn && (t.kw == kwDelete || t.kw == kwUpdate)
}

func (d *objectDDL) addsCascade(t *token) bool {
	return d.beforeFKAction && d.objectType == kwTable && !d.object.temporary() && !t.isWord("NO")
}

// noteTableCode looks for cascades, computed columns and calls of user-defined functions.
func (d *objectDDL) noteTableCode(sc *scope, t *token) {
	switch {
	case t.isWord("REFERENCES"):
		d.stage = inReferencedName
		d.referenced = ddlName{}
	case d.addsCascade(t):
		noteChangedObject(sc, d.referenced, false)
	case t.kw == kwAs, sc.called() != nil && sc.name.qualified:
		d.hasComputed = d.hasComputed || t.kw == kwAs
		noteChangedObject(sc, d.object, false)
	}
}

// noteBackendUsesInDDL looks for @@SPID, login values and other dependencies on the backend in a definition.
func (d *objectDDL) noteBackendUsesInDDL(sc *scope, t *token) {
	names := sc.j.Code.Names()
	values := calledLoginValue(&sc.syntax)
	if t.isText() { // perhaps dynamic SQL
		text := strings.ToLower(tds.DecodeUTF16(t.text))
		for _, call := range LoginValueCalls {
			if strings.Contains(text, call) {
				values |= LoginValueOf(call)
			}
		}
	}
	direct := values != 0 || isSPID(t) || sessionWordOf(t)&(wordSessionView|wordConnectionView) != 0
	affectsOtherRequests := values&^names.LoginValues() != 0
	namesDependent := t.isName() && names.backendUse(t.unescaped()) != 0
	hidesText := t.isWord("ENCRYPTION", "EXTERNAL")
	switch d.objectType {
	case kwProcedure, kwTrigger:
		affectsOtherRequests = affectsOtherRequests || hidesText && LoginNames&^names.LoginValues() != 0
	case kwTable:
		callsDependent := sc.link == linkPart && namesDependent
		affectsOtherRequests = affectsOtherRequests || direct && d.hasComputed || callsDependent
	default:
		inOtherDatabase := sc.link == linkPart && sc.name.parts > 1
		affectsOtherRequests = direct || hidesText || inOtherDatabase || namesDependent
	}
	if affectsOtherRequests {
		sc.v.unnamedChange = true
	} else if direct {
		noteChangedObject(sc, d.object, false)
	}
}

// endObjectDDL is called at the end of the text.
func (d *objectDDL) endObjectDDL(sc *scope) {
	lacksName := d.stage == inObjectType || d.stage == inTriggerName
	if lacksName || sc.lex.ambiguous || sc.fragment && len(sc.v.changedDatabases) > 0 {
		sc.v.unnamedChange = true
	}
	sc.tok = token{kind: tokPunct, punct: ';'}
	d.followObjectDDL(sc, &sc.tok)
}
