// Tenants runs a fleet with many buckets, a large tenant directory and up to 300,000 clients, while
// tenants sign up, move and leave. See README.md.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"

	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

// gcPercent trades the rig's memory for CPU time, which it shares with the nodes.
const gcPercent = 300

func main() { cli.Main("tenants", measure) }

func measure(ctx context.Context, args []string) error {
	debug.SetGCPercent(gcPercent)
	if isWorker() {
		runtime.GOMAXPROCS(1) // further threads would only spin
		return serveWorker(ctx, os.Stdin, os.Stdout)
	}
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	if err := setTimerSlack(o.timerSlack); err != nil {
		return err
	}
	stamp := publish.NewStamp(ctx, "go run ./scripts/tenants", args...)
	dir, cleanUp, err := rig.WorkDirWithBinary(ctx, o.keep, "tenants", &o.sluice)
	if err != nil {
		return err
	}
	defer cleanUp()
	r, err := run(ctx, o, dir, os.Stderr)
	var page bytes.Buffer
	writeDocument(&page, o, stamp, r)
	fmt.Print(page.String())
	r.writePhases(os.Stdout)
	if len(r.phases) > 0 && o.document != "" {
		err = errors.Join(err, stamp.WritePage(o.document, page.String()))
	}
	if err != nil {
		return fmt.Errorf("%w\nlogs are in %s", err, dir)
	}
	if len(r.violations) > 0 {
		return fmt.Errorf("the scenario failed; logs are in %s", dir)
	}
	if o.keep == "" {
		return os.RemoveAll(dir)
	}
	return nil
}
