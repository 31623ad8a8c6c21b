package main

import (
	"cmp"
	"context"
	"time"

	"sluice.internal/sluice.git/scripts/load"
)

// baseline: four times as many clients as connections, for a while.
func baseline() scenario {
	return scenario{
		name: "baseline", title: "200 clients a bucket, limit 50, two buckets, three nodes",
		defect: "the nodes' limit is 5 higher than the one that is judged by",
		fleet:  fleet{nodes: 3, witnesses: 3, buckets: 2, limit: 50},
		run: func(ctx context.Context, t *trial) error {
			const transactionTime = 400 * time.Millisecond
			c := saturatingLoad(400, transactionTime)
			c.Mix = load.Mix{load.Transaction: 60, load.Simple: 20, load.Prepared: 20}
			c.RampUp = 2 * time.Second
			l, err := t.start(ctx, clientsName, c)
			if err != nil {
				return err
			}
			err = t.phase(ctx, steadyPhase, c.RampUp, t.length(18*time.Second, 2*time.Minute))
			return cmp.Or(err, l.end())
		},
		judge: judgeBaseline,
	}
}

// clientsName is the name of a scenario's only group of clients, and steadyPhase
// the name of the phase with no disruption.
const (
	clientsName = "clients"
	steadyPhase = "steady"
)

func judgeBaseline(r Record) []Check {
	l := r.load(clientsName)
	// With fair queuing, a client waits while each other client of its bucket gets one turn.
	turn := float64(r.Clients) / float64(len(r.Buckets)*r.Limit) * r.Hold
	return append(r.commonChecks(), r.reachedLimit(), noErrors(l), allClientsServed(l),
		atMost("p99 of a transaction, s", l.Result.Kind(load.Transaction).Response.P99/1000, 3*(turn+r.Hold), "%.2f"))
}
