package node_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

// Idle readers need no connection, whether or not stored code can be read.
func TestReportExplainsIdleTransactions(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*configs.Config)
		atMost int
	}{
		"login":    {bucketLogin, 1},
		"no login": {func(*configs.Config) {}, 2},
		"full": {func(c *configs.Config) {
			bucketLogin(c)
			c.Buckets[0].MaxConnections = 3
		}, 3},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n, s := observingNode(t, tc.change)
			mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), habitSchema...)
			s.BackdateProcedures(time.Hour)
			clients := map[string]*habitClient{}
			for _, text := range []string{readGoods, "EXEC dbo.list", readGoods + " WITH (UPDLOCK) WHERE id = 2"} {
				clients[text] = &habitClient{dialObserved(t, n, tds.Login7{Version: tds.V71, AppName: "erp"}), n}
			}
			for text, c := range clients {
				c.answered(c.Batch("SET IMPLICIT_TRANSACTIONS ON", 0))
				c.answered(c.Batch(text, 0))
				c.answered(c.Batch(readGoods, 0))
			}
			want := []string{"idle_in_transaction: it may hold a lock from a hint|SELECT n FROM goods WITH (UPDLOCK) WHERE id = ?"}
			nodetest.Eventually(t, "only the lock keeps a connection", func() bool {
				r := resetReport(t, n)
				return r.Buckets[0].Needed == 1 && r.Buckets[0].NeededAtMost == tc.atMost && slices.Equal(findingsOf(r, "erp"), want)
			})
		}))
	}
}

func TestReportNamesUsersOfSessionIdentity(t *testing.T) {
	t.Parallel()
	n, s := observingNode(t, bucketLogin)
	mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), "CREATE PROCEDURE dbo.unused AS SELECT HOST_NAME()")
	mustRun(t, n.Conn(t, "app1", "app name", "viewer"), "SELECT @@SPID")
	mustRun(t, n.Conn(t, "app1", "app name", "stock"), "SELECT login_time FROM sys.dm_exec_sessions WHERE session_id = @@SPID")
	for _, want := range []string{"fetch @@SPID: viewer.", "login time: stock.", "unused calls HOST_NAME()", "spid: login_time|"} {
		nodetest.Eventually(t, "the report has "+want, func() bool {
			r := fetchReport(t, n, "")
			return strings.Contains(strings.Join(append(findingsOf(r, "stock"), r.Buckets[0].Notes...), "\n"), want)
		})
	}
}

// A client does not wait for observe mode's analysis, which must still process its requests in order.
func TestReportFollowsPipelinedAndCancelledRequests(t *testing.T) {
	nodetest.InVirtualTime(t, testReportFollowsPipelinedAndCancelledRequests)
}

func testReportFollowsPipelinedAndCancelledRequests(t *testing.T) {
	n := new(habit).start(t, configs.PoolingObserve)
	c := &habitClient{dialObserved(t, n, tds.Login7{}), n}
	for _, sent := range []error{c.Batch("EXEC dbo.take 'a'", 0), c.Batch("CREATE TABLE #t (a int CHECK (a > 0))", 0), c.Batch("EXEC sp_releaseapplock 'a', 'Session'", 0)} {
		c.answered(sent)
	}
	c.holds("temp_table")
	if err := errors.Join(c.Batch("WAITFOR DELAY '01:00'", 0), c.Attention()); err != nil {
		t.Fatal(err)
	}
	for acknowledged := false; !acknowledged; {
		r, err := c.Read()
		if err != nil {
			t.Fatal(err)
		}
		acknowledged = tds.DoneStatus(r.Tokens[len(r.Tokens)-1].Body[0])&tds.DoneAttention != 0
	}
	c.holds("temp_table")
	c.batch("DROP TABLE #t", holdsNothing)
	c.batch("EXEC dbo.list"+strings.Repeat(padded(""), 5)+" CREATE TABLE #t (a int) SELECT OBJECT_ID('tempdb..#t')", "temp_table") // too long to wait for the lookup
	c.batch("DROP TABLE #t", holdsNothing)
}
