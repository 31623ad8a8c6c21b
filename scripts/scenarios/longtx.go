package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/stats"
)

// longTransactions: most connections are taken by transactions that stay open
// for long.
func longTransactions() scenario {
	return scenario{
		name: "long-transactions", title: "12 of 20 connections in transactions of 35 s (short: 10 s), 40 clients share the rest",
		defect: "the SQL server kills its sessions once in the middle",
		fleet:  fleet{nodes: 3, witnesses: 3, buckets: 1, limit: 20},
		run:    runLong,
		judge:  judgeLong,
	}
}

const (
	longName  = "long"
	longPhase = "with long ones"
	longCount = 12
)

func runLong(ctx context.Context, t *trial) error {
	const transactionTime = 100 * time.Millisecond
	c := saturatingLoad(40, transactionTime)
	l, err := t.start(ctx, clientsName, c)
	if err != nil {
		return err
	}
	err = t.phase(ctx, beforePhase, 3*time.Second, 5*time.Second)
	if err != nil {
		return cmp.Or(err, l.end())
	}
	length := t.length(10*time.Second, 35*time.Second)
	t.mark("%d long transactions begin", longCount)
	long, err := t.start(ctx, longName, saturatingLoad(longCount, length))
	if err != nil {
		return cmp.Or(err, l.end())
	}
	const settle = 2 * time.Second
	err = t.phase(ctx, longPhase, settle, length/2)
	if t.broken {
		t.mark("the server kills all sessions")
		for _, s := range t.cluster.Servers {
			s.KillAll()
		}
	}
	// The clients stop gracefully: each completes its current transaction, which is its second.
	err = cmp.Or(err, t.phase(ctx, "second", 0, length/2))
	return cmp.Or(err, long.end(), l.end())
}

func judgeLong(r Record) []Check {
	l, long := r.load(clientsName), r.load(longName)
	rest := r.Limit - longCount
	share := float64(rest) / float64(r.Limit)
	tx := long.Result.Kind(load.Transaction)
	per := l.Result.PerClient
	p99 := l.highTickP99(r.phase(longPhase)) / 1000
	turn := float64(r.Clients) / float64(rest) * r.Hold
	checks := append(r.commonChecks(), r.reachedLimit(), noErrors(l), allClientsServed(l))
	cut := noErrors(long)
	cut.What = "long transactions that were cut"
	return append(checks, cut,
		atLeast("long transactions that were committed", float64(tx.Count), longCount, "%.0f"),
		atLeast("their median length, s", tx.Service.P50/1000, long.Result.Config.Hold.Seconds(), "%.1f"),
		atLeast("operations of the others, of what their share of the connections allows", ratio(l.rate(r.phase(longPhase)), l.rate(r.phase(beforePhase))*share), 0.75, "%.2f"),
		atMost("p99 of the others meanwhile, s", p99, 3*(turn+r.Hold), "%.2f"),
		atLeast("operations of the client with fewest, of the median", ratio(float64(per.Min), float64(per.Median)), 0.7, "%.2f"))
}

// highTickP99 returns the 90th percentile of a phase's per-tick p99, in milliseconds.
func (l Load) highTickP99(p Phase) float64 {
	var list []float64
	for _, x := range l.Result.Series {
		if x.Operations > 0 && p.contains(x.At+l.Offset) {
			list = append(list, x.P99)
		}
	}
	return stats.Quantile(slices.Sorted(slices.Values(list)), 0.9)
}
