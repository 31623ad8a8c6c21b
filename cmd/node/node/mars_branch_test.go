package node_test

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// startMARSNode starts a node in transaction pooling with a connection limit, and a memory limit, in
// MiB, for buffering unread results.
func startMARSNode(t *testing.T, connections, memory int, changes ...func(*configs.Config)) (*nodetest.Node, *sandbox.Server) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{NoMARS: true})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, connections, "app1"))
	c.Proxy.Pooling, c.Proxy.MARSMemory, c.Pool.MaxParallelLogins = configs.PoolingTransaction, memory, 8
	c.Pool.CodeChecksPerSecond = 0   // code checks would add to the server's session count
	c.Proxy.QueueTimeout = time.Hour // a client may queue behind many large results
	c.Pool.MaxIdleTime = time.Hour   // a backend may idle during one, and tests count the sessions afterwards
	for _, change := range changes {
		change(c)
	}
	return nodetest.Start(t, c), s
}

// openLargeResult starts a query with an 8 MB result on a new stream, and leaves the result open.
func openLargeResult(t *testing.T, open func() *tdstest.Client) *tdstest.Client {
	t.Helper()
	c := open()
	createLargeTable(t, c, "big")
	begin(t, c, "SELECT n, s FROM big")
	return c
}

func wantWholeResult(t *testing.T, c *tdstest.Client) {
	t.Helper()
	if got := finish(t, c); got < 4095*2000 {
		t.Errorf("%d bytes of a result have come", got)
	}
}

func TestRequestsRunOnBranchesWhileAResultIsUnread(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 3, 4)
	open := loginWithMARS(t, n, "app1")
	run(t, open(), "SET DATEFIRST 3")
	a, b, c := openLargeResult(t, open), open(), open()
	for i := range 20 {
		if got := queryInt(t, b, fmt.Sprintf("SELECT %d * 10 + @@DATEFIRST", i)); got != fmt.Sprint(i*10+3) {
			t.Errorf("request %d got %s", i, got)
		}
	}
	begin(t, b, "SELECT n, s FROM big")
	if got := queryInt(t, c, "SELECT COUNT(*) FROM big"); got != "4096" {
		t.Errorf("%s rows", got)
	}
	if got := s.Stats().Sessions; got != 3 {
		t.Errorf("%d sessions at the server", got)
	}
	nodetest.Eventually(t, "one request runs on a branch", func() bool {
		all := n.Sessions(t, "")
		return len(all) == 1 && all[0].Beside == 1 && n.Clients() == 1
	})
	wantWholeResult(t, b)
	wantWholeResult(t, a)
	if got := queryInt(t, a, "SELECT @@ROWCOUNT"); got != "4096" {
		t.Errorf("the client is told of %s rows of its last request", got)
	}
	begin(t, a, "SELECT n, s FROM big")
	begin(t, b, "SELECT TOP (3000) n, s FROM big")
	wantWholeResult(t, a)
	if got := finish(t, b); got < 2999*2000 {
		t.Errorf("%d bytes of a result have come", got)
	}
	if got := queryInt(t, a, "SELECT @@ROWCOUNT"); got != "3000" {
		t.Errorf("the client is told of %s rows of the request that was over last", got)
	}
	nodetest.Eventually(t, "the client has nothing", func() bool { return n.Gauges().InUse() == 0 })
	if all := n.Sessions(t, ""); len(all) != 1 || all[0].Beside != 0 || all[0].Requests < 30 {
		t.Errorf("%+v", all)
	}
}

// Requests that change or read session state run sequentially.
func TestWhatTouchesTheSessionWaitsForItsTurn(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 5, 256, withoutCatalog)
	open := loginWithMARS(t, n, "app1")
	a, b := openLargeResult(t, open), open()
	run(t, b, "SET DATEFIRST 5")
	if got := queryInt(t, b, "SELECT @@DATEFIRST"); got != "5" {
		t.Error(got)
	}
	wantWholeResult(t, a)
	for _, text := range []string{"CREATE TABLE #mine (n int)", "INSERT #mine VALUES (1)", "BEGIN TRAN", "SELECT n FROM #mine"} {
		begin(t, a, "SELECT n, s FROM big")
		run(t, b, text)
		a.Transaction = b.Transaction
		wantWholeResult(t, a)
	}
	run(t, b, "ROLLBACK")
	if got := s.Stats().PeakSessions; got != 1 {
		t.Errorf("%d sessions at the server", got)
	}
}

