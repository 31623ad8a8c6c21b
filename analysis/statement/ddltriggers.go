package statement

import (
	"bytes"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// DDL counts as a write to an imaginary table, whose triggers are the DDL triggers of its database and
// server. Names has that table if there are any.
const (
	DDLSchema = "sys"
	DDLTable  = "(DDL)"
)

var ddlSchema, ddlTable = tds.AppendUTF16(nil, DDLSchema), tds.AppendUTF16(nil, DDLTable)

// catalogChanges finds the statements that change a database's catalog, and so may fire DDL triggers.
type catalogChanges struct {
	defines        bool     // the text creates, alters or drops a module or synonym
	inDDL          bool     // inside a CREATE, ALTER or DROP that has not named a temporary object so far
	drops          bool     // the statement is a DROP, which may list several names
	afterTemporary bool     // the last CREATE, ALTER or DROP has named a temporary object
	ddlIn          [][]byte // the databases in which the text may fire DDL triggers
	databaseDDL    databaseDDL
}

func (p *catalogChanges) step(sc *scope, t *token) {
	if p.inDDL || p.drops || t.isStarter() {
		p.noteDDL(sc, t)
	}
	if p.databaseDDL != outsideDatabaseDDL || t.kw == kwDatabase || sc.prev == kwRestore {
		p.noteDatabaseDDL(sc, t)
	}
	if t.kind != tokWord || sc.link != outsideName {
		return
	}
	p.defines = p.defines || t.isWord("CASCADE")
	if isDefiningKeyword(sc.prev) {
		p.noteCodeChange(sc, t)
	}
}

// noteCodeChange handles the kind of object after CREATE, ALTER, DROP, ENABLE or DISABLE.
func (p *catalogChanges) noteCodeChange(sc *scope, t *token) {
	isSynonym := t.isWord("SYNONYM")
	if (sc.prev == kwCreate || sc.prev == kwAlter) && (t.kw == kwProcedure || isSynonym) {
		sc.v.Effects |= createsCode
	}
	noteReplacement(sc, t)
	p.defines = p.defines || isSynonym
	switch t.kw {
	case kwProcedure, kwFunction, kwTrigger, kwView:
		p.defines = true
		sc.noteNamedChange(sc.database())
		sc.v.unnamedChange = sc.v.unnamedChange || sc.prev == kwEnable || sc.prev == kwDisable
	}
}

func (p *catalogChanges) end(sc *scope) {
	sc.v.defines = sc.v.defines || p.defines
	if p.inDDL {
		p.noteCatalogChange(sc)
	}
	p.inDDL, p.drops = false, false
}

// noteDDL looks for statements that may fire DDL triggers. Temporary tables fire none.
func (p *catalogChanges) noteDDL(sc *scope, t *token) {
	switch {
	case t.kw == kwIf && p.inDDL: // DROP TABLE IF EXISTS
	case p.inDDL && p.afterTemporary && t.isWord("COLUMN", "CONSTRAINT"): // ALTER TABLE #t DROP COLUMN
		p.inDDL, p.drops = false, false
	case t.isStarter():
		if permission := t.kw == kwGrant || t.kw == kwDeny || t.kw == kwRevoke; p.inDDL || permission {
			p.noteCatalogChange(sc)
			sc.v.unnamedChange = sc.v.unnamedChange || permission
		}
		p.drops = t.kw == kwDrop
		p.afterTemporary = p.afterTemporary && !p.inDDL && (p.drops || t.kw == kwAlter)
		p.inDDL = p.drops || t.kw == kwCreate || t.kw == kwAlter
	case p.drops && t.is(','):
		if p.inDDL {
			p.noteCatalogChange(sc)
		}
		p.inDDL = true
	case p.inDDL && t.isName() && t.hasPrefix("#"):
		p.inDDL, p.afterTemporary = false, true
	case p.inDDL && t.isName() && sc.name.dot && sc.name.parts == 2: // the last part of a three-part name
		sc.noteNamedChange(sc.name.part(0), !sc.placeholderIn(sc.name.part(0)))
		p.noteDDLEvent(sc, sc.name.part(0), !sc.placeholderIn(sc.name.part(0)))
	}
}

// noteCatalogChange records that a statement changes the current database's catalog, and so may fire a
// DDL trigger. It does nothing if Judge.Code is nil. In that case no stored code is analyzed, and
// Judge.Unseen decides whether such code pins.
func (p *catalogChanges) noteCatalogChange(sc *scope) {
	if sc.j.Code != nil {
		database, known := sc.database()
		p.noteDDLEvent(sc, database, known)
		sc.noteNamedChange(database, known)
	}
}

func isDefiningKeyword(k keyword) bool {
	return k == kwCreate || k == kwAlter || k == kwDrop || k == kwEnable || k == kwDisable
}

// noteDDLEvent records a statement that may fire DDL triggers in a database. An empty name means the database in
// which the request started.
func (p *catalogChanges) noteDDLEvent(sc *scope, database []byte, known bool) {
	sc.v.Effects |= Private
	listed := slices.ContainsFunc(p.ddlIn, func(o []byte) bool { return bytes.Equal(o, database) })
	if known && !listed && len(p.ddlIn) < maxChanged && !equalsWord(database, "TEMPDB") {
		p.ddlIn = append(p.ddlIn, bytes.Clone(database))
	}
}
