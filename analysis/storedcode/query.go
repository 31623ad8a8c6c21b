package storedcode

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Every query returns at least one row, so that an empty result is never mistaken for a
// valid one. The first character of a row gives its type.
const (
	rowStamp          = 's' // a fingerprint (stamp) that changes whenever any stored code does
	rowCascadeStamp   = 'c' // a fingerprint of the names of tables whose changes cascade
	rowStaleDates     = 'x' // ALTER does not change an object's date
	rowTextStamp      = 'y' // a fingerprint of the text of all definitions
	rowSchemas        = 'm' // several schemas contain code
	rowIgnoresAccents = 'e' // the catalog's collation ignores accents
	rowTable          = 't' // a table with triggers, an active rule or a session-dependent default, or a view or synonym
	rowSearchable     = 'q' // a function, view, synonym, or table whose default calls a function: a search could find it
	rowDDLTriggers    = 'G' // the database has enabled DDL triggers
	rowNoPermission   = 'n' // the login that runs the search lacks VIEW DEFINITION
	rowProcedure      = 'p' // a procedure listed by inventoryQuery
	rowLoginValues    = 'w' // the statement.LoginValueCalls that a module or a column default contains
	rowBackendUse     = 'b' // a function, view, synonym or default that contains a word being searched for
	rowCandidate      = 'i' // the ID of a definition that may call a function such as HOST_NAME(); see callerSearch
	rowCascade        = 'f' // a table whose changes cascade
	rowAllTables      = 'a' // the login sees every table
	rowPermission     = 'v' // the login has VIEW DEFINITION on the database
	rowLogin          = 'l' // followed by 1 if the login sees every object and definition
	rowSchema         = 'h' // the login's default schema
	rowAccess         = 'd' // the result of HAS_DBACCESS
	rowContained      = 'u' // followed by 1 if the database is contained
	rowListed         = 'o' // one definition and its hash, in the list that manifestSelects returns
	rowCollation      = 'k' // the collation, sent with the list of a database's definitions and their hashes (manifestSelects)
	rowDigest         = 'z' // one hash over a database's whole manifest (digestQuery)
	rowEnd            = '.' // the end of a query for definitions; rowPermission may follow
)

// codeTypes are the objects that may change what a request does: code, synonyms,
// views, foreign keys, which cascade, and column defaults.
const codeTypes = "('P', 'PC', 'X', 'RF', 'TR', 'TA', 'V', 'SN', 'FN', 'IF', 'TF', 'FS', 'FT', 'F', 'D')"

// moduleTypes are the codeTypes that are not constraints.
const moduleTypes = "('P', 'PC', 'X', 'RF', 'TR', 'TA', 'V', 'SN', 'FN', 'IF', 'TF', 'FS', 'FT')"

// recentDateCondition is a SQL condition that is true if the object o was modified within 100 ms of
// GETDATE(). The stamp then gets recentMark.
const recentDateCondition = "o.modify_date BETWEEN DATEADD(millisecond, -100, GETDATE()) AND DATEADD(millisecond, 100, GETDATE())"

// collateBinary is a COLLATE clause that lets columns of different collations be combined.
const collateBinary = " COLLATE Latin1_General_BIN2"

const (
	modifyDateExpr   = "CONVERT(nvarchar(30), o.modify_date, 126)"
	unionAll         = " UNION ALL "
	cascadeCondition = "(f.delete_referential_action > 0 OR f.update_referential_action > 0)"
)

// recentMark is appended to a stamp while an object's date is so recent that another
// change could get the same date.
const recentMark = " new"

// sessionDefault returns a SQL condition that is true for a column default k that may depend on
// the backend. The server stores defaults without spaces before parentheses.
var sessionDefault = sync.OnceValue(func() string {
	return likeAny("k.definition", slices.DeleteFunc(backendWords(), func(word string) bool { return strings.Contains(word, " ") })...)
})

