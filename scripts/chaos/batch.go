package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// runTimeMargin is how long a run may take in addition to its schedule.
const runTimeMargin = 3 * time.Minute

var errTooLong = errors.New("the run took too long")

// outcome is how one schedule of a batch ended. With neither field set, it was
// skipped or interrupted.
type outcome struct {
	res     *result
	aborted bool
}

// runAll runs the schedules, o.Parallel at a time, and prints their summary.
func runAll(ctx context.Context, o *Options, plans []Schedule, base string, newNetwork func() network) error {
	start := time.Now()
	outcomes := make([]outcome, len(plans))
	networks := make(chan network, o.Parallel)
	for range o.Parallel {
		networks <- newNetwork()
	}
	_ = loop.Each(ctx, len(plans), o.Parallel, func(i int) error {
		var buffered bytes.Buffer // keeps the lines of parallel runs together
		n, out := <-networks, io.Writer(os.Stdout)
		if o.Parallel > 1 {
			out = &buffered
		}
		outcomes[i] = runAndPrint(ctx, o, i, plans[i], base, n, out)
		fmt.Print(buffered.String())
		networks <- n
		return nil
	})
	return reportBatch(ctx, o, outcomes, time.Since(start))
}

// runAndPrint runs the i-th schedule of a batch. Its files are kept if it fails.
func runAndPrint(ctx context.Context, o *Options, i int, s Schedule, base string, n network, out io.Writer) outcome {
	dir := filepath.Join(base, strconv.Itoa(i+1)+"-"+strings.ReplaceAll(s.title(), " ", "-"))
	fmt.Fprintf(out, "\n== %s\n%s", s.title(), s)
	res, err := runOne(ctx, o, s, dir, n, out)
	var end outcome
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(out, "interrupted")
		return end
	case errors.Is(err, rig.ErrNoDNS):
		fmt.Fprintf(out, "SKIP %s: %v\n", s.title(), err)
	case err != nil:
		fmt.Fprintf(out, "FAIL %s: the run broke: %v\n", s.title(), err)
		end.aborted = true
	default:
		if i == 0 {
			printLines(out, "the node warns: ", res.warnings)
		}
		res.print(out, o.replayCommand(s, filepath.Join(dir, "schedule.txt")))
		end.res = res
	}
	if end.failed() || o.Keep != "" || os.RemoveAll(dir) != nil {
		fmt.Fprintln(out, "     logs:", dir)
	}
	return end
}

func (o outcome) failed() bool { return o.aborted || o.res != nil && len(o.res.violations) > 0 }

func runOne(ctx context.Context, o *Options, s Schedule, dir string, n network, out io.Writer) (*result, error) {
	if err := rig.RunDir(dir); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, s.Duration+runTimeMargin, errTooLong)
	defer cancel()
	var printing sync.Mutex // steps run concurrently
	return runSchedule(ctx, o, s, dir, n, func(format string, args ...any) {
		printing.Lock()
		defer printing.Unlock()
		fmt.Fprintf(out, format+"\n", args...)
	})
}

// reportBatch prints the summary, writes the report, and returns the batch's verdict.
func reportBatch(ctx context.Context, o *Options, outcomes []outcome, took time.Duration) error {
	var all []*result
	broken := 0
	for _, end := range outcomes {
		if end.aborted {
			broken++
		} else if end.res != nil {
			all = append(all, end.res)
		}
	}
	bound := recoveryBound(o.Hold)
	summary(os.Stdout, all, took, bound)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if broken > 0 {
		fmt.Printf("%d runs broke\n", broken)
	}
	if skipped := len(outcomes) - len(all) - broken; skipped > 0 {
		fmt.Printf("%d schedules were skipped: %v\n", skipped, rig.ErrNoDNS)
	}
	if o.Report != "" {
		if err := newRecord(o.stamp, all, broken, took, bound).write(o.Report); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(outcomes, outcome.failed) {
		return errViolations
	}
	return nil
}
