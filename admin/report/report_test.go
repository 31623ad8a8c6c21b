package report

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/observation/readiness"
)

var now = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

func observation(id string, peak, needed int, findings ...readiness.Finding) Observation {
	u := readiness.Usage{Connections: peak, PeakConnections: peak, Needed: needed, NeededAtMost: needed, Clients: int64(peak), Requests: 5000}
	return Observation{ID: id, Pooling: "observe", MaxConnections: 100, Snapshot: readiness.Snapshot{
		Since: now.Add(-48 * time.Hour), Usage: u, NeededP99: needed, IdleHolders: needed, Apps: []readiness.App{{Name: "shop", Usage: u, Findings: findings}},
	}}
}

func build(buckets ...Observation) Report {
	return Build([]Part{{Version: PartVersion, Node: "node-1", Buckets: buckets}}, now)
}

func TestRecommendation(t *testing.T) {
	inserts := readiness.Overhead{Checkouts: 1000, Queries: 1000, RoundTrip: 125 * time.Millisecond, BusySeconds: 125, PeakBusy: 8}
	for name, tc := range map[string]struct {
		change func(*Observation)
		status Status
		limit  int
		text   string
	}{
		"ready":       {func(*Observation) {}, Ready, 11, "later about max_connections 11"},
		"off":         {func(o *Observation) { o.Pooling, o.Snapshot = "session", readiness.Snapshot{} }, NotObserved, 0, "Observe mode is off"},
		"no clients":  {func(o *Observation) { o.Snapshot = readiness.Snapshot{} }, TooLittleData, 0, "No clients observed yet"},
		"few":         {func(o *Observation) { o.Requests = 99 }, TooLittleData, 0, "too little data: 99"},
		"short":       {func(o *Observation) { o.Since = now.Add(-time.Minute) }, Ready, 11, "Observed for only 1m0s"},
		"pinned":      {func(o *Observation) { o.Needed, o.NeededAtMost, o.NeededP99, o.IdleHolders = 78, 78, 75, 75 }, NoBenefit, 0, "keep session pooling"},
		"stall":       {func(o *Observation) { o.Needed, o.NeededAtMost = 80, 80 }, Ready, 81, "The peak was brief"},
		"reset check": {func(o *Observation) { o.ResetCheckFailed = true }, NoBenefit, 0, "reset check"},
		"unread":      {func(o *Observation) { o.NeededAtMost = 40 }, Ready, 51, "assumes that they pin their callers"},
		"full":        {func(o *Observation) { o.MaxConnections = 80 }, Ready, 11, "reached max_connections"},
		"unobserved":  {func(o *Observation) { o.Unobserved = 5 }, Ready, 16, "not observed"},
		"switched":    {func(o *Observation) { o.Pooling, o.Unobserved = "session", 5 }, Ready, 11, "no longer in observe mode"},
		"switching":   {func(o *Observation) { o.Pooling = "transaction" }, Switching, 0, "80 clients still have session pooling"},
		"reserve":     {func(o *Observation) { o.Reserve = 20 }, Ready, 31, "max_connections 31"},
		"min_idle":    {func(o *Observation) { o.MinIdle = 20 }, Ready, 20, "max_connections 20"},
		"saves":       {func(o *Observation) { o.Overhead = inserts }, Ready, 21, "max_connections 21"},
		"shared":      {func(o *Observation) { o.Overhead, o.Pools = inserts, readiness.Pools{Logins: 1, Databases: 70} }, Ready, 31, "share_databases: true"},
		"databases":   {func(o *Observation) { o.Pools = readiness.Pools{Logins: 1, Databases: 70} }, Ready, 11, "share_databases: true"},
	} {
		o := observation("b1", 80, 8)
		tc.change(&o)
		r := build(o)
		if b := r.Buckets[0]; b.Status != tc.status || b.RecommendedConnections != tc.limit || !strings.Contains(r.Text(), tc.text) || (r.Configuration != "") != (tc.status == Ready) {
			t.Errorf("%s: %s with %d connections:\n%s", name, b.Status, b.RecommendedConnections, r.Text())
		}
		if strings.Contains(r.Text()+r.Configuration, "max_connections:") {
			t.Errorf("%s: an estimate is offered as a setting:\n%s", name, r.Text())
		}
	}
}

