package storedcode

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// definition is the text of one object.
type definition struct {
	kind    string // type in sys.objects, or FK for a table that a change cascades to
	hasText bool   // the server returned the text
	schema  string
	name    string // set only for code that a write runs; otherwise the lookup has the name
	text    string
	version string // the object's ID, schema ID and date, and the server's time; "" for code that a write runs

	userSchema string // the default schema of the user who runs the text; "" if it is not known
}

// definitionsQuery asks for up to maxBatch lookups in one database. Each row consists of the
// two-character object type, a flag for whether the text is visible, the schema, NCHAR(1), and the
// text. With several lookups, the schema is followed by NCHAR(2) and the index of each matching
// lookup, because only the server can compare names in its collation. NCHAR(3) and the version, or NCHAR(4)
// and a trigger's name, may follow that.
//
// policies means that the database has security policies, whose view does not exist before SQL Server 2016.
func definitionsQuery(database string, batch []*node, policies bool, part lookupPart) Query {
	query := Query{Kind: roundtrip.CatalogDefinitions}
	q := definitionSelects{sys: sqlquote.Name(database) + ".sys.", batch: batch, policies: policies, part: part}
	for _, n := range batch {
		q.params = append(q.params, n.bindParams(&query))
	}
	switch batch[0].scope {
	case inSystemCode:
		query.Kind, q.viewPrefix = roundtrip.CatalogSystem, "all_"
	case inMaster:
		query.Kind = roundtrip.CatalogMaster
	}
	var selects []string
	switch first := batch[0]; { // footprints and querySummary never share a batch with other kinds
	case first.isDDL():
		selects = append(selects, q.ddlTriggersSelect())
	case first.kind == queryFootprints:
		selects = append(q.sourceSelects(), nothingHiddenSelect(database))
	case first.kind == writeFootprints:
		selects = append(slices.Concat(q.writeSelects(), q.undoSelects()), nothingHiddenSelect(database))
	case first.kind == querySummary:
		q.indirect = true
		selects = append(q.sourceSelects(), q.columnDefaultsSelect())
	case slices.ContainsFunc(batch, func(n *node) bool { return !n.indirect() }):
		selects = append(selects, q.objectsSelect("o", "", "('P', 'PC', 'X', 'RF', 'SN', 'FN', 'FS')"))
	}
	if slices.ContainsFunc(batch, func(n *node) bool { return n.kind == writeSummary && !n.isDDL() }) {
		q.indirect = true
		selects = append(selects, q.writeSelects()...)
	}
	query.Text = strings.Join(append(selects, endMarkerSelect(database)), unionAll)
	return query
}

// definitionSelects builds the parts of a definitionsQuery for one kind of lookup.
type definitionSelects struct {
	sys, viewPrefix string // prefixes of the catalog views' names
	batch           []*node
	params          []lookupParams // for each node of the batch
	indirect        bool           // match only the batch's lookups whose lookup.indirect has this value
	policies        bool
	part            lookupPart
}

// lookupParams has the names of the parameters for a lookup's name and schema, where it needs them.
type lookupParams struct{ name, schema string }

func (l *lookup) bindParams(q *Query) (p lookupParams) {
	if !l.matchesAnyTable() {
		p.name = q.param(l.name)
	}
	if l.scope == inSchema || l.scope == inDefault {
		p.schema = q.param(l.schema)
	}
	return p
}

// matchClauses returns two SQL fragments. The first appends to each row the positions in q.batch of the
// lookups that the row matches; it is empty for a batch of one. The second extends a WHERE clause,
// to keep only rows that match some lookup. The arguments are the aliases of the catalog views that
// supply the object name and the schema name.
func (q definitionSelects) matchClauses(object, schema string) (indexes, where string) {
	var names, conditions []string
	seeks := true
	for i, n := range q.batch {
		if n.indirect() != q.indirect {
			continue
		}
		condition := n.condition(object, schema, q.params[i])
		conditions = append(conditions, condition)
		names = append(names, q.params[i].name)
		seeks = seeks && !n.matchesAnyTable()
		if len(q.batch) > 1 {
			indexes += fmt.Sprintf(", CASE WHEN %s THEN CONCAT(NCHAR(2), %d) END", condition, i)
		}
	}
	where = " AND (" + strings.Join(conditions, " OR ") + ")"
	if len(names) > 1 && seeks {
		where = " AND " + object + ".name IN (" + strings.Join(names, ", ") + ")" + where // for an index seek
	}
	return indexes, q.part.condition(object) + where
}

func (q definitionSelects) objectsSelect(object, join, types string) string {
	indexes, where := q.matchClauses(object, "c")
	return "SELECT CONCAT(o.type" + collateBinary + ", CASE WHEN m.definition IS NULL AND y.base_object_name IS NULL THEN N'0' ELSE N'1' END, c.name" + collateBinary +
		indexes + q.versionColumns() + ", NCHAR(1), m.definition" + collateBinary + ", y.base_object_name" + collateBinary + ")" +
		" FROM " + q.sys + q.viewPrefix + "objects o WITH (NOLOCK) JOIN " + q.sys + "schemas c ON c.schema_id = o.schema_id" + join +
		" LEFT JOIN " + q.sys + q.viewPrefix + "sql_modules m ON m.object_id = o.object_id LEFT JOIN " + q.sys + "synonyms y ON y.object_id = o.object_id" +
		" WHERE o.type IN " + types + where
}

