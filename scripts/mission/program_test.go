package main

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/scripts/rig"
)

// Every workload at a small size. Only counts are asserted, so a slow machine passes.
func TestProgramServesManyTenants(t *testing.T) {
	o := testOptions(t, "--tenants 100 --connections 4 --rate 100 --duration 2s --grace 30s")
	var err error
	if o.sluice, err = rig.Build(t.Context(), t.TempDir(), false); err != nil {
		t.Fatal(err)
	}
	for _, w := range workloads() {
		t.Run(w.name, func(t *testing.T) {
			r, err := run(t.Context(), o, w, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			if faults := r.faults(); len(faults) > 0 || len(r.latencies) != 200 {
				t.Errorf("%d of 200 calls were served; %q", len(r.latencies), faults)
			}
		})
	}
}

// The legacy workload at a small size, with all drivers. Only counts are asserted.
func TestProgramServesLegacyWorkload(t *testing.T) {
	sluice, err := rig.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range smallLegacyVariants(t, "legacy,legacy-three-nodes")[1:] {
		t.Run(v.name, func(t *testing.T) {
			t.Parallel()
			v.sluice = sluice
			runSmallLegacy(t, v)
		})
	}
}

// The realistic workload at a small size, with every option in some run. Only counts are asserted.
func TestProgramServesRealisticWorkload(t *testing.T) {
	sluice, err := rig.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	for name, flags := range map[string]string{
		"stall": "--stall 200ms --recovery 200ms --catalog-time 1ms --compile-time 1ms --reconnect --deployers 2 --buckets 2 --connected 30",
		"fleet": "--nodes 3 --bucket-login --failover-hosts",
		"hang":  "--hanging-catalog",
		"queue": "--queue 20 --work-time 20ms",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := variant{name: name, options: testOptions(t, smallRealistic+flags)}
			v.sluice = sluice
			m := runSmall(t, v)
			if calls := len(m.out.samples) + len(m.out.hangingTenant.samples); v.queue == 0 && calls != 200 {
				t.Errorf("%d calls, want 200", calls)
			}
			if v.queue > 0 && len(m.queueLengths) == 0 {
				t.Error("the queue was not sampled")
			}
			if _, reported := m.last.waitedRoundTrips(); !reported || m.last.logins == 0 {
				t.Errorf("round trips reported: %t; %d logins", reported, m.last.logins)
			}
			if text := m.text(m); strings.Contains(text, "after the end of a 200ms stall") != (v.stall > 0) {
				t.Errorf("the stall is misreported:\n%s", text)
			}
		})
	}
}
