package storedcode

import (
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// A search cannot decide what a function, view or synonym depends on if its text is unreadable, or names an object
// of another database. The findings mark such objects, and those that use them, with statement.ByLookup. They are
// then read by name, like unsearched objects (unsearched.go), and the lookup follows them into other databases.

const (
	rowThreeParts = 'X' // a function, view or synonym whose text may have a three-part name

	// maxByLookup is for how many such objects a search finds the users. Beyond it, all objects are read by name.
	maxByLookup = 4 * maxBatch
)

// hasThreePartName returns a SQL condition that is true if a text may have a name such as db.schema.object or
// db..object. LIKE cannot match a word of any length. So the condition removes all characters of names, and looks
// for adjacent dots. It first removes the dots of dates, and those of dbo.table.column.
func hasThreePartName(column string) string {
	text := "LOWER(" + column + collateBinary + ")"
	replace := func(old, with string) {
		text = "REPLACE(" + text + ", " + sqlquote.Unicode(old) + ", " + sqlquote.Unicode(with) + ")"
	}
	for _, delimiter := range `[]"` {
		replace(string(delimiter), "")
	}
	replace(".dbo.", "..")
	for _, old := range []string{"dbo.", ".0", ".1", ".2"} {
		replace(old, " ")
	}
	for _, c := range "etaoirnscdlmupfhgbwyvkxjqz_0123456789" { // frequent letters first, so that the text shrinks early
		replace(string(c), "")
	}
	return text + " LIKE N'%..%'"
}

// threePartSelects returns SELECTs for the rowThreeParts rows. filter is a further condition on the object o.
func threePartSelects(sys, filter string) string {
	const row = "SELECT CONCAT(N'X', o.name" + collateBinary + ") FROM "
	return row + sys + "objects o JOIN " + sys + "sql_modules m ON m.object_id = o.object_id" +
		" WHERE o.type IN ('V', 'FN', 'IF', 'TF')" + filter + " AND " + hasThreePartName("m.definition") + unionAll +
		row + sys + "synonyms o WHERE o.base_object_name" + collateBinary + " LIKE N'%.%.%'" + filter
}

// recordByLookup records the rowUnreadable and rowThreeParts rows. It adds the objects whose users must be searched to found.
func (r *searchResult) recordByLookup(rows []string, found map[string]statement.BackendUse) {
	names, unreadable := taggedRows(rows, rowThreeParts), parseUnreadable(rows)
	for _, m := range unreadable {
		if m.isQueried() {
			names = append(names, m.Name)
		}
	}
	if len(unreadable) >= maxUnreadable {
		r.partial = true
	}
	if r.hiding != hidesAny { // otherwise the list would have every module
		r.unreadable = append(r.unreadable, unreadable...)
	}
	if len(names) > maxByLookup || len(unreadable) >= maxUnreadable {
		r.readAllByName()
		return
	}
	for _, name := range names {
		name = strings.Clone(name)
		r.addUse(name, statement.ByLookup)
		found[name] = r.uses[name]
	}
}

func (f *findings) addUse(name string, use statement.BackendUse) {
	if f.uses == nil {
		f.uses = map[string]statement.BackendUse{}
	}
	f.uses[name] |= use
}

// readAllByName records that the findings may lack objects, so that every object that a search can find is looked up.
func (f *findings) readAllByName() { f.addUse(statement.AnyName, statement.ByLookup) }

// markUnsearched returns the names with which to analyze code. It marks the objects that are looked up by name: those
// in uses that need a lookup or, if the database's search is due, all that the search could find.
func (d *database) markUnsearched(names *statement.Names, uses map[string]statement.BackendUse, due bool) *statement.Names {
	if (due || uses[statement.AnyName] != 0) && d.searchable != nil {
		return names.WithUnsearched(d.searchable)
	}
	var marked []string
	signedList := d.signedFunctionLists(uses)
	for name, use := range uses {
		if use&statement.ByLookup != 0 || signedList && use.ListsSessions() {
			marked = append(marked, name)
		}
	}
	if marked == nil {
		return names
	}
	return names.WithUnsearched(statement.NewNames(marked, nil))
}
