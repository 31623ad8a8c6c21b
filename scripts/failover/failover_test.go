package main

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/scripts/internal/alerts"
	"sluice.internal/sluice.git/scripts/rig"
)

func TestOutcome(t *testing.T) {
	zero := time.Unix(1000, 0)
	at := func(sentMS, doneMS int, value, err string) request {
		return request{zero.Add(time.Duration(sentMS) * time.Millisecond), reply{zero.Add(time.Duration(doneMS) * time.Millisecond), value, err}}
	}
	h := history{oldPrimary: "a", newPrimary: "a-replica", promoted: zero}
	h.busy = [busyClients][]request{
		{at(-900, -890, "a -1", ""), at(-800, 30, "a-replica -1", "")},
		{at(-5, 5, "a -1", ""), at(50, 60, "a-replica -1", ""), at(110, 120, "a -1", ""), at(170, 180, "a-replica -1", "")},
		{at(-500, -490, "", "596 killed"), at(90, 100, "a-replica -1", ""), at(900, 910, "a-replica -1", "")},
		{at(10, 40, "a-replica -1", "")},
	}
	h.idle = [idleClients]reply{{value: "a-replica 60000"}, {value: "a-replica -1"}, {value: "a 60000"}, {err: noResponse}}
	o := h.outcome()
	if o.first != 30*time.Millisecond || o.all != 180*time.Millisecond || !slices.Equal(o.busy, []string{lostWrite, "596 killed"}) {
		t.Errorf("%+v", o)
	}
	if got := errorLabels(o.idle); len(o.idle) != 3 || got != "driver, lost write, no response" {
		t.Errorf("idle errors %q: %s", o.idle, got)
	}
	h.busy[3] = nil // this client's request is still waiting
	if o := h.outcome(); o.first != 30*time.Millisecond || o.all != never {
		t.Errorf("with a client that hangs: %+v", o)
	}
}

func TestVerdict(t *testing.T) {
	after := func(times ...time.Duration) (r rounds) {
		for _, d := range times {
			r = append(r, outcome{first: d, all: d})
		}
		return r
	}
	const s = time.Second
	planned := kind{planned: true, recoveryTimeout: 35 * s}
	for _, c := range []struct {
		comparison
		want string
	}{
		{comparison{planned, "same", after(s), after(s + tolerance)}, "| 1.00 / 1.10 | 0 / 0 | 0 / 0 | none / none | passed |"},
		{comparison{planned, "median", after(s, s, 9*s), after(0, 2*s, 2*s)}, "**slower**"},
		{comparison{kind{}, "unplanned", after(s), after(9 * s)}, "passed"},
		{comparison{planned, "direct hangs", after(never), after(9 * s)}, "| >35 / 9.00 | 0 / 0 | 0 / 0 | none / none | passed |"},
		{comparison{planned, "one round hangs", after(s, s, s), after(s, s, never)}, "**not recovered**"},
		{comparison{planned, "idle", after(s), rounds{{idle: []string{"50007 lost"}}}}, "| 0 / 1 | none / 50007 | **idle errors** |"},
	} {
		var row strings.Builder
		c.writeRow(&row)
		if !strings.Contains(row.String(), c.want) {
			t.Errorf("%swant %s", row.String(), c.want)
		}
	}
}

func TestOptions(t *testing.T) {
	o, err := parseOptions([]string{"--kinds", "role,listener", "--drivers", "JDBC"})
	if err != nil || len(o.kinds) != 2 || len(o.drivers) != 1 {
		t.Errorf("%+v, %v", o, err)
	}
	for _, args := range []string{"--kinds flood", "--drivers jdbc,", "--rounds 0", "--parallel 0", "listener"} {
		if _, err := parseOptions(strings.Fields(args)); err == nil {
			t.Errorf("%q was accepted", args)
		}
	}
}

// Clients of a node reach the new primary, and idle ones notice nothing.
func TestProgramSurvivesFailovers(t *testing.T) {
	if testing.Short() {
		t.Skip("runs real processes")
	}
	if runtime.GOOS != "linux" {
		t.Skip("needs more than one loopback address")
	}
	goDriver, _ := rig.Choose(drivers(), "go-mssqldb", func(d driver) string { return d.name })
	b := &bench{dir: t.TempDir()}
	if _, err := b.build(t.Context(), goDriver); err != nil {
		t.Fatal(err)
	}
	some, _ := rig.Choose(kinds(), "listener,role,mirroring,instance", func(k kind) string { return k.name })
	for _, k := range some {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			k.recoveryTimeout = startTimeout
			tr := &trial{kind: k, driver: goDriver[0], command: b.programs[0].command, sluice: b.sluice, gap: 200 * time.Millisecond, idleTimeout: startTimeout, dir: t.TempDir()}
			defer func() {
				if err := tr.close(); err != nil {
					t.Error(err)
				}
			}()
			if err := tr.start(t.Context()); errors.Is(err, rig.ErrNoDNS) {
				t.Skip(err)
			} else if err != nil {
				t.Fatal(err)
			}
			defer watchAlerts(t, tr.site.node)()
			if o, err := tr.run(t.Context()); err != nil || o.all == never || len(o.idle) > 0 {
				t.Errorf("%+v, %v", o, err)
			}
		})
	}
}

// watchAlerts records a node's metrics. check fails the test if they raise an alert that blames Sluice.
func watchAlerts(t *testing.T, node *rig.Launcher) (check func()) {
	ctx, stop := context.WithCancel(t.Context())
	history := make(chan alerts.History, 1)
	go func() {
		history <- alerts.Record(ctx, 1, func(ctx context.Context, _ int) (map[string]float64, error) {
			page, err := node.Get(ctx, node.Ports.Metrics, "/metrics")
			return rig.ParseMetrics(page), err
		})
	}()
	return func() {
		stop()
		fired, err := (<-history).Fired(t.Context(), t.TempDir())
		if errors.Is(err, alerts.ErrUnavailable) {
			t.Log(err)
		} else if err != nil || slices.ContainsFunc(fired, alerts.BlamesSluice) {
			t.Errorf("alerts: %v, %v", fired, err)
		}
	}
}
