package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/trace"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// traceWaits starts a trace, and returns a function that lists the wait reasons since its last call.
func traceWaits(t *testing.T, n *nodetest.Node) func() string {
	t.Helper()
	fetch := func() (reasons string) {
		batch, err := n.Status().Sessions.Metrics.Traces.Fetch("waits", func(*trace.Line) bool { return true })
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range batch.Lines {
			reasons += l.WaitReason
		}
		return reasons
	}
	fetch()
	return fetch
}

// Only the bucket's login can read code. Once it has, transactions fill the pool without waiting for it.
func TestKnownCodeNeedsNoSpareConnection(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, withoutChecks(readerConfig(executeOnlyServer(t), 3, nodetest.Password)))
	clients, waits := []*sql.Conn{n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1")}, traceWaits(t, n)
	nodetest.Eventually(t, "no transaction waits for a lookup's connection", func() bool {
		for _, text := range []string{"BEGIN TRAN EXEC usp_1", "COMMIT"} {
			for _, c := range clients {
				executeAll(t, c, text)
			}
		}
		return !strings.Contains(waits(), "stored code")
	})
}

// Callers are pinned while the server rejects the bucket's login. If there are more clients than
// connections, they leave the last one to requests that do not pin, and to the lookups after a correction.
func TestCallsRunWhileTheBucketsLoginIsRejected(t *testing.T) {
	t.Parallel()
	s := executeOnlyServer(t)
	n := nodetest.Start(t, withoutChecks(readerConfig(s, 3, "wrong")))
	console := n.Console(t, "admin")
	executeAll(t, n.Conn(t, "app1"), "EXEC usp_1")
	executeAll(t, n.Conn(t, "app1"), "BEGIN TRAN EXEC usp_2")
	executeAll(t, n.Conn(t, "app1"), "SELECT 1")
	last := n.Conn(t, "app1")
	executeAll(t, last, "BEGIN TRAN SELECT 1", "COMMIT")
	var call sync.WaitGroup
	call.Go(func() { executeAll(t, last, "EXEC usp_3") })
	nodetest.Eventually(t, "the last call waits", func() bool {
		return strings.Contains(fmt.Sprint(nodetest.Rows(t, console, "SHOW QUEUE")), "the last connection is kept")
	})
	n.ReloadWith(t, withoutChecks(readerConfig(s, 3, nodetest.Password)))
	call.Wait()
	nodetest.Eventually(t, "the callers are released", func() bool { return !strings.Contains(pinsOf(t, n), "unseen_code") })
}

func TestReloadReleasesTransactionsPinnedByAMistypedLogin(t *testing.T) {
	t.Parallel()
	for _, before := range [][]string{{"BEGIN TRAN"}, {"BEGIN TRAN", "SELECT 1"}} {
		t.Run(fmt.Sprint(before), func(t *testing.T) {
			t.Parallel()
			s, texts := executeOnlyServer(t), append(before, "EXEC usp_1", "COMMIT")
			n := nodetest.Start(t, withoutChecks(readerConfig(s, 2, "wrong")))
			first, last, other, console := n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1"), n.Console(t, "admin")
			executeAll(t, first, texts...)
			var call sync.WaitGroup
			defer call.Wait()
			call.Go(func() { executeAll(t, last, texts...) })
			nodetest.Eventually(t, "the last call waits", func() bool {
				return strings.Contains(fmt.Sprint(nodetest.Rows(t, console, "SHOW QUEUE")), "the last connection is kept")
			})
			executeAll(t, other, "SELECT 1")
			n.ReloadWith(t, withoutChecks(readerConfig(s, 2, nodetest.Password)))
			call.Wait()
			nodetest.Eventually(t, "the pins end", func() bool { return pinsOf(t, n) == "" })
		})
	}
}

