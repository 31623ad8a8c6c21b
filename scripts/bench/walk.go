package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// walkTitle returns the name of the measurement for one row type and result size.
func walkTitle(c rowKind, size int) string {
	return fmt.Sprintf("result of %d MiB, %s rows", size>>20, c)
}

// runWalk is the command "walk": a large result through every target. Transaction pooling must know
// the content and end of a response, so a node in that mode parses the length of every value in
// every row.
func runWalk(ctx context.Context, args []string) error {
	o := options{}
	fs := flag.NewFlagSet("bench walk", flag.ContinueOnError)
	o.flags(fs, "walk")
	o.baselineFlag(fs)
	kind := fs.String("cells", "", "only rows of this kind: wide, mixed, narrow")
	size := fs.Int("mib", 64, "size of the result in MiB")
	blocks := fs.Int("rounds", 9, "results for each target and kind of rows")
	cpu := fs.String("profile", "", "file for a processor profile of the node in transaction mode")
	return o.run(ctx, fs, args, func(ctx context.Context) (*report, error) {
		o.backend = backendEcho // the embedded SQL server would be the slowest by far
		l, err := newPoolingLab(ctx, o, 4)
		if err != nil {
			return nil, err
		}
		defer l.close()
		if o.short {
			*size, *blocks = min(*size, 16), min(*blocks, 3)
		}
		r, start := newReport(l), time.Now()
		for _, c := range []rowKind{cellsWide, cellsMixed, cellsNarrow} {
			if *kind != "" && *kind != string(c) {
				continue
			}
			if err := walk(ctx, r, l.targets, c, *size<<20, *blocks, *cpu); err != nil {
				return nil, err
			}
		}
		r.Took = time.Since(start).Round(time.Second).String()
		return r, nil
	})
}

func walk(ctx context.Context, r *report, targets []target, c rowKind, size, blocks int, cpu string) error {
	request := echoInstruction{rows: c.rowsFor(size), cells: c}.batch()
	conns, err := dialEach(ctx, targets)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	rates, costs, err := transfer(ctx, targets, conns, request, size, blocks, 4*hangTimeout)
	if err != nil {
		return err
	}
	if i := indexOf(targets, targetTransaction); cpu != "" && i >= 0 {
		conns[i].setTimeout(4 * hangTimeout)
		wait := profile(ctx, targets[i].node, cpu, profileLength)
		_, err := conns[i].repeat(ctx, loop.Config{Duration: profileLength}, request)
		if err := errors.Join(err, wait()); err != nil {
			return err
		}
	}
	measure := walkTitle(c, size)
	for i, t := range targets {
		r.add(measure, t.name, "rate", "MB/s", rates[i]...)
		compare(r, measure, targets, rates, i)
		if t.pid != 0 {
			r.add(measure, t.name, "its CPU", "ms each MB", costs[i]...)
		}
	}
	return nil
}

// transfer sends request through each target, once per block, and checks that the response has at
// least size bytes. rates holds the throughput in MB per second. costs holds the proxy's CPU time
// in milliseconds per MB. Both are indexed by target, then by block.
func transfer(ctx context.Context, targets []target, conns []*conn, request []byte, size, blocks int, timeout time.Duration) (rates, costs [][]float64, err error) {
	rates, costs = make([][]float64, len(targets)), make([][]float64, len(targets))
	return rates, costs, rounds(ctx, blocks, len(targets), func(i int) error {
		conns[i].setTimeout(timeout)
		before, start := cpuTime(targets[i].pid), time.Now()
		got, err := conns[i].exec(request)
		if err != nil {
			return fmt.Errorf("%s: %w", targets[i].name, err)
		}
		if got < int64(size) {
			return fmt.Errorf("%s: a result of %d bytes, not of %d", targets[i].name, got, size)
		}
		rates[i] = append(rates[i], float64(got)/1e6/time.Since(start).Seconds())
		if targets[i].pid != 0 {
			costs[i] = append(costs[i], (cpuTime(targets[i].pid)-before).Seconds()*1e3/(float64(got)/1e6))
		}
		return nil
	})
}
