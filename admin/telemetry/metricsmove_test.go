package telemetry_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// metricChanges lists the expected metric changes. A key is a metric name followed by labels that select
// the samples to sum: "proxy_x_total status=ok". A value is "+2" for an exact increase, "+" for any
// increase, or "=2" or ">0" for the resulting value.
type metricChanges map[string]string

// metricChecker checks the expected metric changes on one node.
type metricChecker struct {
	t    *testing.T
	n    *nodetest.Node
	seen *changedFamilies
}

// changedFamilies records the metric families that have changed.
type changedFamilies struct {
	mu    sync.Mutex
	names map[string]bool
}

func (a *changedFamilies) note(want metricChanges) {
	known := telemetry.ByFamily()
	a.mu.Lock()
	defer a.mu.Unlock()
	for key := range want {
		name, _, _ := strings.Cut(key, " ")
		a.names[telemetry.FamilyOf(known, name)] = true
	}
}

func (m metricChecker) expect(what string, act func(), want metricChanges) {
	m.t.Helper()
	before := scrape(m.t, m.n)
	act()
	m.awaitChanges(what, before, want)
}

// awaitChanges waits until the metrics differ from the earlier samples as expected.
func (m metricChecker) awaitChanges(what string, before map[string]sample, want metricChanges) {
	m.t.Helper()
	var wrong []string
	for deadline := time.Now().Add(time.Minute); ; testwait.Pause(m.t.Context(), 10*time.Millisecond) {
		now := scrape(m.t, m.n)
		wrong = wrong[:0]
		for key, by := range want {
			was, is, there := total(before, key), total(now, key), has(now, key)
			if !there || !changedBy(was, is, by) {
				wrong = append(wrong, fmt.Sprintf("%s went from %v to %v (there: %t), want %s", key, was, is, there, by))
			}
		}
		if len(wrong) == 0 {
			break
		}
		if time.Now().After(deadline) {
			slices.Sort(wrong)
			m.t.Fatalf("%s:\n\t%s", what, strings.Join(wrong, "\n\t"))
		}
	}
	m.seen.note(want)
}

func changedBy(was, is float64, by string) bool {
	x, err := strconv.ParseFloat(strings.TrimLeft(by, "+=>"), 64)
	switch {
	case by == "+":
		return is > was
	case err != nil:
		return false
	case by[0] == '+':
		return is-was == x
	case by[0] == '>':
		return is > x
	}
	return by[0] == '=' && is == x
}

func sampleMatches(s sample, key string) bool {
	fields := strings.Fields(key)
	if s.name != fields[0] {
		return false
	}
	for _, pair := range fields[1:] {
		label, value, _ := strings.Cut(pair, "=")
		if s.labels[label] != value {
			return false
		}
	}
	return true
}

func total(all map[string]sample, key string) (sum float64) {
	for _, s := range all {
		if sampleMatches(s, key) {
			sum += s.value
		}
	}
	return sum
}

func has(all map[string]sample, key string) bool {
	for _, s := range all {
		if sampleMatches(s, key) {
			return true
		}
	}
	return false
}

// unchangedMetrics lists the metrics that no test here changes, and why.
var unchangedMetrics = map[string]string{
	"proxy_audit_findings_total":   "only a defect does; TestAuditFindsWhatLasts has some",
	"proxy_recovered_panics_total": "only a defect does; TestRecoveredPanicsAreCounted has one",
	"proxy_bucket_paused":          "TestConsolePause does",
	"proxy_queue_paused":           "TestPausedClientsCountAsWaiting does",
	"proxy_pauses":                 "TestPauseCommandsOnASingleNode does",
	"proxy_moves_recorded":         "TestOutdatedMappingHoldsAMovedTenant does",
	"proxy_routing_differs":        "TestNodesThatDifferAreReported does",
	"proxy_moves_held":             "TestOutdatedMappingHoldsAMovedTenant does",
	"proxy_build_info":             "is always 1",
	"proxy_gossip_health":          "moves when the machine starves",
	"proxy_gossip_malformed_total": "gossip's own tests move what it shows",
	"proxy_gossip_queue_length":    "is not 0 for milliseconds only",
	"proxy_failovers_total":        "the failover tests of the node do: they need two servers",
	"proxy_backends_failing_total": "tests of actors/session do: five clients in a row must get the same error",
	"proxy_connections_closing":    "TestGaugesOfABucketAreWired does",
	"proxy_connections_unanswered": "TestGaugesOfABucketAreWired does",
	"proxy_pool_keys_active":       "TestGaugesOfABucketAreWired does",
	"proxy_peer_dropped_total":     "TestPeerTotals does",

	"proxy_tls_client_crl_expiry_timestamp_seconds": "TestRevokedCertificatesAreRefused does",
	"proxy_backend_reset_check_failed":              "TestFailedResetCheckStopsSharing does",

	"proxy_unread_result_bytes":    "TestBrowseIsBufferedOnceOthersWait of actors/session moves what it shows",
	"proxy_buffered_request_bytes": "TestSlowUploadHoldsNoConnection of actors/session moves what it shows",

	"proxy_clients_relayed":       "TestProgramPassesItsClientsThroughUpgrades does",
	"proxy_upgrade_clients_total": "TestProgramPassesItsClientsThroughUpgrades does",

	"proxy_admission_waiting":            "TestAdmissionMetrics does",
	"proxy_admission_waits_total":        "TestAdmissionMetrics does",
	"proxy_admission_wait_seconds_total": "TestAdmissionMetrics does",

	"proxy_recent_outcomes":      "TestTimeoutsAreAProblem does",
	"proxy_fleet_rejected_total": "TestHealthChecksOfTheFleetPorts does",

	"proxy_backend_spares_total": "TestTenantsLogInOnSpares does",
	"proxy_connections_spare":    "TestGaugesOfABucketAreWired does",

	"proxy_inspected_transactions_total": "TestInspectorIsWired does",
	"proxy_inspection_inactive":          "TestInactiveInspectionIsShown does",
	"proxy_blocked_connections":          "TestHeadBlockerIsNamed does",
	"proxy_set_aside_requests":           "TestSetAsideRequestsShowTheirBlocker does",
	"proxy_set_aside_total":              "TestSetAsideRequestsShowTheirBlocker does",
	"proxy_idle_blocker_timeouts_total":  "TestIdleBlockerTimeout does",

	"proxy_saved_table_clients":          "TestSavedTablesAreVisible does",
	"proxy_saved_table_bytes":            "TestSavedTablesAreVisible does",
	"proxy_table_saves_total":            "TestSavedTablesAreVisible does",
	"proxy_table_save_failures_total":    "TestSavedTablesAreVisible does",
	"proxy_table_restores_total":         "TestSavedTablesAreVisible does",
	"proxy_table_restore_failures_total": "TestSavedTablesAreVisible does",

	"proxy_code_cache_bytes":           "TestCodeCacheMetrics does",
	"proxy_code_cache_max_bytes":       "TestCodeCacheMetrics does",
	"proxy_code_cache_evictions_total": "TestCodeCacheMetrics does",
	"proxy_code_check_delay_seconds":   "TestRereadAndRoutineChecks does",
	"proxy_code_holds":                 "TestFailedQueriesAreVisible does",
	"proxy_code_problems":              "TestFailedQueriesAreVisible does",
	"proxy_node_query_failures_total":  "TestFailedQueriesAreVisible does",

	"proxy_directory_entries":                             "TestDirectoryOutage does",
	"proxy_directory_missing_names":                       "TestRemovedNameKeepsItsServerUntilConfirmed does",
	"proxy_directory_saved":                               "TestDirectoryOutage does",
	"proxy_directory_last_read_successful":                "TestDirectoryOutage does",
	"proxy_directory_last_read_success_timestamp_seconds": "TestDirectoryOutage does",
}

