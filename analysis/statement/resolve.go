package statement

import (
	"bytes"

	"sluice.internal/sluice.git/tds"
)

// nameResolution is the context in which object names resolve.
type nameResolution struct {
	// databaseOverride, if set, replaces the session's database for resolving names. For example,
	// db..sp_executesql runs its text in db.
	databaseOverride databaseRef
	// impersonations counts the impersonations that the text has begun and not certainly
	// reverted.
	impersonations int
}

// databaseRef refers to a database that may be unknown, as returned by scope.database.
type databaseRef struct {
	set, unknown bool
	name         []byte
}

// database returns the database, in UTF-16LE, in which unqualified names resolve at
// this point of the text. name is nil for the database that the request or module
// began in. ok is false if the database is unknown, as after a conditional USE.
func (sc *scope) database() (name []byte, ok bool) {
	now, first := &sc.v.Settings, &sc.v.initial
	switch {
	case sc.databaseOverride.set:
		return sc.databaseOverride.name, !sc.databaseOverride.unknown
	case now.unknown.Has(Database):
		return nil, first.unknown.Has(Database)
	case now.database == first.database:
		return nil, true
	}
	return tds.AppendUTF16(nil, now.database), true
}

// calleeDatabase returns the database in which the text of the current EXEC runs.
func (sc *scope) calleeDatabase() databaseRef {
	name, ok := sc.callee.Database, !sc.placeholderIn(sc.callee.Database)
	if len(name) == 0 {
		name, ok = sc.database()
	}
	return databaseRef{set: true, unknown: !ok, name: bytes.Clone(name)}
}

// noteUse records a USE statement.
func noteUse(sc *scope) {
	sc.databaseOverride.unknown = sc.databaseOverride.set
	if sc.statementMayRepeat && sc.calls > 0 && sc.j.Code != nil {
		sc.pinForUnknownCode("USE in a loop") // earlier calls may run again in the new database
	}
}

// qualifyName qualifies a procedure name with its database, if the text has switched
// databases. ok is false if it is not known which procedure the name means.
func (sc *scope) qualifyName(n ObjectName) (_ ObjectName, ok bool) {
	if len(n.Schema) == 0 && (sc.j.Impersonating || sc.impersonations > 0) && !sc.isModule {
		n.Schema = []byte(anyName) // the name resolves in another user's default schema, which is unknown
	}
	if sc.placeholderIn(n.Database, n.Schema, n.Name) {
		return ObjectName{Name: toUTF16(dynamicSQL)}, false
	}
	if len(n.Database) > 0 {
		return n, true
	}
	n.Database, ok = sc.database()
	return n, ok
}

// runsInSessionDatabase reports whether the stored code n runs in the session's current database. It
// is false if n names a database, or if the enclosing dynamic SQL has switched databases. A USE that
// changes the session's own database is left to State.Apply.
func (sc *scope) runsInSessionDatabase(n ObjectName) bool {
	overridden := sc.databaseOverride.unknown || sc.databaseOverride.name != nil
	return len(n.Database) == 0 && !overridden && (!sc.nested || !diff(&sc.v.initial, &sc.v.Settings).Has(Database))
}

// hasSystemPrefix reports whether a name begins with sp_, which may resolve in master.
func hasSystemPrefix(name []byte) bool { return len(name) >= 6 && equalsWord(name[:6], "SP_") }

// mayCallInTempdb reports whether the text may have directed the current call to tempdb.
func mayCallInTempdb(sc *scope) bool {
	in := sc.calleeDatabase()
	return in.unknown || equalsWord(in.name, "TEMPDB") || len(in.name) == 0 && equalFold(sc.v.Settings.database, "tempdb")
}

// defaultSchemaUnknown is true under impersonation, and in the dynamic SQL of a module.
func (sc *scope) defaultSchemaUnknown() bool {
	return sc.j.Impersonating || sc.impersonations > 0 || sc.isModule && sc.level > 0
}
