package inspect

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// The first character of a row gives its type.
const (
	transactionRowTag = "t" // the session ID, the transaction ID and the Counts, separated by spaces
	endRowTag         = "." // serverIdentityExpr
	selfRowTag        = "s" // in a self-test: @@SPID and CURRENT_TRANSACTION_ID()
)

// serverIdentityExpr names the instance, its host and its version. It needs no permission, and fits a
// parameter of a storedcode.Query.
const serverIdentityExpr = "CONCAT(CAST(SERVERPROPERTY('ServerName') AS nvarchar(128)), N' ', " +
	"CAST(SERVERPROPERTY('ComputerNamePhysicalNetBIOS') AS nvarchar(64)), N' ', CAST(SERVERPROPERTY('ProductVersion') AS nvarchar(32)))"

// logRecordsSelect has a row per transaction. The ID of tempdb is always 2.
const logRecordsSelect = "SELECT transaction_id, " +
	"SUM(CASE WHEN database_id = 2 THEN 0 ELSE ISNULL(database_transaction_log_record_count, 1) END) AS outside, " +
	"SUM(CASE WHEN database_id = 2 THEN ISNULL(database_transaction_log_record_count, 1) ELSE 0 END) AS inside " +
	"FROM sys.dm_tran_database_transactions GROUP BY transaction_id"

const (
	// ownedLockCondition omits a transaction's schema stability locks on metadata. A plain read can leave them, as that
	// of a typed xml column does, and they protect no row.
	ownedLockCondition = "request_owner_type IN (N'TRANSACTION', N'CURSOR') " +
		"AND NOT (request_owner_type = N'TRANSACTION' AND resource_type = N'METADATA' AND request_mode = N'Sch-S')"
	// sharedResourceCondition is true for a lock in tempdb on anything but a #table, which has a negative ID, or a
	// system base table, which has an ID below 100. Every lock on a row or page comes with one on its
	// object. Schemas, types, users and permissions are not objects.
	sharedResourceCondition = "(resource_type = N'OBJECT' AND resource_associated_entity_id >= 100 OR resource_type = N'METADATA' AND request_mode = N'Sch-M' " +
		"AND resource_subtype IN (N'SCHEMA', N'USER_TYPE', N'XML_COLLECTION', N'DATABASE_PRINCIPAL', N'PERMISSIONS'))"
)

// locksByDatabaseSelect is the only scan of the lock manager.
const locksByDatabaseSelect = "SELECT request_session_id AS session_id, resource_database_id AS database_id, " +
	"SUM(CASE WHEN " + ownedLockCondition + " THEN 1 ELSE 0 END) AS owned, " +
	"SUM(CASE WHEN " + ownedLockCondition + " AND " + sharedResourceCondition + " THEN 1 ELSE 0 END) AS shared, " +
	"SUM(CASE WHEN resource_type = N'APPLICATION' THEN 1 ELSE 0 END) AS app " +
	"FROM sys.dm_tran_locks GROUP BY request_session_id, resource_database_id"

// locksBySessionSelect has a row per session. A write to a memory-optimized table has neither log
// records nor locks, and sys.dm_db_xtp_transactions may list only the current database. So a session
// counts as a possible writer if it holds any lock in another database that has such tables.
const locksBySessionSelect = "SELECT k.session_id, " +
	"SUM(CASE WHEN k.database_id = 2 THEN 0 ELSE k.owned END) AS outside, " +
	"SUM(CASE WHEN k.database_id = 2 THEN k.owned ELSE 0 END) AS inside, " +
	"SUM(CASE WHEN k.database_id = 2 THEN k.shared ELSE 0 END) AS shared, SUM(k.app) AS app, " +
	"SUM(CASE WHEN m.name IS NULL OR k.database_id IN (2, DB_ID()) THEN 0 ELSE 1 END) AS xtp " +
	"FROM (" + locksByDatabaseSelect + ") k " +
	"LEFT HASH JOIN (SELECT DISTINCT name FROM sys.dm_os_memory_clerks WHERE type = N'MEMORYCLERK_XTP') m ON m.name = CONCAT(N'DB_ID_', k.database_id) " +
	"GROUP BY k.session_id"

