package storedcode

import "sluice.internal/sluice.git/internal/sqlquote"

// Besides triggers and default constraints, a table has expressions that may depend on the backend:
//
//   - Rules are check constraints, and the objects that sp_bindefault and sp_bindrule bind to a column. A write
//     evaluates them, so they are read with the table's triggers.
//   - Computed columns and security predicates are evaluated by a query too, so the search finds them.
//
// Like column defaults (defaults.go), they are fingerprinted only after a table has changed.

const (
	rowActiveExpressions = 'E' // a fingerprint of the active expressions, the bound objects and the security policies

	ruleKind = "C" // definition.kind of any rule
)

// boundObjects returns a derived table b of the distinct pairs of a table and an object that is bound to its columns.
// isBound is a SQL condition that is true if the default o is no constraint.
func boundObjects(sys, isBound string) string {
	by := func(column, condition string) string {
		return "SELECT u.object_id AS table_id, o.object_id FROM " + sys + "objects o JOIN " + sys + "columns u ON u." + column + " = o.object_id WHERE " + condition
	}
	return "(" + by("default_object_id", "o.type = 'D' AND "+isBound) + " UNION " + by("rule_object_id", "o.type = 'R'") + ") b"
}

// notAConstraint is a condition for boundObjects. sys.default_constraints omits the objects of CREATE DEFAULT.
func notAConstraint(sys string) string {
	return "o.object_id NOT IN (SELECT x.object_id FROM " + sys + "default_constraints x)"
}

// tableRules returns a derived table k of all rules. Its columns are the table's ID, the definition, and whether
// the rule is a bound object.
func tableRules(sys string) string {
	return "(SELECT parent_object_id AS table_id, definition" + collateBinary + " AS definition, 0 AS bound FROM " + sys + "check_constraints" +
		unionAll + "SELECT b.table_id, m.definition" + collateBinary + ", 1 FROM " + boundObjects(sys, notAConstraint(sys)) +
		" LEFT JOIN " + sys + "sql_modules m ON m.object_id = b.object_id) k"
}

// withTable returns a FROM clause that joins a source to the table p with the given ID.
func withTable(sys, source, id string) string {
	return " FROM " + source + " JOIN " + sys + "objects p ON p.object_id = " + id
}

// activeExpression returns a SQL condition that is true if the definition of k may depend on the backend, or call a
// user-defined function.
func activeExpression() string {
	return "(" + sessionDefault() + " OR k.definition" + collateBinary + " LIKE N'%[^0-9].%(%')"
}

// activeExpressionsSelect returns the select for rowActiveExpressions. filter is added to each WHERE clause.
func activeExpressionsSelect(sys, filter string) string {
	hashes := func(version, from, condition string) string {
		return "SELECT " + rowHash("p.object_id", "p.schema_id", "p.name"+collateBinary, version) + " AS code" + from + " WHERE " + condition + filter
	}
	const text = "DATALENGTH(k.definition), LEFT(k.definition, 3000)" + collateBinary // before SQL Server 2016, HASHBYTES takes 8,000 bytes
	return "SELECT CONCAT(N'E', SUM(CAST(code AS bigint))) FROM (" +
		hashes(text, withTable(sys, sys+"check_constraints k", "k.parent_object_id"), activeExpression()) + unionAll +
		hashes(text, withTable(sys, sys+"computed_columns k", "k.object_id"), activeExpression()) + unionAll +
		hashes("b.object_id", withTable(sys, boundObjects(sys, notAConstraint(sys)), "b.table_id"), "1 = 1") + unionAll +
		hashes("CONVERT(nvarchar(30), p.modify_date, 126)", " FROM "+sys+"objects p", "p.type = 'SP'") + ") x"
}

// expressionTablesSelects extends a stamp query by rowPolicies, and by the tables with bound objects or active
// expressions. With supersetTables, it lists the tables with any expression, which needs no definition.
func expressionTablesSelects(sys, filter string, tables listing) string {
	active, isBound := activeExpression(), notAConstraint(sys)
	if tables == supersetTables {
		active, isBound = "1 = 1", "o.parent_object_id = 0"
	}
	list := func(tag byte, source, id, condition string) string {
		return unionAll + "SELECT DISTINCT CONCAT(" + sqlquote.Unicode(string(tag)) + ", p.name" + collateBinary + ")" + withTable(sys, source, id) + " WHERE " + condition + filter
	}
	return list(rowTable, sys+"check_constraints k", "k.parent_object_id", active) +
		list(rowTable, boundObjects(sys, isBound), "b.table_id", "1 = 1") +
		list(rowSearchable, sys+"computed_columns k", "k.object_id", active) +
		unionAll + "SELECT DISTINCT N'P' FROM " + sys + "objects WHERE type = 'SP'" + filter
}

// rulesSelect returns the select of a definitionsQuery for the rules of a table. A bound object without a text is
// unreadable code. A constraint lacks one only if the whole database is hidden from the login.
func (q definitionSelects) rulesSelect() string {
	indexes, where := q.matchClauses("p", "d")
	return "SELECT CONCAT(N'C ', CASE WHEN k.bound = 1 AND k.definition IS NULL THEN N'0' ELSE N'1' END, d.name" + collateBinary + indexes + ", NCHAR(1), k.definition)" +
		withTable(q.sys, tableRules(q.sys), "k.table_id") + " JOIN " + q.sys + "schemas d ON d.schema_id = p.schema_id WHERE 1 = 1" + where
}
