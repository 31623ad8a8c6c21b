package main

import (
	"context"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/scripts/internal/alerts"
)

func (r *trial) recordMetrics(ctx context.Context) {
	r.metrics = alerts.Record(ctx, len(r.cluster.Nodes), func(ctx context.Context, node int) (map[string]float64, error) {
		return r.cluster.Probe.Metrics(ctx, r.cluster.Nodes[node])
	})
}

// judgeAlerts evaluates Sluice's Prometheus rules on the run's metrics, and adds the alerts that
// fired to the result. An alert that indicates a bug in Sluice counts as a violation. The exception
// is a run with a tolerated overrun, in which the faults were too severe for the limit to be
// guaranteed.
func (r *trial) judgeAlerts(ctx context.Context) error {
	fired, err := r.metrics.Fired(ctx, r.dir)
	if errors.Is(err, alerts.ErrUnavailable) {
		r.res.measures = append(r.res.measures, err.Error())
		return nil
	}
	r.res.measures = append(r.res.measures, fmt.Sprint("alerts: ", fired))
	for _, name := range fired {
		if alerts.BlamesSluice(name) && len(r.res.toleratedOverruns) == 0 {
			r.res.violate("alert: %s", name)
		}
	}
	return err
}
