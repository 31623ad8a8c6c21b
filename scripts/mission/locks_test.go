package main

import (
	"bytes"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/scripts/mission/locktime"
	"sluice.internal/sluice.git/scripts/rig"
)

func TestOverlayTimesMutexesAndServesThem(t *testing.T) {
	source, err := os.ReadFile("../../cmd/node/internal/admin/telemetry/metrics.go")
	if err != nil {
		t.Fatal(err)
	}
	timed := withTimedMutexes("metrics.go", string(source))
	_, err = parser.ParseFile(token.NewFileSet(), "", timed, 0)
	if err != nil || !strings.Contains(timed, "locktime.WriteMetrics") || strings.Contains(timed, "sync.Mutex") {
		t.Errorf("%v in\n%s", err, timed)
	}
}

func TestLockNote(t *testing.T) {
	scrape := func() rig.Metrics {
		var page bytes.Buffer
		locktime.WriteMetrics(&page)
		return rig.ParseMetrics(page.Bytes())
	}
	m := measurement{variant: variant{options: testOptions(t, "--buckets 120")}, out: new(outcomes), first: counters{nodes: scrape()}}
	synctest.Test(t, func(*testing.T) {
		var ofNode locktime.Mutex[struct {
			_ int `site:"node"`
		}]
		var ofBuckets [120]locktime.Mutex[struct {
			_ int `site:"bucket"`
		}]
		for i := range ofBuckets {
			ofNode.Lock()
			ofBuckets[i].Lock()
			<-time.After(time.Microsecond)
			ofBuckets[i].Unlock()
			ofNode.Unlock()
		}
	})
	m.last.nodes = scrape()
	m.last.nodes["process_cpu_seconds_total"] = 0.012
	if got := m.lockNote(); !strings.Contains(got, "120.0 µs per call, which is 1.00%") || strings.Contains(got, "bucket") {
		t.Error(got)
	}
}
