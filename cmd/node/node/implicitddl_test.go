package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// In TDS 7.1, no token shows that DDL has begun an implicit transaction.
func TestEndOfAnImplicitTransactionWithDDLIsNoticed(t *testing.T) {
	t.Parallel()
	for _, app := range []string{"pooled", "migrate", "observed"} {
		t.Run(app, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			serverWithP(t, s)
			n := nodetest.Start(t, withoutChecks(nodetest.Config(nodetest.Bucket("bucket-001", s, 4, "app1"))))
			awaitAnalysisOfP(t, n, "")
			l := login("app1")
			l.Version, l.AppName = tds.V71, app
			c, seen := loginTo(t, n, l), changesSeen(n)
			run(t, c, "SET IMPLICIT_TRANSACTIONS ON")
			for _, end := range []string{"IF @@TRANCOUNT > 0 ROLLBACK", "IF @@TRANCOUNT > 0 COMMIT"} {
				run(t, c, "ALTER"+pinningBody)
				seen()
				run(t, c, end)
				if !seen() {
					t.Errorf("%s was not noticed", end)
				}
				run(t, c, "SELECT 1")
				seen()
				run(t, c, end)
				if seen() {
					t.Errorf("%s without DDL was announced", end)
				}
			}
		}))
	}
}
