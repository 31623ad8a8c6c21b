package session

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// A request that arrives just as the identity hold ends is served, whichever comes first.
func TestTransactionHoldEndsAsARequestComes(t *testing.T) {
	inVirtualTime(t, testTransactionHoldEndsAsARequestComes)
}

func testTransactionHoldEndsAsARequestComes(t *testing.T) {
	const hold = 300 * time.Microsecond
	s := &txServer{}
	n, _ := startTransactionPooling(t, s, func(o *setup) {
		transactionPooled(8)(o)
		o.transaction.IdentityHold = hold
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

func (n *node) tellBucket(m bucket.Msg) {
	n.t.Helper()
	if err := n.srv.Routing.Load().Buckets["b1"].Governor.Tell(m); err != nil {
		n.t.Fatal(err)
	}
}

// The identity hold never expires here, so the other client is served only if the looping one yields.
func TestLoopYieldsToAWaiter(t *testing.T) {
	t.Parallel()
	const insert = "INSERT t (a) VALUES (1)"
	for name, loop := range map[string][]string{
		"inserts":              {insert},
		"identity, two":        {insert, readIdentities},
		"identity, one batch":  {readIdentities + " " + insert},
		"conditional insert":   {"INSERT t (a) SELECT 1 " + readIdentities},
		"row counts":           {"SELECT @@ROWCOUNT AS n"},
		"procedure":            {"EXEC p"},
		"commit that begins":   {"begin", insert, "commit", insert, "commit"},
		"guard after an error": {"SELECT @@ERROR AS n", "SELECT 1 / 0 AS a", "SELECT @@ERROR AS n", insert},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1, withHold(time.Hour))
			runSteps(t, connectDirectly(t, srv), identityTables, "CREATE PROCEDURE p AS INSERT u (a) VALUES (1)")
			c, other := n.connect(credentials()), n.connect(credentials())
			round := func() {
				for _, text := range loop {
					switch text {
					case "begin":
						if c.Transaction == 0 {
							mustBegin(t, c)
						}
					case "commit":
						commitAndBegin(t, c)
					default:
						if r, err := c.Query(text); err != nil || r.Err() != nil && !slices.Equal(errorNumbers(r), []int32{8134}) {
							t.Fatal(text, err, r.Err())
						}
					}
				}
			}
			round()
			served := make(chan error, 1)
			go func() {
				r, err := other.Query("SELECT 1 AS a")
				served <- cmp.Or(err, r.Err())
			}()
			eventually(t, "the other client is served", func() bool { round(); return len(served) > 0 })
			if err := <-served; err != nil {
				t.Error(err)
			}
		}))
	}
}

// Requests that the node answers by itself do not extend an identity hold.
func TestEmptyTransactionsDoNotRenewTheHold(t *testing.T) {
	inVirtualTime(t, testEmptyTransactionsDoNotRenewTheHold)
}

func testEmptyTransactionsDoNotRenewTheHold(t *testing.T) {
	n, srv, _ := startPrepared(t, 1, withHold(200*time.Millisecond))
	query(t, connectDirectly(t, srv), identityTables)
	c := n.connect(credentials())
	query(t, c, "INSERT t (a) VALUES (1)")
	mustBegin(t, c)
	eventually(t, "the backend is released", func() bool { commitAndBegin(t, c); return n.governor.Gauges.InUse() == 0 })
}

// An identity hold or a resumed lease normally gives a client its previous connection again. After the
// bucket's server changes, the client must get a new connection instead. That holds even if the
// request reads identity values from the old connection.
func TestShortcutsYieldToANewTarget(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{"hold": "INSERT t (a) VALUES (1)", "rest": beginOnServer} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1, withHold(time.Hour))
			query(t, connectDirectly(t, srv), identityTables)
			c := n.connect(credentials())
			query(t, c, text)
			pause(time.Millisecond) // only older connections are recycled
			logins := n.logins.get()
			n.tellBucket(bucket.Configure{Settings: n.bucket.Settings, Queue: n.bucket.Queue, Target: n.bucket.Target, Recycle: true})
			n.tellBucket(bucket.Pause{})
			eventually(t, "the bucket is paused", func() bool { return n.governor.Gauges.Paused.Load() != 0 })
			n.tellBucket(bucket.Resume{})
			eventually(t, "the bucket has resumed", func() bool { return n.governor.Gauges.Paused.Load() == 0 })
			want := "41/41"
			if name == "rest" {
				query(t, c, "COMMIT")
				want = "/"
			}
			if got := mustValueOrLost(t, c, readIdentities); got != want || n.logins.get() == logins {
				t.Errorf("got %s after %d logins, want %s on a new connection", got, n.logins.get()-logins, want)
			}
		}))
	}
}