// TestEveryMetricMoves runs all scenarios, and fails for each metric that none has changed.
func TestEveryMetricMoves(t *testing.T) {
	seen := &changedFamilies{names: map[string]bool{}}
	type scenarios map[string]func(*testing.T, *changedFamilies)
	t.Run("all", func(t *testing.T) {
		for name, f := range (scenarios{
			"sessions": checkSessionMetrics, "queue": checkQueueMetrics, "backends": checkBackendMetrics, "idle backends": checkIdleBackendMetrics,
			"transaction pooling": checkTransactionPoolingMetrics, "observing": checkObserveMetrics, "node": checkNodeMetrics,
			"queue timeout": checkQueueTimeoutMetrics, "queue order": checkQueueOrderMetrics, "long waits": checkExtendedWaitMetrics,
			"empty commit": checkEmptyCommitMetrics,
		}) {
			t.Run(name, nodetest.Virtual(func(t *testing.T) { f(t, seen) }))
		}
		// Fleets need real time.
		for name, f := range (scenarios{"fleet": checkFleetMetrics, "relaying": checkRelayMetrics, "fence": checkFenceMetrics}) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				f(t, seen)
			})
		}
	})
	if t.Failed() || strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		return // not all scenarios ran
	}
	known := telemetry.ByFamily()
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if strings.HasPrefix(name, "proxy_") && !seen.names[name] && unchangedMetrics[name] == "" {
			t.Errorf("nothing here moves %s", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unchangedMetrics)) {
		if known[name].Name == "" || seen.names[name] {
			t.Errorf("%s is not to be listed as unmoved", name)
		}
	}
}

// Some gauges change too briefly to observe, so this test checks only that they are connected to the governor.
func TestGaugesOfABucketAreWired(t *testing.T) {
	m := telemetry.NewMetrics()
	g := &m.Bucket("b").Governor.Gauges
	g.Unanswered.Store(6)
	g.Closing.Store(7)
	g.Cleaning.Store(8)
	g.Dialing.Store(9)
	g.ActiveKeys.Store(10)
	g.Spare.Store(11)
	var out strings.Builder
	m.Write(&out)
	shown := parseSamples(t, out.String())
	for name, want := range map[string]float64{
		"proxy_pool_keys_active": 10, "proxy_connections_unanswered": 6, "proxy_connections_closing": 7, "proxy_connections_cleaning": 8, "proxy_connections_opening": 9,
		"proxy_connections_spare": 11,
	} {
		if got := shown[name+`{bucket_id="b"}`].value; got != want {
			t.Errorf("%s is %v, not %v", name, got, want)
		}
	}
}

// The remaining clients of a removed bucket do not recreate its metrics.
func TestBucketThatIsGoneHasNoMetrics(t *testing.T) {
	m := telemetry.NewMetrics()
	b := m.Bucket("gone")
	m.UnregisterBucket("gone")
	b.Session.Errors("queue_full").Inc()
	b.Governor.Closed("broken").Inc()
	b.Pins.Pinned("temp_table")
	b.Pins.Unpinned("temp_table", time.Second)
	var out strings.Builder
	m.Write(&out)
	if strings.Contains(out.String(), "gone") {
		t.Errorf("a bucket that is gone is shown:\n%s", out.String())
	}
}

// tlsConfig makes a node offer encryption.
func tlsConfig(c *configs.Config) *configs.Config {
	c.TLS.Mode = configs.TLSOn
	return c
}
