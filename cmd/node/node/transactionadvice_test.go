package node_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

func TestOpenEditInTDS71IsAnIdleTransaction(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ first, why, help string }{
		"alone":      {"SELECT 1", "idle in a transaction", remedy.For(remedy.IdleInTransaction)},
		"with a pin": {"CREATE TABLE #t (a int)", "pinned: temp_table", remedy.For("temp_table")},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			edit := batches("SET IMPLICIT_TRANSACTIONS ON", "INSERT t VALUES (1)", tc.first)
			edit.login = func(l *tds.Login7) { l.Version = tds.V71 }
			r := (&problem{schema: []string{"CREATE TABLE t (a int)"}}).try(t, edit)
			console := r.node.Console(t, configs.RoleStats)
			nodetest.Eventually(t, "SHOW POOLING says "+tc.why, func() bool {
				cells := allCells(nodetest.Rows(t, console, "SHOW POOLING"))
				return strings.Contains(cells, tc.why) && strings.Contains(cells, tc.help) && !strings.Contains(cells, remedy.None)
			})
		}))
	}
}
