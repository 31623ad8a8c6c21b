package session

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

func TestExtendedWaitLastsFiveMinutes(t *testing.T) {
	inVirtualTime(t, testExtendedWaitLastsFiveMinutes)
}

func testExtendedWaitLastsFiveMinutes(t *testing.T) {
	const limit, slack = 5 * time.Minute, 2 * time.Millisecond // the queue combines timeouts within its slack
	n, srv, _ := startPrepared(t, 1)
	query(t, connectDirectly(t, srv), createStock)
	c := manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}.connect(t, n)
	n.occupy()
	sent := time.Now()
	sendBatch(t, c, addStock)
	pause(limit - time.Second)
	r, err := c.Read()
	if got := errorNumbers(r); err != nil || !slices.Equal(got, []int32{int32(refusal.QueueTimeout)}) {
		t.Fatalf("got %v, %v, want a queue timeout", got, err)
	}
	if waited := time.Since(sent); waited < limit || waited > limit+slack {
		t.Errorf("the error came after %v, want %v", waited, limit)
	}
}
