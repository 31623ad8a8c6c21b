package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket/prelogin"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func TestPauseThatMatchesNoClientSaysSo(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := nodetest.Start(t, stateConfig(nodetest.Server(t, sandbox.Options{}), 3, configs.PoolingTransaction))
		n.Conn(t, "app1", "app name", "Orders")
		console := n.Console(t, configs.RoleAdmin)
		for name, clients := range map[string]string{
			"APPLICATION Ordrs": "0", "APPLICATION 'Ord*'": "0", "USER nobody FORCE": "0", "ADDRESS '192.0.2.1'": "0",
			"APPLICATION orders": "1", "USER " + nodetest.User: "1", "DATABASE app1": "1",
		} {
			result := nodetest.Rows(t, console, "PAUSE "+name)[0]["result"]
			if strings.Contains(result, "warning: no connected client matches") != (clients == "0") || strings.Contains(result, "wildcards") != strings.Contains(name, "*") {
				t.Errorf("PAUSE %s: %s", name, result)
			}
			if rows := nodetest.Rows(t, console, "SHOW PAUSES"); len(rows) != 1 || rows[0]["clients"] != clients {
				t.Errorf("PAUSE %s: %v", name, rows)
			}
			nodetest.Rows(t, console, "RESUME "+name)
		}
	})
}

func TestPausedClientsCountAsWaiting(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingTransaction, configs.PoolingSession} {
		t.Run(string(pooling), nodetest.Virtual(func(t *testing.T) {
			n := nodetest.Start(t, stateConfig(nodetest.Server(t, sandbox.Options{}), 5, pooling))
			clients := []*sql.Conn{n.Conn(t, "app1", "app name", "Orders"), n.Conn(t, "app1", "app name", "Orders")}
			console, late := n.Console(t, configs.RoleAdmin), n.Open(t, "app1", "app name", "Orders")
			nodetest.Rows(t, console, "PAUSE APPLICATION Orders")
			wait, login := runAll(t, "SELECT 1", clients...), make(chan error, 1)
			go func() { login <- late.PingContext(t.Context()) }()
			expect := func(waiting int, seconds float64) {
				t.Helper()
				metrics, row := n.Metrics(t), nodetest.Rows(t, console, "SHOW BUCKETS")[0]
				_, h := n.Health(t)
				const label = `{bucket_id="bucket-001"}`
				got := fmt.Sprint(metrics["proxy_queue_length"+label], metrics["proxy_queue_paused"+label], h.Buckets[0].Waiting, " ", row["waiting"], " ", row["paused_waiting"])
				if want := fmt.Sprint(waiting, waiting, waiting, waiting, waiting); got != want {
					t.Errorf("the counts are %s, want %s", got, want)
				}
				if oldest := metrics["proxy_queue_oldest_wait_seconds"+label]; oldest != seconds || row["oldest_wait_ms"] != fmt.Sprint(1000*seconds) {
					t.Errorf("the longest wait is %v s, and %s ms in the console", oldest, row["oldest_wait_ms"])
				}
				queue := nodetest.Rows(t, console, "SHOW QUEUE")
				if len(queue) != waiting || waiting > 0 && (queue[0]["wait_type"] != "client_paused" || queue[0]["why"] == "") {
					t.Errorf("the queue is %v", queue)
				}
			}
			testwait.Pause(t.Context(), 2*time.Second)
			expect(3, 2)
			nodetest.Rows(t, console, "RESUME APPLICATION Orders")
			wait()
			if err := <-login; err != nil {
				t.Error(err)
			}
			expect(0, 0)
		}))
	}
}

func TestOwnQueryIsNoWaitingClient(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := nodetest.Start(t, stateConfig(nodetest.Server(t, sandbox.Options{}), 3, configs.PoolingTransaction))
		client, console := n.Conn(t, "app1"), n.Console(t, configs.RoleAdmin)
		nodetest.Rows(t, console, "PAUSE bucket-001")
		cancel := prelogin.Probe{Background: true, Responded: func(tds.PreLogin) {}, Done: func() {}}.Start(n.Status().Buckets()[0].Governor)
		defer cancel()
		testwait.Pause(t.Context(), 3*time.Second)
		if queue, wait := nodetest.Rows(t, console, "SHOW QUEUE"), n.Status().Buckets()[0].LongestWait(); len(queue) > 0 || wait > 0 {
			t.Errorf("the longest wait is %v, and the queue is %v", wait, queue)
		}
		wait := runAll(t, "SELECT 1", client)
		testwait.Pause(t.Context(), time.Second)
		queue := nodetest.Rows(t, console, "SHOW QUEUE")
		if len(queue) != 1 || queue[0]["position"] != "1" || queue[0]["of"] != "1" || n.Status().Buckets()[0].LongestWait() != time.Second {
			t.Errorf("the queue is %v", queue)
		}
		nodetest.Rows(t, console, "RESUME bucket-001")
		wait()
	})
}

func TestKilledClientIsNotIdle(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := nodetest.Start(t, stateConfig(nodetest.Server(t, sandbox.Options{}), 3, configs.PoolingTransaction))
		client, console := n.Conn(t, "app1"), n.Console(t, configs.RoleAdmin)
		mustExec(t, client, "CREATE TABLE edits (n int)", "BEGIN TRAN INSERT edits VALUES (1)")
		testwait.Pause(t.Context(), time.Second)
		nodetest.Rows(t, console, "KILL "+idOfIdle(t, n.Sessions(t, "bucket-001")))
		rows := nodetest.Rows(t, console, "SHOW CLIENTS bucket-001")
		if len(rows) != 1 || rows[0]["phase"] != "terminated" || !strings.Contains(rows[0]["why"], "killed") {
			t.Errorf("the clients are %v", rows)
		}
	})
}
