package session

import (
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// timeOf returns how long a request takes. In virtual time, that is the time for which it waits.
func timeOf(t *testing.T, c *tdstest.Client, text string) time.Duration {
	t.Helper()
	start := time.Now()
	query(t, c, text)
	return time.Since(start)
}

// readAndPause sends n reads, as a user does who looks at each result.
func readAndPause(t *testing.T, c *tdstest.Client, n int) {
	t.Helper()
	for range n {
		query(t, c, readStock)
		pause(time.Second)
	}
}

func TestWaiterReleasesAnIdleReader(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		reader, waiter := m.connect(t, n), n.connect(credentials())
		if m.version == tds.V71 {
			waiter = n.connect71()
		}
		readAndPause(t, reader, 1) // the node reads the catalog

		for round := range 4 {
			query(t, reader, readStock)
			synctest.Wait()
			if waited := timeOf(t, waiter, "SELECT 1"); waited != 0 {
				t.Errorf("round %d: waited %v for a connection that was idle", round, waited)
			}
			pause(time.Second)
		}

		// A client that sends bursts keeps its connection for a few times its gap.
		const gap = 2 * time.Millisecond
		for range 3 {
			query(t, reader, readStock)
			pause(gap)
		}
		query(t, reader, readStock)
		if waited := timeOf(t, waiter, "SELECT 1"); waited <= gap || waited >= idlepolicy.MinIdle {
			t.Errorf("waited %v after a burst with gaps of %v", waited, gap)
		}
		expectTrue(t, reader, "@@ROWCOUNT = 3 AND @@TRANCOUNT = 1")
	}))
}

// In TDS 7.1, only the server knows whether a read has begun an implicit transaction.
func TestReleaseReplacesTheQueryForTheTransaction(t *testing.T) {
	inVirtualTime(t, testReleaseReplacesTheQueryForTheTransaction)
}

func testReleaseReplacesTheQueryForTheTransaction(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	query(t, connectDirectly(t, srv), createStock)
	c := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}.connect(t, n)
	readAndPause(t, c, 4)

	commit := func() {
		query(t, c, "IF @@TRANCOUNT > 0 COMMIT")
		pause(time.Second)
	}

	commit()
	query(t, c, "IF 1 = 0 "+readStock)
	if waited := timeOf(t, n.connect71(), "SELECT 1"); waited != 0 {
		t.Errorf("waited %v for a client without a transaction", waited)
	}
	pause(time.Second)
	expectTrue(t, c, "@@TRANCOUNT = 0")

	readAndPause(t, c, 2)
	commit()
	before := srv.Stats().Requests
	readAndPause(t, c, 1)
	if got := srv.Stats().Requests - before; got != 2 {
		t.Errorf("the read and its release took %d requests", got)
	}
	expectTrue(t, c, "@@ROWCOUNT = 3 AND @@TRANCOUNT = 1")
}
