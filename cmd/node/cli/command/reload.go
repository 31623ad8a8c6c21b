package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
)

func reloadCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "reload",
		Short: "Reload the configuration of a node or the fleet",
		Long: `Make a running node read its configuration again, and print what changed. A node
that refuses its files keeps its current configuration. The exit status is 1 if
any node refused or did not answer, or with --fleet if their routing differs.`,
		Args: rejectArguments,
	}
	fleet := c.Flags().Bool("fleet", false, "reload all nodes, each from its own files")
	fallbacks := c.Flags().Uint32("confirm", 0, "confirm that this `number` of names fall back to another server")
	redirects := c.Flags().StringArray("redirect", nil, "confirm the redirect, new host or TLS settings `name=target` that a refused reload has shown; may be repeated")
	c.RunE = addConnectionFlags(c, 90*time.Second).run(func(ctx context.Context, client *adminclient.Client) error {
		return admincmd.Reload(ctx, client, *fleet, int(*fallbacks), *redirects, c.OutOrStdout())
	})
	return c
}
