// Prediction checks `sluice report --limit` on three nodes. It runs several loads at a generous limit, asks for the
// lowest safe limit of each, and then runs them at that limit and at lower ones. It needs redis-server.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

type options struct {
	sluice, document, keep string
	loads                  []load
	seed                   uint64
}

func main() { cli.Main("prediction", measure) }

func parseOptions(args []string) (o options, err error) {
	f := flag.NewFlagSet("prediction", flag.ContinueOnError)
	f.StringVar(&o.sluice, "sluice", "", "binary to run (default: build this checkout)")
	f.StringVar(&o.document, "document", "", "Markdown file to write the results to")
	f.StringVar(&o.keep, "keep", "", "directory in which to keep configuration and logs")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the loads' random choices")
	only := f.String("only", "", "comma-separated names of the loads to run (default: all)")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	o.loads, err = rig.Choose(loads, *only, func(l load) string { return l.name })
	return o, err
}

func measure(ctx context.Context, args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	stamp := publish.NewStamp(ctx, "go run ./scripts/prediction", args...)
	dir, cleanUp, err := rig.WorkDirWithBinary(ctx, o.keep, "prediction", &o.sluice)
	if err != nil {
		return err
	}
	defer cleanUp()
	results, err := run(ctx, o, dir, os.Stderr)
	if err != nil {
		return fmt.Errorf("%w\nlogs are in %s", err, dir)
	}
	text := page(results, stamp)
	fmt.Print(text, "\n", trialTable(results))
	if o.document != "" {
		if err := stamp.WritePage(o.document, text); err != nil {
			return err
		}
	}
	for _, r := range results {
		if !r.isSafe() {
			return errors.New("the report has called a limit enough that was not; logs are in " + dir)
		}
	}
	if o.keep == "" {
		return os.RemoveAll(dir)
	}
	return nil
}
