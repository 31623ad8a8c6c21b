package verify

// errLockTimeout is raised when LOCK_TIMEOUT expires.
const errLockTimeout = 1222

// readTransactionChecks test the assumptions under which transaction pooling ends an idle transaction
// that has only read, and begins it again later.
func readTransactionChecks() []check {
	return []check{plainReadCheck("read-transaction", "a temporary table", checkTempTableRead), {
		id: "read-transaction-count", title: "BEGIN TRAN counts twice under IMPLICIT_TRANSACTIONS, and once before it",
		consequence: "After Sluice has released a read-only transaction, @@TRANCOUNT can be wrong, and one COMMIT may not commit.",
		remedy:      pinTransactions,
		run:         checkImplicitTranCount,
	}}
}

func plainReadCheck(id, kind string, run func(*probe)) check {
	return check{
		id: id, title: "A transaction that has read " + kind + " keeps no lock or snapshot",
		consequence: "A transaction can lose a lock or its snapshot when Sluice releases it as read-only.",
		remedy:      pinTransactions,
		run:         run,
	}
}

func checkTempTableRead(p *probe) {
	table := newTable()            // use a new name: an earlier run's table lasts until the server has ended that session
	table.name = "##" + table.name // a second session must see it
	p.setup(p.batch(table.create()))
	checkPlainRead(p, table)
	p.batch("IF @@TRANCOUNT > 0 ROLLBACK DROP TABLE " + table.name)
}

// checkPlainRead checks that a transaction that has read the table does not block another session, and sees that
// session's commit. It tests for blocking, because sys.dm_tran_locks needs a permission.
func checkPlainRead(p *probe, table object) {
	database := p.setup(p.batch(readDatabase)).String()
	if p.hasOutcome() {
		return
	}
	writer, err := p.dial(database)
	if err != nil {
		p.err = err
		return
	}
	defer writer.close()
	read := "SELECT n FROM " + table.name
	for _, level := range []string{"READ COMMITTED", "READ UNCOMMITTED"} {
		p.setup(p.batch("DELETE " + table.name + " INSERT " + table.name + " (n) VALUES (1)"))
		p.setup(p.batch("SET TRANSACTION ISOLATION LEVEL " + level + " BEGIN TRAN " + read))
		p.requireUnblocked(writer, level, "UPDATE "+table.name+" WITH (TABLOCKX) SET n = 2")
		p.expect("a read at "+level+" after another session's commit", p.batch(read), "2")
		p.requireUnblocked(writer, level, "TRUNCATE TABLE "+table.name) // conflicts even with a schema stability lock
		p.setup(p.batch("ROLLBACK"))
	}
}

// requireUnblocked fails the check if another session's statement times out on a lock.
func (p *probe) requireUnblocked(other *client, level, sql string) {
	if p.hasOutcome() {
		return
	}
	r := other.batch("SET LOCK_TIMEOUT 2000 " + sql)
	for _, e := range r.errors {
		p.require(e.Number != errLockTimeout, "after a read at %s, the transaction blocks %q", level, sql)
	}
	p.err = other.err // set this last: a lock timeout would otherwise count as a transient error, not as a failure
	p.setup(r)
}

func checkImplicitTranCount(p *probe) {
	p.setup(p.batch(createTemp))
	for _, step := range []struct{ sql, count string }{
		{"BEGIN TRAN SET IMPLICIT_TRANSACTIONS ON", "1"},
		{"INSERT #sluice_verify VALUES (1)", "1"},
		{"COMMIT", "0"},
		{"SELECT 1", "0"},
		{"SELECT COUNT(*) FROM #sluice_verify", "1"},
		{"ROLLBACK", "0"},
		{"BEGIN TRANSACTION", "2"},
		{"ROLLBACK", "0"},
	} {
		p.setup(p.batch(step.sql))
		p.expect("@@TRANCOUNT after "+step.sql, p.batch(readTranCount), step.count)
	}
	p.expect("the committed rows", p.batch("SELECT COUNT(*) FROM #sluice_verify"), "1")
}
