package session

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testwait"
)

// A request that comes as the hold for an identity ends finds the bucket
// informed: it is served, whoever was first.
func TestTransactionHoldEndsAsARequestComes(t *testing.T) {
	t.Parallel()
	const hold = 300 * time.Microsecond
	s := &txServer{}
	n, _ := startTransactionPooling(t, s, func(o *setup) {
		transactionPooled(8)(o)
		o.transaction.Linger = hold
	})
	var wg sync.WaitGroup
	for range 16 {
		c := n.connect(credentials())
		wg.Go(func() {
			for range rounds(100) {
				r, err := c.Query("INSERT t VALUES (1)")
				if err != nil || r.Err() != nil {
					t.Errorf("%v, %v", r.Err(), err)
					return
				}
				testwait.Pause(t.Context(), rand.N(2*hold))
			}
		})
	}
	wg.Wait()
}
