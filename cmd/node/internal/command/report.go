package command

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/internal/status"
)

func reportCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "report",
		Short: "Predict the effect of transaction pooling from observe mode",
		Long: `Print the readiness report of a running node and the other nodes of its fleet.
For each bucket and application, it shows how many connections transaction
pooling would need, what would pin clients, and the steps to enable it.
For a bucket that has transaction pooling, it recommends max_connections from
measured use.

The nodes must have run with "pooling: observe". If they have an admin.token,
set SLUICE_ADMIN_TOKEN to it.`,
		Example: `  sluice report
  sluice report --bucket bucket-001 --json`,
		Args: rejectArguments,
	}
	address := c.Flags().String("address", "127.0.0.1:8080", "`host:port` of the node's /debug endpoints: the health port, or admin.debug_addr if set")
	bucket := c.Flags().String("bucket", "", "report only on the bucket with this `id`, in full detail")
	asJSON := c.Flags().Bool("json", false, "print the complete report as JSON")
	local := c.Flags().Bool("local", false, "report only on this node, not on its fleet")
	reset := c.Flags().Bool("reset", false, "discard the observations and start a new observation period")
	timeout := c.Flags().Duration("timeout", 30*time.Second, "maximum time to wait for the report")
	c.RunE = func(c *cobra.Command, _ []string) error {
		method, query := http.MethodGet, url.Values{"bucket": {*bucket}}
		if !*asJSON {
			query.Set("format", "text")
		}
		if *local {
			query.Set("scope", "node")
		}
		if *reset {
			method = http.MethodDelete
		}
		ctx, cancel := context.WithTimeout(c.Context(), *timeout)
		defer cancel()
		return printReport(ctx, method, url.URL{Scheme: "http", Host: *address, Path: "/debug/report", RawQuery: query.Encode()}, c.OutOrStdout())
	}
	return c
}

func printReport(ctx context.Context, method string, u url.URL, out io.Writer) error {
	resp, err := callNode(ctx, method, u, os.Getenv("SLUICE_ADMIN_TOKEN"))
	if err != nil {
		return fmt.Errorf("%w; start the node, or set --address", err)
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		_, err = io.Copy(out, resp.Body)
		return err
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%s denied access to the report; set SLUICE_ADMIN_TOKEN to the node's admin.token, or run this command on the node if it has none", u.Host)
	case http.StatusNotFound:
		return fmt.Errorf("%s has no /debug/report; set --address to the node's admin.debug_addr if it has one, or upgrade the node", u.Host)
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1024)) // the status is enough if this fails
	return fmt.Errorf("%s returned %s: %s", u.Host, resp.Status, status.Printable(strings.TrimSpace(string(text))))
}
