package command

import (
	"context"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
)

func guardCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "guard",
		Short:              "Run the watchdog process of a node (started by the node)",
		DisableFlagParsing: true,
		RunE:               func(c *cobra.Command, _ []string) error { return guard(c.Context(), c.ErrOrStderr()) },
	}
}

// guard runs the watchdog process, which reads its instructions from standard input.
func guard(ctx context.Context, errs io.Writer) error {
	q := newLogQueue(errs)
	defer q.close()
	return fleet.Guard(ctx, os.Stdin, func(c configs.Log) *slog.Logger { return q.logger(c).Logger })
}
