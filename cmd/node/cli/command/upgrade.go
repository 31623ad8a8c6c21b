package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/upgrade"
)

func upgradeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "upgrade",
		Short: byPlatform("Upgrade a running node to the newly installed binary", "Upgrade a running node in place (not for nodes on Windows)"),
		Long: `Upgrade a running node in place, and wait until the new version is ready.
All versions share one max_connections. If the new version fails to start, the
old one keeps serving. The command then watches the node while clients pass to
the new version, and fails if a process crashes.

Clients stay connected, or nothing is upgraded.

With --keep-clients=false, the upgrade disconnects the clients that it cannot
keep, and prints their number: those that the new configuration refuses, and
those in the older of two previous processes. For some startup keys, and if
either version cannot pass clients, it disconnects everyone.` + byPlatform("", `

A node on Windows cannot do this. Stop it, replace sluice.exe, and start it.`),
		Example: "  sluice upgrade",
		Args:    rejectArguments,
	}
	n := addConnectionFlags(c, 3*time.Minute)
	c.Flags().StringVar(&n.HealthAddress, "health", "", "`host:port` of the node's health endpoint, if it differs from --address")
	var f upgradeFlags
	c.Flags().BoolVar(&f.drain, "drain", false, "disconnect all clients within shutdown_timeout, so that no old code keeps running")
	c.Flags().BoolVar(&f.keepClients, "keep-clients", true, "fail instead of draining any client; --keep-clients=false allows a drain")
	c.Flags().DurationVar(&f.watch, "watch", 3*time.Second, "how long to watch for a crash after the last client has passed (0: return when the new version is ready)")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if f.drain && f.keepClients && c.Flags().Changed("keep-clients") {
			return errors.New("--drain cannot be used together with --keep-clients")
		}
		f.keepClients = f.keepClients && !f.drain
		return nil
	}
	c.RunE = n.run(func(ctx context.Context, client *adminclient.Client) error {
		return requestUpgrade(ctx, client, f, n.timeout, c.OutOrStdout())
	})
	return c
}

type upgradeFlags struct {
	drain, keepClients bool
	watch              time.Duration
}

func (f upgradeFlags) endpoint(timeout time.Duration) (path string, query url.Values) {
	query = url.Values{"timeout": {timeout.String()}, "keep-clients": {"0"}}
	switch {
	case f.keepClients: // send no timeout: it serves only to plan a drain, and canceling the request cancels any upgrade
		return "/debug/upgrade/keep-clients", nil
	case f.drain:
		query.Set("drain", "1")
	}
	return "/debug/upgrade", query
}

// requestUpgrade asks a node to upgrade, and watches the new version on its health
// endpoint. ctx ends after timeout.
func requestUpgrade(ctx context.Context, client *adminclient.Client, f upgradeFlags, timeout time.Duration, out io.Writer) error {
	before := sampleNode(ctx, client)
	path, query := f.endpoint(timeout)
	r, err := client.Debug(ctx, http.MethodPost, path, query, "")
	if why, ok := adminclient.HasStatus(err, http.StatusConflict); ok {
		return fmt.Errorf("upgrade failed; the running version keeps serving: %s", why)
	}
	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("upgrade cancelled: the new version was not ready within %v (--timeout)", timeout)
	case err != nil:
		return err
	}
	outcome := responseText(r)
	fmt.Fprintln(out, outcome)
	w := upgradeWatch{before: before, quietPeriod: f.watch, portsStayOpen: strings.HasPrefix(outcome, upgrade.AcceptsClients)}
	if err := w.run(ctx, client, timeout); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, "the new version is ready")
	return err
}
