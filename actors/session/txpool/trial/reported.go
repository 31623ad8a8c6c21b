package trial

import (
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// checkReportedSpares tests the spare transactions that the begin function starts in TDS 7.1: one that a
// client adopts and commits, and one that the node rolls back.
func (t *trial) checkReportedSpares(begin func()) {
	t.skipUnless(t.login.ReportsSpares(), "its transactions differ from those of SQL Server")
	t.eachImplicitMode(func(*statement.Settings) {
		tran := t.deferBegin(tds.TransMgr{})
		begin()
		t.require(tran.Fits(t.session.Spare()), "the batch did not report a @@TRANCOUNT of 1")
		tran.Adopt(t.session.TakeSpare())
		t.expect("after the BEGIN", readRowCount, "0")
		t.expectOpen("after the BEGIN", 1)
		t.run("COMMIT TRANSACTION")
		t.expectOpen("after the COMMIT", 0)
		begin()
		t.must(t.link.DropSpare())
		t.expectOpen("after the rollback", 0)
	})
}

func (t *trial) reportedBeginInSetup() {
	t.run(setOptions)
	t.checkReportedSpares(t.beginInSetup)
}

func (t *trial) reportedBeginAhead() {
	t.claim(t.conn.Key.Database) // SendAhead sends a BEGIN only for a client that has resumed its session
	t.checkReportedSpares(t.sendBeginAhead)
}

// sendBeginAhead sends a BEGIN in advance, and reads its response.
func (t *trial) sendBeginAhead() {
	if t.err == nil {
		t.must(t.link.SendAhead(serversession.Departure{Settings: &t.state.Settings, Idle: true, Begins: func(*statement.Settings) bool { return true }}))
	}
	t.must(t.link.ReadAhead(&t.state.Settings))
}
