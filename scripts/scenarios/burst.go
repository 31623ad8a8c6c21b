package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"sluice.internal/sluice.git/scripts/load"
)

// burst: many clients start at once, with more initial transactions than the connections can serve.
// The nodes' pools are empty, and the server's logins are slow. Each client then runs one
// transaction every 5 s.
func burst() scenario {
	return scenario{
		name: "burst", title: "0 to 500 clients in 5 s, limit 50, logins take 100 ms",
		defect: "20 requests may wait on a node, so that others are refused",
		fleet:  fleet{nodes: 3, witnesses: 3, buckets: 1, limit: 50, loginDelay: 100 * time.Millisecond},
		run: func(ctx context.Context, t *trial) error {
			const transactionTime, ramp = 150 * time.Millisecond, 5 * time.Second
			c := saturatingLoad(500, transactionTime)
			c.RampUp, c.Interval, c.Eager = ramp, 5*time.Second, 4
			l, err := t.start(ctx, clientsName, c)
			if err != nil {
				return err
			}
			err = t.phase(ctx, rampPhase, 0, ramp)
			return cmp.Or(err, t.phase(ctx, steadyPhase, 0, t.length(15*time.Second, time.Minute)), l.end())
		},
		judge: judgeBurst,
	}
}

const rampPhase = "ramp"

func judgeBurst(r Record) []Check {
	l, ramp := r.load(clientsName), r.phase(rampPhase)
	all := Phase{From: 0, To: r.Seconds}
	waiting := largest(r.fleetSums(all, NodeSample.waiting))
	settled := l.timeToSettle(ramp.To, 1000*(r.Hold+0.25))
	connect := l.Result.Kind(load.Connect)
	return append(r.commonChecks(), noErrors(l), allClientsServed(l),
		Check{"connections made", fmt.Sprint(connect.Count), fmt.Sprintf("at least %d", r.Clients), connect.Count >= int64(r.Clients)},
		atLeast("most requests that waited at a time", waiting, 10, "%.0f"),
		atMost("time to settle after the burst, s", settled, 10, "%.1f"))
}

// settleTime is how many seconds response times must stay normal to count as settled.
const settleTime = 3

// timeToSettle finds the first period of settleTime seconds in which every tick's median response
// time was at most bound milliseconds. The search starts at the time "after". The result is the
// seconds from then to the start of the period, or +Inf if there is no such period.
func (l Load) timeToSettle(after, bound float64) float64 {
	since := math.Inf(1)
	for _, x := range l.Result.Series {
		at := x.At + l.Offset
		switch {
		case at < after:
			continue
		case x.Operations == 0 || x.P50 > bound:
			since = math.Inf(1)
		case math.IsInf(since, 1):
			since = at
		}
		if at-since >= settleTime {
			return since - after
		}
	}
	return math.Inf(1)
}
