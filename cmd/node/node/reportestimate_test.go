package node_test

import (
	"database/sql"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// stage runs a workload whose concurrency is set by barriers, not by timing.
type stage struct {
	t      *testing.T
	node   *nodetest.Node
	server *sandbox.Server
	direct *sql.Conn
}

func newStage(t *testing.T, mode configs.PoolingMode, limit int) *stage {
	t.Helper()
	logins := map[string]sandbox.Login{}
	for _, user := range []string{nodetest.User, "ann", "bob"} {
		logins[user] = sandbox.Login{Password: nodetest.Password}
	}
	s := &stage{t: t, server: nodetest.Server(t, sandbox.Options{Logins: logins})}
	c := nodetest.Config(nodetest.Bucket("bucket-001", s.server, limit, "app1"))
	c.Proxy.Pooling, c.Log.Level = mode, "info"
	c.Pool.IdentityHold = 0 // the identity hold would make the result depend on timing
	withoutCatalog(c)       // late catalog lookups would also make it depend on timing
	s.node, s.direct = nodetest.Start(t, c), nodetest.Conn(t, nodetest.DSN(s.server.Addr(), "app1"))
	mustRun(t, s.direct, "CREATE TABLE barrier (arrived int) INSERT barrier VALUES (0)")
	return s
}

func (s *stage) clients(n int, user string) (all []*sql.Conn) {
	for range n {
		all = append(all, s.node.Conn(s.t, "app1", "user", user))
	}
	return all
}

// runConcurrently runs one autocommit request on each client. None ends before all have begun.
func (s *stage) runConcurrently(clients []*sql.Conn) {
	const (
		lock   = " EXEC sp_getapplock @Resource = 'barrier', @LockOwner = 'Session', @LockMode = "
		unlock = " EXEC sp_releaseapplock @Resource = 'barrier', @LockOwner = 'Session'"
	)
	mustRun(s.t, s.direct, "UPDATE barrier SET arrived = 0"+lock+"'Exclusive'")
	var requests sync.WaitGroup
	defer requests.Wait()
	defer mustRun(s.t, s.direct, unlock)
	for _, c := range clients {
		requests.Go(func() { mustRun(s.t, c, "UPDATE barrier SET arrived = arrived + 1"+lock+"'Shared'"+unlock) })
	}
	nodetest.Eventually(s.t, "all requests are running", func() bool {
		return nodetest.One[int](s.t, s.direct, "SELECT arrived FROM barrier") == len(clients)
	})
}

func autocommitQueries(s *stage) {
	clients := s.clients(30, nodetest.User)
	for _, wave := range [][2]int{{0, 3}, {3, 11}, {11, 17}, {17, 24}, {24, 30}} {
		s.runConcurrently(clients[wave[0]:wave[1]])
	}
}

// Each transaction stays open, and idle, while the next nine clients begin theirs.
func transactionsWithThinkTime(s *stage) {
	clients := s.clients(32, nodetest.User)
	var open []*sql.Tx
	for i, c := range clients[:30] {
		tx := nodetest.Begin(s.t, c)
		nodetest.One[int](s.t, tx, "SAVE TRANSACTION kept SELECT @p1", i) // the savepoint prevents a release
		if open = append(open, tx); len(open) == 10 {
			if i == 20 {
				s.runConcurrently(clients[30:])
			}
			if err := open[0].Commit(); err != nil {
				s.t.Fatal(err)
			}
			open = open[1:]
		}
	}
}

// Each of three logins has three pinned clients, and one that drops its table again.
func temporaryTablesOfSeveralLogins(s *stage) {
	var first, second []*sql.Conn
	for _, user := range []string{nodetest.User, "ann", "bob"} {
		clients := s.clients(10, user)
		for _, c := range clients[:4] {
			mustRun(s.t, c, "CREATE TABLE #cart (item int CHECK (item > 0))")
		}
		mustRun(s.t, clients[3], "DROP TABLE #cart")
		first, second = append(first, clients[2:5]...), append(second, clients[7:9]...)
	}
	s.runConcurrently(first)
	s.runConcurrently(slices.Concat(second, first[:1]))
}

// The estimate is within 20% of the connections that transaction pooling opens without a limit, and
// the workload also completes with the estimate as the limit.
func TestReportEstimate(t *testing.T) {
	t.Parallel()
	for name, workload := range map[string]func(*stage){
		"autocommit": autocommitQueries, "think time": transactionsWithThinkTime, "temporary tables": temporaryTablesOfSeveralLogins,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			observed := newStage(t, configs.PoolingObserve, 100)
			workload(observed)
			b := fetchReport(t, observed.node, "").Buckets[0]

			pooled := newStage(t, configs.PoolingTransaction, 100)
			workload(pooled)
			opened := pooled.server.PeakSessions() - 1 // not counting the test's direct connection
			figures := fmt.Sprintf("observe mode used %d connections and estimated %d; transaction pooling opened %d", b.PeakConnections, b.Needed, opened)
			if math.Abs(float64(b.Needed-opened)) > 0.2*float64(opened) {
				t.Fatal(figures)
			}
			t.Log(figures)
			workload(newStage(t, configs.PoolingTransaction, b.Needed))
		})
	}
}
