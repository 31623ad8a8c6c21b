package client

import (
	"runtime"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/drain"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A drain does not disconnect a client whose next request has arrived but is still unread:
// closing the socket would reset the connection.
func TestDrainSparesRequestsThatHaveCome(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells")
	}
	ours, theirs := tdstest.Pair(t)
	c := idleConn(ours)
	c.phaseStart = -time.Hour
	c.drain.Begin(0, 0)
	c.drain.Postpone(drain.Idle{}, 0) // marks the timer as started, so that none disconnects the client
	rests := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.postponeDrain(hasSent(ours))
	}
	if rests() {
		t.Error("a client that has been silent for long stays")
	}
	if _, err := theirs.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the request is seen", rests)
}

// A drain that cannot wait any longer ends the session after a response, but not in a transaction.
func TestOverdueDrainEndsAfterAResponse(t *testing.T) {
	for tran, closes := range map[Transaction]bool{NoTransaction: true, EmptyTransaction: true, OpenTransaction: false} {
		ours, _ := tdstest.Pair(t)
		c := idleConn(ours)
		c.phase = phase.Busy
		c.drain.Begin(0, time.Millisecond)
		c.drain.Postpone(drain.Idle{}, 0) // sets the drain's time limit
		c.SetTransaction(tran)
		if next := c.EndRequest(Result{At: c.acceptedAt.Add(time.Second)}); c.Closed() != closes || (next == NextExit) != closes {
			t.Errorf("transaction state %d: closed %v, next %d", tran, c.Closed(), next)
		}
	}
}
