// Upgrades measures what in-place upgrades cost the clients of a node under load. The page that it
// writes describes the method. It needs Linux, redis-server, and 20,000 file descriptors per process.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

type options struct {
	sluice, document, keep         string
	clients, connections, upgrades int
	interval                       time.Duration
}

func main() { cli.Main("upgrades", measure) }

func parseOptions(args []string) (o options, err error) {
	f := flag.NewFlagSet("upgrades", flag.ContinueOnError)
	f.StringVar(&o.sluice, "sluice", "", "binary to run (default: build this checkout)")
	f.IntVar(&o.clients, "clients", 15000, "connected clients, half of them with TLS")
	f.IntVar(&o.connections, "connections", 50, "max_connections of the bucket")
	f.IntVar(&o.upgrades, "upgrades", 3, "upgrades in a row")
	f.DurationVar(&o.interval, "interval", 15*time.Second, "time between a client's calls, and minimum length of each phase")
	f.StringVar(&o.document, "document", "", "Markdown file to write the results to")
	f.StringVar(&o.keep, "keep", "", "directory in which to keep configuration and logs")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	if min(o.clients, o.connections, o.upgrades) < 1 || o.interval <= 0 {
		return o, errors.New("--clients, --connections, --upgrades and --interval must be positive")
	}
	return o, nil
}

func measure(ctx context.Context, args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	stamp := publish.NewStamp(ctx, "go run ./scripts/upgrades", args...)
	dir, cleanUp, err := rig.WorkDirWithBinary(ctx, o.keep, "upgrades", &o.sluice)
	if err != nil {
		return err
	}
	defer cleanUp()
	r, err := run(ctx, o, dir, os.Stderr)
	if err != nil {
		return fmt.Errorf("%w\nlogs are in %s", err, dir)
	}
	page := r.page(o, stamp)
	fmt.Print(page, r.processTable())
	if o.document != "" {
		if err := stamp.WritePage(o.document, page); err != nil {
			return err
		}
	}
	if r.failures() > 0 || r.peak > o.connections {
		return fmt.Errorf("the benchmark failed; logs are in %s", dir)
	}
	if o.keep == "" {
		return os.RemoveAll(dir)
	}
	return nil
}
