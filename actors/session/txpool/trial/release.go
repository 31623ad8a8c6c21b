package trial

import (
	"strconv"

	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

func (t *trial) skipUnlessReleases() {
	t.skipUnless(t.login.ReleasesTransactions(), "its transactions differ from those of SQL Server")
}

func (t *trial) endReadOnly() {
	t.skipUnlessReleases()
	_, t.transaction = t.beginDeferred(tds.TransMgr{}).Descriptors()
	end := func(condition string, want bool) {
		ended, err := t.link.Prober().EndReadOnly(t.transaction, storedcode.Confirmation(storedcode.Query{Text: condition}))
		t.must(err)
		t.require(ended == want, "with the condition %s, the transaction ended: %v", condition, ended)
	}
	end("1 = 0", false)
	t.expectOpen("after a refused release", 1)
	end("1 = 1", true)
	t.transaction = 0
	t.expectOpen("after the release", 0)
}

func trySaveAndEnd(t *trial) {
	t.skipUnlessReleases()
	t.run(insertIdentitySeven)
	_, t.transaction = t.beginDeferred(tds.TransMgr{}).Descriptors()
	end := func(condition string, want query.SavedEnd) {
		got, err := t.link.Prober().SaveAndEnd(true, t.transaction, storedcode.Confirmation(storedcode.Query{Text: condition}))
		t.must(err)
		want.Read = true
		want.Values = query.Lasting{"7", "7"}
		t.require(got == want, "with the condition %s, the result is %+v, expected %+v", condition, got, want)
	}
	t.run(query.RowCountBatch(query.MaxRows + 1))
	end("1 = 1", query.SavedEnd{KeptRowCount: true})
	t.expect("after a large row count", "SELECT @@ROWCOUNT", strconv.Itoa(query.MaxRows+1))
	t.run(selectTwoRows)
	end("1 = 0", query.SavedEnd{Rows: query.CountOf(2)})
	t.expectOpen("after a refused release", 1)
	t.run(selectTwoRows)
	end("1 = 1", query.SavedEnd{Rows: query.CountOf(2), Ended: true})
	t.transaction = 0
	t.expectOpen("after the release", 0)
}

func (t *trial) beginImplicit() {
	t.skipUnlessReleases()
	t.run("SET IMPLICIT_TRANSACTIONS ON")
	t.commitAndRollBack(func() *deferred.Transaction { return t.beginDeferred(tds.TransMgr{}) })
	_, t.transaction = t.beginDeferred(tds.TransMgr{Name: "sluice"}).Descriptors()
	t.expectOpen("after a named BEGIN", 1)
	t.expect("after a named BEGIN", "SELECT @@OPTIONS & 2", "2")
	t.run("ROLLBACK TRANSACTION sluice")
	t.expectOpen("after the rollback by name", 0)
}

func (t *trial) peekRowCount() {
	t.skipUnlessReleases()
	t.run("BEGIN TRANSACTION")
	t.run(selectTwoRows)
	rows, _, err := t.link.Prober().PeekRowCount(t.transaction)
	t.must(err)
	t.require(rows == query.CountOf(2), "the query did not return the row count 2")
}
