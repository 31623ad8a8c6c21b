package main

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

func tablesVariant(t *testing.T, args string) legacyVariant {
	t.Helper()
	selected, err := selectTables(testOptions(t, args))
	if err != nil || len(selected) != 1 {
		t.Fatal(selected, err)
	}
	return selected[0]
}

func TestTablesHaveTheStatedSizes(t *testing.T) {
	for args, factor := range map[string]int{"": 1, "--row-factor 10 --table-factor 10": 10} {
		v := tablesVariant(t, "--only guide-tables "+args)
		small := 0
		for id, p := range newTableLoad(v, v.tenants).programs {
			if n := len(p.all); n < factor || n > maxTables*factor {
				t.Fatalf("program %d has %d tables", id, n)
			}
			largest := 0
			for _, table := range p.all {
				if largest = max(largest, table.rows); table.rows < minRows*factor || table.rows > maxLargeRows*factor {
					t.Fatalf("program %d has a table of %d rows", id, table.rows)
				}
			}
			if largest <= maxSmallRows*factor {
				small++
			}
		}
		if small != v.tenants*9/10 {
			t.Errorf("%d of %d programs have only small tables", small, v.tenants)
		}
	}
}

func TestEveryProgramHasTenLeftovers(t *testing.T) {
	v := tablesVariant(t, "--only guide-tables-leftovers")
	for id, p := range newTableLoad(v, v.tenants).programs {
		if len(p.all) != leftoverTables {
			t.Fatalf("program %d has %d tables", id, len(p.all))
		}
	}
}

func TestCostOfTablesIsPublished(t *testing.T) {
	v := tablesVariant(t, "--warm-up 0s --only guide-tables")
	ms := func(n int) []time.Duration { return []time.Duration{time.Duration(n) * time.Millisecond} }
	with, without := resultWith(v, 9*time.Millisecond, 0), resultWith(v, 6*time.Millisecond, 0)
	with.tableCounts = tableCounts{started: 2500, named: 10, restored: 12, plain: ms(6), timed: ms(25)}
	with.last.nodes = rig.Metrics{"proxy_saved_table_clients": 2000, "proxy_saved_table_bytes": 30e6, "process_resident_memory_bytes": 200e6}
	without.tableCounts = tableCounts{plain: ms(5), timed: ms(5)}
	without.last.nodes = rig.Metrics{"process_resident_memory_bytes": 100e6}
	page := tablesSection(v.options, []tablesResult{{with, &without}})
	for _, want := range []string{
		"| `guide-tables` | 2500 / 50 / 25 | 417 | 2500 | 1000 | 0 | 9.0 / 6.0 | 9.0 / 6.0 | passed |",
		"| `guide-tables` | 1.50 (target missed) | 1.20 (target met) | 6.0 / 5.0 | 1.20 (target missed) | 25.0 / 5.0 | 20.0 (target met) | 15.0 | 40 |",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("%s\nwant the row %s", page, want)
		}
	}
}

// More programs with #tables than connections, at a small size. Only counts are asserted.
func TestProgramServesProgramsWithTables(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip(err)
	}
	v := tablesVariant(t, "--tenants 60 --connections 15 --rate 20 --warm-up 1s --duration 3s --login-time 0s --grace 2m --skip-direct --only guide-tables-share")
	v.day.acquireTimeout = maxReleaseDelay()
	var err error
	if v.sluice, err = rig.Build(t.Context(), t.TempDir(), false); err != nil {
		t.Fatal(err)
	}
	results, err := runTables(t.Context(), v, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r := results[0]
	if len(r.faults()) > 0 || r.tableCounts.started != v.tenants || r.last.nodes.Sum("proxy_table_restores_total") == 0 {
		t.Error(r.text())
	}
}
