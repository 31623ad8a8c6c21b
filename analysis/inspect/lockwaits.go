package inspect

import (
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// The rows of the query for lock waits, besides endRowTag. Tabs separate their values.
const (
	waitRowTag    = "w" // the waiter, its blocker, the milliseconds, the wait type and the resource
	sessionRowTag = "b" // the session ID, whether it runs a request, its transactions, its idle seconds, and four names
	scopeRowTag   = "d" // blocking.Scope.Database
)

// lockWaitsSource has a row for each task. sys.dm_exec_requests would show only the coordinator of a parallel query,
// which waits for its workers and not for their locks.
const lockWaitsSource = "FROM sys.dm_os_waiting_tasks WHERE blocking_session_id <> session_id AND wait_type LIKE N'LCK%'"

// nameValue returns the SQL that appends a name to a row. Clients choose these names, so they can contain tabs.
func nameValue(expr string) string {
	return ", NCHAR(9), REPLACE(" + expr + " COLLATE Latin1_General_BIN2, NCHAR(9), N' ')"
}

// lockWaitsText does not scan the lock manager. EngineEdition 5 is Azure SQL Database.
var lockWaitsText = "/* sluice: lock waits */ " +
	"SELECT CONCAT(N'" + waitRowTag + "', session_id, NCHAR(9), blocking_session_id, NCHAR(9), MAX(wait_duration_ms), NCHAR(9), wait_type" +
	nameValue("MAX(resource_description)") + ") " + lockWaitsSource + " GROUP BY session_id, blocking_session_id, wait_type " +
	"SELECT CONCAT(N'" + sessionRowTag + "', s.session_id, NCHAR(9), CASE WHEN s.status = N'sleeping' THEN 0 ELSE 1 END, " +
	"NCHAR(9), ISNULL(s.open_transaction_count, 0), NCHAR(9), ISNULL(DATEDIFF_BIG(second, s.last_request_end_time, GETDATE()), 0)" +
	nameValue("s.login_name") + nameValue("s.host_name") + nameValue("s.program_name") + nameValue("DB_NAME(s.database_id)") + ") " +
	"FROM (SELECT blocking_session_id AS id " + lockWaitsSource + " UNION SELECT session_id " + lockWaitsSource + " AND wait_type LIKE N'LCK_M_SCH_M%') w " +
	"INNER HASH JOIN sys.dm_exec_sessions s ON s.session_id = w.id " +
	"SELECT CONCAT(N'" + scopeRowTag + "', CASE WHEN CAST(SERVERPROPERTY('EngineEdition') AS int) = 5 THEN DB_NAME() ELSE N'' END) " +
	"SELECT CONCAT(N'" + endRowTag + "', " + serverIdentityExpr + ")"

// ReadLockWaits runs the query for lock waits once, without a self-test. It also returns the server's identity.
func ReadLockWaits(query QueryFunc) (a *blocking.Answer, server string, err error) {
	askedAt := time.Now()
	rows, err := query.run(roundtrip.LockWaits, lockWaitsText)
	if err != nil {
		return nil, "", err
	}
	a, server, err = parseLockWaits(rows)
	if err != nil {
		return nil, "", err
	}
	a.AskedAt = askedAt
	return a, server, nil
}

// parseLockWaits rejects the whole result if any row is malformed, because a missing wait would make a waiter a head.
func parseLockWaits(rows []string) (a *blocking.Answer, server string, err error) {
	rows, server, err = cutEndRow(rows)
	if err != nil {
		return nil, "", err
	}
	var (
		waits    []blocking.Wait
		sessions = map[blocking.SPID]blocking.Session{}
		database string
		valid    = true
	)
	number := func(text string, bits int) int64 {
		n, err := strconv.ParseInt(text, 10, bits)
		valid = valid && err == nil
		return n
	}
	spid := func(text string) blocking.SPID { return blocking.SPID(number(text, 16)) }
	for _, row := range rows {
		if row == "" {
			return nil, "", errMalformed
		}
		switch tag, v := row[:1], strings.Split(row[1:], "\t"); {
		case tag == waitRowTag && len(v) == 5:
			waited := time.Duration(number(v[2], 64)) * time.Millisecond
			waits = append(waits, blocking.Wait{Waiter: spid(v[0]), Blocker: spid(v[1]), For: waited, Type: v[3], Resource: v[4]})
		case tag == sessionRowTag && len(v) == 8:
			s := blocking.Session{Running: number(v[1], 32) > 0, InTransaction: number(v[2], 32) > 0, User: v[4], Host: v[5], App: v[6], Database: v[7]}
			if !s.Running {
				s.Idle = time.Duration(max(number(v[3], 64), 0)) * time.Second
			}
			sessions[spid(v[0])] = s
		case tag == scopeRowTag:
			database = row[1:]
		default:
			valid = false
		}
	}
	if !valid {
		return nil, "", errMalformed
	}
	a = blocking.NewAnswer(waits, sessions)
	a.Scope.Database = database
	return a, server, nil
}
