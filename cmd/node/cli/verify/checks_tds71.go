package verify

import "slices"

const (
	setImplicitTranOn = "SET IMPLICIT_TRANSACTIONS ON"
	guardedCommit     = "IF @@TRANCOUNT > 0 COMMIT TRAN"
	guardedRollback   = "IF @@TRANCOUNT > 0 ROLLBACK TRAN"
)

// tds71Checks test transactions in TDS 7.1, where the server sends no ENVCHANGE token when one begins or ends.
func tds71Checks() []check {
	checks := readTransactionChecks()
	for i := range checks {
		checks[i].id += "-tds71"
		checks[i].title += " (TDS 7.1)"
		checks[i].tds71 = true
	}
	return append(checks, check{
		id: "transaction-count-tds71", title: "@@TRANCOUNT shows the transactions that TDS 7.1 does not announce",
		consequence: "Sluice can miss a transaction of a TDS 7.1 driver, and roll back its writes.",
		remedy:      directTDS71, tds71: true, run: checkTDS71TranCount,
	})
}

// checkTDS71TranCount tests the changes of @@TRANCOUNT that a node infers from requests and errors, or reads with a
// query.
func checkTDS71TranCount(p *probe) {
	const insert = "INSERT #sluice_verify VALUES (@p)"
	after := func(what, count string) { p.expect("@@TRANCOUNT after "+what, p.batch(readTranCount), count) }
	duplicate := func() {
		p.require(len(p.batch("INSERT #sluice_verify VALUES (1)").errors) > 0, "a duplicate key caused no error")
	}
	p.setup(p.batch("CREATE TABLE #sluice_verify (n int PRIMARY KEY)"))
	p.setup(p.executeWith(insert, 1))
	after("an RPC with autocommit", "0")
	p.setup(p.batch(setImplicitTranOn))
	after(setImplicitTranOn, "0")
	after("a query for @@TRANCOUNT", "0")
	p.setup(p.executeWith(insert, 2))
	after("an RPC with autocommit off", "1")
	duplicate()
	after("a duplicate key", "1")
	p.setup(p.batch(guardedCommit))
	after("a commit", "0")
	p.setup(p.prepare(insert, 4))
	after("a prepared statement with autocommit off", "1")
	p.setup(p.batch("SET XACT_ABORT ON"))
	duplicate()
	after("a duplicate key under XACT_ABORT", "0")
	p.expect("the sum of the committed rows", p.batch("SELECT SUM(n) FROM #sluice_verify"), "3")
}

// tds71ReleaseScenario has one connection for two clients, so the second client is served only if Sluice releases the
// first client's idle transaction.
func tds71ReleaseScenario() scenario {
	const commitAndBegin = "IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION"
	return scenario{id: "release-tds71", title: "Idle transactions in TDS 7.1", tds71: true, clients: 2, poolSize: 1, steps: []step{
		batch(1, readTranCount), batch(0, "BEGIN TRANSACTION"), batch(0, "SELECT 71"), batch(1, readTranCount), batch(0, readTranCount),
		batch(0, commitAndBegin), batch(0, "SELECT 71"), batch(1, readTranCount), batch(0, "ROLLBACK"), batch(0, readTranCount),
	}}
}

// tds71TableScenarios return the scenarios in which stored rows show what a transaction has done.
func tds71TableScenarios() []scenario {
	table := newObject("TABLE", "(n int)")
	sum := "SELECT ISNULL(SUM(n), 0) FROM " + table.name
	insert := "INSERT " + table.name + " VALUES (@p)"
	write := func(n int32) step {
		return step{0, "sp_executesql " + insert, func(p *player) response { return p.executeWith(insert, n) }}
	}
	// Client 1 reads the table only while client 0 has no lock on it.
	released := []step{batch(0, sum), batch(1, readTranCount), batch(0, readTranCount)}
	others := []step{batch(1, readTranCount), batch(2, readTranCount), batch(0, readTranCount)}
	commit := []step{batch(0, guardedCommit), batch(0, guardedRollback), batch(1, sum)}
	rollback := []step{batch(0, guardedRollback), batch(1, sum)}
	start := []step{batch(1, sum), batch(0, setImplicitTranOn)}
	return []scenario{
		scenario{
			id: "release-table-tds71", title: "Writes after a released transaction in TDS 7.1", tds71: true, clients: 2, poolSize: 1,
			steps: slices.Concat(start, released, []step{write(1)}, commit, released, []step{write(20)}, rollback),
		}.needs(table),
		scenario{
			id: "transaction-tds71", title: "Unannounced transactions in TDS 7.1", tds71: true, clients: 3, poolSize: 2,
			steps: slices.Concat(start, []step{write(1)}, others, commit, []step{prepare(0, insert)}, others, rollback, []step{execute(0, 300)}, others, commit),
		}.needs(table),
	}
}