func TestHoldYieldsToAPause(t *testing.T) { inVirtualTime(t, testHoldYieldsToAPause) }

func testHoldYieldsToAPause(t *testing.T) {
	n, srv, _ := startPrepared(t, 1, withHold(time.Hour))
	query(t, connectDirectly(t, srv), identityTables)
	c := n.connect(credentials())
	query(t, c, "INSERT t (a) VALUES (1)")
	n.tellBucket(bucket.Pause{})
	eventually(t, "the bucket is paused", func() bool { return n.governor.Gauges.Paused.Load() != 0 })
	n.withQueueTimeout(time.Millisecond, func() {
		eventually(t, "a request waits for the pause", func() bool {
			r, err := c.Query(readIdentities)
			return err == nil && slices.Equal(errorNumbers(r), []int32{int32(refusal.Paused)})
		})
	})
	n.tellBucket(bucket.Resume{})
	if got := mustValueOrLost(t, c, readIdentities); got != "41/41" {
		t.Errorf("got %s after the pause", got)
	}
}

// A read-only procedure causes neither an identity hold nor a query that saves values.
func TestReadOnlyProcedureTakesNoHold(t *testing.T) {
	inVirtualTime(t, testReadOnlyProcedureTakesNoHold)
}

func testReadOnlyProcedureTakesNoHold(t *testing.T) {
	n, srv, _ := startPrepared(t, 1, withHold(time.Hour))
	runSteps(t, connectDirectly(t, srv), identityTables, "CREATE PROCEDURE inner_p AS SELECT a FROM t", "CREATE PROCEDURE p AS SELECT 7 AS a EXEC inner_p")
	for range 3 {
		query(t, n.connect(credentials()), "EXEC p")
	}
	if saves := n.trips.get(roundtrip.SaveValues.String()); saves != 0 {
		t.Errorf("%d saves", saves)
	}
}

// After a procedure that writes, a client's first read of @@ROWCOUNT or an identity value is
// correct, even though another client waits.
func TestWritingProcedureKeepsItsValues(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ body, read string }{
		"row count":   {"SET NOCOUNT ON UPDATE t SET a = a", "SELECT @@ROWCOUNT AS n"},
		"OUTPUT INTO": {"UPDATE t SET a = a OUTPUT inserted.a INTO u (a)", readIdentities},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			setup := []string{identityTables, "INSERT t (a) VALUES (1), (2)", "CREATE PROCEDURE p AS " + tt.body}
			_, twin, _ := startPrepared(t, 1)
			direct := connectDirectly(t, twin)
			runSteps(t, direct, setup...)
			direct = connectDirectly(t, twin)
			query(t, direct, "EXEC p")

			n, srv, _ := startPrepared(t, 1, withHold(time.Hour))
			runSteps(t, connectDirectly(t, srv), setup...)
			c, other := n.connect(credentials()), n.connect(credentials())
			query(t, c, "EXEC p")
			if err := other.Batch("SELECT 1 AS a", 0); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the other client waits", func() bool { return n.governor.Gauges.Waiting.Load() == 1 })
			if got, want := mustValueOrLost(t, c, tt.read), mustValueOrLost(t, direct, tt.read); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}))
	}
}

// A script must not continue past a failure because its IF @@ERROR check (the guard) did not run. So
// the session ends if the guard times out in the queue, after a request that has failed or has timed out too.
func TestGuardThatCannotRunEndsTheSession(t *testing.T) {
	t.Parallel()
	for _, refused := range []string{"step", "guard", "long guard"} {
		guard := "IF @@ERROR <> 0 PRINT 'stop'"
		if refused == "long guard" {
			guard = "/*" + strings.Repeat("x", 40_000) + "*/ " + guard
		}
		t.Run(refused, virtual(func(t *testing.T) {
			n, _, _ := startPrepared(t, 1)
			c, other := n.connect(credentials()), n.connect(credentials())
			if refused != "step" {
				if _, err := c.Query("SELECT 1 / 0 AS a"); err != nil {
					t.Fatal(err)
				}
				query(t, other, "BEGIN TRAN SELECT 1 AS a")
				n.timesOutInQueue(c, guard, time.Millisecond)
			} else {
				query(t, other, "BEGIN TRAN SELECT 1 AS a")
				n.timesOutInQueue(c, "SELECT 1 AS a", time.Millisecond)
				n.timesOutInQueue(c, guard, time.Millisecond)
			}
			expectClosed(t, c)
		}))
	}
}
