package storedcode

import (
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// Confirmation returns T-SQL that tests the conditions on the server. It leaves the variable
// readonly.Unconfirmed at 0 only if all of them are true. Each condition has its own scope, so that the
// server compiles one text for all names. A condition that raises an error stays unconfirmed.
func Confirmation(conditions ...Query) string {
	const counter = readonly.Unconfirmed
	if len(conditions) == 0 {
		return ""
	}
	var calls []string
	for _, q := range conditions {
		declarations, values := declareParams(q.Params)
		text := "SET XACT_ABORT OFF SET LOCK_TIMEOUT 100 IF " + q.Text + " SET " + counter + " = " + counter + " - 1"
		calls = append(calls, executeSQLCall(text, append(declarations, counter+" int OUTPUT"), append(values, counter+" OUTPUT")))
	}
	slices.Sort(calls)
	calls = slices.Compact(calls)
	return "DECLARE " + counter + " int SET " + counter + " = " + strconv.Itoa(len(calls)) + " " + strings.Join(calls, " ")
}

// callCondition returns a SQL condition that is true if a name still resolves to the procedure o, and o is
// unchanged. The procedure must be in the first schema that the server tries, because a procedure that ran there
// and was dropped could not be detected. The condition reads sys.objects, because OBJECT_ID would wait for locks.
func callCondition(name readonly.Object, o *footprint) (q Query) {
	id, schemaID := "CAST("+q.param(o.id)+" AS int)", "CAST("+q.param(o.schemaID)+" AS int)"
	q.Text = "EXISTS (SELECT 1 FROM " + sqlquote.Name(name.Database) + ".sys.objects o WITH (NOLOCK) WHERE o.object_id = " + id + " AND o.schema_id = " + schemaID +
		" AND o.name = " + q.param(name.Name) + " AND " + modifyDateExpr + " = " + q.param(o.date) + " AND NOT " + onBabelfish + ")"
	if name.Schema == "" {
		q.Text += " AND DB_ID() = DB_ID(" + sqlquote.Unicode(name.Database) + ") AND SCHEMA_ID() = " + schemaID
	}
	if l := (lookup{name: name.Name}); l.mayBeSystemCode() { // a system procedure would take precedence
		q.Text += " AND OBJECT_ID(" + q.param("sys."+sqlquote.Name(name.Name)) + ") IS NULL"
	}
	return q
}

// sourceCondition returns a SQL condition that is false if a view, function or synonym has been altered or replaced since
// its footprint o was read. Unlike callCondition, it accepts an absent object, because the server hides the objects that
// a login reaches only through another view.
func sourceCondition(name readonly.Object, o *footprint) (q Query) {
	q.Text = "NOT EXISTS (SELECT 1 FROM " + sqlquote.Name(name.Database) + ".sys.objects o WITH (NOLOCK) WHERE o.name = " + q.param(name.Name) +
		" AND o.schema_id = CAST(" + q.param(o.schemaID) + " AS int) AND (o.object_id <> CAST(" + q.param(o.id) + " AS int) OR " + modifyDateExpr + " <> " + q.param(o.date) + "))"
	return q
}

// triggersCondition returns a SQL condition that is false if a trigger of the named object is so new that the checks for
// changes may not have seen it. An empty database means the current one.
func triggersCondition(name readonly.Object) Query {
	objects := "sys.objects"
	if name.Database != "" {
		objects = sqlquote.Name(name.Database) + "." + objects
	}
	text := "NOT EXISTS (SELECT 1 FROM " + objects + " p WITH (NOLOCK) JOIN " + objects + " o WITH (NOLOCK) ON o.parent_object_id = p.object_id" +
		" WHERE p.name = @p0 AND o.type IN ('TR', 'TA') AND o.modify_date > DATEADD(minute, -2, GETDATE()))"
	return Query{Text: text, Params: []string{name.Name}}
}

// tableConditions returns SQL conditions that are all true if reading the named object runs no code. An
// empty database means the current one.
func tableConditions(database, name string) []Query {
	sys, id := "sys.", "DB_ID()"
	if database != "" {
		sys, id = sqlquote.Name(database)+".sys.", "DB_ID("+sqlquote.Unicode(database)+")"
	}
	none := "NOT EXISTS (SELECT 1 FROM " + sys + "objects o WITH (NOLOCK) WHERE "
	return []Query{
		{Text: nothingHiddenCondition(sys, id) + " AND " + none + "o.type = 'SP')"},
		{Text: none + "o.name = @p0 AND " + runsCodeCondition(sys) + ")", Params: []string{name}},
	}
}
