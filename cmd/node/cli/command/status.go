package command

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
)

// errDegraded is the result of `sluice status` when it has shown problems.
var errDegraded = errors.New("the status has problems")

func statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the nodes, the buckets, and who is waiting",
		Long: `Show the whole fleet on one screen, problems first. The exit status is 0 if
there are no problems, 2 if there are, and 1 if the node could not be asked.`,
		Args: rejectArguments,
	}
	watch := c.Flags().Bool("watch", false, "refresh until interrupted")
	interval := c.Flags().Duration("interval", 2*time.Second, "time between refreshes of --watch")
	all := c.Flags().Bool("all", false, "list everything, even if it exceeds the screen")
	asJSON := c.Flags().Bool("json", false, "print everything as JSON; with --watch, one object per line")
	n := addConnectionFlags(c, 30*time.Second)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *interval < 100*time.Millisecond {
			return errors.New("--interval must be at least 100ms")
		}
		client, err := n.client(c)
		if err != nil {
			return err
		}
		collect := func() (admincmd.Snapshot, error) {
			ctx, cancel := context.WithTimeout(c.Context(), n.timeout)
			defer cancel()
			return admincmd.CollectStatus(ctx, client)
		}
		out := admincmd.StatusOutput{Writer: c.OutOrStdout(), All: *all, JSON: *asJSON}
		if *watch {
			return out.Watch(c.Context(), *interval, collect)
		}
		s, err := collect()
		if err == nil {
			err = out.Print(s)
		}
		if err == nil && !s.OK() {
			return errDegraded
		}
		return err
	}
	return c
}
