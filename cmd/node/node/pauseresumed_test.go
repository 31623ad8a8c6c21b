package node_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

func TestAPauseFailsIfAnotherOperatorResumesIt(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"b1", "DATABASE app1"} {
		t.Run(target, func(t *testing.T) {
			t.Parallel()
			n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
			first, second := n.Console(t, "admin"), n.Console(t, "admin")
			tx := nodetest.BeginHolding(t, n.Open(t, "app1"))
			result := make(chan error, 1)
			go func() {
				_, err := nodetest.QueryRows(t.Context(), first, "PAUSE "+target+" 300")
				result <- err
			}()
			nodetest.Eventually(t, "the pause begins", func() bool { return n.Gauges().Paused.Load() == 1 || len(n.Status().Pauses.List()) > 0 })
			nodetest.Rows(t, second, "RESUME "+target)
			if err := tx.Commit(); err != nil {
				t.Error(err)
			}
			if text := fmt.Sprint(<-result); !strings.Contains(text, "another operator resumed") || strings.Contains(text, "stay paused") {
				t.Errorf("PAUSE gives %q", text)
			}
		})
	}
}
