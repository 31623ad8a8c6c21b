package command

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

func reportCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "report",
		Short: "Predict the effect of transaction pooling from observe mode",
		Long: `Print the readiness report of a running node and the other nodes of its fleet.
For each bucket and application, it shows how many connections transaction
pooling would need, what would pin clients, which settings the programs need,
and the steps to enable it.
For a bucket that has transaction pooling, it recommends max_connections from
measured use.

The nodes must have run with "pooling: observe".`,
		Example: `  sluice report
  sluice report --bucket bucket-001 --json`,
		Args: rejectArguments,
	}
	bucket := c.Flags().String("bucket", "", "report only on the bucket with this `id`, in full detail")
	asJSON := c.Flags().Bool("json", false, "print the complete report as JSON")
	local := c.Flags().Bool("local", false, "report only on this node, not on its fleet")
	reset := c.Flags().Bool("reset", false, "discard the observations and start a new observation period")
	c.RunE = addConnectionFlags(c, 30*time.Second).run(func(ctx context.Context, client *adminclient.Client) error {
		method, query := http.MethodGet, url.Values{"bucket": {*bucket}}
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
		r, err := client.Debug(ctx, method, "/debug/report", query, "")
		if err != nil {
			return err
		}
		_, err = c.OutOrStdout().Write(r.Body)
		return err
	})
	return c
}
