package main

import (
	"context"
	"fmt"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

const (
	measureThroughput = "closed loop, 32 connections"
	loopClients       = 32
)

// throughput measures SELECT 1 in a closed loop: every client sends its next
// request as soon as it has a response.
func throughput(ctx context.Context, r *report, targets []target, s sizes) (err error) {
	conns := make([][]*conn, len(targets))
	for i, t := range targets {
		if conns[i], err = dialClients(ctx, t, loopClients); err != nil {
			return err
		}
		defer closeAll(conns[i])
	}
	rates, cost := make([][]float64, len(targets)), make([][]float64, len(targets))
	err = rounds(ctx, s.loopBlocks, len(targets), func(i int) error {
		t := targets[i]
		for _, c := range conns[i] {
			c.setTimeout(s.loopTime + hangTimeout)
		}
		before := cpuTime(t.pid)
		block, err := loop.Repeat(ctx, loop.Config{Clients: loopClients, Duration: s.loopTime}, func(client int) error {
			_, err := conns[i][client].exec(selectOne)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		rates[i] = append(rates[i], block.Rate())
		if t.pid != 0 {
			cost[i] = append(cost[i], micros([]time.Duration{cpuTime(t.pid) - before})[0]/float64(block.Operations))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i, t := range targets {
		r.add(measureThroughput, t.name, "rate", "1/s", rates[i]...)
		compare(r, measureThroughput, targets, rates, i)
		if t.pid != 0 {
			r.add(measureThroughput, t.name, "its CPU", "us each", cost[i]...)
		}
	}
	return nil
}

// compare divides the values of targets[i] by those of each reference target, block by block, and
// adds the ratios to the report. The references are the direct connection, HAProxy, the bare relay
// and the node in session pooling.
func compare(r *report, measure string, targets []target, values [][]float64, i int) {
	for _, name := range []string{targetDirect, targetHAProxy, targetRelay, targetSession} {
		if base := indexOf(targets, referenceName(targets[i], name)); base >= 0 && base != i {
			r.add(measure, targets[i].name, "of "+name, "", pairwise(values[i], values[base], ratio)...)
		}
	}
}