// queryText lists all transactions of the server's sessions. Hash joins read each view once.
const queryText = "/* sluice: inspect transactions */ SELECT CONCAT(N'" + transactionRowTag + "', s.session_id, N' ', s.transaction_id, " +
	"N' ', ISNULL(d.outside, 0), N' ', ISNULL(d.inside, 0), " +
	"N' ', ISNULL(l.outside, 0), N' ', ISNULL(l.inside, 0), N' ', ISNULL(l.shared, 0), N' ', ISNULL(l.app, 0), N' ', ISNULL(v.n, 0), " +
	"N' ', CASE WHEN s.is_user_transaction = 1 AND s.is_local = 1 AND s.is_enlisted = 0 AND s.is_bound = 0 AND a.transaction_id IS NULL THEN 0 ELSE 1 END, " +
	"N' ', ISNULL(x.n, 0) + ISNULL(l.xtp, 0)) " +
	"FROM sys.dm_tran_session_transactions s " +
	"LEFT HASH JOIN (" + logRecordsSelect + ") d ON d.transaction_id = s.transaction_id " +
	"LEFT HASH JOIN (" + locksBySessionSelect + ") l ON l.session_id = s.session_id " +
	"LEFT HASH JOIN (SELECT transaction_id, COUNT(*) AS n FROM sys.dm_tran_active_snapshot_database_transactions WHERE is_snapshot <> 0 GROUP BY transaction_id) v " +
	"ON v.transaction_id = s.transaction_id " +
	"LEFT HASH JOIN (SELECT DISTINCT transaction_id FROM sys.dm_tran_active_transactions WHERE transaction_type = 4) a ON a.transaction_id = s.transaction_id " +
	"LEFT HASH JOIN (SELECT session_id, COUNT(*) AS n FROM sys.dm_db_xtp_transactions GROUP BY session_id) x ON x.session_id = s.session_id " +
	"SELECT CONCAT(N'" + endRowTag + "', " + serverIdentityExpr + ")"

// Errors of the query and the self-test.
var (
	// ErrPermission means that the login lacks a permission that the query needs.
	ErrPermission = errors.New("the login lacks the VIEW SERVER STATE permission")
	// ErrUnsupported means that the server lacks a view or a function.
	ErrUnsupported = errors.New("inspection needs SQL Server 2016 or later")

	errMalformed = errors.New("the result of the inspection query is incomplete or malformed")
)

var (
	// permissionErrors report a missing permission: in a database, for any action, on the server, and on Azure.
	permissionErrors = []int32{262, 297, 300, 371}
	// unsupportedErrors report an unknown function, column or view, and a feature that Babelfish lacks.
	unsupportedErrors = []int32{195, 207, 208, 33557097}
)

// QueryFunc runs a query as storedcode.Conn does.
type QueryFunc func(storedcode.Query) (rows []string, err error)

// run sends a query, and classifies the server's error.
func (query QueryFunc) run(kind roundtrip.Kind, text string) ([]string, error) {
	rows, err := query(storedcode.Query{Kind: kind, Text: text})
	switch e, byServer := errors.AsType[*tds.ServerError](err); {
	case byServer && slices.Contains(permissionErrors, e.Number):
		return nil, fmt.Errorf("%w: %w", ErrPermission, err)
	case byServer && slices.Contains(unsupportedErrors, e.Number):
		return nil, fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	return rows, err
}

// readReport runs the inspection query.
func (query QueryFunc) readReport() (report, error) {
	rows, err := query.run(roundtrip.Inspection, queryText)
	if err != nil {
		return report{}, err
	}
	return parseReport(rows)
}

// parseReport rejects the whole result if any row is malformed, because that row could be a session's
// second transaction.
func parseReport(rows []string) (report, error) {
	rows, server, err := cutEndRow(rows)
	if err != nil {
		return report{}, err
	}
	r := report{server: server, sessions: map[uint16][]transaction{}}
	sessionCount := map[int64]int{}
	for _, row := range rows {
		spid, t, ok := parseTransaction(row)
		if !ok {
			return report{}, errMalformed
		}
		r.sessions[spid] = append(r.sessions[spid], t)
		sessionCount[t.id]++
	}
	for _, list := range r.sessions {
		if sessionCount[list[0].id] > 1 { // bound sessions share an ID; is_bound is not set for the session that they bind to
			list[0].counts.Foreign = 1
		}
	}
	return r, nil
}

// cutEndRow removes the last row, which shows that the result is complete and names the server.
func cutEndRow(rows []string) (rest []string, server string, err error) {
	if len(rows) == 0 {
		return nil, "", errMalformed
	}
	server, ended := strings.CutPrefix(rows[len(rows)-1], endRowTag)
	if !ended || strings.TrimSpace(server) == "" {
		return nil, "", errMalformed
	}
	return rows[:len(rows)-1], server, nil
}

func parseTransaction(row string) (spid uint16, t transaction, ok bool) {
	rest, tagged := strings.CutPrefix(row, transactionRowTag)
	values, counts := strings.Split(rest, " "), t.counts.fields()
	if !tagged || len(values) != 2+len(counts) {
		return 0, t, false
	}
	session, err := strconv.ParseUint(values[0], 10, 16)
	if err != nil {
		return 0, t, false
	}
	if t.id, err = strconv.ParseInt(values[1], 10, 64); err != nil {
		return 0, t, false
	}
	for i, count := range counts {
		if *count, err = strconv.ParseUint(values[2+i], 10, 64); err != nil {
			return 0, t, false
		}
	}
	return uint16(session), t, true
}
