package command

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

func reportCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "report",
		Short: "Predict the effect of transaction pooling, or of another limit",
		Long: `Print the readiness report of a running node and the other nodes of its fleet.
For each bucket and application, it shows how many connections transaction
pooling would need, what would pin clients, which settings the programs need,
and the steps to enable it.
For a bucket that has transaction pooling, it recommends max_connections from
measured use. For the other buckets, the nodes must have run with
"pooling: observe".

With --limit, it says whether that max_connections would have served the last
24 hours of transaction pooling. It changes nothing.`,
		Example: `  sluice report
  sluice report --bucket bucket-001 --json
  sluice report --bucket bucket-001 --limit 50`,
		Args: rejectArguments,
	}
	bucket := c.Flags().String("bucket", "", "report only on the bucket with this `id`, in full detail")
	asJSON := c.Flags().Bool("json", false, "print the complete report as JSON")
	local := c.Flags().Bool("local", false, "report only on this node, not on its fleet")
	reset := c.Flags().Bool("reset", false, "discard the observations and the history, and start a new period")
	limit := c.Flags().Int("limit", 0, "predict the waits with this `number` as max_connections")
	safeWait := c.Flags().Duration("safe-wait", report.SafeWait, "with --limit, the longest acceptable wait for a connection")
	minDuration := c.Flags().Duration("min-duration", report.MinDuration, "with --limit, the shortest measurement that gets a verdict")
	c.MarkFlagsMutuallyExclusive("limit", "reset")
	c.RunE = addConnectionFlags(c, 30*time.Second).run(func(ctx context.Context, client *adminclient.Client) error {
		method, path, query := http.MethodGet, "/debug/report", url.Values{"bucket": {*bucket}}
		if c.Flags().Changed("limit") {
			path += "/limit"
			query.Set("limit", strconv.Itoa(*limit))
			query.Set("safe-wait", safeWait.String())
			query.Set("min-duration", minDuration.String())
		} else if c.Flags().Changed("safe-wait") || c.Flags().Changed("min-duration") {
			return errors.New("--safe-wait and --min-duration need --limit")
		}
		if !*asJSON {
			query.Set("format", "text")
			query.Set("width", strconv.Itoa(terminal.Detect(c.OutOrStdout()).Width))
		}
		if *local {
			query.Set("scope", "node")
		}
		if *reset {
			method = http.MethodDelete
		}
		r, err := client.Debug(ctx, method, path, query, "")
		if err != nil {
			return err
		}
		_, err = c.OutOrStdout().Write(r.Body)
		return err
	})
	return c
}
