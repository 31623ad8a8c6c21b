package verify

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// scenario is a fixed interleaving of requests from several clients. Its responses must
// not depend on time, session IDs or other sessions.
type scenario struct {
	id, title string
	tds71     bool // the clients use TDS 7.1
	clients   int
	// poolSize is max_connections in transaction pooling. It is less than the number of clients, which
	// forces them to reuse each other's connections.
	poolSize int
	steps    []step
	objects  []object // objects that the scenario needs in the scratch database
}

// step is one action of one client.
type step struct {
	client int
	label  string
	send   func(*player) response // if nil, the client disconnects and logs in again
}

// player is a scenario's client.
type player struct {
	*client
	handle int32 // the handle of the client's prepared statement
}

func batch(client int, sql string) step {
	return step{client, sql, func(p *player) response { return p.batch(sql) }}
}

func reset(client int, sql string) step {
	return step{client, "reset, then " + sql, func(p *player) response { return p.reset(sql) }}
}

func manage(client int, label string, m tds.TransMgr) step {
	return step{client, "the driver's " + label, func(p *player) response { return p.sendTransMgr(m) }}
}

func reconnect(client int) step { return step{client, "reconnect", nil} }

func prepare(client int, sql string) step {
	return step{client, "sp_prepexec " + sql, func(p *player) response {
		r := p.prepare(sql, 1)
		p.handle = r.handle
		return r
	}}
}

func execute(client int, arg int32) step {
	return step{client, "sp_execute", func(p *player) response { return p.execute(p.handle, arg) }}
}

// isolationScenario returns a scenario in which client 0 creates session state with the statement set,
// and all clients look for that state with query. Client 0 must see the state until it resets or
// reconnects. The other clients must never see it. The pool has one connection fewer than there are
// clients.
func isolationScenario(id, title string, shared int, set, query string) scenario {
	s := scenario{id: id, title: title, clients: shared + 1, poolSize: shared}
	everyoneReads := func() {
		for client := s.clients - 1; client >= 0; client-- {
			s.steps = append(s.steps, batch(client, query))
		}
	}
	for _, action := range []step{batch(0, set), reset(0, query), batch(0, set), reconnect(0)} {
		s.steps = append(s.steps, action)
		everyoneReads()
	}
	return s
}

// bulkLoad returns the steps in which client 0 loads rows while the others run queries.
func bulkLoad(table string) []step {
	return []step{
		batch(0, "INSERT BULK "+table+" (n int)"), batch(1, readTranCount), batch(2, readTranCount),
		{0, "bulk rows", func(p *player) response { return p.bulkRows(1, 20, 300) }},
		batch(1, readTranCount), batch(0, "SELECT ISNULL(SUM(n), 0) FROM "+table),
	}
}

func (sc scenario) needs(objects ...object) scenario {
	sc.objects = objects
	return sc
}

func scenarios() []scenario { return slices.Concat(sessionScenarios(), scratchScenarios()) }

// scratchScenarios returns the scenarios that need tables, procedures or triggers in the scratch
// database. The login that creates this code can also read its definition. So no client in these
// scenarios is pinned for unreadable code.
func scratchScenarios() []scenario {
	table, audit, procedure := newTable(), newObject("TABLE", "(id int IDENTITY(500, 1), n int)"), newProcedure(setContext)
	insert := "INSERT " + table.name + " (n) VALUES (1)"
	return append([]scenario{
		isolationScenario("procedure", "CONTEXT_INFO set by a procedure", 1, "EXEC "+procedure.name, readContext).needs(procedure),
		isolationScenario("trigger", "CONTEXT_INFO set by a trigger", 1, insert, readContext).needs(table, newTrigger(table, setContext)),
		scenario{id: "trigger-identity", title: "Identity values after a trigger", clients: 2, poolSize: 1, steps: []step{
			batch(1, readTranCount), batch(0, insert), batch(1, readIdentity), batch(0, readIdentity),
		}}.needs(table, audit, newTrigger(table, "INSERT "+audit.name+" (n) VALUES (2)")),
		scenario{id: "identity-insert", title: "IDENTITY_INSERT", clients: 3, poolSize: 2, steps: []step{
			batch(0, "SET IDENTITY_INSERT "+table.name+" ON"), batch(1, insert), batch(2, insert),
			batch(0, "INSERT "+table.name+" (id) VALUES (7)"), reconnect(0), batch(0, insert), batch(1, "SELECT SUM(id) FROM "+table.name),
		}}.needs(table),
		scenario{id: "bulk-load", title: "Bulk load", clients: 3, poolSize: 2, steps: bulkLoad(table.name)}.needs(table),
	}, tds71TableScenarios()...)
}

