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
		text := "SET IMPLICIT_TRANSACTIONS OFF SET XACT_ABORT OFF SET LOCK_TIMEOUT 100 IF " + q.Text + " SET " + counter + " = " + counter + " - 1"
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

// triggersCondition returns a SQL condition that is false if a write to the named object may run a trigger that is so new
// that the checks for changes may not have seen it. A cascade counts as reaching every table, so only its start needs a scan
// of the catalog. An empty database means the current one.
func triggersCondition(name readonly.Object) Query {
	const isNew = " AND o.modify_date > DATEADD(minute, -2, GETDATE())"
	sys := "sys."
	if name.Database != "" {
		sys = sqlquote.Name(name.Database) + ".sys."
	}
	objects := sys + "objects o WITH (NOLOCK)"
	exists := func(joined string) string {
		return "EXISTS (SELECT 1 FROM " + sys + "objects p WITH (NOLOCK) JOIN " + joined + " AND p.name = @p0)"
	}
	own := exists(objects + " ON o.parent_object_id = p.object_id WHERE o.type IN ('TR', 'TA')" + isNew)
	cascades := exists(sys + "foreign_keys f WITH (NOLOCK) ON f.referenced_object_id = p.object_id WHERE " + cascadeCondition)
	anywhere := "EXISTS (SELECT 1 FROM " + objects + " WHERE o.type IN ('TR', 'TA', 'F')" + isNew + ")"
	text := "CASE WHEN " + own + " THEN 0 WHEN NOT " + cascades + " THEN 1 WHEN " + anywhere + " THEN 0 ELSE 1 END = 1"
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
