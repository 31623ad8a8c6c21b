package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// beyondTheLimit is longer than the shortest limit of an extended wait with ignores_errors, which is a second.
const beyondTheLimit = 1500 * time.Millisecond

func TestIgnoresErrorsLiftsTheLimitOfAWait(t *testing.T) {
	t.Parallel()
	presumePause := func(n *node) (end func()) {
		n.srv.DoubtPauses(func() bool { return true })
		return func() { n.srv.DoubtPauses(nil) }
	}
	for name, tc := range map[string]struct {
		before string
		pooled bool
		block  func(*node) (end func())
	}{
		"queue":                           {"SELECT 1", true, (*node).occupy},
		"presumed pause":                  {"SELECT 1", true, presumePause},
		"presumed pause, pinned":          {"CREATE TABLE #t (a int)", true, presumePause},
		"presumed pause, session pooling": {"SELECT 1", false, presumePause},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, _, _ := startPrepared(t, 1, func(o *setup) {
				o.transaction.ExtensionLimit = time.Nanosecond
				if !tc.pooled {
					o.transaction = nil
				}
			})
			n.setIgnoresErrors(true)
			c := n.connect(credentials())
			query(t, c, tc.before)
			end := tc.block(n)
			n.withQueueTimeout(time.Millisecond, func() {
				sendBatch(t, c, "SET DATEFIRST 3")
				n.awaitExtendedWaits(1)
				testwait.Pause(t.Context(), beyondTheLimit)
			})
			end()
			readSuccess(t, c)
		})
	}
}

func TestLimitReturnsWhenIgnoresErrorsIsCleared(t *testing.T) {
	t.Parallel()
	n, _, _ := startPrepared(t, 1, func(o *setup) { o.transaction.ExtensionLimit = time.Nanosecond })
	n.setIgnoresErrors(true)
	c := manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}.connect(t, n)
	n.occupy()
	n.withQueueTimeout(time.Millisecond, func() {
		sendBatch(t, c, addStock)
		n.awaitExtendedWaits(1)
	})
	n.setIgnoresErrors(false)
	if r, err := c.Read(); err != nil || len(r.Errors()) != 1 || r.Errors()[0].Number != int32(refusal.QueueTimeout) {
		t.Fatalf("got %v, %v", r.Errors(), err)
	}
}