func sessionScenarios() []scenario {
	const sum = "SELECT ISNULL(SUM(n), 0) FROM #sluice_verify"
	// By default, Babelfish refuses SERIALIZABLE, and SQL Server refuses to read under SNAPSHOT.
	const level = "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED"
	return []scenario{
		isolationScenario("set-options", "SET options", 1, setOptions, readOptions),
		isolationScenario("ansi-defaults", "SET ANSI_DEFAULTS", 1, "SET ANSI_DEFAULTS ON", "SELECT @@OPTIONS"),
		isolationScenario("context-info", "CONTEXT_INFO", 1, setContext, readContext),
		isolationScenario("session-context", "Session context", 1, setKey, readKey),
		isolationScenario("temp-table", "Temporary tables", 2, createTemp, tempExists),
		{id: "database", title: "USE", clients: 2, poolSize: 1, steps: []step{
			{0, "USE", func(p *player) response { return p.batch(p.useOther()) }},
			batch(1, readDatabase), batch(0, readDatabase), reconnect(0), batch(0, readDatabase),
		}},
		{id: "isolation-level", title: "Isolation level", clients: 2, poolSize: 1, steps: []step{
			batch(0, level), batch(1, readLevel), batch(0, readLevel), reconnect(0), batch(0, readLevel),
			batch(1, "BEGIN TRAN"), batch(1, level), batch(1, readLevel), batch(1, "COMMIT"), batch(0, readLevel),
		}},
		{id: "transaction", title: "Transactions", clients: 3, poolSize: 2, steps: []step{
			batch(0, "BEGIN TRAN"), batch(1, readTranCount), batch(2, readTranCount), batch(0, readTranCount), batch(0, "COMMIT"),
			batch(1, createTemp), batch(1, "BEGIN TRAN INSERT #sluice_verify VALUES (1) COMMIT"),
			batch(1, "BEGIN TRAN INSERT #sluice_verify VALUES (2)"), batch(2, readTranCount), batch(1, sum), batch(1, "ROLLBACK"), batch(1, sum),
			batch(2, "BEGIN TRAN"), reconnect(2), batch(0, readTranCount), batch(2, readTranCount),
			// Unlike a lone BEGIN, this one reaches the server before the client disconnects.
			batch(2, "BEGIN TRAN "+readTranCount), reconnect(2), batch(0, readTranCount), batch(2, readTranCount),
		}},
		{id: "driver-transaction", title: "Transactions that a driver begins", clients: 3, poolSize: 2, steps: []step{
			batch(0, setOptions), batch(1, readTranCount), batch(2, readTranCount),
			manage(0, "begin", tds.TransMgr{Type: tds.TMBegin}), batch(1, readTranCount), batch(0, readTranCount+" "+readOptions),
			manage(0, "commit and begin", tds.TransMgr{Type: tds.TMCommit, BeginNext: true}), batch(2, readTranCount), batch(0, readTranCount),
			manage(0, "rollback", tds.TransMgr{Type: tds.TMRollback}), batch(1, readTranCount), batch(0, readTranCount),
		}},
		tds71ReleaseScenario(),
		{id: "prepared", title: "Prepared statements", clients: 2, poolSize: 1, steps: []step{
			prepare(0, "SELECT @p + 100"), prepare(1, "SELECT @p + 200"), execute(0, 2), execute(1, 3), execute(0, 4), batch(1, readTranCount),
		}},
		{id: "next-batch", title: "Identity values and @@ROWCOUNT in a later batch", clients: 2, poolSize: 1, steps: []step{
			batch(1, readTranCount), batch(0, setIdentity), batch(1, readIdentity), batch(0, readIdentity),
			batch(0, "SELECT 1 UNION ALL SELECT 2"), batch(1, readTranCount), batch(0, "SELECT @@ROWCOUNT"),
		}},
		{id: "bulk-load-temp", title: "Bulk load into a temporary table", clients: 3, poolSize: 2, steps: append([]step{batch(0, createTemp)}, bulkLoad("#sluice_verify")...)},
		{id: "cancel", title: "Cancellation", clients: 3, poolSize: 2, steps: []step{
			batch(0, setOptions),
			{0, "cancel", func(p *player) response { p.cancel(); return response{} }},
			batch(1, readOptions), batch(2, readOptions), batch(0, readOptions),
		}},
	}
}
