package node_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestPauseOfAnOpenBrowseNamesAFullBudget(t *testing.T) {
	t.Parallel()
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 3, "app1"))
	c.Proxy.Pooling, c.Proxy.MARSMemory = configs.PoolingTransaction, 1
	n := nodetest.Start(t, c)
	console, browser := n.Console(t, configs.RoleOperator), loginTo(t, n, login("app1"))
	createLargeTable(t, browser, "big")
	begin(t, browser, "SELECT n, s FROM big UNION ALL SELECT n, s FROM big") // 16 MB, more than the sockets hold
	nodetest.Eventually(t, "PAUSE names the setting", func() bool {
		_, err := nodetest.QueryRows(t.Context(), console, "PAUSE DATABASE app1 0")
		return err != nil && strings.Contains(err.Error(), "does not fit in proxy.mars_memory: 1")
	})
	nodetest.Eventually(t, "the console shows the full budget", func() bool {
		pooling := nodetest.Rows(t, console, "SHOW POOLING")
		return nodetest.Rows(t, console, "SHOW PAUSES")[0]["unbuffered"] == "1" && strings.Contains(fmt.Sprint(pooling), "Raise proxy.mars_memory")
	})

	larger := *c
	larger.Proxy.MARSMemory = 256
	n.ReloadWith(t, &larger)
	nodetest.Rows(t, console, "PAUSE DATABASE app1 60")
	wantWholeResult(t, browser)
}
