package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/scripts/internal/alerts"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// monitoredTime counts as 20 minutes for the alerts. Only the alert on an expiring certificate needs longer.
const monitoredTime = 80 * time.Second

// monitor records the fleet's metrics through a reload and an upgrade of every node.
func monitor(ctx context.Context, f *fleet) (alerts.History, error) {
	maintained := make(chan error, 1)
	go func() {
		rig.Sleep(ctx, monitoredTime/8)
		err := loop.All(f.nodes, func(_ int, n *node) error {
			n.Buckets[0]["max_lifetime"] = "2h"
			return n.Reload(ctx)
		})
		rig.Sleep(ctx, monitoredTime/8)
		maintained <- errors.Join(err, f.upgrade(ctx))
	}()
	recording, stop := context.WithTimeout(ctx, monitoredTime)
	defer stop()
	history := alerts.Record(recording, len(f.nodes), func(_ context.Context, i int) (map[string]float64, error) {
		// Without the scrape's timeout, a slow machine cannot make a node count as lost.
		page, err := f.nodes[i].Get(ctx, f.nodes[i].Ports.Metrics, "/metrics")
		return rig.ParseMetrics(page), err
	})
	return history, <-maintained
}

// Three nodes with the AWS guide's settings share a full pool, half of which open edits hold.
func TestProgramRaisesNoAlertOnAHealthyDay(t *testing.T) {
	for _, program := range []string{"redis-server", "promtool"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	sluice, err := rig.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	v := guideVariant(t, fmt.Sprintf("--tenants 300 --rate 100 --work-time 120ms --warm-up 1s --duration %v --grace 2m --skip-direct --only guide", monitoredTime))
	v.sluice = sluice
	v.day.acquireTimeout = maxReleaseDelay()
	var history alerts.History
	v.guide.operator = func(ctx context.Context, f *fleet) (err error) {
		history, err = monitor(ctx, f)
		return err
	}
	r, err := runGuide(t.Context(), v, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Log(r.text())
	if len(r.faults()) > 0 || r.peak != r.connections {
		t.Errorf("the server had up to %d of %d connections; faults: %q", r.peak, r.connections, r.faults())
	}

	// These alerts describe the machine that runs the test.
	slowMachine := []string{"SluiceNodeOverloaded", "SluiceRedisSlow"}
	for lag := range 4 {
		fired, err := history.Staggered(lag).Fired(t.Context(), t.TempDir())
		fired = slices.DeleteFunc(fired, func(name string) bool { return slices.Contains(slowMachine, name) })
		if err != nil || len(fired) > 0 {
			t.Errorf("with %d s between the scrapes of two nodes: alerts %v, error %v", lag, fired, err)
		}
	}

	// With a limit that is 10% lower, the same recording is a lasting excess.
	for _, page := range slices.Concat(history...) {
		for series := range page {
			if strings.HasPrefix(series, "proxy_fleet_limit{") {
				page[series] *= 0.9
			}
		}
	}
	if fired, err := history.Staggered(3).Fired(t.Context(), t.TempDir()); !slices.Contains(fired, "SluiceLimitExceeded") {
		t.Errorf("with a lasting excess: alerts %v, error %v", fired, err)
	}
}
