package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/internal/cli/adminclient"
)

func upgradeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "upgrade",
		Short: byPlatform("Upgrade a running node to the newly installed binary", "Upgrade a running node in place (not for nodes on Windows)"),
		Long: `Upgrade a running node in place, and wait until the new version is ready. The
new version accepts clients while the old one finishes with its own, both within
max_connections. If the new version fails to start, the old one keeps serving.` + byPlatform("", `

A node on Windows cannot do this. Stop it, replace sluice.exe, and start it.`),
		Args: rejectArguments,
	}
	n := addConnectionFlags(c, 3*time.Minute)
	c.Flags().StringVar(&n.HealthAddress, "health", "", "`host:port` of the node's health endpoint, if it differs from --address")
	c.RunE = n.run(func(ctx context.Context, client *adminclient.Client) error {
		return requestUpgrade(ctx, client, n.timeout, c.OutOrStdout())
	})
	return c
}

// requestUpgrade asks a node to upgrade, and waits until the new version reports on its health
// endpoint that it is ready. ctx ends after timeout.
func requestUpgrade(ctx context.Context, client *adminclient.Client, timeout time.Duration, out io.Writer) error {
	before := fetchStartTime(ctx, client)
	r, err := client.Debug(ctx, http.MethodPost, "/debug/upgrade", nil, "")
	if why, ok := adminclient.HasStatus(err, http.StatusConflict); ok {
		return fmt.Errorf("upgrade failed; the running version keeps serving: %s", why)
	}
	switch _, missing := adminclient.HasStatus(err, http.StatusNotFound); {
	case missing:
		return fmt.Errorf("%s has no /debug/upgrade: use the address of admin.debug_addr; a node of the first release must be restarted instead", client.Address())
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("upgrade cancelled: the new version was not ready within %v (--timeout)", timeout)
	case err != nil:
		return err
	}
	fmt.Fprintln(out, responseText(r))
	for {
		one, done := context.WithTimeout(ctx, 3*time.Second)
		_, err = client.Health(one, "/health/ready")
		done()
		// Compare the start times, because the response may still come from the old version.
		if at := fetchStartTime(ctx, client); err == nil && (at != before || at == "") {
			_, err = fmt.Fprintln(out, "the new version is ready")
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the new version is not ready after %v: %w", timeout, cmp.Or(err, ctx.Err()))
		case <-time.After(readyPoll):
		}
	}
}

// fetchStartTime returns the start time of the responding process, or "" if it runs the first
// release, which reports none.
func fetchStartTime(ctx context.Context, client *adminclient.Client) string {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	r, _ := client.Health(ctx, "/health") // status 503 has a body too
	var h struct{ Started string }
	if json.Unmarshal(r.Body, &h) != nil {
		return ""
	}
	return h.Started
}

// readyPoll is the interval between readiness checks of a restarting node.
const readyPoll = 200 * time.Millisecond