// likeAny returns a SQL condition that is true if a column contains any of the constant, lower-case words.
func likeAny(column string, words ...string) string {
	conditions := expressions(words, func(word string) string {
		return "LOWER(" + column + collateBinary + ") LIKE " + sqlquote.Unicode("%"+word+"%")
	})
	return "(" + strings.Join(conditions, " OR ") + ")"
}

// plainDefault reports whether a definition is a column default for which sessionDefault is false.
func plainDefault(d definition) bool {
	return d.kind == "D" && !slices.ContainsFunc(backendWords(), func(w string) bool { return strings.Contains(strings.ToLower(d.text), w) })
}

func hasPermission(database, permission string) string {
	return "HAS_PERMS_BY_NAME(" + sqlquote.Unicode(sqlquote.Name(database)) + ", N'DATABASE', N'" + permission + "') = 1"
}

// onBabelfish is a SQL condition. It is false on SQL Server, which returns NULL for a
// property that it does not know.
const onBabelfish = "SERVERPROPERTY(N'Babelfish') IS NOT NULL"

// viewsDefinitions returns a SQL condition that is true if the login may read a database's definitions.
// Babelfish reports VIEW DEFINITION for no login, but it has no DENY that could limit CONTROL.
func viewsDefinitions(database string) string {
	return "(" + hasPermission(database, "VIEW DEFINITION") + " OR " + onBabelfish + " AND " + hasPermission(database, "CONTROL") + ")"
}

func seesDefinitions(database string) string {
	return "CASE WHEN " + viewsDefinitions(database) + " THEN N'v' ELSE N'' END"
}

// findTaggedRow returns the first row that starts with tag, without the tag.
func findTaggedRow(rows []string, tag byte) (rest string, ok bool) {
	for _, r := range rows {
		if r != "" && r[0] == tag {
			return r[1:], true
		}
	}
	return "", false
}

// taggedRows returns all rows that start with tag, without the tag.
func taggedRows(rows []string, tag byte) (found []string) {
	for _, r := range rows {
		if r != "" && r[0] == tag {
			found = append(found, r[1:])
		}
	}
	return found
}

// askForRow runs a query, and returns the value of a row that its result must have.
func askForRow(ask queryFunc, q Query, tag byte) (rows []string, value string, err error) {
	rows, err = ask(q)
	value, found := findTaggedRow(rows, tag)
	if err == nil && !found {
		err = errIncomplete
	}
	return rows, value, err
}

func endMarkerSelect(database string) string {
	return "SELECT CONCAT(N'.', " + seesDefinitions(database) + ")"
}

// fullVisibilityQuery asks whether the login sees every object of a database. A DENY hides single objects
// in spite of the permission on the database.
func fullVisibilityQuery(database string) Query {
	return Query{Kind: roundtrip.CatalogVisibility, Text: fullVisibilitySelect(database)}
}

func fullVisibilitySelect(database string) string {
	return "SELECT CASE WHEN " + viewsDefinitions(database) + " AND NOT EXISTS (SELECT 1 FROM " + sqlquote.Name(database) +
		".sys.database_permissions WHERE state = 'D' AND type IN ('VW', 'CL')) THEN N'l1' ELSE N'l0' END" + collateBinary
}

// schemaQuery asks for the login's default schema in a database, which need not be the current one.
// Babelfish cannot call sp_executesql by a three-part name.
func schemaQuery(database string) Query {
	const query = "SELECT CONCAT(N'h', SCHEMA_NAME())"
	text := "IF DB_ID() = DB_ID(" + sqlquote.Unicode(database) + ") " + query + " ELSE EXEC " + sqlquote.Name(database) + ".sys.sp_executesql " + sqlquote.Unicode(query)
	return Query{Kind: roundtrip.CatalogSchema, Text: text}
}

// sumOfHashes returns a SQL aggregate that changes with any of the given values in any row.
// CHECKSUM would miss changes that cancel out, such as two objects that swap names.
func sumOfHashes(values ...string) string {
	return "SUM(CAST(" + rowHash(values...) + " AS bigint))"
}

