package node_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestFailedPauseNamesTheComputerOfTheOpenEdit(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, procedureConfig(nodetest.Server(t, sandbox.Options{}), configs.PoolingTransaction, 5))
	nodetest.BeginHolding(t, n.Conn(t, "app1", "workstation id", "DESK7"))
	_, err := nodetest.QueryRows(t.Context(), n.Console(t, configs.RoleOperator), "PAUSE DATABASE app1 0")
	if err == nil || !strings.Contains(err.Error(), `on computer "DESK7"`) {
		t.Error(err)
	}
}
