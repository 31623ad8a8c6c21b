package verify

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// requestChecks test the conclusions that transaction pooling draws from a request and its response.
func requestChecks() []check {
	return []check{
		transactionCheck("transaction-commit", "BEGIN TRAN and COMMIT are announced", "BEGIN TRAN", "COMMIT"),
		transactionCheck("transaction-implicit", "An implicit transaction and its ROLLBACK are announced",
			createTemp+" SET IMPLICIT_TRANSACTIONS ON INSERT #sluice_verify VALUES (1)", "ROLLBACK"),
		transactionCheck("transaction-aborted", "A rollback caused by an error is announced",
			"CREATE TABLE #sluice_verify (n int PRIMARY KEY) SET XACT_ABORT ON BEGIN TRAN INSERT #sluice_verify VALUES (1)", "INSERT #sluice_verify VALUES (1)"),
		scopeCheck("scope-rpc-set", "SET ends with an sp_executesql RPC", readOptions, func(p *probe) response { return p.executeSQL(setOptions) }),
		scopeCheck("scope-prepared-set", "SET ends with a prepared statement", readOptions, func(p *probe) response { return p.prepare(setOptions, 1) }),
		scopeCheck("scope-dynamic-set", "SET ends with dynamic SQL in a batch", readOptions, func(p *probe) response { return p.batch("EXEC ('" + setOptions + "')") }),
		scopeCheck("scope-rpc-temp-table", "A temporary table ends with an sp_executesql RPC", tempExists, func(p *probe) response { return p.executeSQL(createTemp) }),
		scopeCheck("scope-rpc-isolation-level", "The isolation level ends with an sp_executesql RPC", readLevel, func(p *probe) response { return p.executeSQL(setLevel) }),
		shareDatabases(),
		useCheck("use-batch", "a batch", (*client).batch),
		useCheck("use-rpc", "an sp_executesql RPC", (*client).executeSQL),
		useCheck("use-rpc-parameters", "an sp_executesql RPC with parameters", func(c *client, sql string) response { return c.executeWith(sql, 1) }),
		useCheck("use-prepared", "a prepared statement", func(c *client, sql string) response { return c.prepare(sql, 1) }),
		{
			id: "cancel-acknowledged", title: "A cancel is acknowledged and leaves the connection usable",
			consequence: "A cancelled or timed-out request keeps running, or costs its connection.", remedy: noPooling,
			run: func(p *probe) {
				p.batch(readDatabase) // first check that the server responds at all, or a missing acknowledgement would prove nothing
				p.cancel()
				p.expect("the request after the cancel", p.batch("SELECT 1"), "1")
			},
		},
		{
			id: "session-state", title: "SET is reported by SESSIONSTATE, also after a reset",
			consequence: "An isolation level that Sluice's analyzer misses can reach the next client of the same login.", remedy: featureInSessionPooling,
			run: func(p *probe) {
				if !p.conn.Answer.Recovers() {
					p.decide(Skipped, "the server does not support session recovery (SQL Server 2014 and later do)")
				}
				first := p.setup(p.batch(setLevel)).states
				p.require(len(first) > 0, "no SESSIONSTATE token after SET TRANSACTION ISOLATION LEVEL")
				p.reset("SELECT 1")
				second := p.setup(p.batch("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")).states
				p.require(len(second) > 0, "no SESSIONSTATE token after a reset")
			},
		},
		{
			id: "session-state-withdrawn", title: "State that is reported as unrecoverable is withdrawn when it ends",
			consequence: "In transaction pooling, a client stays pinned after it has dropped its temporary table.",
			remedy:      silenceServerState,
			run: func(p *probe) {
				states := p.setup(p.batch(createTemp)).states
				ids := unrecoverable(states)
				if len(ids) == 0 {
					p.decide(Skipped, "the server does not report a temporary table as unrecoverable")
				}
				left := unrecoverable(append(states, p.setup(p.batch("DROP TABLE #sluice_verify")).states...))
				p.require(len(left) == 0, "the state IDs %v are still unrecoverable after DROP TABLE", left)
				p.decide(Passed, "a temporary table has the state IDs %v", ids)
			},
		},
		{
			id: "identity-restore", title: "Identity values can be restored on another connection",
			consequence: "SCOPE_IDENTITY() and @@IDENTITY cannot be carried to a later batch.", remedy: featureInSessionPooling,
			run: func(p *probe) {
				p.expect("the restore", p.reset(setIdentity+" EXEC ('DECLARE @i TABLE (n numeric(38,0) IDENTITY(9,1)) INSERT @i DEFAULT VALUES')"), "")
				p.expect("SCOPE_IDENTITY() and @@IDENTITY", p.batch(readIdentity), "7, 9")
			},
		},
	}
}

// unrecoverable returns the state IDs whose latest report is unrecoverable.
func unrecoverable(reports []tds.SessionState) (ids []int) {
	for _, report := range reports {
		for _, state := range report.States {
			if ids = slices.DeleteFunc(ids, func(id int) bool { return id == int(state.ID) }); !report.Recoverable {
				ids = append(ids, int(state.ID))
			}
		}
	}
	return ids
}

// transactionCheck returns a check that opens a transaction with the statement begin, and closes it
// with the statement end. The server must announce both events with ENVCHANGE tokens.
func transactionCheck(id, title, begin, end string) check {
	return check{
		id: id, title: title,
		consequence: "Transaction pooling cannot see from responses when a connection is in a transaction.",
		remedy:      askTransactions,
		run: func(p *probe) {
			began := p.batch(begin)
			began.errors = slices.DeleteFunc(began.errors, func(e *tds.ServerError) bool { return e.Number == errTranCount })
			p.setup(began)
			if p.batch(readTranCount).String() == "0" {
				p.decide(Skipped, "the setup opened no transaction on this server")
			}
			p.require(began.announced(tds.EnvBeginTransaction), "no ENVCHANGE 8 when the transaction began")
			ended := p.batch(end).announced(tds.EnvCommitTransaction, tds.EnvRollbackTransaction, tds.EnvTransactionEnded)
			p.require(ended, "no ENVCHANGE 9, 10 or 17 when the transaction ended")
			p.expect("@@TRANCOUNT at the end", p.batch(readTranCount), "0")
		},
	}
}

// scopeCheck returns a check that the given request leaves no session state that the query can detect.
func scopeCheck(id, title, query string, request func(*probe) response) check {
	return check{
		id: id, title: title,
		consequence: "In transaction pooling, a client can lose this state between requests.", remedy: featureInSessionPooling,
		run: func(p *probe) {
			before := p.setup(p.batch(query)).String()
			p.setup(request(p))
			p.expect("after the request", p.batch(query), before)
		},
	}
}

// useCheck returns a check that runs USE through the function send. If the session is still in the new
// database after that request, the server must have announced the change with an ENVCHANGE token.
func useCheck(id, where string, send func(*client, string) response) check {
	return check{
		id: id, title: "USE in " + where + " is announced if it lasts",
		consequence: "In transaction pooling, a client's later requests can run in the wrong database.", remedy: sessionPooling,
		run: func(p *probe) {
			before := p.setup(p.batch(readDatabase)).String()
			r := p.setup(send(p.client, p.useOther()))
			lasts := p.setup(p.batch(readDatabase)).String() != before
			p.require(!lasts || r.announced(tds.EnvDatabase), "the database changed without ENVCHANGE 1")
			p.passWithDetail(lasts, "the database change lasts", "the database change ends with the request")
		},
	}
}
