package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// maxChanged limits the databases that a verdict lists as changed. Beyond it, all count as changed.
const maxChanged = 16

// ChangedDatabases lists the databases whose objects or permissions the
// request may change. "" is the database that it started in, and AnyName is an
// unknown one. It requires Judge.Code.
func (v *Verdict) ChangedDatabases() []string { return v.changedDatabases }

// DropsDatabase reports whether the request may drop a database.
func (v *Verdict) DropsDatabase() bool { return v.dropsDatabase }

// Defines reports whether the module may change the stored code of its database.
func (m *Module) Defines() bool { return m.defines }

func (v *Verdict) addChanged(database string) {
	switch {
	case slices.Contains(v.changedDatabases, database), slices.Contains(v.changedDatabases, AnyName):
	case len(v.changedDatabases) == maxChanged:
		v.changedDatabases = []string{AnyName}
	default:
		v.changedDatabases = append(slices.Clip(v.changedDatabases), database)
	}
}

// noteChange adds a database to Verdict.ChangedDatabases. An empty name means the database in which
// the request started. If known is false, it adds AnyName instead. Any of its objects may change.
func (sc *scope) noteChange(database []byte, known bool) {
	sc.v.unnamedChange = true
	sc.noteNamedChange(database, known)
}

// noteNamedChange is like noteChange, for a statement whose changed objects followObjectDDL records.
func (sc *scope) noteNamedChange(database []byte, known bool) {
	if !known {
		sc.v.addChanged(AnyName)
		return
	}
	sc.v.addChanged(tds.DecodeUTF16(database))
}

// noteCalleeCatalogChange records that the system procedure being called changes a catalog, which may
// fire DDL triggers. For example, EXEC db..sp_rename changes the catalog of db. A call without a
// database changes the current one.
func (p *catalogChanges) noteCalleeCatalogChange(sc *scope) {
	if sc.j.Code != nil {
		at := sc.calleeDatabase()
		p.noteDDLEvent(sc, at.name, !at.unknown)
		sc.noteChange(at.name, !at.unknown)
	}
}

// databaseDDL is the parser's position in a statement that creates, alters, drops or restores a database.
type databaseDDL uint8

const (
	outsideDatabaseDDL databaseDDL = iota
	beforeDatabaseName
	afterDatabaseName // another name may follow a comma or MODIFY NAME =
)

// noteDatabaseDDL records the databases that a CREATE, ALTER, DROP or RESTORE names. All of their
// stored code may change.
func (p *catalogChanges) noteDatabaseDDL(sc *scope, t *token) {
	switch at := &p.databaseDDL; {
	case t.kw == kwDatabase && isDefiningKeyword(sc.prev) && !sc.listsPermissions(),
		sc.prev == kwRestore && (t.kw == kwDatabase || equalsWord(t.text, "LOG")):
		*at = beforeDatabaseName
	case *at == outsideDatabaseDDL, *at == beforeDatabaseName && (t.kw == kwIf || t.kw == kwExists):
	case *at == beforeDatabaseName:
		*at = afterDatabaseName
		if !t.isName() || sc.placeholderIn(t.text) {
			sc.noteDatabaseReplaced(AnyName)
		} else if t.kind != tokWord || !isPartOfDatabase(t) && !equalsWord(t.text, CurrentDatabase) {
			sc.noteDatabaseReplaced(t.value())
		}
	case sc.link == linkSuffix:
		sc.noteDatabaseReplaced(AnyName)
	case t.is(','), t.is('='):
		*at = beforeDatabaseName
	case !equalsWord(t.text, "MODIFY") && !equalsWord(t.text, "NAME"):
		*at = outsideDatabaseDDL
	}
}

// noteDatabaseCall records a call of a system procedure that renames, attaches or detaches a database.
func noteDatabaseCall(sc *scope, name string) {
	for _, p := range [...]string{"sp_renamedb", "sp_attach_db", "sp_attach_single_file_db", "sp_detach_db"} {
		if equalFold(name, p) {
			sc.noteDatabaseReplaced(AnyName)
		}
	}
}

func (sc *scope) noteDatabaseReplaced(name string) {
	if sc.j.Code != nil {
		sc.v.Effects |= Private
		sc.v.replacesDatabase = true
		sc.v.unnamedChange = true
		sc.v.addChanged(name)
	}
}
