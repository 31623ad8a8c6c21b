package queryfault

import (
	"fmt"
	"slices"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Schema returns the batches that prepare a database for scripts.
func Schema() []string {
	return []string{
		"CREATE TABLE ledger (id int IDENTITY, n int)",
		"CREATE TABLE prices (id int PRIMARY KEY)",
		"INSERT prices VALUES (1)",
		"CREATE PROCEDURE dbo.book AS BEGIN TRAN " + insert(7) + " COMMIT",
		"CREATE VIEW dbo.list AS SELECT id FROM prices", // only a lookup shows whether it takes locks
		"CREATE PROCEDURE dbo.find @condition varchar(99) AS EXEC ('SELECT id FROM prices WHERE ' + @condition)",
	}
}

// A risk says which faults may disconnect a program. The loss of a value that it reads always may.
type risk uint8

const (
	never      risk = iota // no query runs in a transaction that must keep its backend
	atRollback             // only those that roll back
	always                 // a query cannot be repeated, and the program has state on its backend
)

// A Script is a program that ignores errors and never reconnects.
type Script struct {
	Name string
	// Targets are the kinds of queries for which the script exists. A query that only follows a failure is not listed.
	Targets []roundtrip.Kind
	// SharesDatabases and SessionPooling are settings that the node needs.
	SharesDatabases, SessionPooling bool
	// HidesCode means that the login must lack VIEW DEFINITION.
	HidesCode bool

	version tds.Version
	risk    risk
	steps   []step
}

func script(name string, v tds.Version, r risk, steps ...step) Script {
	return Script{Name: fmt.Sprintf("%s in TDS %v", name, v), version: v, risk: r, steps: steps}
}

func (s Script) sends(kinds ...roundtrip.Kind) Script {
	s.Targets = kinds
	return s
}

// Faults returns faults of the given length that start at each target, with and without a rollback.
func (s Script) Faults(queries int) (all []Fault) {
	for _, kind := range s.Targets {
		all = append(all, Fault{Kind: kind, Queries: queries}, Fault{Kind: kind, Queries: queries, RollsBack: true})
	}
	return all
}

var (
	begin           = control("BEGIN TRAN")
	commit          = control("IF @@TRANCOUNT > 0 COMMIT TRAN")
	rollback        = control("IF @@TRANCOUNT > 0 ROLLBACK TRAN")
	chainedCommit   = control("IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION")
	chainedRollback = control("IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION")
	implicit        = batch("SET IMPLICIT_TRANSACTIONS ON")
	option          = batch("SET DATEFIRST 3")
	pin             = batch("CREATE TABLE #work (n int)")
	read            = batch("SELECT id FROM prices")
)

// Scripts returns programs that together make the node send all Kinds.
func Scripts() []Script {
	old, recent := tds.V71, tds.V74
	chain := []step{option, begin, handover, write(1), chainedCommit, idle, write(2), chainedRollback, idle, write("@@DATEFIRST"), chainedCommit, handover, write(4), rollback}
	// It has no pause, in which a poll of the catalog could end the BEGIN that was sent in advance.
	unusedBegins := slices.Repeat([]step{begin, read, chainedCommit, read, chainedCommit, commit, read}, 2)
	managerBegin := manager("BEGIN", tds.TransMgr{Type: tds.TMBegin, Isolation: 4})
	shared := script("a reset on a shared connection", recent, always, eviction, pin, arm, reset, write(1)).sends(roundtrip.EnterDatabase)
	shared.SharesDatabases = true
	moving := []step{begin, write(1), move, write(2), commit}
	unpooled := script("a former server in session pooling", old, always, moving...).sends(roundtrip.SaveLast)
	unpooled.SessionPooling = true
	compare := batch("SELECT id FROM ledger WHERE n = @@SPID")
	hidden := script("a default that may be hidden", recent, atRollback, write(1), handover, begin, write(2), compare, write(3), commit).sends(roundtrip.HiddenDefaults)
	hidden.HidesCode = true
	return slices.Concat(scriptsFor(old), scriptsFor(recent), []Script{
		shared, unpooled, hidden,
		script("a former server", old, atRollback, moving...).sends(roundtrip.TransactionID),
		script("implicit writes", old, atRollback, implicit, write(1), idle, write(2), commit).sends(roundtrip.TranCountKept),
		script("a procedure's transaction", old, atRollback, begin, write(1), batch("EXEC dbo.book"), idle, write(2), commit).sends(roundtrip.TranCountKept),
		script("a savepoint", old, atRollback, begin, write(1), batch("SAVE TRAN s"), write(2), batch("ROLLBACK TRAN s"), idle, write(3), commit),
		script("RAISERROR under XACT_ABORT", old, atRollback, batch("SET XACT_ABORT ON"), begin, write(1), batch("RAISERROR('no', 16, 1)"), write(2), commit),
		script("chained transactions", old, never, chain...).sends(roundtrip.SetupBeginReported, roundtrip.BeginAheadReported, roundtrip.RollBackSpare),
		script("chained transactions", recent, never, chain...).sends(roundtrip.SetupBegin, roundtrip.BeginAhead),
		script("a read after an unused BEGIN", recent, never, unusedBegins...).sends(roundtrip.RollBackSpare),
		script("a nested chain", old, atRollback, begin, write(1), begin, arm, chainedCommit, write(2), commit, write(3), rollback).sends(roundtrip.BeginBatch),
		script("a nested chain", recent, always, managerBegin, write(1), begin, manager("COMMIT and BEGIN", tds.TransMgr{Type: tds.TMCommit, BeginNext: true}),
			write(2), commit, write(3), rollback).sends(roundtrip.BeginNested),
		script("a pinned BEGIN", recent, never, pin, managerBegin, write(1), rollback).sends(roundtrip.IsolationLevel, roundtrip.BeginRequest),
		script("many prepared statements", recent, never, append(slices.Repeat([]step{prepareAndRun("SELECT 1")}, 40), write(1))...).sends(roundtrip.UnprepareStatements),
		script("a count of users", recent, atRollback, begin, write(1), batch("DECLARE @n int SELECT @n = COUNT(*) FROM sysprocesses"), rollback).sends(roundtrip.SessionVisibility),
		script("a cancel", recent, never, read, canceled, write(1)).sends(roundtrip.EmptyBatch),
	})
}

func scriptsFor(v tds.Version) []Script {
	return []Script{
		script("a reader", v, never, begin, read, commit, idle, begin, read, handover, write(1), rollback).sends(roundtrip.EndReadOnly),
		script("an implicit reader", v, atRollback, implicit, read, idle, write(1), write(2), commit).sends(roundtrip.BeginImplicit),
		script("a reader without counts", v, atRollback, batch("SET NOCOUNT ON"), begin, batch("DECLARE @id int SELECT @id = id FROM prices"), idle, write(1), rollback).sends(roundtrip.SaveAndEnd),
		script("a count after a release", v, atRollback, batch("SET NOCOUNT ON"), begin, batch("DECLARE @id int SELECT @id = id FROM prices"), idle, write("@@ROWCOUNT"), commit),
		script("a lookup without counts", v, atRollback, batch("SET NOCOUNT ON"), begin, read, batch("DECLARE @id int SELECT @id = id FROM dbo.list"), handover, lookup, write(1), rollback).
			sends(roundtrip.PeekRowCount),
		script("a search", v, atRollback, begin, batch("EXEC dbo.find 'id = 1'"), handover, write(1), rollback),
		script("a lookup in a full pool", v, atRollback, begin, read, batch("SELECT id FROM dbo.list"), handover, lookup, write(1), rollback).sends(roundtrip.CatalogReads),
		script("an error", v, atRollback, begin, read, batch("SELECT 1 / 0"), handover, write(1), rollback).sends(roundtrip.SaveLast),
		script("a read of an error", v, atRollback, begin, read, batch("SELECT 1 / 0"), handover, batch("WHILE @@ERROR = 8134 "+insert(1)), write(2), rollback).sends(roundtrip.RestoreError),
		script("identity values", v, atRollback, write(1), handover, begin, batch("UPDATE ledger SET n = 2"), write("SIGN(SCOPE_IDENTITY())"), commit).
			sends(roundtrip.SaveIdentity, roundtrip.RestoreIdentity),
		script("a reader's identity values", v, never, begin, read, commit, idle, write(1), handover, begin, read, write("SIGN(SCOPE_IDENTITY())"), rollback),
		script("a row count", v, atRollback, begin, read, handover, write("@@ROWCOUNT"), write(2), rollback).sends(roundtrip.RestoreRowCount),
		script("an uncertain option", v, never, batch("SELECT @@ROWCOUNT"), batch("SET NOCOUNT ON IF 1 = 1 SET DATEFIRST 3 DECLARE @id int SELECT @id = id FROM prices"), handover, write("@@DATEFIRST")).
			sends(roundtrip.SaveRowCount, roundtrip.ReadBack, roundtrip.SetupBatch),
		script("a context", v, never, batch("DECLARE @c varbinary(4) = CAST(5 + 1 AS varbinary(4)) SET CONTEXT_INFO @c"), handover, write("SIGN(DATALENGTH(CONTEXT_INFO()))")).
			sends(roundtrip.ReadContext),
		script("a prepared statement", v, atRollback, prepareAndRun(insert(1)), handover, begin, write(2), execute, write(3), commit).sends(roundtrip.PrepareStatements),
	}
}
