package storedcode

import (
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Code that reads its client's names from sysprocesses or sys.dm_exec_sessions counts like a call of HOST_NAME().
// For triggers and the modules that they use, the words in the text decide. Other procedures are analyzed, because
// those for monitoring have the same words.

const (
	rowOwnRow = 'R' // a procedure or trigger that may read a login value from its session's row

	// maxOwnRowReaders is for how many other modules a search looks for a trigger that uses them.
	maxOwnRowReaders = maxBatch
)

// ownRowColumns has the columns for each of searchedValues.
var ownRowColumns = [len(searchedValues)][]string{{"host_name", "hostname"}, {"program_name"}, {"host_process_id", "hostprocess"}}

// ownRowSelect returns a SELECT for rowOwnRow rows. A row has the object's type, a flag for each of
// searchedValues, and the name of the procedure or of the trigger's table. filter is a further condition on the object o.
func ownRowSelect(sys, filter string) string {
	flags := ""
	for _, columns := range ownRowColumns {
		flags += ", CASE WHEN " + likeAny("m.definition", columns...) + " THEN N'1' ELSE N'0' END"
	}
	return "SELECT CONCAT(N'R', o.type" + collateBinary + flags + ", ISNULL(p.name, o.name)" + collateBinary + ")" + modulesWithParents(sys) +
		" WHERE o.type IN ('P', 'TR')" + filter + " AND " + mayReadOwnRow()
}

// mayReadOwnRow returns a SQL condition on a definition m.
func mayReadOwnRow() string {
	return likeAny("m.definition", "@@spid") + " AND " + likeAny("m.definition", "sysprocesses", "dm_exec_sessions")
}

func modulesWithParents(sys string) string {
	return " FROM " + sys + "objects o JOIN " + sys + "sql_modules m ON m.object_id = o.object_id LEFT JOIN " + sys + "objects p ON p.object_id = o.parent_object_id"
}

// recordOwnRow records a rowOwnRow row.
func (r *searchResult) recordOwnRow(row string) {
	const flagsAt, nameAt = 2, 2 + len(searchedValues)
	if len(row) <= nameAt {
		return
	}
	var values statement.LoginValues
	for i, value := range searchedValues {
		if row[flagsAt+i] == '1' {
			values |= value
		}
	}
	if name := row[nameAt:]; strings.HasPrefix(row, "TR") {
		r.addCaller(name, values)
	} else {
		r.addOwnRowReader(strings.Clone(name), values)
	}
}

func (r *searchResult) addOwnRowReader(name string, values statement.LoginValues) {
	if values == 0 {
		return
	}
	if r.ownRowReaders == nil {
		r.ownRowReaders = map[string]statement.LoginValues{}
	}
	r.ownRowReaders[name] |= values
}

// triggerUsingQuery asks for the table of one trigger that mentions any of the names.
func triggerUsingQuery(database string, names []string) Query {
	q := Query{Kind: roundtrip.CatalogUsers}
	q.Text = "SELECT TOP 1 CONCAT(N't', p.name" + collateBinary + ")" + modulesWithParents(sqlquote.Name(database)+".sys.") +
		" WHERE o.type = 'TR' AND " + containsAny("m.definition", expressions(names, q.param)...) + unionAll + "SELECT N'.'"
	return q
}

// findAuditTriggers records the functions and views that read the session's row, and looks for triggers that use a
// procedure which may.
func (r *searchResult) findAuditTriggers(ask queryFunc, database string) error {
	for _, name := range slices.Sorted(maps.Keys(r.uses)) {
		r.addCaller(name, r.uses[name].SessionColumns())
	}
	for _, value := range searchedValues {
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(r.ownRowReaders)), func(name string) bool { return r.ownRowReaders[name]&value == 0 })
		if len(names) == 0 || r.loginValues&value != 0 {
			continue
		}
		rows, err := ask(triggerUsingQuery(database, names[:min(len(names), maxOwnRowReaders)]))
		if err != nil && transient(err) {
			return err
		}
		if table, found := findTaggedRow(rows, rowTable); found || err != nil {
			r.addCaller(table, value)
		}
	}
	return nil
}

// findOwnRowReaders decides whether a procedure with the right words really reads a value from its session's row.
func (r *searchResult) findOwnRowReaders(ask queryFunc, database string) error {
	var mentioned statement.LoginValues
	for _, values := range r.ownRowReaders {
		mentioned |= values
	}
	return r.findCallers(ask, callerSearch{database: database, inOwnRow: true}, mentioned)
}

// readsOwnRow reports whether a definition that names the value's column may read it for its own session. A lookup by
// ID counts, because the ID may be a variable that holds @@SPID.
func readsOwnRow(definition string, value statement.LoginValues) bool {
	own, others := statement.SessionReadsOf(definition)
	return own&value != 0 || others == statement.FindsSessions
}