func rowHash(values ...string) string {
	return "CAST(SUBSTRING(HASHBYTES('SHA2_256', CONCAT(" + strings.Join(values, ", N' ', ") + ")), 1, 4) AS int)"
}

// listing says which tables a stamp query lists.
type listing uint8

const (
	noTables       listing = iota
	exactTables            // tables where a write may run code; this reads the text of column defaults
	supersetTables         // exactTables plus all tables with a default; reads no definition, so migrations cannot block it
	indexedTables          // exactTables, and the beginning of an objectIndex
)

// stampSelects returns SELECTs for a fingerprint of all stored code (the stamp), and
// for a list of tables. They read no module definitions. sys is the qualified schema of
// the catalog views; filter is added to each WHERE clause.
func stampSelects(database, sys, filter string, tables listing) string {
	cascades := " FROM " + sys + ".foreign_keys f JOIN " + sys + ".objects p ON p.object_id = f.referenced_object_id WHERE " + cascadeCondition + filter
	q := "SELECT CONCAT(N's', COUNT(*), N' ', " +
		sumOfHashes("o.object_id", "o.schema_id", modifyDateExpr, "o.name"+collateBinary, "p.name"+collateBinary) +
		", N' ', CONVERT(nvarchar(30), MAX(o.modify_date), 126), CASE WHEN MAX(CASE WHEN " + recentDateCondition + " THEN 1 ELSE 0 END) = 1 THEN " + sqlquote.Unicode(recentMark) + " END)" +
		" FROM " + sys + ".objects o LEFT JOIN " + sys + ".objects p ON p.object_id = o.parent_object_id WHERE (o.type IN " + moduleTypes +
		" OR o.type = 'F' AND o.object_id IN (SELECT f.object_id FROM " + sys + ".foreign_keys f WHERE " + cascadeCondition + "))" + filter +
		unionAll + defaultsChecksumSelect(string(rowDefaults), sys, ".objects", "k.type IN ('D', 'C', 'U', 'SP')") + filter +
		unionAll + triggersStampSelect(rowDatabaseTriggers, databaseTriggers(sys+".", false)) + filter +
		unionAll + "SELECT TOP 1 N'G' FROM " + sys + ".triggers WHERE parent_class = 0 AND is_disabled = 0" + filter +
		unionAll + "SELECT CONCAT(N'c', " + sumOfHashes("p.schema_id", "p.name"+collateBinary) + ")" + cascades +
		unionAll + "SELECT " + seesDefinitions(database) +
		unionAll + "SELECT CASE WHEN " + onBabelfish + " THEN N'x' ELSE N'' END" +
		unionAll + "SELECT CASE WHEN " + hasPermission(database, "SELECT") + " OR " + hasPermission(database, "VIEW DEFINITION") + " THEN N'a' ELSE N'' END"
	if tables == noTables {
		return q
	}
	withDefault := func(tag, condition string) string { // lists the tables with such a default
		view := ".default_constraints"
		if tables == supersetTables {
			view, condition = ".objects", "k.type = 'D'"
		}
		return unionAll + "SELECT DISTINCT CONCAT(" + sqlquote.Unicode(tag) + ", p.name" + collateBinary + ") FROM " + sys + view + " k JOIN " + sys + ".objects p ON p.object_id = k.parent_object_id" +
			" WHERE " + condition + filter
	}
	if tables != supersetTables {
		q += unionAll + activeDefaultsSelect(sys) + filter + unionAll + activeExpressionsSelect(sys+".", filter)
	}
	if tables == indexedTables {
		q += indexSelects(sys)
	}
	return q + unionAll + "SELECT CASE WHEN MIN(schema_id) <> MAX(schema_id) THEN N'm' ELSE N'' END FROM " + sys + ".objects WHERE type IN " + codeTypes + filter +
		unionAll + "SELECT DISTINCT CONCAT(N't', p.name" + collateBinary + ") FROM " + sys + ".objects t JOIN " + sys + ".objects p ON p.object_id = t.parent_object_id" +
		" WHERE t.type IN ('TR', 'TA')" + filter +
		unionAll + "SELECT N'e' FROM " + sys + ".schemas WHERE schema_id = 1 AND name = N'db' + NCHAR(243)" + filter +
		unionAll + "SELECT DISTINCT CONCAT(N't', name" + collateBinary + ") FROM " + sys + ".objects WHERE type IN ('V', 'SN')" + filter +
		unionAll + "SELECT DISTINCT CONCAT(N'f', p.name" + collateBinary + ")" + cascades +
		withDefault(string(rowTable), sessionDefault()) +
		unionAll + "SELECT DISTINCT CONCAT(N'q', name" + collateBinary + ") FROM " + sys + ".objects WHERE type IN " + searchedTypes + filter +
		withDefault(string(rowSearchable), callsFunctionCondition) + expressionTablesSelects(sys+".", filter, tables)
}

