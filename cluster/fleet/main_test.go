package fleet_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"testing"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "guard" { // the test binary was started as a guard
		discard := func(configs.Log) *slog.Logger { return slog.New(slog.DiscardHandler) }
		if err := fleet.Guard(context.Background(), os.Stdin, discard); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	nodetest.Main(m)
}