func measurement(id string) Observation {
	return Observation{ID: id, Pooling: "transaction", MaxConnections: 100, Measured: readiness.Use{
		Since: now.Add(-48 * time.Hour), Requests: 5000, Peak: 8, PeakParts: readiness.Demand{Running: 8}, BusiestAverage: 6, P99: 7, Keys: 1, SharedKeys: 1,
	}}
}

func TestRecommendationFromMeasuredUse(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Part, *Observation)
		status Status
		limit  int
		text   string
	}{
		"lower":     {func(*Part, *Observation) {}, Measured, 11, "max_connections: 11"},
		"route":     {func(_ *Part, o *Observation) { o.Pooling, o.TransactionRoutes = "session", true }, Measured, 11, "max_connections: 11"},
		"few":       {func(_ *Part, o *Observation) { o.Measured.Requests = 99 }, TooLittleData, 0, "too little data: 99"},
		"short":     {func(_ *Part, o *Observation) { o.Measured.Since = now.Add(-time.Minute) }, Measured, 11, "Measured for only 1m0s"},
		"fits":      {func(_ *Part, o *Observation) { o.MaxConnections = 12 }, Measured, 12, "keep max_connections 12"},
		"full":      {func(_ *Part, o *Observation) { o.MaxConnections = 5 }, Measured, 5, "raise max_connections"},
		"stall":     {func(_ *Part, o *Observation) { o.Measured.Peak = 300 }, Measured, 100, "7 connections would have served 99%"},
		"sessions":  {func(_ *Part, o *Observation) { o.SessionClients = 6 }, Measured, 11, "session pooling, 6 at present"},
		"databases": {func(_ *Part, o *Observation) { o.Measured.Keys = 50 }, Measured, 60, "share_databases: true"},
		"shared":    {func(p *Part, o *Observation) { o.Measured.Keys, p.SharesDatabases = 50, true }, Measured, 11, "max_connections: 11"},
		"local":     {func(p *Part, _ *Observation) { p.OmitsFleet = true }, TooLittleData, 0, "not every node"},
	} {
		p := Part{Version: PartVersion, Node: "node-1", Buckets: []Observation{measurement("b1")}}
		tc.change(&p, &p.Buckets[0])
		r := Build([]Part{p}, now)
		b, lowers := r.Buckets[0], strings.Contains(r.Configuration, "max_connections")
		if b.Status != tc.status || b.RecommendedConnections != tc.limit || !strings.Contains(r.Text(), tc.text) || lowers != (0 < tc.limit && tc.limit < b.MaxConnections) {
			t.Errorf("%s: %s with %d connections:\n%s", name, b.Status, b.RecommendedConnections, r.Text())
		}
	}
}

// A fleet's limit is lowered only if every node has measured its use.
func TestMeasuredUseOfAFleet(t *testing.T) {
	var version1 Part
	if err := json.Unmarshal([]byte(`{"node":"node-2","buckets":[{"id":"b1","pooling":"transaction","max_connections":100,"has_login":false,"unobserved_connections":40}]}`), &version1); err != nil {
		t.Fatal(err)
	}
	part := func(node string) Part {
		return Part{Version: PartVersion, Node: node, Buckets: []Observation{measurement("b1")}}
	}
	for text, other := range map[string]Part{
		"sluice reload --fleet": part("node-2"), "node-2 (its version is too old)": version1, "does not include node-2": {Node: "node-2", Error: "unreachable"},
	} {
		r, want := Build([]Part{part("node-1"), other}, now), 0
		if other.Version == PartVersion {
			want = 22
		}
		if r.Buckets[0].RecommendedConnections != want || !strings.Contains(r.Text(), text) {
			t.Errorf("want %d connections and %q:\n%s", want, text, r.Text())
		}
	}
}

