package storedcode

import (
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// DDL triggers are read as the triggers of statement.DDLTable. Those of the server run in master, so they have a
// lookup of their own there. The platform's own triggers, and triggers that the login cannot list, are left out. See
// also logontriggers.go.

const (
	rowDatabaseTriggers = 'H' // a fingerprint of the database's DDL triggers; empty if there are none
	rowServerTriggers   = 'S' // the same for the server's DDL triggers

	serverDDLTable = "(server DDL)"

	// usersTrigger is a SQL condition on a DDL trigger t. The triggers of Amazon RDS are not marked as shipped.
	usersTrigger = "t.is_disabled = 0 AND t.is_ms_shipped = 0 AND LEFT(t.name, 4)" + collateBinary + " <> N'rds_'"
)

// databaseTriggers returns the FROM and WHERE clauses for a database's DDL triggers t, and optionally their modules m.
func databaseTriggers(sys string, modules bool) string {
	return fromTriggers(sys, modules) + " AND t.parent_class = 0"
}

// serverTriggers is databaseTriggers for the server.
func serverTriggers(modules bool) string { return serverTriggersFor("<> N'LOGON'", modules) }

// serverTriggersFor selects the server's triggers by a comparison with the name of their event.
func serverTriggersFor(event string, modules bool) string {
	return fromTriggers("sys.server_", modules) + " AND t.object_id IN (SELECT e.object_id FROM sys.server_trigger_events e WHERE e.type_desc " + event + ")"
}

func fromTriggers(viewPrefix string, modules bool) string {
	from := " FROM " + viewPrefix + "triggers t"
	if modules {
		from += " LEFT JOIN " + viewPrefix + "sql_modules m ON m.object_id = t.object_id"
	}
	return from + " WHERE " + usersTrigger
}

func triggersStampSelect(tag byte, from string) string {
	return "SELECT CONCAT(" + sqlquote.Unicode(string(tag)) + ", " + sumOfHashes("t.object_id", "CONVERT(nvarchar(30), t.modify_date, 126)") + ")" + from
}

// serverTriggersStamp returns a statement for the rowServerTriggers and rowLogonTriggers rows. Azure SQL Database and
// Babelfish lack the views, and a hardened server may deny them. The statement then returns no row.
func serverTriggersStamp() string {
	stamps := triggersStampSelect(rowServerTriggers, serverTriggers(false)) + unionAll + triggersStampSelect(rowLogonTriggers, logonTriggers(false))
	return " IF CAST(SERVERPROPERTY(N'EngineEdition') AS int) IN (2, 3, 4, 8) AND NOT " + onBabelfish + " BEGIN TRY EXEC(" +
		sqlquote.Unicode(stamps) + ") END TRY BEGIN CATCH END CATCH"
}

// ddlTriggers fingerprints the triggers that DDL in a database fires.
type ddlTriggers struct{ database, server string }

func parseDDLTriggers(rows []string) (t ddlTriggers) {
	t.database, _ = findTaggedRow(rows, rowDatabaseTriggers)
	t.server, _ = findTaggedRow(rows, rowServerTriggers)
	return t
}

// isDDL reports whether the lookup is for DDL triggers.
func (l *lookup) isDDL() bool {
	return l.kind == writeSummary && l.schema == statement.DDLSchema && (l.name == statement.DDLTable || l.name == serverDDLTable)
}

var serverDDLLookup = lookup{kind: writeSummary, scope: inSchema, database: "master", schema: statement.DDLSchema, name: serverDDLTable}

// ddlTriggersSelect returns the select of a definitionsQuery for a lookup of DDL triggers. They have no schema.
func (q definitionSelects) ddlTriggersSelect() string {
	from := databaseTriggers(q.sys, true)
	if q.batch[0].name == serverDDLTable {
		from = serverTriggers(true)
	}
	return "SELECT CONCAT(t.type" + collateBinary + ", CASE WHEN m.definition IS NULL THEN N'0' ELSE N'1' END, NCHAR(4), t.name" + collateBinary +
		", NCHAR(1), m.definition" + collateBinary + ")" + from + q.part.condition("t")
}
