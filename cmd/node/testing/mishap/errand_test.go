package mishap

import (
	"encoding/binary"
	"slices"
	"strings"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// An errand is what a program does in one round of TestLockQueues. Its answers must not depend on the order of waiters.
// In its texts, {me} is the program's number, {job} is unique to the program and round, and {value} is the latest
// private value.
//
// The emulator has one writer at a time, and detects no deadlock. So an errand that has written waits only for the
// table gates, which no other errand locks.
type errand struct {
	name    string
	only    commitMode // zero for both
	traits  trait
	setup   []action // before the program turns autocommit off
	opening []action // before the blocker takes its locks
	actions []action
}

type trait uint

const (
	undoable    trait = 1 << iota // the node must be able to set it aside
	timed                         // it gives up while the lock is held
	skippable                     // the node may count its timeout as a skipped request, and refuse its writes
	holdsWriter                   // it waits after a write
	needsChange                   // its answer shows whether it has seen the blocker's change
	lingers                       // it may keep a connection after its wait
)

func (e errand) is(t trait) bool { return e.traits&t != 0 }

// keepsConnection reports whether the errand may need a connection for as long as the lock lasts.
func (e errand) keepsConnection() bool { return !e.is(undoable) || e.is(lingers) }

// An action is one request of an errand.
type action struct {
	text    string
	proc    tds.ProcID // zero for a batch
	cancels bool       // the program cancels it after its timeout
	repeats bool       // and sends it again, without a rollback
	private bool       // its value depends on the order of waiters
}

func texts(all ...string) (actions []action) {
	for _, text := range all {
		actions = append(actions, action{text: text})
	}
	return actions
}

func canceled(first string, rest ...string) []action {
	return append([]action{{text: first, cancels: true}}, texts(rest...)...)
}

// show returns a query whose values the test can find in any response.
func show(values, rest string) string { return "SELECT CONCAT('<<', " + values + ", '>>') " + rest }

const (
	hotRow     = "FROM stock WHERE id = 1"
	sell       = "UPDATE stock SET sold = sold + {job} WHERE id = 1"
	note       = "INSERT ledger VALUES ({job}, 1)"
	secondNote = "INSERT ledger VALUES ({job}, 2)"
	order      = "INSERT orders{me} (job) VALUES ({job})"
	passGate   = "UPDATE gates SET passed = passed + {job} WHERE id = 1"
)

var (
	hotRead    = show("price", hotRow)
	gateRead   = show("id", "FROM gates WHERE id = 1")
	lockedRead = show("sold", "FROM stock WITH (UPDLOCK) WHERE id = 1")
	threeRows  = show("n", "FROM colors")
	lastValues = show("@@ROWCOUNT, ' ', @@ERROR, ' ', @@TRANCOUNT", "")
	saveSale   = action{text: "UPDATE stock SET sold = {value} + {job} WHERE id = 1"}

	lockSchema = []string{
		"ALTER DATABASE app1 SET ALLOW_SNAPSHOT_ISOLATION ON",
		"CREATE TABLE stock (id int PRIMARY KEY, price int, sold int) INSERT stock VALUES (1, 100, 0), (2, 200, 0)",
		"CREATE TABLE gates (id int PRIMARY KEY, passed int) INSERT gates VALUES (1, 0)",
		"CREATE TABLE colors (n int PRIMARY KEY) INSERT colors VALUES (1), (2), (3)",
		"CREATE TABLE ledger (job int, n int)",
		"CREATE PROCEDURE dbo.quote AS " + hotRead + " RETURN 7",
		"CREATE PROCEDURE dbo.report AS CREATE TABLE #lines (n int) INSERT #lines SELECT price " + hotRow + " " + show("n", "FROM #lines"),
		"CREATE PROCEDURE dbo.palette AS CREATE TABLE #p (n int) INSERT #p SELECT n FROM colors " + show("n", "FROM #p"),
		"CREATE PROCEDURE dbo.jot @job int AS INSERT ledger VALUES (@job, 2)",
		"CREATE PROCEDURE dbo.sell @job int AS UPDATE stock SET sold = sold + @job WHERE id = 1 INSERT ledger VALUES (@job, 1)",
		"CREATE PROCEDURE dbo.post @job int AS INSERT ledger VALUES (@job, 1) COMMIT BEGIN TRAN " + hotRead,
	}
	// ownSchema exists for each program.
	ownSchema = "CREATE TABLE orders{me} (id int IDENTITY({me}00, 1), job int) CREATE SEQUENCE numbers{me} START WITH 1"

	cancelsWrite = errand{name: "cancels a write", only: manual, traits: undoable | timed | lingers, actions: canceled(sell, show("@@ERROR, ' ', @@TRANCOUNT", ""), note)}
	readsHotRow  = errand{name: "reads", traits: undoable, actions: texts(hotRead, lastValues)}
)

var errands = []errand{
	readsHotRow,
	{name: "scans", traits: undoable, opening: texts(threeRows), actions: texts(threeRows+" "+show("price", "FROM stock"), lastValues)},
	{name: "reads with a long text", traits: undoable, actions: texts(hotRead + " -- " + strings.Repeat("long ", 2000))},
	{name: "edits", only: manual, traits: undoable, actions: []action{{text: lockedRead, private: true}, saveSale, {text: note}}},
	{name: "retries its lock", only: manual, traits: undoable, actions: []action{{text: lockedRead, private: true, cancels: true, repeats: true}, saveSale}},
	{name: "writes", only: manual, traits: undoable, opening: texts(threeRows), actions: texts(sell, lastValues, note)},
	{name: "writes with an RPC", only: manual, traits: undoable, actions: []action{{text: sell, proc: tds.ProcExecuteSQL}, {text: lastValues}}},
	{name: "writes twice", only: manual, traits: undoable | holdsWriter, actions: texts(note+" "+passGate, lastValues)},
	{name: "writes under XACT_ABORT", only: manual, traits: undoable, setup: texts("SET XACT_ABORT ON"), actions: texts(sell, lastValues, note)},
	{name: "calls a query", traits: undoable, actions: texts("EXEC dbo.quote", lastValues)},
	{name: "calls a report", traits: undoable, actions: texts("EXEC dbo.report")},
	{name: "writes after a report", only: manual, traits: undoable, actions: texts("EXEC dbo.palette", sell, lastValues, note)},
	{name: "calls a write", only: manual, traits: undoable, actions: texts("EXEC dbo.sell {job}", lastValues)},
	{name: "prepares and executes", traits: undoable, actions: []action{{text: hotRead, proc: tds.ProcPrepExec}, {proc: tds.ProcExecute}, {proc: tds.ProcUnprepare}}},
	{
		name: "executes a prepared write", only: manual, traits: undoable,
		setup: []action{{text: sell, proc: tds.ProcPrepare}}, actions: []action{{proc: tds.ProcExecute}, {proc: tds.ProcExecute}},
	},
	{name: "opens a cursor", traits: undoable, actions: []action{{text: hotRead, proc: tds.ProcCursorOpen}, {proc: tds.ProcCursorFetch}, {proc: tds.ProcCursorClose}}},
	{name: "has settings", traits: undoable, setup: texts("SET DATEFIRST 3 SET NOCOUNT ON"), actions: texts(show("price, @@DATEFIRST", hotRow))},
	{name: "reads the last count", traits: undoable, actions: texts(threeRows, show("@@ROWCOUNT, ' ', price", hotRow))},
	{name: "reads the last error", only: automatic, actions: texts("SELECT 1 / 0", show("@@ERROR, ' ', price", hotRow))},
	{name: "reads its identity", setup: texts(order), actions: texts(show("@@IDENTITY, ' ', SCOPE_IDENTITY(), ' ', price", hotRow))},
	{name: "reads its identity afterwards", setup: texts(order), actions: texts(hotRead, show("@@IDENTITY, ' ', SCOPE_IDENTITY()", ""))},

	{name: "cancels a read", traits: undoable | timed | lingers, actions: canceled(hotRead, show("@@ERROR, ' ', @@TRANCOUNT", ""), note)},
	cancelsWrite,
	{name: "cancels two writes", only: manual, traits: undoable | timed | skippable | holdsWriter | lingers, actions: canceled(note+" "+passGate, secondNote)},
	{
		name: "cancels under XACT_ABORT", only: manual, traits: undoable | timed | skippable | lingers,
		setup: texts("SET XACT_ABORT ON"), actions: canceled(sell, show("@@TRANCOUNT", ""), note),
	},
	{name: "has a lock timeout", traits: timed, setup: texts("SET LOCK_TIMEOUT 2500"), actions: texts(hotRead, lastValues)},
	{name: "sets a lock timeout", traits: timed, actions: texts("SET LOCK_TIMEOUT 2500 BEGIN TRY " + hotRead + " END TRY BEGIN CATCH " + show("ERROR_NUMBER()", "") + " END CATCH")},

	{
		name: "has a snapshot", only: manual, traits: needsChange,
		setup: texts("SET TRANSACTION ISOLATION LEVEL SNAPSHOT"), opening: texts(hotRead), actions: texts(sell),
	},
	{name: "has a savepoint", only: manual, opening: texts(threeRows, "SAVE TRAN s"), actions: texts(sell, "ROLLBACK TRAN s", note)},
	{name: "is nested", only: manual, opening: texts(threeRows, "BEGIN TRAN"), actions: texts(hotRead, lastValues, "COMMIT", note)},
	{name: "has called a write", only: manual, traits: holdsWriter, actions: texts("EXEC dbo.jot {job}", passGate)},
	{name: "has written", only: manual, traits: holdsWriter, actions: texts(note, passGate)},
	{
		name: "has a lock", only: manual, opening: texts(show("COUNT(*)", "FROM orders{me} WITH (UPDLOCK)")),
		actions: texts(hotRead, show("COUNT(*)", "FROM sys.dm_tran_locks WHERE resource_associated_entity_id = OBJECT_ID('orders{me}')")),
	},
	{
		name: "has an application lock", only: manual, opening: texts(threeRows, "EXEC sp_getapplock 'job{job}', 'Exclusive'"),
		actions: texts(hotRead, show("APPLOCK_MODE('public', 'job{job}', 'Transaction')", "")),
	},
	{name: "has a #table", only: automatic, setup: texts("SELECT n INTO #mine FROM colors"), actions: texts("DELETE #mine WHERE n = (SELECT MIN(n) FROM #mine) "+hotRead, show("n", "FROM #mine"))},
	{name: "writes in autocommit mode", only: automatic, actions: texts(sell, lastValues)},
	{name: "writes and reads in autocommit mode", only: automatic, actions: texts(note + " " + hotRead)},
	{name: "commits and reads", only: manual, opening: texts(threeRows), actions: texts(note + " COMMIT BEGIN TRAN " + hotRead)},
	{name: "calls a commit", only: manual, opening: texts(threeRows), actions: texts("EXEC dbo.post {job}")},
	{name: "spends an identity", only: manual, traits: holdsWriter, actions: texts(order+" "+gateRead, show("@@IDENTITY", ""))},
	{name: "spends a sequence value", actions: texts("DECLARE @n int = NEXT VALUE FOR numbers{me} " + show("@n, ' ', price", hotRow))},
	{name: "has received rows", actions: texts(show("REPLICATE('x', 7000), n", "FROM colors") + " " + hotRead)},
}

// request returns the action's request. handle is that of the latest prepared statement or cursor.
func (a action) request(text string, handle int32) request {
	number := func(n int32, status byte) []byte {
		header := tds.ParamHeader{Status: status, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
		return binary.LittleEndian.AppendUint32(append(header.Append(nil), 4), uint32(n))
	}
	const keyset, readOnly, fetchNext = 1, 1, 2
	var params []byte
	switch output, sql := number(0, tds.ParamByRef), rig.AppendTextParam(nil, text); a.proc {
	case 0:
		return batch(read, text)
	case tds.ProcExecuteSQL:
		params = sql
	case tds.ProcPrepare, tds.ProcPrepExec:
		params = slices.Concat(output, rig.AppendTextParam(nil, ""), sql)
	case tds.ProcCursorOpen:
		params = slices.Concat(output, sql, number(keyset, tds.ParamByRef), number(readOnly, tds.ParamByRef), output)
	case tds.ProcCursorFetch:
		params = slices.Concat(number(handle, 0), number(fetchNext, 0), number(0, 0), number(10, 0))
	default:
		params = number(handle, 0)
	}
	return request{read, a.proc.String() + " " + text, func(c *tdstest.Client) error { return c.RPC(tds.RPCHeader{ProcID: a.proc}, params, 0) }}
}