// The bucket's login may never be corrected, so its lookups must not cost these callers their connection.
func TestLastCallerRunsWithoutTheBucketsLogin(t *testing.T) {
	t.Parallel()
	for _, texts := range [][]string{{"EXEC usp_1", "EXEC usp_2"}, {"SELECT 1", "CREATE TABLE #t (a int)" + nodetest.KeepingPin, "EXEC usp_1"}} {
		t.Run(texts[1], func(t *testing.T) {
			t.Parallel()
			n := nodetest.Start(t, withoutChecks(readerConfig(executeOnlyServer(t), 2, "wrong")))
			for _, text := range texts {
				executeAll(t, n.Conn(t, "app1"), text)
			}
		})
	}
}

// RECONNECT makes the node check its code again. If the server rejects the bucket's login by then, the
// last analysis applies until DDL passes through a node.
func TestKnownCodeStaysKnownWhileTheBucketsLoginIsRejected(t *testing.T) {
	nodetest.InVirtualTime(t, testKnownCodeStaysKnownWhileTheBucketsLoginIsRejected)
}

func testKnownCodeStaysKnownWhileTheBucketsLoginIsRejected(t *testing.T) {
	s := executeOnlyServer(t)
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", "user", "reader"))
	executeAll(t, direct, "CREATE LOGIN sluice WITH PASSWORD = 'first-Pw1'")
	config := withoutChecks(readerConfig(s, 3, "first-Pw1"))
	config.Buckets[0].Username = "sluice"
	n := nodetest.Start(t, config)
	settles := func(text, want string) {
		t.Helper()
		nodetest.Eventually(t, text+" causes the pins "+want, func() bool { return pinsAfter(t, n, text) == want })
	}
	settles("EXEC usp_1", "")
	settles("EXEC opens", "open_key")
	executeAll(t, direct, "ALTER LOGIN sluice WITH PASSWORD = 'second-Pw2'")
	if err := n.Vacate("bucket-001", ""); err != nil {
		t.Fatal(err)
	}
	settles("EXEC usp_2", "unseen_code")
	settles("EXEC usp_1", "")
	settles("EXEC opens", "open_key")
	libraryOf(n).Changed("app1")
	if err := n.Vacate("bucket-001", ""); err != nil {
		t.Fatal(err)
	}
	if got := pinsAfter(t, n, "EXEC usp_1"); got != "unseen_code" {
		t.Errorf("after DDL, the call causes the pins %q", got)
	}
}

// Callers that are pinned between a change of the bucket's password and the reload leave a connection
// for the lookups that release them.
func TestReloadReleasesCallersPinnedAfterAPasswordChange(t *testing.T) {
	nodetest.InVirtualTime(t, testReloadReleasesCallersPinnedAfterAPasswordChange)
}

func testReloadReleasesCallersPinnedAfterAPasswordChange(t *testing.T) {
	s := executeOnlyServer(t)
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", "user", "reader"))
	executeAll(t, direct, "CREATE LOGIN sluice WITH PASSWORD = 'first-Pw1'")
	withPassword := func(password string) *configs.Config {
		c := withoutChecks(readerConfig(s, 3, password))
		c.Buckets[0].Username = "sluice"
		return c
	}
	n := nodetest.Start(t, withPassword("first-Pw1"))
	nodetest.Eventually(t, "the code is read", func() bool { return pinsAfter(t, n, "EXEC usp_1") == "" })
	executeAll(t, direct, "ALTER LOGIN sluice WITH PASSWORD = 'second-Pw2'")
	if err := n.Vacate("bucket-001", ""); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "new code cannot be read", func() bool { return pinsAfter(t, n, "EXEC usp_2") == "unseen_code" })
	third, plain, console := n.Conn(t, "app1"), n.Conn(t, "app1"), n.Console(t, "admin")
	executeAll(t, n.Conn(t, "app1"), "EXEC usp_2")
	executeAll(t, n.Conn(t, "app1"), "BEGIN TRAN", "SELECT 1", "EXEC usp_2", "COMMIT")
	var call sync.WaitGroup
	defer call.Wait()
	call.Go(func() { executeAll(t, third, "EXEC usp_2") })
	nodetest.Eventually(t, "the third caller waits", func() bool {
		return strings.Contains(fmt.Sprint(nodetest.Rows(t, console, "SHOW QUEUE")), "the last connection is kept")
	})
	executeAll(t, plain, "SELECT 1")
	n.ReloadWith(t, withPassword("second-Pw2"))
	call.Wait()
	nodetest.Eventually(t, "the pins end", func() bool { return pinsOf(t, n) == "" })
}

