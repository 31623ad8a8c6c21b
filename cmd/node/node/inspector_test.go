package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func inspectingConfig(s *sandbox.Server, limit int, on bool) *configs.Config {
	b := nodetest.Bucket("bucket-001", s, limit, "app1")
	b.Username, b.Password = nodetest.User, nodetest.Password
	c := nodetest.ConsoleConfig(b)
	c.Proxy.Pooling, c.Pool.InspectTransactions = configs.PoolingTransaction, on
	return c
}

// A reload enables the inspector, whose query runs although a client has every other connection.
func TestInspectorIsWired(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, inspectingConfig(s, 2, false))
	inspector, client := n.Status().Buckets()[0].Inspector, n.Conn(t, "app1")
	if inspector.Enabled() {
		t.Error("the inspector is on by default")
	}
	executeAll(t, client, "CREATE TABLE orders (a int)")
	n.ReloadWith(t, inspectingConfig(s, 2, true))
	spid := nodetest.One[uint16](t, client, "BEGIN TRAN INSERT orders VALUES (1) SELECT SESSION_ID()")
	question := inspector.Ask(spid, false, time.Hour, nil)
	defer question.Withdraw()
	nodetest.Eventually(t, "the server has answered", func() bool { return question.Answer().State == inspect.NotEmpty })
	for _, name := range []string{
		`proxy_inspected_transactions_total{bucket_id="bucket-001",result="not_empty"}`,
		`proxy_node_round_trips_total{bucket_id="bucket-001",purpose="inspect",waited="false"}`,
	} {
		if v, _ := n.Metric(t, name); v == 0 {
			t.Errorf("%s is 0", name)
		}
	}
}

// The transaction seems to be idle only from tomorrow on, so nothing but a waiter can start the query.
func TestWaiterStartsAnInspection(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, inspectingConfig(nodetest.Server(t, sandbox.Options{}), 2, true))
	holder, waiter := n.Conn(t, "app1"), n.Conn(t, "app1")
	executeAll(t, holder, "CREATE TABLE orders (a int)")
	spid := nodetest.One[uint16](t, holder, "BEGIN TRAN INSERT orders VALUES (1) SAVE TRAN edit SELECT SESSION_ID()")
	question := n.Status().Buckets()[0].Inspector.Ask(spid, false, -24*time.Hour, nil)
	defer question.Withdraw()
	served := make(chan error, 1)
	go func() { served <- execute(t, waiter, "SELECT 1") }()
	nodetest.Eventually(t, "the server has answered", func() bool { return question.Answer().State == inspect.NotEmpty })
	executeAll(t, holder, "COMMIT")
	if err := <-served; err != nil {
		t.Error(err)
	}
}

func TestPoolWithRoomReleasesIdleReaders(t *testing.T) {
	t.Parallel()
	for name, read := range map[string]string{
		"a plain read":      "SELECT 1",
		"an inspected read": "IF 1 = 0 DELETE orders SELECT 1",
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := nodetest.Start(t, inspectingConfig(nodetest.Server(t, sandbox.Options{}), 100, true))
			client := n.Conn(t, "app1")
			executeAll(t, client, "CREATE TABLE orders (a int)")
			tx := nodetest.Begin(t, client)
			t.Cleanup(func() { _ = tx.Rollback() }) // the connection cannot be closed until then
			nodetest.One[int](t, tx, read)
			nodetest.Eventually(t, "the transaction is released", func() bool {
				return n.Sessions(t, "bucket-001")[0].Wait.Why == "its transaction has only read, and was released"
			})
			if got := nodetest.One[int](t, tx, "SELECT @@TRANCOUNT"); got != 1 {
				t.Errorf("@@TRANCOUNT is %d after the release, want 1", got)
			}
		}))
	}
}

func TestInactiveInspectionIsShown(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, inspectingConfig(nodetest.Server(t, sandbox.Options{}), 1, true))
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1") // the only slot is not reserved
	rows := nodetest.Rows(t, n.Console(t, configs.RoleStats), "SHOW POOLING")
	if !slices.ContainsFunc(rows, func(r map[string]string) bool {
		return r["diagnosis"] == "inspection_inactive" && strings.Contains(r["why"], "only one")
	}) {
		t.Errorf("SHOW POOLING: %v", rows)
	}
	if v, _ := n.Metric(t, `proxy_inspection_inactive{bucket_id="bucket-001"}`); v != 1 {
		t.Errorf("proxy_inspection_inactive is %v", v)
	}
}

func TestIdleHoldersAreNamedBeforeAnyoneWaits(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, inspectingConfig(nodetest.Server(t, sandbox.Options{}), 5, false))
	executeAll(t, n.Conn(t, "app1"), "CREATE TABLE orders (a int)")
	for range 4 {
		tx := nodetest.Begin(t, n.Conn(t, "app1"))
		t.Cleanup(func() { _ = tx.Rollback() }) // the connection cannot be closed until then
		nodetest.One[int](t, tx, "IF 1 = 0 DELETE orders WHERE a = 4711 SELECT 1")
		nodetest.One[int](t, tx, "SELECT 2")
	}
	console := n.Console(t, configs.RoleStats)
	var found map[string]string
	nodetest.Eventually(t, "SHOW POOLING names the idle holders", func() bool {
		for _, r := range nodetest.Rows(t, console, "SHOW POOLING") {
			if r["diagnosis"] == "idle_holders" {
				found = r
			}
		}
		return found != nil
	})
	text := fmt.Sprint(found)
	for _, want := range []string{"4 of 5 connections", "it may have written", "DELETE orders", "set pool.inspect_transactions"} {
		if !strings.Contains(text, want) || strings.Contains(found["why"], "4711") {
			t.Errorf("want %q without literals: %s", want, text)
		}
	}
	if v, _ := n.Metric(t, `proxy_idle_holders{bucket_id="bucket-001",reason="transaction_writes"}`); v != 4 {
		t.Errorf("proxy_idle_holders is %v", v)
	}
}

func TestFullPoolOfIdleHoldersIsAProblem(t *testing.T) {
	t.Parallel()
	for limit, inspects := range map[int]bool{2: false, 3: true} {
		n := nodetest.Start(t, inspectingConfig(nodetest.Server(t, sandbox.Options{}), limit, inspects))
		for range 2 {
			nodetest.BeginHolding(t, n.Conn(t, "app1"))
		}
		console := n.Console(t, configs.RoleStats)
		show := func(command string) (rows []status.Row) {
			for _, r := range nodetest.Rows(t, console, command) {
				rows = append(rows, r)
			}
			return rows
		}
		nodetest.Eventually(t, "status lists the problem", func() bool {
			s := fleetsummary.Summarize(fleetsummary.Responses{Buckets: show("SHOW BUCKETS"), Pooling: show("SHOW POOLING")}, time.Now())
			return len(s.Problems) == 1 && s.Problems[0].Kind == status.KindIdleHolders
		})
	}
}
