package verify

import (
	"errors"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/storedcode"
)

const (
	riskOfLostWork       = "With pool.inspect_transactions, Sluice can roll back a transaction that has written or holds locks."
	riskOfHeldConnection = "With pool.inspect_transactions, such transactions still keep their connections."
	// tempTableReportSQL is the work of a typical reporting procedure.
	tempTableReportSQL = "CREATE TABLE #sluice_report (n int PRIMARY KEY) INSERT #sluice_report VALUES (1) SELECT n FROM #sluice_report"
)

// inspectionChecks test whether the query of pool.inspect_transactions correctly detects another session's writes
// and locks.
func inspectionChecks() []check {
	checks := []check{
		inspectionCheck("inspect-read", "finds nothing after reads of a ##table", riskOfHeldConnection, onGlobalTable(checkInspectedReads)),
		inspectionCheck("inspect-update-lock", "detects UPDLOCK on a ##table", riskOfLostWork, onGlobalTable(checkInspectedLock)),
		inspectionCheck("inspect-global-table", "detects a write to a ##table", riskOfLostWork, onGlobalTable(func(o inspectionProbe, table object) {
			o.expectStateAfter("INSERT "+table.name+" (n) VALUES (2)", inspect.NotEmpty)
		})),
		inspectionCheck("inspect-temp-table", "recognizes a #table in sp_executesql", riskOfLostWork, func(o inspectionProbe) {
			checkInspectedReport(o, "EXEC sp_executesql N'"+tempTableReportSQL+"'")
		}),
		inspectionCheck("inspect-own-table", "detects changes to a committed #table", riskOfLostWork, checkInspectedOwnTable),
		inspectionCheck("inspect-app-lock", "detects application locks", riskOfLostWork, func(o inspectionProbe) {
			lock := "EXEC sp_getapplock '" + newTable().name + "', 'Shared', "
			o.expectStateAfter(lock+"'Transaction'", inspect.NotEmpty)
			o.expectStateAfter(lock+"'Session'", inspect.NotEmpty)
		}),
		inspectionCheck("inspect-confirmation", "is confirmed only in the inspected transaction", riskOfLostWork, onGlobalTable(checkInspectionConfirmed)),
	}
	return append(checks, blockedRequestChecks()...)
}

// scratchInspectionChecks are the inspection checks that need permanent objects.
func scratchInspectionChecks() []check {
	table, report := newTable(), newProcedure(tempTableReportSQL)
	onTable := func(id, title, consequence string, run func(inspectionProbe, object)) check {
		return inspectionCheck(id, title, consequence, func(o inspectionProbe) {
			o.setup(o.batch("INSERT " + table.name + " (n) VALUES (1)"))
			run(o, table)
		}).needs(table)
	}
	return []check{
		onTable("inspect-read-table", "finds nothing after reads of a table", riskOfHeldConnection, checkInspectedReads),
		onTable("inspect-update-lock-table", "detects UPDLOCK on a table", riskOfLostWork, checkInspectedLock),
		onTable("inspect-write-table", "detects writes to a table by their log records and by their locks", riskOfLostWork, checkInspectedWrites),
		onTable("inspect-snapshot", "detects a snapshot transaction", riskOfLostWork, func(o inspectionProbe, table object) {
			o.setup(o.batch("SET TRANSACTION ISOLATION LEVEL SNAPSHOT")) // the read is rejected unless the database allows this
			o.expectStateAfter("SELECT n FROM "+table.name, inspect.NotEmpty)
		}),
		inspectionCheck("inspect-procedure-temp-table", "recognizes a #table in a procedure", riskOfLostWork, func(o inspectionProbe) {
			checkInspectedReport(o, "EXEC "+report.name)
		}).needs(report),
	}
}

// inspectionProbe is a probe with a second connection, which inspects the probe's transactions.
type inspectionProbe struct {
	*probe
	inspector *client
}

func inspectionCheck(id, title, consequence string, run func(inspectionProbe)) check {
	return check{id: id, title: "Transaction inspection " + title, consequence: consequence, remedy: noInspection, run: func(p *probe) {
		other, err := p.dialInspector()
		if err != nil {
			p.err = err
			return
		}
		defer other.close()
		other.batch("USE master") // a node also inspects from another database; Azure SQL Database refuses the USE
		p.err = other.err
		o := inspectionProbe{p, other}
		o.runInspection(true)
		if !o.hasOutcome() {
			run(o)
		}
	}}
}

// onGlobalTable runs a check on a ##table that has one committed row.
func onGlobalTable(run func(inspectionProbe, object)) func(inspectionProbe) {
	return func(o inspectionProbe) {
		table := newTable()
		table.name = "##" + table.name
		o.setup(o.batch(table.create() + " INSERT " + table.name + " (n) VALUES (1)"))
		run(o, table)
		o.batch("IF @@TRANCOUNT > 0 ROLLBACK SET IMPLICIT_TRANSACTIONS OFF DROP TABLE " + table.name)
	}
}

// runInspection runs the inspection query for the probe's transaction on the second connection.
func (o inspectionProbe) runInspection(ignoreTempdb bool) (a inspect.Answer, counts inspect.Counts) {
	if o.hasOutcome() {
		return a, counts
	}
	a, counts, err := inspect.Look(o.inspector.catalogQuery, o.conn.SPID, ignoreTempdb)
	if cannotInspect(err) {
		o.skipInspection(err)
	} else {
		o.err = err
	}
	return a, counts
}