func TestStepsAreInTheirSafeOrder(t *testing.T) {
	r := build(observation("b1", 80, 8, readiness.Finding{Reason: readiness.ReasonHostName}))
	rest := r.Text()
	for _, want := range []string{"\n1. ", "sluice reload\n", "pooling: transaction", "\n2. Restart the application", "\n3. ", "sluice report"} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or too early:\n%s", want, r.Text())
		}
	}
}

// With many hosts, pool.match_host_name would cost a server login for nearly every call.
func TestHostNameCallsChangeNoSetting(t *testing.T) {
	with := build(observation("b1", 80, 8, readiness.Finding{Reason: readiness.ReasonHostName}))
	if without := build(observation("b1", 80, 8)); with.Configuration != without.Configuration || !slices.Equal(with.Steps, without.Steps) {
		t.Error(with.Text())
	}
}

func TestClientTextStaysText(t *testing.T) {
	const text = "x\x1b[2J\n\t\u202e\": {y"
	o := observation(`b: "1" #`, 80, 8, readiness.Finding{Reason: readiness.ReasonHostName, Clients: 1, Examples: []readiness.Example{{Object: text, Statement: text}}})
	o.Apps[0].Name = text
	r := build(o)
	if out := r.Text(); strings.ContainsAny(out, "\x1b\t\u202e") || strings.Count(out, `x\x1b[2J\n\t\u202e`) != 3 {
		t.Errorf("%q", out)
	}
	var c struct{ Buckets []map[string]any }
	if err := yaml.Unmarshal([]byte(r.Configuration), &c); err != nil || c.Buckets[0]["id"] != o.ID {
		t.Errorf("%v:\n%s", err, r.Configuration)
	}
}

func TestTextOfManyBucketsIsAbridged(t *testing.T) {
	var buckets []Observation
	for i := range 120 {
		buckets = append(buckets, observation(fmt.Sprint("b", i), 80, 8))
	}
	r := build(buckets...)
	if text := r.Text(); strings.Count(text, "APPLICATION") != detailedBuckets || !strings.Contains(text, "115 more buckets") {
		t.Error(text)
	}
}

func TestMissingNodeIsNamed(t *testing.T) {
	part := func(node string) Part {
		return Part{Version: PartVersion, Node: node, Buckets: []Observation{observation("b1", 40, 4)}}
	}
	r := Build([]Part{part("node-1"), {Node: "node-2", Error: "unreachable"}, part("node-3")}, now)
	if text := r.Text(); r.Buckets[0].Needed != 8 || !strings.Contains(text, "does not include node-2 (unreachable)") || !strings.Contains(text, "sum of each node's peak") {
		t.Error(text)
	}
}

func TestEveryPinHasARemedy(t *testing.T) {
	without := statement.SetOf(statement.BulkLoad, statement.OLEObject, statement.OutOfStep, statement.Transaction, statement.ServerState, statement.NotUnderstood)
	for r := statement.NoReason + 1; r.String() != "unknown"; r++ {
		if !without.Has(r) && remedy.For(r.String()) == remedy.None {
			t.Errorf("%s has no remedy", r)
		}
	}
}

func TestTextFitsTheTerminal(t *testing.T) {
	r := build(observation("bucket-001", 80, 8, readiness.Finding{Reason: readiness.ReasonHostName}), measurement("bucket-002"))
	text := r.TextFor(80)
	tooLong := func(line string) bool { return len(line) > 80 }
	if slices.ContainsFunc(strings.Split(text, "\n"), tooLong) || !slices.Equal(strings.Fields(text), strings.Fields(r.Text())) {
		t.Error(text)
	}
}
