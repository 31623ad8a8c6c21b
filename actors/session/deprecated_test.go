package session

import (
	"testing"
	"time"
)

func TestLingerStillSetsTheIdentityHold(t *testing.T) {
	inVirtualTime(t, testLingerStillSetsTheIdentityHold)
}

func testLingerStillSetsTheIdentityHold(t *testing.T) {
	n, _ := startTransactionPooling(t, &txServer{}, func(o *setup) {
		transactionPooled(1)(o)
		o.transaction.IdentityHold = 0
		o.transaction.Linger = time.Hour //nolint:staticcheck // the deprecated field is the subject
	})
	query(t, n.connect(credentials()), "INSERT t VALUES (1)")
	n.timesOutInQueue(n.connect(credentials()), "SELECT 1", 100*time.Millisecond)
}
