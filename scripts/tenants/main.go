// Tenants runs a fleet with many buckets, a large tenant directory and tens of thousands of
// clients, and moves tenants while they write. See README.md.
package main

import (
	"bytes"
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

const nodes = 3

type options struct {
	sluice, document, keep    string
	buckets, entries, clients int
	connections               int // max_connections of each bucket
	moves, moveClients        int
	interval, steady          time.Duration
	waitTimeout               time.Duration
	kill                      bool
	seed                      uint64
}

func parseOptions(args []string) (o options, err error) {
	f := flag.NewFlagSet("tenants", flag.ContinueOnError)
	f.StringVar(&o.sluice, "sluice", "", "binary to run (default: build this checkout)")
	f.IntVar(&o.buckets, "buckets", 120, "buckets, each with its own server")
	f.IntVar(&o.entries, "entries", 300000, "tenants in the directory")
	f.IntVar(&o.clients, "clients", 30000, "connected clients")
	f.IntVar(&o.connections, "connections", 50, "max_connections of each bucket")
	f.IntVar(&o.moves, "moves", 20, "tenants to move")
	f.IntVar(&o.moveClients, "move-clients", 60, "clients of each tenant that moves; other tenants have one or none")
	f.DurationVar(&o.interval, "interval", time.Minute, "time between a client's writes")
	f.DurationVar(&o.steady, "steady", 20*time.Second, "duration of the steady load before the moves")
	f.DurationVar(&o.waitTimeout, "patience", 3*time.Minute, "timeout of each step")
	f.BoolVar(&o.kill, "kill", false, "restart the node with SIGKILL instead of SIGTERM")
	f.Uint64Var(&o.seed, "seed", 1, "seed for the choice of tenants and destinations")
	f.StringVar(&o.document, "document", "", "Markdown file to write the results to")
	f.StringVar(&o.keep, "keep", "", "directory in which to keep configuration and logs")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	switch others := o.clients - o.moves*o.moveClients; {
	case f.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	case o.buckets < 2 || o.moves < 1 || o.connections < 1 || o.moveClients < nodes || o.interval <= 0:
		return o, errors.New("the minimum is 2 buckets, 1 move, 1 connection, 3 move clients and a positive interval")
	case others < 0:
		return o, errors.New("--clients must be at least --moves times --move-clients")
	case o.entries < o.moves+others:
		return o, fmt.Errorf("--entries must be at least %d for these clients", o.moves+others)
	}
	return o, nil
}

func main() { cli.Main("tenants", measure) }

func measure(ctx context.Context, args []string) error {
	if isWorker() {
		return serveWorker(ctx, os.Stdin, os.Stdout)
	}
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	stamp := publish.NewStamp(ctx, "go run ./scripts/tenants", args...)
	dir, cleanUp, err := rig.WorkDir(o.keep, "tenants")
	if err != nil {
		return err
	}
	defer cleanUp()
	if o.sluice == "" {
		if o.sluice, err = rig.Build(ctx, dir, false); err != nil {
			return err
		}
	}
	r, err := run(ctx, o, dir, os.Stderr)
	if err != nil {
		return fmt.Errorf("%w\nlogs are in %s", err, dir)
	}
	var page bytes.Buffer
	writeDocument(&page, o, stamp, r)
	fmt.Print(page.String())
	if o.document != "" {
		if err := stamp.WritePage(o.document, page.String()); err != nil {
			return err
		}
	}
	if len(r.violations) > 0 {
		return fmt.Errorf("the scenario failed; logs are in %s", dir)
	}
	if o.keep == "" {
		return os.RemoveAll(dir)
	}
	return nil
}