// A write runs on the client's own backend if possible, to preserve the session state that it sets.
// If the open result cannot be buffered, the write runs on an additional backend (a branch) instead.
func TestBranchChangesRowsIfAResultCannotBeBuffered(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 2, 4)
	open := loginWithMARS(t, n, "app1")
	a, b := open(), open()
	createLargeTable(t, a, "big")
	run(t, b, "CREATE TABLE few (id int IDENTITY, n int) INSERT few (n) VALUES (1)")
	begin(t, a, "SELECT n, s FROM big")
	for i := range 5 {
		run(t, b, fmt.Sprintf("INSERT few (n) VALUES (%d)", i))
		run(t, b, "UPDATE few SET n = n + 1")
	}
	if got := queryInt(t, b, "SELECT COUNT(*) FROM few"); got != "6" || s.Stats().Sessions != 2 {
		t.Errorf("%s rows, %d sessions at the server", got, s.Stats().Sessions)
	}
	wantWholeResult(t, a)
	if got := queryInt(t, b, "SELECT @@ROWCOUNT"); got != "4096" {
		t.Errorf("the client is told of %s rows of its last request", got)
	}
	for _, lost := range []string{"SELECT @@IDENTITY", "SELECT SCOPE_IDENTITY()"} {
		r, err := b.Query(lost)
		if e := (*tds.ServerError)(nil); err != nil || !errors.As(r.Err(), &e) || e.Number != int32(refusal.UnreadResults) {
			t.Errorf("%s, which is lost: %v, %v", lost, err, r.Err())
		}
	}
	if err := b.Batch("SELECT @@IDENTITY", tds.StatusReset); err != nil {
		t.Fatal(err)
	}
	if r, err := b.Read(); err != nil || r.Err() != nil || r.Rows != 1 {
		t.Errorf("the next user, who has none: %v, %v", err, r.Err())
	}
	run(t, b, "INSERT few (n) VALUES (7)")
	if got := queryInt(t, b, "SELECT CAST(@@IDENTITY AS int)"); got != "7" {
		t.Errorf("the last identity value is %s", got)
	}
}

// MARS queries on additional backends (branches) do not change the client's identity values.
func TestIdentityValuesOutliveQueriesOnBranches(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 3, 4, withoutCatalog)
	open := loginWithMARS(t, n, "app1")
	a, b := open(), open()
	createLargeTable(t, a, "big")
	run(t, b, "CREATE TABLE few (id int IDENTITY, n int)")
	for i := 1; i <= 3; i++ {
		run(t, b, "INSERT few (n) VALUES (1)")
		begin(t, a, "SELECT n, s FROM big")
		run(t, b, "SELECT 5")
		wantWholeResult(t, a)
		if got := queryInt(t, b, "SELECT CAST(@@IDENTITY AS int)"); got != fmt.Sprint(i) {
			t.Errorf("the last identity value is %q, not %d", got, i)
		}
	}
	if got := s.Stats().Sessions; got != 2 {
		t.Errorf("%d sessions at the server", got)
	}
}

func TestCancelsOnBranches(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 2, 4)
	open := loginWithMARS(t, n, "app1")
	a := openLargeResult(t, open)
	for _, cancel := range []func(c *tdstest.Client) error{(*tdstest.Client).Attention, (*tdstest.Client).Close} {
		b, before := open(), s.Stats()
		if err := b.Batch("WAITFOR DELAY '00:01:00'", 0); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, "it runs", func() bool { return s.Stats().Requests > before.Requests })
		if err := cancel(b); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, "the server has cancelled it", func() bool { return s.Stats().Attentions > before.Attentions })
		nodetest.Eventually(t, "its connection is free", func() bool { return n.Gauges().InUse() == 1 })
	}
	if got := queryInt(t, open(), "SELECT 5"); got != "5" {
		t.Error(got)
	}
	wantWholeResult(t, a)
}

// Clients that each have an open result and send further requests never deadlock.
func TestClientsWithResultsOpenShareAFullBucket(t *testing.T) {
	t.Parallel()
	for memory, rounds := range map[int]int{256: 3, 4: 1} { // the results fit into 256 MiB, but not into 4
		t.Run(fmt.Sprint(memory, " MiB"), func(t *testing.T) {
			t.Parallel()
			n, s := startMARSNode(t, 2, memory)
			createLargeTable(t, loginWithMARS(t, n, "app1")(), "big")
			var all sync.WaitGroup
			refused := make(chan bool, 100)
			for range 6 {
				open := loginWithMARS(t, n, "app1")
				a, b, c := open(), open(), open()
				all.Go(func() {
					for range rounds {
						if err := a.Batch("SELECT n, s FROM big", 0); err != nil {
							t.Error(err)
							return
						}
						if _, last, err := readPacketSize(a); err != nil || last {
							t.Errorf("the result does not begin: %v, or a response of one packet: %v", err, last)
							return
						}
						for _, other := range []*tdstest.Client{b, c} {
							r, err := other.Query("SELECT 1")
							if e := (*tds.ServerError)(nil); errors.As(r.Err(), &e) && e.Number == int32(refusal.UnreadResults) {
								refused <- true
							} else if err != nil || r.Err() != nil {
								t.Error(err, r.Err())
								return
							}
						}
						wantWholeResult(t, a)
					}
				})
			}
			start := time.Now()
			all.Wait()
			if memory == 256 && len(refused) > 0 {
				t.Errorf("%d requests were refused", len(refused))
			}
			t.Logf("%d requests were refused, it took %v", len(refused), time.Since(start))
			if got := s.Stats().PeakSessions; got > 2 {
				t.Errorf("%d sessions at the server", got)
			}
		})
	}
}

