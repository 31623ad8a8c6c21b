package verify

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/tds"
)

const riskOfRepeatedWrite = "With pool.inspect_transactions, a blocked request that Sluice sets aside can be applied twice."

// blockedRequestChecks test the steps by which a node sets aside a request that waits for a lock.
func blockedRequestChecks() []check {
	const title = "A cancel and a rollback undo a request that waits for a lock"
	current := inspectionCheck("inspect-blocked-request", "", riskOfRepeatedWrite, checkBlockedRequest)
	current.title = title
	old := current
	old.id, old.title = "blocked-request-tds71", title+" in TDS 7.1"
	old.tds71, old.remedy = true, noInspectionForTDS71
	return []check{current, old}
}

// checkBlockedRequest cancels a request that has written a row and then waits for a third connection's lock. In the second
// round, the lock ends just before the cancel, so that the request may complete.
func checkBlockedRequest(o inspectionProbe) {
	holder, err := o.dial(o.conn.Answer.Database)
	if err != nil {
		o.err = err
		return
	}
	defer holder.close()
	table := newTable()
	table.name = "##" + table.name // it belongs to the holder, because a reset would drop a table of the probe
	o.setup(holder.batch(table.create() + " INSERT " + table.name + " (n) VALUES (1)"))
	// The application lock is for a server that does not lock the rows of a ##table.
	appLock := " EXEC sp_getapplock '" + table.name + "', 'Exclusive', 'Transaction'"
	request := "INSERT " + table.name + " (n) VALUES (2) UPDATE " + table.name + " SET n = n + 10 WHERE n = 1" + appLock
	rows := "SELECT n FROM " + table.name + " ORDER BY n"
	for _, lockEndsFirst := range []bool{false, true} {
		o.setup(holder.batch("BEGIN TRAN SELECT n FROM " + table.name + " WITH (UPDLOCK, ROWLOCK)" + appLock))
		o.setup(o.batch(setImplicitTranOn))
		if o.hasOutcome() || holder.err != nil {
			break
		}
		_, o.err = o.conn.Net.Write(o.batchMessage(0, request))
		reported, err := awaitGrowingWait(o.inspector, holder, o.client)
		if lockEndsFirst {
			holder.batch("ROLLBACK")
		}
		o.exchange(tds.AppendAttention(nil), true)
		o.expect("@@TRANCOUNT after the reset", o.reset(readTranCount), "0")
		holder.batch("IF @@TRANCOUNT > 0 ROLLBACK")
		o.expect("the rows after the reset", o.batch(rows), "1")
		if !o.hasOutcome() {
			o.err, o.onlyHoldsConnection = err, !reported
		}
		o.require(reported, "the query for lock waits did not show the wait and its growing duration")
	}
	if !o.hasOutcome() {
		o.err = holder.err
	}
	if o.hasOutcome() {
		return
	}
	o.setup(o.batch("BEGIN TRAN " + request + " COMMIT"))
	o.expect("the rows after the repeat", o.batch(rows), "2, 11")
}

// awaitGrowingWait reports whether two answers of the query for lock waits show one wait of waiter for holder.
func awaitGrowingWait(asker, holder, waiter *client) (bool, error) {
	var first time.Duration
	seen := false
	for range maxLockWaitPolls {
		time.Sleep(lockWaitPoll)
		a, _, err := inspect.ReadLockWaits(asker.catalogQuery)
		if err != nil {
			return false, err
		}
		i := slices.IndexFunc(a.Chains, blocks(blocking.SPID(holder.conn.SPID), blocking.SPID(waiter.conn.SPID)))
		switch {
		case i < 0:
		case !seen:
			first, seen = a.Chains[i].Longest, true
		case a.Chains[i].Longest > first:
			return true, nil
		}
	}
	return false, nil
}
