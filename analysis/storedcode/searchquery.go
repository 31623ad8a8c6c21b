package storedcode

import (
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Databases with equal digests share the findings of these queries. So manifestSelects must list every
// name and text that they read.

// containsAny returns a SQL condition that is true if a column contains any of the words, ignoring case.
// The words are SQL expressions.
func containsAny(column string, words ...string) string {
	conditions := make([]string, len(words))
	for i, w := range words {
		conditions[i] = "CHARINDEX(LOWER(" + w + collateBinary + "), LOWER(" + column + collateBinary + ")) > 0"
	}
	return "(" + strings.Join(conditions, " OR ") + ")"
}

// expressions converts each value to a SQL expression.
func expressions(values []string, convert func(string) string) []string {
	all := make([]string, len(values))
	for i, v := range values {
		all[i] = convert(v)
	}
	return all
}

// backendUseSelects returns SELECTs for the functions, views, synonyms, column defaults and computed columns that
// contain any of the words. With the policies flag, that includes security predicates. A row is rowBackendUse, the
// name of the module or table, NCHAR(1), and the text.
func backendUseSelects(database string, words []string, policies bool) string {
	sys := sqlquote.Name(database) + ".sys"
	row := func(text string) string {
		return "SELECT CONCAT(N'b', o.name" + collateBinary + ", NCHAR(1), " + text + collateBinary + ") FROM "
	}
	predicates := ""
	if policies {
		predicates = row("k.predicate_definition") + sys + ".objects o" + predicatesJoin(sys+".") + " WHERE " + containsAny("k.predicate_definition", words...) + unionAll
	}
	return predicates + row("k.definition") + sys + ".computed_columns k JOIN " + sys + ".objects o ON o.object_id = k.object_id" +
		" WHERE " + notTableType + " AND " + containsAny("k.definition", words...) + unionAll +
		row("m.definition") + sys + ".objects o JOIN " + sys + ".sql_modules m ON m.object_id = o.object_id" +
		" WHERE o.type IN ('V', 'FN', 'IF', 'TF') AND " + containsAny("m.definition", words...) + unionAll +
		row("o.base_object_name") + sys + ".synonyms o WHERE " + containsAny("o.base_object_name", words...) + unionAll +
		row("k.definition") + sys + ".default_constraints k JOIN " + sys + ".objects o ON o.object_id = k.parent_object_id" +
		" WHERE " + notTableType + " AND " + containsAny("k.definition", words...) + " AND NOT " + sessionDefault() + unionAll + "SELECT N'.'"
}

// notTableType is a SQL condition on an object o. The name of a table type's object contains its ID, and
// no statement uses that name.
const notTableType = "o.type <> 'TT'"

// dependentsQuery asks for the objects of backendUseSelects that mention any of the names.
func dependentsQuery(database string, names []string, policies bool) Query {
	q := Query{Kind: roundtrip.CatalogUsers}
	q.Text = backendUseSelects(database, expressions(names, q.param), policies)
	return q
}

// searchQuery returns the first query of a search of a database's definitions. It asks for the objects
// that depend on the backend directly, the login values (such as the host name) that any definition
// mentions, the objects of specialSelects, and what the login sees.
func searchQuery(database string, denials, policies bool) Query {
	sys := sqlquote.Name(database) + ".sys."
	text := backendUseSelects(database, expressions(backendWords(), sqlquote.Unicode), policies) + specialSelects(sys, "") + unionAll + unreadableDDLSelect(sys) +
		loginValuesSelect(sys+"sql_modules") + loginValuesSelect(sys+"default_constraints") + loginValuesSelect(sys+"check_constraints") + visibilitySelects(database, denials)
	return Query{Kind: roundtrip.CatalogSearch, Text: text}
}

// specialSelects extends a query by the modules that a search lists without their text. filter is a further
// condition on the object o.
func specialSelects(sys, filter string) string {
	return unionAll + unreadableSelect(sys, filter) + unionAll + threePartSelects(sys, filter) + unionAll + ownRowSelect(sys, filter)
}

// visibilitySelects extends a query to ask whether the login has VIEW DEFINITION. With the denials flag,
// it also asks whether a DENY hides single objects.
func visibilitySelects(database string, denials bool) string {
	text := unionAll + "SELECT CASE WHEN " + viewsDefinitions(database) + " THEN N'' ELSE N'n' END"
	if denials {
		text += unionAll + fullVisibilitySelect(database)
	}
	return text
}

// loginValuesSelect extends a query by the rowLoginValues rows for the definitions in a catalog view.
func loginValuesSelect(view string) string {
	var calls []string
	words := append([]string{spidWord}, statement.LoginValueCalls...)
	for _, call := range words {
		calls = append(calls, "CASE WHEN "+containsAny("m.definition", sqlquote.Unicode(call))+" THEN "+sqlquote.Unicode(" "+strings.ReplaceAll(call, " ", ""))+" END")
	}
	return unionAll + "SELECT DISTINCT CONCAT(N'w', " + strings.Join(calls, ", ") + ") FROM " + view +
		" m WHERE " + containsAny("m.definition", expressions(words, sqlquote.Unicode)...)
}
