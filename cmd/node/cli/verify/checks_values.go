package verify

import "sluice.internal/sluice.git/tds"

// lastValuesCheck tests an assumption of transaction pooling, which answers most of these requests without a server.
func lastValuesCheck() check {
	return check{
		id: "transaction-last-values", title: "A driver's begin, commit and rollback set @@ERROR and @@ROWCOUNT to 0",
		consequence: "In transaction pooling, a client that reads these values after such a request can get 0 instead of the earlier value.",
		remedy:      featureInSessionPooling,
		onlyWarns:   true,
		run:         checkValuesAfterManager,
	}
}

func checkValuesAfterManager(p *probe) {
	for _, before := range []string{"SELECT 1 UNION ALL SELECT 2", "RAISERROR('sluice verify', 16, 1)"} {
		for _, step := range []struct {
			name string
			typ  tds.TransMgrType
		}{{"begin", tds.TMBegin}, {"commit", tds.TMCommit}, {"begin", tds.TMBegin}, {"rollback", tds.TMRollback}} {
			p.batch(before)
			p.setup(p.sendTransMgr(tds.TransMgr{Type: step.typ}))
			p.expect("@@ERROR and @@ROWCOUNT after a driver's "+step.name, p.batch("SELECT CONCAT(@@ERROR, ', ', @@ROWCOUNT)"), "0, 0")
		}
	}
}