func stampQuery(database string, tables listing) Query {
	sys := sqlquote.Name(database) + ".sys"
	return Query{Kind: roundtrip.CatalogStamp, Text: stampSelects(database, sys, "", tables) + signaturesStamp(sys, tables) + serverTriggersStamp()}
}

// textStampQuery fingerprints the text of all definitions. It supplements the stamp on
// servers where ALTER does not update an object's date (rowStaleDates).
func textStampQuery(database string) Query {
	text := "SELECT CONCAT(N'y', " + sumOfHashes("m.object_id", "m.definition"+collateBinary) + ") FROM " + sqlquote.Name(database) + ".sys.sql_modules m"
	return Query{Kind: roundtrip.CatalogTextStamp, Text: text}
}

// diagnosisQuery finds out why a stamp query failed. It compiles wherever the stamp query
// does, but reads no catalog rows and so waits for no lock, and it does not open the database.
func diagnosisQuery(database string) Query {
	text := stampSelects(database, "sys", " AND 1 = 0", exactTables) + unionAll + "SELECT CONCAT(N'd', HAS_DBACCESS(" + sqlquote.Unicode(database) + "))"
	return Query{Kind: roundtrip.CatalogDiagnosis, Text: text}
}

// containmentQuery asks whether a database may have users with passwords of their own.
func containmentQuery(database string) Query {
	q := Query{Kind: roundtrip.CatalogDiagnosis}
	q.Text = "SELECT CONCAT(N'u', COUNT(1)) FROM sys.databases WHERE containment <> 0 AND name = " + q.param(database)
	return q
}

// inventoryQuery lists procedures and tables with triggers. A row is rowProcedure or rowTable, the
// schema, NCHAR(1), and the name.
func inventoryQuery(database string, limit int) Query {
	sys := sqlquote.Name(database) + ".sys"
	text := "SELECT TOP " + strconv.Itoa(limit) + " CONCAT(CASE WHEN o.type = 'P' THEN N'p' ELSE N't' END, s.name" + collateBinary + ", NCHAR(1), o.name" + collateBinary + ")" +
		" FROM " + sys + ".objects o JOIN " + sys + ".schemas s ON s.schema_id = o.schema_id" +
		" WHERE o.type = 'P' OR o.object_id IN (SELECT parent_object_id FROM " + sys + ".objects WHERE type = 'TR')" +
		unionAll + "SELECT N'.'"
	return Query{Kind: roundtrip.CatalogInventory, Text: text}
}

func parseInventory(rows []string) (refs []statement.Reference) {
	for _, row := range rows {
		if kindAndSchema, name, ok := strings.Cut(row, "\x01"); ok && kindAndSchema != "" {
			refs = append(refs, statement.Reference{Triggers: row[0] != rowProcedure, Schema: kindAndSchema[1:], Name: name})
		}
	}
	return refs
}
