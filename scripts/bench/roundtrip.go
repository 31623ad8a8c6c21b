package main

import (
	"context"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/stats"
)

const measureRoundTrip = "round trip, 1 connection"

// roundTrip measures SELECT 1 on one connection for each target, in alternating
// blocks.
func roundTrip(ctx context.Context, r *report, targets []target, s sizes) error {
	conns, err := dialEach(ctx, targets)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	p50, p99 := make([][]float64, len(targets)), make([][]float64, len(targets))
	err = rounds(ctx, s.roundTripBlocks, len(targets), func(i int) error {
		conns[i].setTimeout(hangTimeout)
		block, err := conns[i].repeat(ctx, loop.Config{Operations: s.roundTrips, Timed: true}, selectOne)
		if err != nil {
			return fmt.Errorf("%s: %w", targets[i].name, err)
		}
		sorted := micros(block.Latencies)
		p50[i] = append(p50[i], stats.Quantile(sorted, 0.5))
		p99[i] = append(p99[i], stats.Quantile(sorted, 0.99))
		return nil
	})
	if err != nil {
		return err
	}
	for i, t := range targets {
		r.add(measureRoundTrip, t.name, "p50", "us", p50[i]...)
		r.add(measureRoundTrip, t.name, "p99", "us", p99[i]...)
		base := indexOf(targets, referenceName(t, "direct"))
		if base < 0 || base == i {
			continue
		}
		added := pairwise(p50[i], p50[base], minus)
		r.add(measureRoundTrip, t.name, "added", "us", added...)
		for _, name := range []string{targetHAProxy, targetRelay, targetSession} {
			if other := indexOf(targets, referenceName(t, name)); other >= 0 && (other != i || name == targetHAProxy) {
				theirs := spreadOf(pairwise(p50[other], p50[base], minus)).Median
				r.add(measureRoundTrip, t.name, "added, of "+name, "", ratio(spreadOf(added).Median, theirs))
			}
		}
	}
	return nil
}

// rounds runs count rounds, each of which calls block for all n targets. Each round starts
// with a different target, so that no target always follows the same one.
func rounds(ctx context.Context, count, n int, block func(i int) error) error {
	for round := range count {
		for k := range n {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := block((round + k) % n); err != nil {
				return err
			}
		}
	}
	return nil
}

// dialEach opens one connection for each target and warms it up.
func dialEach(ctx context.Context, targets []target) (conns []*conn, err error) {
	defer func() {
		if err != nil {
			closeAll(conns)
		}
	}()
	for _, t := range targets {
		c, err := dial(ctx, t.address, t.login, t.encrypt, readSize)
		if err != nil {
			return conns, fmt.Errorf("%s: %w", t.name, err)
		}
		conns = append(conns, c)
		if _, err := c.repeat(ctx, loop.Config{Operations: 100}, selectOne); err != nil {
			return conns, fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return conns, nil
}

// dialClients opens count connections to a target, one at a time. After an error, none is open.
func dialClients(ctx context.Context, t target, count int) (conns []*conn, err error) {
	for range count {
		c, err := dial(ctx, t.address, t.login, t.encrypt, idleReadSize)
		if err != nil {
			closeAll(conns)
			return nil, fmt.Errorf("%s: %w", t.name, err)
		}
		conns = append(conns, c)
	}
	return conns, nil
}

func closeAll(conns []*conn) {
	for _, c := range conns {
		c.close()
	}
}

// referenceName appends " tls" to name if t uses TLS, so that t is compared with a target that has
// the same encryption.
func referenceName(t target, name string) string {
	if t.encrypt {
		return name + " tls"
	}
	return name
}

func indexOf(targets []target, name string) int {
	return slices.IndexFunc(targets, func(t target) bool { return t.name == name })
}
