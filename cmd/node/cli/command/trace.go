package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
)

func traceCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "trace [KEY=VALUE]...",
		Short: "Follow the requests of clients on all nodes",
		Long: `Print a line for each request of the clients that match all filters, with the
reason why its connection was kept or released. Values and rows are never shown.
The keys are ` + strings.Join(status.FilterKeys, ", ") + ".",
		Example: "  sluice trace database=shop app=checkout",
	}
	var t admincmd.Trace
	c.Flags().BoolVar(&t.JSON, "json", false, "print one JSON object per line")
	duration := c.Flags().Duration("duration", 0, "stop after this time (0: when interrupted)")
	n := addConnectionFlags(c, 30*time.Second)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		for _, arg := range args {
			key, value, ok := strings.Cut(arg, "=")
			if !ok || strings.Contains(key, " ") {
				return fmt.Errorf("%q is not a filter; write KEY=VALUE, as in database=shop", arg)
			}
			term, err := status.NewTerm(key, value)
			if err != nil {
				return err
			}
			t.Filter = append(t.Filter, term)
		}
		if *duration < 0 {
			return errors.New("--duration must not be negative")
		}
		if t.Client, err = n.client(c); err != nil {
			return err
		}
		ctx, stop := context.WithCancel(c.Context())
		defer stop()
		if *duration > 0 {
			defer time.AfterFunc(*duration, stop).Stop()
		}
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // so that a closed pipe is an error, and the trace is stopped
		t.Timeout, t.Out = n.timeout, c.OutOrStdout()
		return t.Follow(ctx)
	}
	return c
}
