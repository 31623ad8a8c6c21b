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

// databaseRef refers to a database that may be unknown, as returned by reader.database.
type databaseRef struct {
	set, unknown bool
	name         []byte
}

// database returns the database, in UTF-16LE, in which unqualified names resolve at
// this point of the text. name is nil for the database that the request or module
// began in. ok is false if the database is unknown, as after a conditional USE.
func (r *reader) database() (name []byte, ok bool) {
	now, first := &r.v.Settings, &r.v.initial
	switch {
	case r.databaseOverride.set:
		return r.databaseOverride.name, !r.databaseOverride.unknown
	case now.unknown.Has(Database):
		return nil, first.unknown.Has(Database)
	case now.database == first.database:
		return nil, true
	}
	return tds.AppendUTF16(nil, now.database), true
}

// calleeDatabase returns the database in which the text of the current EXEC runs.
func (r *reader) calleeDatabase() databaseRef {
	name, ok := r.callee.Database, !r.placeholderIn(r.callee.Database)
	if len(name) == 0 {
		name, ok = r.database()
	}
	return databaseRef{set: true, unknown: !ok, name: bytes.Clone(name)}
}

// noteUse records a USE statement.
func (r *reader) noteUse() {
	r.databaseOverride.unknown = r.databaseOverride.set
	if r.statementMayRepeat && r.calls > 0 && r.j.Code != nil {
		r.pinForUnknownCode("USE in a loop") // earlier calls may run again in the new database
	}
}

// qualifyName qualifies a procedure name with its database, if the text has switched
// databases. ok is false if it is not known which procedure the name means.
func (r *reader) qualifyName(n ObjectName) (_ ObjectName, ok bool) {
	if len(n.Schema) == 0 && (r.j.Impersonating || r.impersonations > 0) && !r.isModule {
		n.Schema = []byte(anyName) // the name resolves in another user's default schema, which is unknown
	}
	if r.placeholderIn(n.Database, n.Schema, n.Name) {
		return ObjectName{Name: toUTF16(dynamicSQL)}, false
	}
	if len(n.Database) > 0 {
		return n, true
	}
	n.Database, ok = r.database()
	return n, ok
}

// runsInSessionDatabase reports whether the stored code n runs in the session's current database. It
// is false if n names a database, or if the enclosing dynamic SQL has switched databases. A USE that
// changes the session's own database is left to State.Apply.
func (r *reader) runsInSessionDatabase(n ObjectName) bool {
	return len(n.Database) == 0 && !r.databaseOverride.unknown && r.databaseOverride.name == nil && (!r.nested || diff(&r.v.initial, &r.v.Settings)&(1<<Database) == 0)
}

// hasSystemPrefix reports whether a name begins with sp_, which may resolve in master.
func hasSystemPrefix(name []byte) bool { return len(name) >= 6 && equalsWord(name[:6], "SP_") }

// mayCallInTempdb reports whether the text may have directed the current call to tempdb.
func (r *reader) mayCallInTempdb() bool {
	in := r.calleeDatabase()
	return in.unknown || equalsWord(in.name, "TEMPDB") || len(in.name) == 0 && equalFold(r.v.Settings.database, "tempdb")
}
