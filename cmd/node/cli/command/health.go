package command

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
)

var errUnhealthy = errors.New("health check failed")

func healthCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is alive or ready",
		Long: `Query the health endpoint of a node. The exit status is 0 if the node is
healthy and 1 otherwise. Use this command as a container health check.`,
		Args: warnOfArguments,
	}
	ready := c.Flags().Bool("ready", false, "check that the node accepts clients, not only that it is alive")
	c.RunE = addLocationFlags(c, 3*time.Second).run(func(ctx context.Context, client *adminclient.Client) error {
		path := "/health/live"
		if *ready {
			path = "/health/ready"
		}
		r, err := client.Health(ctx, path)
		if err != nil {
			return fmt.Errorf("%w: %w", errUnhealthy, err)
		}
		_, err = fmt.Fprintln(c.OutOrStdout(), responseText(r))
		return err
	})
	return c
}

func responseText(r adminclient.Response) string {
	return adminclient.PrintableLines(strings.TrimSpace(string(r.Body)))
}
