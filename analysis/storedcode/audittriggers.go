package storedcode

import (
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// A trigger that reads its client's names from sysprocesses or sys.dm_exec_sessions usually fires after its
// transaction has written. So it counts like a call of HOST_NAME(): all transactions of its database get the
// client's value from their start. Other modules do not count, because monitoring procedures read those views too.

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
		" WHERE o.type IN ('P', 'TR')" + filter + " AND " + likeAny("m.definition", "@@spid") +
		" AND " + likeAny("m.definition", "sysprocesses", "dm_exec_sessions")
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

// findAuditTriggers looks for triggers that use a procedure, function or view which reads the session's row.
func (r *searchResult) findAuditTriggers(ask queryFunc, database string) error {
	for name, use := range r.uses {
		r.addOwnRowReader(name, use.SessionColumns())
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