// A client with VIEW DEFINITION can run any lookup itself, so the last connection is not kept from it.
func TestClientThatSeesAllCodeGetsTheLastConnection(t *testing.T) {
	t.Parallel()
	s := executeOnlyServer(t)
	n := nodetest.Start(t, withoutChecks(readerConfig(s, 2, nodetest.Password)))
	first, second := n.Conn(t, "app1"), n.Conn(t, "app1", "user", "reader")
	executeAll(t, first, "EXEC usp_1")
	defer s.SetCatalogFault(sandbox.CatalogFault{View: "sys.sql_modules", LockTimeout: true}).Release()
	executeAll(t, first, "EXEC usp_2")
	if got := pinsOf(t, n); got != "unseen_code" {
		t.Fatalf("the first client has the pins %q", got)
	}
	executeAll(t, second, "BEGIN TRAN SELECT 1", "COMMIT")
}

func TestWaitForALookupIsVisible(t *testing.T) {
	nodetest.InVirtualTime(t, testWaitForALookupIsVisible)
}

func testWaitForALookupIsVisible(t *testing.T) {
	s := executeOnlyServer(t)
	n := nodetest.Start(t, withoutChecks(readerConfig(s, 8, nodetest.Password)))
	c, console, waits := n.Conn(t, "app1"), n.Console(t, "admin"), traceWaits(t, n)
	const reason, label = "a lookup of stored code is in progress", `{bucket_id="bucket-001"}`
	blocked := s.SetCatalogFault(sandbox.CatalogFault{Block: true})
	var call sync.WaitGroup
	call.Go(func() { executeAll(t, c, "IF 1 = 0 EXEC absent") })
	synctest.Wait()
	for _, command := range []string{"SHOW QUEUE", "SHOW CLIENTS"} {
		if got := fmt.Sprint(nodetest.Rows(t, console, command)); !strings.Contains(got, reason) {
			t.Errorf("%s: %s", command, got)
		}
	}
	if got := n.Metrics(t)["proxy_queue_length"+label]; got != 1 {
		t.Errorf("queue length %v during the lookup", got)
	}
	testwait.Pause(t.Context(), time.Millisecond) // the length of the lookup
	blocked.Release()
	call.Wait()
	nodetest.Eventually(t, "no client is pinned", func() bool { return pinsOf(t, n) == "" })
	synctest.Wait()
	if got := waits(); !strings.Contains(got, reason) {
		t.Errorf("the trace has the wait reasons %q", got)
	}
	if m := n.Metrics(t); m["proxy_queue_length"+label] != 0 || m["proxy_queue_wait_seconds_sum"+label] == 0 {
		t.Errorf("queue length %v, time in the queue %v", m["proxy_queue_length"+label], m["proxy_queue_wait_seconds_sum"+label])
	}
}

func TestUnreadCodeTimesOutInTheQueue(t *testing.T) {
	nodetest.InVirtualTime(t, testUnreadCodeTimesOutInTheQueue)
}

func testUnreadCodeTimesOutInTheQueue(t *testing.T) {
	s := executeOnlyServer(t)
	c := readerConfig(s, 2, nodetest.Password)
	c.Proxy.QueueTimeout = time.Second
	n := nodetest.Start(t, c)
	first, second := n.Conn(t, "app1"), n.Conn(t, "app1")
	locked := s.SetCatalogFault(sandbox.CatalogFault{LockTimeout: true})
	executeAll(t, first, "EXEC usp_1") // runs unread
	if err := execute(t, second, "EXEC usp_2"); !strings.Contains(fmt.Sprint(err), "could not be read within queue_timeout") {
		t.Errorf("the second call got %v", err)
	}
	locked.Release()
	nodetest.Eventually(t, "the second call runs", func() bool { return execute(t, second, "EXEC usp_2") == nil })
}
