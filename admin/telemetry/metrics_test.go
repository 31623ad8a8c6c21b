package telemetry_test

import (
	"bytes"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// sample is one line of /metrics.
type sample struct {
	name   string
	labels map[string]string
	value  float64
}

var labelPair = regexp.MustCompile(`([a-zA-Z_]+)="((?:[^"\\]|\\.)*)"`)

// parseSamples parses the text format into a map keyed by name and labels.
func parseSamples(t *testing.T, text string) map[string]sample {
	t.Helper()
	all := map[string]sample{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		at := strings.LastIndexByte(line, ' ')
		v, err := strconv.ParseFloat(line[at+1:], 64)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		s := sample{name: telemetry.SampleName([]byte(line)), labels: map[string]string{}, value: v}
		for _, m := range labelPair.FindAllStringSubmatch(line[:at], -1) {
			s.labels[m[1]] = m[2]
		}
		if _, twice := all[line[:at]]; twice {
			t.Errorf("twice: %s", line)
		}
		all[line[:at]] = s
	}
	return all
}

func scrape(t *testing.T, n *nodetest.Node) map[string]sample {
	t.Helper()
	_, text := n.Get(t, "metrics", "/metrics")
	return parseSamples(t, text)
}

// startNodeWithAllMetrics starts a node that exports as many metrics as possible.
func startNodeWithAllMetrics(t *testing.T) *nodetest.Node {
	t.Helper()
	r := nodetest.NewFleet(t, 5)
	c := r.Config("node-1")
	c.TLS.Mode = configs.TLSOn
	c.Proxy.Pooling = configs.PoolingTransaction
	r.Start(c)
	n := r.Nodes[0]
	nodetest.Eventually(t, "the node serves", func() bool { return n.Status().Unready() == "" })
	db := n.Conn(t, "app1", "encrypt", "true", "TrustServerCertificate", "true")
	nodetest.One[int](t, db, "CREATE TABLE #pins (a int) SELECT 1")
	nodetest.One[int](t, db, "DROP TABLE #pins SELECT 1")
	if err := n.Open(t, "app1", "password", "wrong").PingContext(t.Context()); err == nil {
		t.Error("a wrong password was taken")
	}
	n.Status().Buckets()[0].Sessions.SavedTables.Failed("unsupported") // TestSavedTablesAreVisible causes a real failure
	nodetest.Eventually(t, "its connection is idle", func() bool { return n.Gauges().Unused() > 0 })
	if err := n.Vacate("bucket-001", ""); err != nil {
		t.Fatal(err)
	}
	return n
}

// The exported metrics and their labels match the reference exactly.
func TestMetricsAreThoseOfTheReference(t *testing.T) {
	observing := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
	observing.Proxy.Pooling = configs.PoolingObserve
	watched := nodetest.Start(t, observing)
	nodetest.One[int](t, watched.Conn(t, "app1"), "CREATE TABLE #t (a int CHECK (a > 0)) SELECT 1")
	known, shown := telemetry.ByFamily(), map[string]bool{}
	for _, n := range []*nodetest.Node{startNodeWithAllMetrics(t), watched} {
		for line, s := range scrape(t, n) {
			name := telemetry.FamilyOf(known, s.name)
			if name == "" {
				t.Errorf("%s is in no reference", line)
				continue
			}
			shown[name] = true
			f := known[name]
			want := strings.Fields(f.Labels)
			if strings.HasSuffix(s.name, "_bucket") && f.Kind == "histogram" {
				want = append(want, "le")
			}
			if f.Kind == "summary" && s.name == f.Name {
				want = append(want, "quantile")
			}
			slices.Sort(want)
			if got := slices.Sorted(maps.Keys(s.labels)); !slices.Equal(got, want) {
				t.Errorf("%s has the labels %v, the reference says %v", line, got, want)
			}
		}
	}
	for name, f := range known {
		// TestRevokedCertificatesAreRefused covers the CRL metrics, TestDirectoryOutage the
		// directory's, and metricsorder_test.go the holders.
		if !shown[name] && !slices.Contains([]string{"system", "crl", "directory", "holders"}, f.When) {
			t.Errorf("%s is not shown", name)
		}
	}
}

// The metrics pass promtool's checks.
func TestPromtoolAcceptsMetrics(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool, of the package prometheus, is not installed")
	}
	_, text := startNodeWithAllMetrics(t).Get(t, "metrics", "/metrics")
	check := exec.Command(promtool, "check", "metrics")
	check.Stdin = strings.NewReader(text)
	if out, err := check.CombinedOutput(); err != nil || len(bytes.TrimSpace(out)) > 0 {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}
