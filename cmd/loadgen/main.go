// Command loadgen puts load on a Sluice node, or on a SQL Server itself, with
// clients that check what they read. README.md explains it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"

	"sluice.internal/sluice.git/scripts/load"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	switch {
	case errors.Is(err, pflag.ErrHelp):
	case err != nil:
		fmt.Fprintln(os.Stderr, "loadgen:", err)
		os.Exit(1)
	}
}

// errWrongResults means that clients read values other than those they had written.
var errWrongResults = errors.New("some queries returned wrong results")

// run executes a command line. Canceling ctx is not an error: the report then covers the run so
// far.
func run(ctx context.Context, args []string, out, errs io.Writer) error {
	o, err := parse(args, out)
	if err != nil {
		return err
	}
	if o.setup {
		for _, b := range o.config.Buckets {
			if err := load.Setup(ctx, o.config.Target, b.Database, o.config.Rows()); err != nil {
				return err
			}
		}
		fmt.Fprintln(errs, "tables and procedures are ready")
		if o.setupOnly {
			return nil
		}
	}
	r, err := load.Start(ctx, o.config, func(r *load.Run, p load.Point) { fmt.Fprintln(errs, r.Progress(p)) })
	if err != nil {
		return err
	}
	res, err := r.Wait()
	if err != nil {
		return err
	}
	printSummary(out, res)
	if err := o.write(res); err != nil {
		return err
	}
	if res.Wrong > 0 {
		return fmt.Errorf("%w: %d", errWrongResults, res.Wrong)
	}
	return nil
}

// write writes the JSON and HTML reports that the flags request.
func (o *options) write(res load.Result) error {
	if o.json != "" {
		text, err := json.MarshalIndent(res, "", "  ")
		if err != nil {
			return err
		}
		if err := os.WriteFile(o.json, append(text, '\n'), 0o644); err != nil {
			return err
		}
	}
	if o.report == "" {
		return nil
	}
	f, err := os.Create(o.report)
	if err != nil {
		return err
	}
	return errors.Join(writeHTMLReport(f, res), f.Close())
}
