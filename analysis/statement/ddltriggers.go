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

// noteDDLEvent records a statement that may fire DDL triggers in a database. An empty name means the database in
// which the request started.
func (r *reader) noteDDLEvent(database []byte, known bool) {
	s := &r.mentions
	r.v.Effects |= Private
	listed := slices.ContainsFunc(s.ddlIn, func(o []byte) bool { return bytes.Equal(o, database) })
	if known && !listed && len(s.ddlIn) < maxChanged && !equalsWord(database, "TEMPDB") {
		s.ddlIn = append(s.ddlIn, bytes.Clone(database))
	}
}

// applyDDLTriggers adds the effects of the DDL triggers that the text may fire. A text that drops, restores or
// alters a database is exempt, because a lookup would open a connection that obstructs it.
func (r *reader) applyDDLTriggers() {
	s := &r.mentions
	databases := s.ddlIn
	s.ddlIn = nil
	if _, never := r.j.Code.(Unread); never || r.v.replacesDatabase {
		return
	}
	for _, database := range databases {
		if names := r.j.Code.Names(); len(database) > 0 || names == nil || names.Has(ddlTable) {
			r.cond = true
			n := ObjectName{Database: database, Schema: ddlSchema, Name: ddlTable}
			r.applyModule(r.j.Code.Triggers(n), n, true)
		}
	}
}