// A client that has an open result and queues for another connection does not deadlock on its own
// backend.
func TestBranchResultsAreBufferedForQueuedRequests(t *testing.T) {
	t.Parallel()
	for memory, want := range map[int]refusal.Cause{256: 0, 4: refusal.UnreadResults} {
		t.Run(fmt.Sprint(memory, " MiB"), func(t *testing.T) {
			t.Parallel()
			n, s := startMARSNode(t, 2, memory)
			open := loginWithMARS(t, n, "app1")
			a, b, c := openLargeResult(t, open), open(), open()
			begin(t, b, "SELECT n, s FROM big")
			wantWholeResult(t, a)
			nodetest.Eventually(t, "one connection is left", func() bool { return n.Gauges().InUse() == 1 })
			before := s.Stats().Requests
			if err := loginWithMARS(t, n, "app1")().Batch("WAITFOR DELAY '00:01:00'", 0); err != nil {
				t.Fatal(err)
			}
			nodetest.Eventually(t, "another client has it", func() bool { return s.Stats().Requests > before })
			r, err := c.Query("SELECT 5")
			got := &tds.ServerError{}
			errors.As(r.Err(), &got)
			if err != nil || got.Number != int32(want) {
				t.Errorf("%v, %v instead of %d", err, r.Err(), want)
			}
			wantWholeResult(t, b)
		})
	}
}

func TestKilledClientLeavesNoBranch(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 2, 4)
	open := loginWithMARS(t, n, "app1")
	openLargeResult(t, open)
	before := s.Stats().Requests
	if err := open().Batch("WAITFOR DELAY '00:01:00'", 0); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "it runs", func() bool { return s.Stats().Requests > before })
	n.Status().Sessions.KillAll(refusal.Killed)
	nodetest.Eventually(t, "the client is gone, and what it had is free", func() bool { return n.Clients() == 0 && n.Gauges().InUse() == 0 })
}

// A MARS request on an additional backend (a branch) has a server session of its own, which no other
// client uses.
func TestServerSessionOfABranchDies(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 2, 4)
	open := loginWithMARS(t, n, "app1")
	a, b := openLargeResult(t, open), open()
	spid, err := strconv.Atoi(queryInt(t, b, "SELECT SESSION_ID()"))
	if err != nil {
		t.Fatal(err)
	}
	before := s.Stats().Requests
	if err := b.Batch("WAITFOR DELAY '00:01:00'", 0); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "it runs", func() bool { return s.Stats().Requests > before })
	s.KillSession(spid)
	if r, err := b.Read(); err != nil || r.Err() == nil {
		t.Errorf("a killed request was answered by %+v, %v", r, err)
	}
	if got := queryInt(t, b, "SELECT 5"); got != "5" {
		t.Error(got)
	}
	wantWholeResult(t, a)
}

// One client's concurrent requests cannot exhaust a bucket's connections.
func TestOneClientTakesFewConnections(t *testing.T) {
	t.Parallel()
	// The client has one connection of its own, and up to eight for concurrent MARS requests. Each of
	// those eight can leave one spare connection: the request starts a login, but takes another
	// connection that becomes free first.
	const requests, most = 40, 1 + 2*8
	n, s := startMARSNode(t, 2*requests, 64)
	open := loginWithMARS(t, n, "app1")
	var all sync.WaitGroup
	for range requests {
		c := open()
		all.Go(func() {
			if r, err := c.Query("WAITFOR DELAY '00:00:00.05' SELECT 1"); err != nil || r.Err() != nil {
				t.Error(err, r.Err())
			}
		})
	}
	all.Wait()
	if got := s.Stats().PeakSessions; got < 2 || got > most {
		t.Errorf("%d sessions at the server, of at most %d", got, most)
	}
}
