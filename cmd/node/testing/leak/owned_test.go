package leak

import (
	"fmt"
	"strconv"
	"strings"
)

// ownedState is a kind of session state whose value identifies the client that set it.
// Owners are numbered from 1.
type ownedState struct {
	name string
	// set returns a batch that leaves the state in the session.
	set func(owner int) string
	// show is a batch that selects the state as one text column. An empty row means no state.
	show string
	// value returns the text that the show batch selects for the owner's state. If it
	// is nil, that text is the owner's number.
	value func(owner int) string
	// reported is true if Sluice can keep this state from other clients only when the server reports
	// the state in SESSIONSTATE tokens.
	reported bool
}

func (s ownedState) valueOf(owner int) string {
	if s.value == nil {
		return strconv.Itoa(owner)
	}
	return s.value(owner)
}

// withOwner replaces each {n} by the owner's number.
func withOwner(text string) func(int) string {
	return func(owner int) string { return strings.ReplaceAll(text, "{n}", strconv.Itoa(owner)) }
}

// numbered formats base plus the owner's number.
func numbered(format string, base int) func(int) string {
	return func(owner int) string { return fmt.Sprintf(format, base+owner) }
}

// oneOf formats one of choices, selected by the owner's number. A leak goes unnoticed only between
// owners that share a choice.
func oneOf(format string, choices ...any) func(int) string {
	return func(owner int) string { return fmt.Sprintf(format, choices[owner%len(choices)]) }
}

// selectAsText returns a query for an expression that is NULL in a new session.
func selectAsText(expression string) string { return "SELECT CONCAT(N'', " + expression + ")" }

// ownedStates returns all kinds of session state. Those that a reset is not known to clear are left
// out: open keys, RAND's seed and impersonation.
func ownedStates(owners int) []ownedState {
	var locks []string
	for owner := 1; owner <= owners; owner++ {
		locks = append(locks, withOwner("IF APPLOCK_MODE('public', 'lock{n}', 'Session') <> 'NoLock' SELECT N'{n}'")(owner))
	}
	return []ownedState{
		{name: "session context", set: withOwner("EXEC sp_set_session_context N'owner', {n}"), show: selectAsText("CAST(SESSION_CONTEXT(N'owner') AS int)")},
		{name: "read-only session context", set: withOwner("EXEC sp_set_session_context N'fixed', {n}, 1"), show: selectAsText("CAST(SESSION_CONTEXT(N'fixed') AS int)")},
		{name: "CONTEXT_INFO", set: numbered("SET CONTEXT_INFO 0x%08x", 0), show: selectAsText("NULLIF(CAST(SUBSTRING(CONTEXT_INFO(), 1, 4) AS int), 0)")},
		{name: "temporary table", set: withOwner("SELECT N'{n}' AS owner INTO #owned"), show: "SELECT owner FROM #owned"},
		{name: "LOCK_TIMEOUT", set: numbered("SET LOCK_TIMEOUT %d", 600000), show: selectAsText("NULLIF(@@LOCK_TIMEOUT, -1) - 600000")},
		{name: "TEXTSIZE", set: numbered("SET TEXTSIZE %d", 10000), show: selectAsText("CASE WHEN @@TEXTSIZE BETWEEN 10000 AND 19999 THEN @@TEXTSIZE - 10000 END")},
		{
			name: "SET options", set: oneOf("SET %s ON", "NOCOUNT", "XACT_ABORT", "NUMERIC_ROUNDABORT", "CURSOR_CLOSE_ON_COMMIT"),
			show: selectAsText("NULLIF(@@OPTIONS & (512 | 16384 | 8192 | 4), 0)"), value: oneOf("%d", 512, 16384, 8192, 4),
		},
		{name: "database", set: withOwner("USE owner{n}"), show: selectAsText("NULLIF(DB_NAME(), N'app1')"), value: withOwner("owner{n}")},
		{name: "language", set: oneOf("SET LANGUAGE %s", "British", "Deutsch"), show: selectAsText("NULLIF(@@LANGUAGE, N'us_english')"), value: oneOf("%s", "British", "Deutsch")},
		{
			name: "isolation level", set: oneOf("SET TRANSACTION ISOLATION LEVEL %s", "READ UNCOMMITTED", "REPEATABLE READ", "SERIALIZABLE"),
			show:  selectAsText("NULLIF(transaction_isolation_level, 2)") + " FROM sys.dm_exec_sessions WHERE session_id = @@SPID",
			value: oneOf("%d", 1, 3, 4), reported: true,
		},
		{name: "@@IDENTITY", set: withOwner("INSERT app1.dbo.identity{n} DEFAULT VALUES"), show: selectAsText("CAST(@@IDENTITY AS bigint) / 1000000000")},
		{name: "SCOPE_IDENTITY", set: withOwner("INSERT app1.dbo.identity{n} DEFAULT VALUES"), show: selectAsText("CAST(SCOPE_IDENTITY() AS bigint) / 1000000000")},
		{
			name: "@@ROWCOUNT", set: numbered("WITH n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT i FROM n OPTION (MAXRECURSION 0)", 100),
			show: selectAsText("CASE WHEN @@ROWCOUNT > 100 THEN @@ROWCOUNT - 100 END"),
		},
		{name: "@@ERROR", set: numbered("THROW %d, 'owned', 1", 60000), show: selectAsText("CASE WHEN @@ERROR > 60000 THEN @@ERROR - 60000 END")},
		{name: "cursor", set: withOwner("DECLARE owned CURSOR GLOBAL SCROLL FOR SELECT N'{n}' OPEN owned"), show: "FETCH FIRST FROM owned"},
		{
			name: "application lock", show: strings.Join(locks, " "),
			set: withOwner("EXEC sp_getapplock @Resource = 'lock{n}', @LockMode = 'Shared', @LockOwner = 'Session'"),
		},
		{
			name: "prepared statement", set: withOwner("DECLARE @h int EXEC sp_prepare @h OUTPUT, NULL, N'SELECT N''{n}'''"),
			show: "DECLARE @h int = 1 EXEC sp_execute @h SET @h = 2 EXEC sp_execute @h",
		},
		// No client commits, so a row is visible only inside its owner's transaction.
		{name: "transaction", set: withOwner("BEGIN TRAN INSERT app1.dbo.uncommitted VALUES (N'{n}')"), show: "SELECT DISTINCT owner FROM app1.dbo.uncommitted"},
	}
}

// ownedObjects returns the batches that create the database objects for the states and the clients.
func ownedObjects(owners int) []string {
	batches := []string{
		"CREATE TABLE uncommitted (owner nvarchar(10))",
		"CREATE TABLE fired (batch nvarchar(4000))",
		"CREATE TRIGGER run_inserted ON fired AFTER INSERT AS DECLARE @batch nvarchar(4000) SELECT @batch = batch FROM inserted EXEC (@batch)",
		"CREATE PROCEDURE run_batch @batch nvarchar(max) AS EXEC (@batch)",
	}
	for owner := 1; owner <= owners; owner++ {
		batches = append(batches, withOwner("CREATE DATABASE owner{n}")(owner), withOwner("CREATE TABLE identity{n} (id bigint IDENTITY({n}000000000, 1))")(owner))
	}
	return batches
}
