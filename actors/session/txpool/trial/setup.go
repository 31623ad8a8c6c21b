package trial

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

const (
	setOptions  = "SET DATEFIRST 3 SET LOCK_TIMEOUT 4321"
	readOptions = "SELECT CONCAT(@@DATEFIRST, '|', @@LOCK_TIMEOUT)"
	haveOptions = "3|4321"
	readLevel   = "SELECT CAST(transaction_isolation_level AS int) FROM sys.dm_exec_sessions WHERE session_id = @@SPID"

	setContextInfo = "SET CONTEXT_INFO 0x51"
	setKey         = "EXEC sp_set_session_context N'sluice_verify', 7"
	setReadOnlyKey = "EXEC sp_set_session_context N'sluice_verify_fixed', N'x', 1"

	// otherLevel is READ UNCOMMITTED. Babelfish refuses the stricter levels by default.
	otherLevel = 1
)

// setup restores every form of setting after a reset.
func (t *trial) setup() {
	statements := []string{
		"SET LANGUAGE Deutsch", "SET DATEFORMAT ydm", "SET NOCOUNT ON", "SET XACT_ABORT ON", "SET ANSI_WARNINGS OFF", "SET ANSI_PADDING OFF",
		"SET STATISTICS IO ON", "SET TEXTSIZE 4321", "SET ROWCOUNT 70", "SET DEADLOCK_PRIORITY LOW", "SET QUERY_GOVERNOR_COST_LIMIT 1000",
		"SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
	}
	if !t.login.Traits.Keeps { // otherwise context values pin the client
		statements = append(statements, setContextInfo, setKey, setReadOnlyKey)
	}
	for _, sql := range statements {
		t.attempt(sql)
	}
	t.run(setOptions)
	t.must(t.link.ApplyAfterReset(&t.state.Settings))
	t.expect("after the setup", readOptions, haveOptions)
}

// enterDatabase switches databases as if the connection had logged in to master on one of several
// failover hosts.
func (t *trial) enterDatabase() {
	database := t.conn.Answer.Database
	t.conn.Key.Database = backend.NeutralDatabase
	t.conn.Key.Server = "trial"
	t.conn.Session.Owner = 0
	t.claim(database)
	_, err := t.link.Enter(&t.state.Settings, 0, 0)
	if e, ok := errors.AsType[*tds.ServerError](err); ok && backend.RoleErrorOf(e) != 0 {
		t.err = nil // a read-only database is expected to return this error
		return
	}
	t.must(err)
}

func (t *trial) isolationLevel() {
	t.skipUnless(!t.login.Traits.OneLevel, "the server has only one isolation level")
	t.session.OweLevel(otherLevel)
	t.must(t.link.RestoreLevel(0))
	t.expect("after the batch", readLevel, "1")
}

func (t *trial) emptyBatch() {
	r, err := t.link.Run(query.Batch(roundtrip.EmptyBatch, serversession.EmptyBatch, t.conn.Version))
	t.must(errors.Join(err, r.Err()))
	t.require(r.Rows == 0, "the batch returned rows")
}

func (t *trial) attention() {
	_, err := t.link.Cancel()
	t.must(err)
	t.expect("after the cancel", "SELECT 1", "1")
}

// eachImplicitMode calls step twice: with default settings, and with IMPLICIT_TRANSACTIONS ON. In the
// second case the node wraps its queries, so that they leave no transaction open.
func (t *trial) eachImplicitMode(step func(*statement.Settings)) {
	step(&t.state.Settings)
	if t.login.Traits.Leaves() || t.login.Traits.Uncounted || !t.attempt("SET IMPLICIT_TRANSACTIONS ON") {
		return
	}
	t.runStep("with IMPLICIT_TRANSACTIONS ON", func() {
		step(&t.state.Settings)
		t.expect("afterwards", readTranCount, "0")
	})
}
