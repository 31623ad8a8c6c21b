package query

import (
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// seesOtherSessions follows the permissions that the documentation of sys.dm_exec_sessions names. A server
// returns NULL for a permission that it does not know. Edition 5 is Azure SQL Database. The query reads no
// table, so it begins no implicit transaction.
const seesOtherSessions = "SELECT CASE WHEN HAS_PERMS_BY_NAME(NULL, NULL, 'VIEW SERVER STATE') = 1" +
	" OR HAS_PERMS_BY_NAME(NULL, NULL, 'VIEW SERVER PERFORMANCE STATE') = 1" +
	" OR CAST(SERVERPROPERTY('EngineEdition') AS int) = 5 AND HAS_PERMS_BY_NAME(QUOTENAME(DB_NAME()), 'DATABASE', 'VIEW DATABASE STATE') = 1" +
	" THEN 1 ELSE 0 END"

// SeesOtherSessions asks whether system views show the session any row but its own. transaction is the
// descriptor of the open transaction, or 0. After an error, the result is true.
func (p Prober) SeesOtherSessions(transaction uint64) (bool, error) {
	answer, err := p.queryValueIn(roundtrip.SessionVisibility, transaction, seesOtherSessions)
	if err == nil && answer != "0" && answer != "1" {
		err = tds.ErrNotScalar
	}
	return answer != "0", err
}
