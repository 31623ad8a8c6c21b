package trial

import (
	"bytes"
	"fmt"

	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/tds"
)

const readTranCount = "SELECT @@TRANCOUNT"

// deferBegin answers a driver's BEGIN as a node does.
func (t *trial) deferBegin(m tds.TransMgr) *deferred.Transaction {
	tran := deferred.Requested(&m)
	tran.Announce(nil, t.conn.Version)
	return &tran
}

// commitAndRollBack calls begin twice. Like a driver, it commits one transaction and rolls back the other.
func (t *trial) commitAndRollBack(begin func() *deferred.Transaction) {
	for _, end := range []struct {
		name string
		typ  tds.TransMgrType
	}{{"the driver's commit", tds.TMCommit}, {"the driver's rollback", tds.TMRollback}} {
		tran := begin()
		_, t.transaction = tran.Descriptors()
		t.expectOpen("after the BEGIN", 1)
		t.runStep(end.name, func() {
			r := t.send(tds.PacketTransMgr, tds.TransMgr{Headers: tds.AllHeaders{Transaction: t.transaction}, Type: end.typ}.Append(nil, t.conn.Version))
			t.must(r.Err())
			t.require(t.transaction == 0, "no ENVCHANGE announced the end of the transaction")
			t.require(!bytes.Equal(tran.Translate(r.Payload), r.Payload), "the ENVCHANGE does not name the transaction")
			t.expectOpen("afterwards", 0)
		})
	}
}

func (t *trial) expectOpen(when string, transactions int) {
	if !t.login.Traits.Uncounted {
		t.expect(when, readTranCount, fmt.Sprint(transactions))
	}
}

func (t *trial) skipUnlessTransactionsAnnounced() {
	t.skipUnless(t.login.BeginsSpares(), "it is not known to announce transactions")
}

func (t *trial) adopt(tran *deferred.Transaction) *deferred.Transaction {
	t.require(tran.Fits(t.session.Spare()), "the server did not announce the transaction")
	tran.Adopt(t.session.TakeSpare())
	return tran
}

// beginInSetup sends a reset, the client's settings and a BEGIN in one batch.
func (t *trial) beginInSetup() {
	t.session.RequireReset()
	t.must(t.link.Apply(t.session.Plan(&t.state.Settings, 0), &t.state.Settings, true))
}

func (t *trial) checkBeginInSetup() {
	t.skipUnlessTransactionsAnnounced()
	t.run(setOptions)
	t.commitAndRollBack(func() *deferred.Transaction {
		tran := t.deferBegin(tds.TransMgr{})
		t.beginInSetup()
		return t.adopt(tran)
	})
}

func (t *trial) beginAhead() {
	t.skipUnlessTransactionsAnnounced()
	t.claim(t.conn.Key.Database) // SendAhead sends a BEGIN only for a client that has resumed its session
	t.commitAndRollBack(func() *deferred.Transaction {
		tran := t.deferBegin(tds.TransMgr{})
		t.sendBeginAhead()
		return t.adopt(tran)
	})
}

func (t *trial) rollBackSpare() {
	t.skipUnlessTransactionsAnnounced()
	t.beginInSetup()
	t.runStep("in a setup batch with a reset", t.beginInSetup)
	t.must(t.link.DropSpare())
	t.expectOpen("after the rollback", 0)
}

func (t *trial) beginDeferred(m tds.TransMgr) *deferred.Transaction {
	tran := t.deferBegin(m)
	t.must(tran.Begin(t.link, &t.state.Settings, t.conn.Version))
	return tran
}

func (t *trial) begin() {
	t.commitAndRollBack(func() *deferred.Transaction { return t.beginDeferred(tds.TransMgr{}) })
	if !t.login.Traits.OneLevel {
		t.commitAndRollBack(func() *deferred.Transaction { return t.beginDeferred(tds.TransMgr{Isolation: otherLevel}) })
	}
}

func (t *trial) beginNested() {
	_, t.transaction = t.beginDeferred(tds.TransMgr{}).Descriptors()
	t.must(t.deferBegin(tds.TransMgr{}).Nest(t.link, t.transaction, t.conn.Version))
	t.expectOpen("after the second BEGIN", 2)
}

func (t *trial) beginByBatch() {
	t.beginDeferred(tds.TransMgr{})
	t.expectOpen("after the BEGIN", 1)
	t.run("COMMIT TRANSACTION")
	t.expectOpen("after the COMMIT", 0)
}

func (t *trial) tranCount(keepRowCount bool) {
	t.skipUnless(!t.login.Traits.Uncounted, "the server has no @@TRANCOUNT")
	t.skipUnless(!keepRowCount || !t.login.Traits.Leaves(), "its reset or its scopes keep session state")
	ask := func(want bool) {
		state, err := t.link.Prober().InTransaction(keepRowCount)
		t.must(err)
		t.require(state.Open == want, "the query reports an open transaction: %v, expected %v", state.Open, want)
	}
	ask(false)
	t.run("BEGIN TRANSACTION")
	if t.transaction != 0 {
		return // a node does not probe for a transaction that the server announced
	}
	t.run(selectTwoRows)
	ask(true)
	if keepRowCount {
		t.expect("after the query", readRowCount, "2")
	}
}

// transactionID checks that the server's ID changes with the outermost transaction, and only then.
func (t *trial) transactionID() {
	version := query.VersionOf(t.conn.Answer)
	t.skipUnless(version.MayIdentifyTransactions(), "it has no CURRENT_TRANSACTION_ID()")
	ask := func(after string, depth int) int64 {
		t.run(after)
		if depth > 0 {
			t.run(selectTwoRows)
		}
		found, err := t.link.Prober().IdentifyTransaction(version)
		t.must(err)
		t.skipUnless(found.Known || !found.KeptRowCount || version.IdentifiesTransactions(), "it has no CURRENT_TRANSACTION_ID()")
		t.require(found.Known && found.Depth == depth, "after %s, the query returned %+v, expected an ID and @@TRANCOUNT %d", after, found, depth)
		if depth > 0 {
			t.expect("after the query", readRowCount, "2")
		}
		return found.ID
	}
	first := ask("SET XACT_ABORT ON BEGIN TRANSACTION", 1)
	t.require(ask("BEGIN TRANSACTION SAVE TRANSACTION s", 2) == first, "a nested BEGIN has changed the ID")
	t.require(ask("ROLLBACK TRANSACTION s COMMIT", 1) == first, "a nested COMMIT or a savepoint has changed the ID")
	t.require(ask("COMMIT BEGIN TRANSACTION", 1) != first, "the next transaction has the same ID")
	t.run("SET IMPLICIT_TRANSACTIONS ON")
	ask("COMMIT", 0)
	t.expectOpen("after the query", 0)
}
