package node_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestSavedTablesAreVisible(t *testing.T) { nodetest.InVirtualTime(t, testSavedTablesAreVisible) }

func testSavedTablesAreVisible(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	console := n.Console(t, configs.RoleStats)
	metric := func(name, labels string) float64 {
		return n.Metrics(t)[name+`{bucket_id="bucket-001"`+labels+"}"]
	}
	saved, pinned, other := n.Conn(t, "app1", "app name", "saved"), n.Conn(t, "app1"), n.Conn(t, "app1")
	mustRun(t, pinned, "CREATE TABLE #rules (a int CHECK (a > 0))")
	mustRun(t, saved, "CREATE TABLE #cart (a int) INSERT #cart VALUES (7)")
	mustRun(t, other, "SELECT 1") // it needs one of their connections
	nodetest.Eventually(t, "one client is saved, and the other is not", func() bool {
		return metric("proxy_saved_table_clients", "") == 1 && metric("proxy_table_save_failures_total", `,reason="unsupported"`) == 1
	})
	if metric("proxy_saved_table_bytes", "") == 0 || metric("proxy_table_saves_total", "") != 1 {
		t.Errorf("%v bytes after %v saves", metric("proxy_saved_table_bytes", ""), metric("proxy_table_saves_total", ""))
	}
	const why = "unsupported: #rules: a CHECK constraint"
	if pins := nodetest.Rows(t, console, "SHOW PINS"); len(pins) != 1 || pins[0]["why_not_saved"] != why {
		t.Errorf("SHOW PINS: %v", pins)
	}
	if client := nodetest.Rows(t, console, "SHOW CLIENTS WHERE app = 'saved'")[0]; client["saved_tables"] != "1" || client["pins"] != "" {
		t.Errorf("SHOW CLIENTS: %v", client)
	}
	var causes []string
	for _, r := range nodetest.Rows(t, console, "SHOW POOLING") {
		causes = append(causes, r["why"])
	}
	if !strings.Contains(strings.Join(causes, "\n"), "tables not saved: 1 client: "+why) {
		t.Errorf("SHOW POOLING: %q", causes)
	}

	const noSpace = 1105
	s.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool { return strings.HasPrefix(text, "INSERT BULK [#cart]") }, Times: 1, Error: noSpace})
	if got := nodetest.One[int](t, saved, "SELECT a FROM #cart"); got != 7 {
		t.Errorf("the table has %d", got)
	}
	mustRun(t, saved, "DROP TABLE #cart")
	b := nodetest.Rows(t, console, "SHOW BUCKETS")[0]
	for column, want := range map[string]string{
		"saved_clients": "0", "saved_bytes": "0", "table_restores": "1", "restore_failures": "1", "save_failure_reasons": "unsupported 1",
	} {
		if b[column] != want {
			t.Errorf("%s is %s, want %s", column, b[column], want)
		}
	}
	if metric("proxy_table_restores_total", "") != 1 || metric("proxy_table_restore_failures_total", "") != 1 {
		t.Error("the metrics lack a restore and its failed attempt")
	}
}
