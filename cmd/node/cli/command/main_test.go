package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "guard" { // a node in a test has started this binary as its guard
		if err := guard(context.Background(), os.Stderr); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if strings.HasPrefix(filepath.Base(os.Args[0]), "sluice") || len(os.Args) == 2 && os.Args[1] == "init" || len(os.Args) > 2 && os.Args[1] == "__complete" {
		Main("")
		return
	}
	nodetest.Main(m)
}