// expectState fails the check unless inspection finds the probe's transaction in the wanted state.
func (o inspectionProbe) expectState(after string, ignoreTempdb bool, want inspect.State) (inspect.Answer, inspect.Counts) {
	a, counts := o.runInspection(ignoreTempdb)
	if !o.hasOutcome() && want == inspect.Empty && a.State == inspect.NotEmpty {
		o.onlyHoldsConnection = true
	}
	o.require(a.State == want, "after %q, the answer is %q, expected %q: %+v", after, a.State, want, counts)
	return a, counts
}

// expectStateAfter runs SQL in a new transaction, and checks the result of an inspection that ignores #tables.
func (o inspectionProbe) expectStateAfter(sql string, want inspect.State) inspect.Counts {
	o.setup(o.batch("BEGIN TRAN"))
	o.setup(o.batch(sql))
	_, counts := o.expectState(sql, true, want)
	o.batch("IF @@TRANCOUNT > 0 ROLLBACK")
	return counts
}

// checkInspectedReads checks that inspection finds nothing after reads. The inspection includes tempdb, so that it
// shows any lock that a read leaves, even on metadata.
func checkInspectedReads(o inspectionProbe, table object) {
	read := "SELECT n FROM " + table.name
	for _, begin := range []string{"BEGIN TRAN", "SET IMPLICIT_TRANSACTIONS ON"} {
		o.setup(o.batch(begin))
		o.setup(o.batch(read))
		o.expectState(read, false, inspect.Empty)
		for _, failing := range []string{read + "_missing", "SELECT 1 / (n - n) FROM " + table.name} {
			o.require(len(o.batch(failing).errors) > 0, "%q did not fail", failing)
			o.expectState(failing, false, inspect.Empty)
		}
		o.setup(o.batch("ROLLBACK"))
	}
}

func checkInspectedLock(o inspectionProbe, table object) {
	o.expectStateAfter("SELECT n FROM "+table.name+" WITH (UPDLOCK)", inspect.NotEmpty)
}

func checkInspectedWrites(o inspectionProbe, table object) {
	for _, sql := range []string{"INSERT " + table.name + " (n) VALUES (2)", "UPDATE " + table.name + " SET n = 2", "DELETE " + table.name} {
		counts := o.expectStateAfter(sql, inspect.NotEmpty)
		o.require(counts.LogRecords > 0 && counts.Locks > 0, "after %q, the log records or the locks are missing: %+v", sql, counts)
	}
}

// checkInspectedReport tests a call that creates a #table, which is dropped when the call returns.
func checkInspectedReport(o inspectionProbe, call string) {
	o.setup(o.batch("BEGIN TRAN"))
	o.setup(o.batch(call))
	o.expectState(call, false, inspect.NotEmpty) // first, because a harmless failure also ends the check
	o.expectState(call, true, inspect.Empty)
	o.batch("IF @@TRANCOUNT > 0 ROLLBACK")
}

// checkInspectedOwnTable tests whether an inspection can tell a change to a client's #table from a report's work.
func checkInspectedOwnTable(o inspectionProbe) {
	const table = "#sluice_own"
	isReleasedAfter := func(sql string) bool {
		o.setup(o.batch("BEGIN TRAN"))
		o.setup(o.batch("EXEC sp_executesql N'" + sql + "'"))
		defer o.batch("IF @@TRANCOUNT > 0 ROLLBACK")
		if o.hasOutcome() {
			return false
		}
		a, err := inspect.LookBesideTables(o.inspector.catalogQuery, o.conn.SPID, []string{table})
		return err == nil && o.confirms(a) // after an error, a node releases nothing either
	}
	o.setup(o.batch("CREATE TABLE " + table + " (n int) INSERT " + table + " VALUES (1)"))
	for _, change := range []string{
		"INSERT %s VALUES (2)", "UPDATE %s SET n = 2", "DELETE %s", "TRUNCATE TABLE %s",
		"ALTER TABLE %s ADD m int", "CREATE INDEX i ON %s (n)", "DROP TABLE %s",
	} {
		sql := fmt.Sprintf(change, table)
		o.require(!isReleasedAfter(sql), "after %q, the transaction would be rolled back", sql)
	}
	released := isReleasedAfter(tempTableReportSQL + " SELECT n FROM " + table)
	o.onlyHoldsConnection = !o.hasOutcome() && !released
	o.require(released, "a report that has only read the table would keep its connection")
}

// confirms reports whether the probe's session finds the answer's condition true.
func (o inspectionProbe) confirms(a inspect.Answer) bool {
	r := o.batch(storedcode.Confirmation(a.Condition()) + " SELECT " + readonly.Unconfirmed)
	return len(r.errors) == 0 && slices.Equal(r.rows, []string{"0"})
}

// checkInspectionConfirmed tests the SQL condition by which a session confirms that it is still in the inspected
// transaction. The condition must be false in the session's next transaction.
func checkInspectionConfirmed(o inspectionProbe, table object) {
	read := "SELECT n FROM " + table.name
	o.setup(o.batch("SET IMPLICIT_TRANSACTIONS ON"))
	o.setup(o.batch(read))
	a, counts := o.runInspection(true)
	if a.State == inspect.NotEmpty {
		o.decide(Skipped, "a plain read is not found empty (see inspect-read): %+v", counts)
	}
	o.require(o.confirms(a), "the session does not confirm the reported transaction ID")
	o.setup(o.batch("ROLLBACK"))
	o.setup(o.batch(read))
	o.require(!o.confirms(a), "the session confirms the ID of its previous transaction")
}

// cannotInspect reports whether the login or the server lacks what pool.inspect_transactions needs.
func cannotInspect(err error) bool {
	return errors.Is(err, inspect.ErrPermission) || errors.Is(err, inspect.ErrUnsupported)
}

func (p *probe) skipInspection(err error) {
	p.decide(Skipped, "pool.inspect_transactions cannot be used: %v", err)
}
