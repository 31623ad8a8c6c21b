package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/fetch"
)

// Names of targets.
const (
	targetDirect      = "direct"
	targetHAProxy     = "haproxy"
	targetHAProxy1    = "haproxy-1" // with one thread
	targetSession     = "session"
	targetTransaction = "transaction"
)

// errNoNode means that a pooling benchmark was run without a node binary.
var errNoNode = errors.New("--sluice names no binary")

// newPoolingLab starts a lab with these targets: a direct connection, HAProxy, a
// bare relay, a node in session pooling and a node in transaction pooling.
func newPoolingLab(ctx context.Context, o options, limit int) (*lab, error) {
	if o.sluice == "" {
		return nil, errNoNode
	}
	return buildLab(ctx, o, func(l *lab, direct target) error {
		if err := l.startHAProxy(ctx, targetHAProxy, "", direct); err != nil {
			return err
		}
		if err := l.startRelay(ctx, direct); err != nil {
			return err
		}
		for _, node := range []struct{ name, path string }{{"", o.sluice}, {"baseline ", o.baseline}} {
			if node.path == "" {
				continue
			}
			for _, pooling := range []string{poolingSession, poolingTransaction} {
				if err := l.addSluice(ctx, node.name+pooling, node.path, nodeSettings{limit: limit, pooling: pooling}, direct); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

const profileLength = 5 * time.Second

// profile starts recording a node's CPU profile in the background. The returned function waits
// until the profile has been written to path. Nothing is recorded if n is nil or path is empty.
func profile(ctx context.Context, n *node, path string, length time.Duration) (wait func() error) {
	if n == nil || path == "" {
		return func() error { return nil }
	}
	done := make(chan error, 1)
	go func() {
		done <- download(ctx, fmt.Sprintf("%s/profile?seconds=%d", n.debug, max(1, int(length.Seconds()))), path)
	}()
	return func() error { return <-done }
}

// download downloads a URL to a file. It does nothing if path is empty.
func download(ctx context.Context, url, path string) error {
	if path == "" {
		return nil
	}
	page, err := fetch.Page(ctx, http.DefaultClient, url)
	if err != nil {
		return err
	}
	return os.WriteFile(path, page, 0o644)
}

// metricSum fetches the node's metrics, and sums the series of the named metric. A series counts
// only if its labels contain the last argument as a substring.
func (n *node) metricSum(ctx context.Context, name, with string) (float64, error) {
	page, err := fetch.Page(ctx, http.DefaultClient, n.metrics)
	if err != nil {
		return 0, err
	}
	return sumMetric(string(page), name, with)
}

// sumMetric is metricSum on a page of metrics.
func sumMetric(page, name, with string) (sum float64, err error) {
	for line := range strings.Lines(page) {
		rest, ok := strings.CutPrefix(line, name)
		if !ok || rest == "" || rest[0] != '{' && rest[0] != ' ' || !strings.Contains(rest, with) {
			continue
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' ')+1:]), 64)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}
		sum += v
	}
	return sum, nil
}

// pins returns a node's total number of pins, including active ones.
func (n *node) pins(ctx context.Context) (float64, error) {
	now, err := n.metricSum(ctx, "proxy_connections_pinned", "")
	if err != nil {
		return 0, err
	}
	ended, err := n.metricSum(ctx, "proxy_pinning_duration_seconds_count", "")
	return now + ended, err
}

// runRoundTrip is the command "roundtrip".
func runRoundTrip(ctx context.Context, args []string) error {
	o := options{}
	fs := flag.NewFlagSet("bench roundtrip", flag.ContinueOnError)
	o.flags(fs, "roundtrip")
	o.baselineFlag(fs)
	return o.run(ctx, fs, args, func(ctx context.Context) (*report, error) {
		l, err := newPoolingLab(ctx, o, 2*loopClients)
		if err != nil {
			return nil, err
		}
		defer l.close()
		s := sizes{roundTripBlocks: 60, roundTrips: 500, loopBlocks: 10, loopTime: time.Second}
		if o.short {
			s = sizes{roundTripBlocks: 20, roundTrips: 300, loopBlocks: 3, loopTime: 500 * time.Millisecond}
		}
		r, start := newReport(l), time.Now()
		if err := roundTrip(ctx, r, l.targets, s); err != nil {
			return nil, err
		}
		if err := throughput(ctx, r, l.targets, s); err != nil {
			return nil, err
		}
		r.Took = time.Since(start).Round(time.Second).String()
		r.addGoal("round trip in transaction mode, added, over session mode's", measureRoundTrip, targetTransaction, "added, of session", false, 1.2)
		r.addGoal("transaction pooling, 32 clients, relative to HAProxy", measureThroughput, targetTransaction, "of "+targetHAProxy, true, 0.9)
		return r, nil
	})
}
