package fleetsummary

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/pause"
)

type row = status.Row

// symptomsByKind returns a node with only one kind of problem, for each kind.
func symptomsByKind() map[string]status.Symptoms {
	health := func(h status.Health) status.Symptoms { return status.Symptoms{Problems: h.ProblemList()} }
	bucket := func(r row) status.Symptoms {
		r["bucket"], r["limit"] = "b", "10"
		return status.Symptoms{Buckets: []row{r}}
	}
	all := map[string]status.Symptoms{
		"node":        health(status.Health{Why: "draining"}),
		"ledger":      health(status.Health{Fleet: &fleet.Health{}, Ledger: "unreachable"}),
		"fleet":       health(status.Health{Fleet: &fleet.Health{Problems: []string{"a conflict"}}, Ledger: "open"}),
		"witnesses":   health(status.Health{Fleet: &fleet.Health{MissingWitnesses: []string{"node-2", "node-3"}}, Ledger: "open"}),
		"certificate": health(status.Health{CertificateExpired: time.Unix(1, 0)}),
		"reload":      health(status.Health{ReloadRefused: true}),
		"state":       health(status.Health{Unsaved: []string{"a pause is not saved"}}),
		"directory":   health(status.Health{Directory: &status.DirectoryHealth{Warning: "a warning"}}),
		"kerberos":    health(status.Health{Kerberos: []string{"no ticket"}}),
		"moves":       health(status.Health{Moves: pause.MovesHealth{Held: 1}}),
		"min_idle":    health(status.Health{Buckets: []status.BucketHealth{{MinIdle: "refused"}}}),
		"stored_code": health(status.Health{Buckets: []status.BucketHealth{{UnreadCode: "locked"}}}),
		"server":      bucket(row{"status": "full", "error": "too many connections"}),
		"queue":       bucket(row{"status": "ok", "waiting": "1", "oldest_wait_ms": "5000"}),
		"pool_keys":   bucket(row{"status": "ok", "active_keys": "11"}),
		"pause":       {Pauses: []row{{"kind": "database", "name": "acme"}}},
		"requests":    {Buckets: []row{{"bucket": "b", "status": "ok"}}, Outcomes: []row{{"bucket": "b", "timed_out": "10", "failed_clients": "3"}}},
		"failed_node": {FailedNodes: []string{"node-2"}},
	}
	for _, kind := range []string{"client_errors", "cpu", "memory", "aliases", "bucket_login", "crash"} { // package status tests how these arise
		all[kind] = status.Symptoms{Problems: []status.Problem{{Kind: kind, Text: "a problem"}}}
	}
	return all
}

// responsesOf returns what sluice status would receive from a node.
func responsesOf(s status.Symptoms) Responses {
	var texts, kinds []string
	for _, p := range s.Problems {
		texts, kinds = append(texts, p.Text), append(kinds, p.Kind)
	}
	a := Responses{Versions: []row{{}}, Buckets: s.Buckets, Pauses: s.Pauses, Outcomes: s.Outcomes, Health: []row{{
		"status": "ok", "problems": status.JoinList(texts), "problem_kinds": status.JoinList(kinds), "failed_nodes": status.JoinList(s.FailedNodes),
	}}}
	for _, r := range slices.Concat(a.Versions, a.Health, a.Buckets, a.Pauses, a.Outcomes) {
		r["node"] = s.Node
	}
	return a
}

func TestStatusAndTheMetricAgreeOnEveryKind(t *testing.T) {
	cases := symptomsByKind()
	if len(cases) != len(status.ProblemKinds) {
		t.Errorf("%d cases for %d kinds", len(cases), len(status.ProblemKinds))
	}
	for _, kind := range status.ProblemKinds {
		s := cases[kind]
		s.Node = "node-1"
		counted, shown := ProblemsOf(s), Summarize(responsesOf(s), time.Time{})
		if len(counted) != 1 || counted[0].Kind != kind || fmt.Sprint(counted) != fmt.Sprint(shown.Problems) {
			t.Errorf("%s: the metric counts %+v, and status shows %+v", kind, counted, shown.Problems)
		}
		if IsFine(shown.Nodes[0].Status) {
			t.Errorf("%s: the fleet is %s, but all nodes are fine: %+v", kind, shown.Status, shown.Nodes)
		}
	}
}

func TestManyProblemsHideNoKindFromTheMetric(t *testing.T) {
	s := status.Symptoms{Node: "node-1"}
	for i := range 120 {
		s.Problems = append(s.Problems, status.Problem{Kind: "min_idle", Text: fmt.Sprint("bucket ", i)})
	}
	s.Problems = append(s.Problems, status.Problem{Kind: "cpu", Text: "short of CPU"})
	if got := ProblemsOf(s); len(got) != 121 || got[120].Kind != "cpu" {
		t.Errorf("%d problems", len(got))
	}
}

// Each kind raises a shipped alert within 15 minutes, even if no other metric shows the problem.
func TestEveryKindRaisesAnAlert(t *testing.T) {
	tool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool, of the package prometheus, is not installed")
	}
	rules, err := filepath.Abs("../../docker/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	type object = map[string]any
	var series, checks []object
	for _, kind := range status.ProblemKinds {
		series = append(series, object{"series": fmt.Sprintf("proxy_problems{instance=%q,kind=%q}", "n1", kind), "values": "0x5 1x20"})
		firing := fmt.Sprintf("count(ALERTS{alertstate=%q,kind=%q})", "firing", kind)
		checks = append(checks, object{"expr": firing, "eval_time": "5m"}, object{"expr": firing, "eval_time": "21m", "exp_samples": []object{{"value": 1}}})
	}
	text, err := json.Marshal(object{"rule_files": []string{rules}, "tests": []object{{"interval": "1m", "input_series": series, "promql_expr_test": checks}}})
	file := filepath.Join(t.TempDir(), "test.yml") // JSON is YAML
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(tool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestPausedBucketNamesTheCommandThatEndsIt(t *testing.T) {
	a := Responses{Versions: []row{{"node": "node-1"}, {"node": "node-2"}}, Buckets: []row{
		{"node": "node-1", "bucket": "it's", "status": "paused"}, {"node": "node-2", "bucket": "b", "status": "disabled", "error": "refused"},
	}}
	want := "it's on node-1: paused. To undo this, run FLEET RESUME 'it''s'|b on node-2: disabled. To undo this, run FLEET ENABLE 'b'|b on node-2: disabled: refused"
	if got := strings.Join(Summarize(a, time.Time{}).ProblemTexts(), "|"); got != want {
		t.Error(got)
	}
}

func TestPauseThatLacksMemoryNamesTheSetting(t *testing.T) {
	s := Summarize(Responses{Pauses: []row{{"node": "node-1", "kind": "database", "name": "acme", "unbuffered": "2"}}}, time.Time{})
	want := "the pause of database acme waits for 2 clients, because the memory for unread results is full. Raise proxy.mars_memory"
	if got := strings.Join(s.ProblemTexts(), "|"); !strings.Contains(got, want) {
		t.Error(got)
	}
}

func TestExtendedWaitsAreAProblem(t *testing.T) {
	s := Summarize(Responses{Buckets: []status.Row{
		{"node": "n1", "bucket": "b1", "status": "ok", "extended_waits": "2"},
		{"node": "n2", "bucket": "b1", "status": "ok", "extended_waits": "1"},
		{"node": "older", "bucket": "b1", "status": "ok"},
	}}, time.Time{})
	if s.OK() || len(s.Problems) != 1 || s.Problems[0].Text != "3 clients waiting beyond queue_timeout" {
		t.Errorf("%+v", s.Problems)
	}
}