// versionColumns returns the columns that make up definition.version, or definition.name for the code that a write runs.
func (q definitionSelects) versionColumns() string {
	if q.indirect && q.batch[0].kind != querySummary {
		return ", NCHAR(4), o.name" + collateBinary
	}
	return ", NCHAR(3), o.object_id, N' ', o.schema_id, N' ', " + modifyDateExpr + ", N' ', CONVERT(nvarchar(30), GETDATE(), 126)"
}

// sourceSelects returns the selects for all code that reading an object may run.
func (q definitionSelects) sourceSelects() []string {
	indexes, where := q.matchClauses("o", "c")
	expressions := func(text, join string) string {
		return "SELECT CONCAT(o.type" + collateBinary + ", N'1', c.name" + collateBinary + indexes + q.versionColumns() + ", NCHAR(1), " + text + collateBinary + ")" +
			" FROM " + q.sys + "objects o WITH (NOLOCK) JOIN " + q.sys + "schemas c ON c.schema_id = o.schema_id" + join + " WHERE 1 = 1" + where
	}
	selects := []string{q.objectsSelect("o", "", sourceTypes), expressions("k.definition", " JOIN "+q.sys+"computed_columns k ON k.object_id = o.object_id")}
	if q.policies {
		selects = append(selects, expressions("k.predicate_definition", predicatesJoin(q.sys)))
	}
	return selects
}

// writeSelects returns the selects for all code that a write to a table may run.
func (q definitionSelects) writeSelects() []string {
	return []string{
		q.objectsSelect("p", " JOIN "+q.sys+"objects p ON p.object_id = o.parent_object_id", "('TR', 'TA')"), // a trigger has its table's schema
		q.objectsSelect("o", "", "('V', 'SN')"),
		q.cascadesSelect("FK", cascadeCondition),
		q.columnDefaultsSelect(),
		q.rulesSelect(),
	}
}

// cascadesSelect returns the select for the tables whose foreign key f to a written table meets a condition.
func (q definitionSelects) cascadesSelect(kind, condition string) string {
	sys := q.sys
	indexes, where := q.matchClauses("p", "d")
	return "SELECT CONCAT(N'" + kind + "1', c.name" + collateBinary + indexes + ", NCHAR(1), o.name" + collateBinary + ") FROM " + sys + "foreign_keys f" +
		" JOIN " + sys + "objects o ON o.object_id = f.parent_object_id JOIN " + sys + "schemas c ON c.schema_id = o.schema_id" +
		" JOIN " + sys + "objects p ON p.object_id = f.referenced_object_id JOIN " + sys + "schemas d ON d.schema_id = p.schema_id" +
		" WHERE " + condition + where
}

// columnDefaultsSelect returns the select for the column defaults of a table.
func (q definitionSelects) columnDefaultsSelect() string {
	sys := q.sys
	indexes, where := q.matchClauses("p", "d")
	return "SELECT CONCAT(N'D 1', d.name" + collateBinary + indexes + ", NCHAR(1), k.definition" + collateBinary + ") FROM " + sys + "default_constraints k" +
		" JOIN " + sys + "objects p ON p.object_id = k.parent_object_id JOIN " + sys + "schemas d ON d.schema_id = p.schema_id" +
		" WHERE 1 = 1" + where // a condition on the text could wait for the lock of another table's default
}

func (l *lookup) matchesAnyTable() bool { return l.kind == writeSummary && l.name == statement.AnyName }

// condition returns the SQL condition for the rows of a catalog view that match the lookup.
func (l *lookup) condition(object, schema string, p lookupParams) string {
	c := object + ".name = " + p.name
	if l.matchesAnyTable() {
		c = "1 = 1"
	}
	switch l.scope {
	case inSchema:
		c += " AND " + schema + ".name = " + p.schema
	case inDefault:
		c += " AND " + schema + ".name IN (N'dbo', " + p.schema + ")"
	case inSystemCode:
		c += " AND " + schema + ".name = N'sys'"
	case inMaster:
		c += " AND " + schema + ".name = N'dbo'"
	case inAnySchema:
	}
	return c
}

// parseDefinitions distributes the rows of a definitionsQuery over its n lookups. ok
// is false unless the rows prove that the query ran, and all are well formed.
func parseDefinitions(rows []string, n int) (found [][]definition, ok bool) {
	found = make([][]definition, n)
	for _, row := range rows {
		if row != "" && row[0] == rowEnd || row == string(rowNothingHidden) {
			continue
		}
		head, text, ok := strings.Cut(row, "\x01")
		if !ok || len(head) < 3 {
			return nil, false
		}
		head, name, _ := strings.Cut(strings.Clone(head), "\x04")
		head, version, _ := strings.Cut(head, "\x03")
		fields := strings.Split(head, "\x02")
		if len(fields[0]) < 3 || (n == 1) != (len(fields) == 1) {
			return nil, false
		}
		d := definition{kind: strings.TrimSpace(fields[0][:2]), hasText: fields[0][2] == '1', schema: fields[0][3:], name: name, text: text, version: version}
		if n == 1 {
			found[0] = append(found[0], d)
		}
		for _, field := range fields[1:] {
			i, err := strconv.Atoi(field)
			if err != nil || i < 0 || i >= n {
				return nil, false
			}
			found[i] = append(found[i], d)
		}
	}
	return found, len(rows) > 0
}
