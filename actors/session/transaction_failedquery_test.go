package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// These tests cover the wait after a failed query. Package queryfault covers each kind of query, and rollbacks.

const (
	firstEntry  = "INSERT entries VALUES (1)"
	secondEntry = "INSERT entries VALUES (2)"
)

// startUnanswered returns a TDS 7.1 client with an uncommitted write, whose server fails every query for @@TRANCOUNT.
func startUnanswered(t *testing.T, options string) (*erring, *tdstest.Client) {
	e := startErring(t, 1)
	query(t, connectDirectly(t, e.srv), "CREATE TABLE entries (n int)")
	c := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON " + options}.connect(t, e.node)
	e.fail(failBatches("@@TRANCOUNT"))
	query(t, c, firstEntry)
	pause(10 * errorWait) // an idle client has no deadline
	if err := c.Batch(secondEntry, 0); err != nil {
		t.Fatal(err)
	}
	pause(time.Second)
	return e, c
}

func (e *erring) expectEntries(sum string) {
	e.t.Helper()
	expectTrue(e.t, connectDirectly(e.t, e.srv), "(SELECT ISNULL(SUM(n), 0) FROM entries) = "+sum)
}

func TestRequestWaitsForTranCount(t *testing.T) {
	t.Parallel()
	t.Run("until the server answers", virtual(func(t *testing.T) {
		e, c := startUnanswered(t, "")
		e.recover()
		if r, err := c.Read(); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		query(t, c, "COMMIT")
		e.expectEntries("3")
	}))
	t.Run("until queue_timeout", virtual(func(t *testing.T) {
		e, c := startUnanswered(t, "")
		start := time.Now()
		r, _ := c.Read()
		if got := r.Errors(); len(got) == 0 || got[0].Number != int32(refusal.BackendLost) || time.Since(start).Round(time.Second) != errorWait-time.Second {
			t.Fatalf("errors %v after %v", got, time.Since(start))
		}
		if _, err := c.Query("COMMIT"); err == nil {
			t.Error("the client is still connected")
		}
		e.expectEntries("0")
		if e.events.count("an internal query failed in its transaction") != 1 {
			t.Error("the disconnect is not logged")
		}
	}))
	for _, option := range []string{"SET XACT_ABORT OFF", "SET XACT_ABORT ON"} {
		t.Run("until a cancel, with "+option, virtual(func(t *testing.T) {
			e, c := startUnanswered(t, option)
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			for done := (tds.Done{}); done.Status&tds.DoneAttention == 0; {
				r, err := c.Read()
				if err != nil {
					t.Fatal(err)
				}
				done, _ = r.Done()
			}
			e.recover()
			expectRefused(t, c, "IF @@TRANCOUNT > 0 COMMIT", "canceled")
			e.expectEntries("0")
		}))
	}
}

// The node answers sp_unprepare itself. Its success would suggest that the transaction is intact.
func TestLocalAnswerWaitsForTranCount(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		e := startErring(t, 1)
		query(t, connectDirectly(t, e.srv), "CREATE TABLE entries (n int)")
		c := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}.connect(t, e.node)
		handle := rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "UPDATE entries SET n = @a"))
		e.fail(failBatches("@@TRANCOUNT"))
		query(t, c, firstEntry)
		pause(errorWait)
		if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcUnprepare}, intParam(nil, handle), 0); err != nil {
			t.Fatal(err)
		}
		r, _ := c.Read()
		if got := r.Errors(); len(got) == 0 || got[0].Number != int32(refusal.BackendLost) {
			t.Errorf("errors %v, want %d", got, refusal.BackendLost)
		}
	})
}

// The node gives up the backend of a transaction that has only read before it analyzes the next request. So it can
// answer a commit itself, although the server still fails every query.
func TestReaderCommitsWithoutTranCount(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		e := startErring(t, 1)
		c := manualCommit{version: tds.V71, begin: "BEGIN TRAN"}.connect(t, e.node)
		query(t, c, "SELECT 1")
		e.fail(failBatches(""))
		pause(time.Second) // the release of the transaction fails
		if e.failed.Load() == 0 {
			t.Fatal("no query has failed")
		}
		start := time.Now()
		query(t, c, "COMMIT")
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the commit has waited for %v of virtual time", waited)
		}
	})
}

func TestFailedRequestKeepsNoBackendAfterTheFault(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		e := startErring(t, 1)
		old := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}
		other, c := old.connect(t, e.node), old.connect(t, e.node)
		e.fail(failBatches(""))
		for range 2 { // the second request does not wait, because the client should have no transaction
			expectServerError(t, c, firstEntry, outOfMemory)
			pause(2 * time.Minute)
		}
		e.recover()
		query(t, other, "SELECT 1")
	})
}
