package tests_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// defaultVariables replaces the dashboard's variables, as Grafana would with all buckets selected.
var defaultVariables = strings.NewReplacer("$__rate_interval", "5m", "$__range", "5m", "$__interval", "1m", "$bucket", ".*", "$instance", ".*", "$top", "5")

type dashboard struct {
	UID         string  `json:"uid"`
	Title       string  `json:"title"`
	Panels      []panel `json:"panels"`
	Annotations struct {
		List []struct{ Expr string } `json:"list"`
	} `json:"annotations"`
	Templating struct {
		List []struct{ Name, Type, Definition string } `json:"list"`
	} `json:"templating"`
}

type panel struct {
	ID          int
	Type        string
	Title       string
	Description string
	Datasource  struct{ UID string }
	GridPos     struct{ X, Y, W, H int }
	Targets     []struct {
		RefID, Expr    string
		Instant, Range bool
		Datasource     struct{ UID string }
	}
}

func loadDashboard(t *testing.T) dashboard {
	t.Helper()
	var d dashboard
	if err := json.Unmarshal([]byte(read(t, dashboardFile)), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

func expressions(d dashboard) (all []string) {
	for _, p := range d.Panels {
		for _, target := range p.Targets {
			all = append(all, target.Expr)
		}
	}
	for _, a := range d.Annotations.List {
		all = append(all, a.Expr)
	}
	return all
}

func TestDashboardRefersToMetricsThatExist(t *testing.T) {
	known, d := reference(t), loadDashboard(t)
	all := expressions(d)
	for _, v := range d.Templating.List {
		all = append(all, v.Definition)
	}
	for _, e := range all {
		if wrong := unknownNamesIn(known, e); len(wrong) > 0 {
			t.Errorf("%s names %v", e, wrong)
		}
	}
}

func TestDashboardIsWellFormed(t *testing.T) {
	d := loadDashboard(t)
	if d.UID != "sluice" || d.Title == "" {
		t.Errorf("uid %q, title %q", d.UID, d.Title)
	}
	var variables []string
	for _, v := range d.Templating.List {
		variables = append(variables, v.Name+" "+v.Type)
	}
	if want := []string{"datasource datasource", "bucket query", "instance query", "top custom"}; !slices.Equal(variables, want) {
		t.Errorf("variables %v, want %v", variables, want)
	}
	titles, ids := map[string]bool{}, map[int]bool{}
	for i, p := range d.Panels {
		titles[p.Title] = true
		if p.Title == "" || p.ID <= 0 || ids[p.ID] {
			t.Errorf("panel %d %q: its title or id is missing or not its own", p.ID, p.Title)
		}
		ids[p.ID] = true
		g := p.GridPos
		if g.X < 0 || g.W <= 0 || g.H <= 0 || g.X+g.W > 24 {
			t.Errorf("%s lies at %+v", p.Title, g)
		}
		for _, o := range d.Panels[:i] {
			if h := o.GridPos; g.X < h.X+h.W && h.X < g.X+g.W && g.Y < h.Y+h.H && h.Y < g.Y+g.H {
				t.Errorf("%q lies on %q", p.Title, o.Title)
			}
		}
		if p.Type == "row" {
			continue
		}
		refs := map[string]bool{}
		for _, target := range p.Targets {
			if target.Expr == "" || refs[target.RefID] || target.Datasource.UID != "${datasource}" || p.Datasource.UID != "${datasource}" {
				t.Errorf("%s: target %+v", p.Title, target)
			}
			refs[target.RefID] = true
		}
		if len(refs) == 0 {
			t.Errorf("%s shows nothing", p.Title)
		}
	}
	for _, title := range []string{
		"Connections and limit", "Pinning", "Queue", "Request latency", "Errors", "Redis", "Instances", "Gossip", "Fairness",
	} {
		if !titles[title] {
			t.Errorf("there is no panel %q", title)
		}
	}
}

type object = map[string]any

// seriesOfBuckets returns promtool's input series for a metric, with a different slope in each bucket.
func seriesOfBuckets(name string, m metric, buckets int) (all []object) {
	var labels string
	for _, l := range m.labels {
		if l != "bucket_id" && l != "le" {
			labels += fmt.Sprintf(",%s=%q", l, "timeout")
		}
	}
	bounds := []string{""}
	if slices.Contains(m.labels, "le") {
		bounds = []string{`,le="1"`, `,le="+Inf"`}
	}
	for b := range buckets {
		for _, le := range bounds {
			all = append(all, object{"series": fmt.Sprintf(`%s{instance="n1",bucket_id="b%d"%s%s}`, name, b, labels, le), "values": fmt.Sprintf("1+%dx5", b+1)})
		}
	}
	return all
}

func TestDashboardIsReadableWith120Buckets(t *testing.T) {
	const maxSeries = 10 // in a panel
	var series, checks []object
	known, added := reference(t), map[string]bool{}
	for _, p := range loadDashboard(t).Panels {
		var counts []string
		for _, target := range p.Targets {
			if !strings.Contains(target.Expr, "$bucket") {
				continue
			}
			// Without @, a graph would have every series that was among the highest at any moment.
			if p.Type == "timeseries" && strings.Contains(target.Expr, "k($top") && !strings.Contains(target.Expr, "@ end()") {
				t.Errorf("%s ranks its series again at each step", p.Title)
			}
			counts = append(counts, "count("+defaultVariables.Replace(target.Expr)+")")
			for _, name := range selector.FindAllStringSubmatch(quoted.ReplaceAllString(target.Expr, `""`), -1) {
				if m, _ := lookupMetric(known, name[1]); !added[name[1]] {
					added[name[1]], series = true, append(series, seriesOfBuckets(name[1], m, 120)...)
				}
			}
		}
		if len(counts) > 0 {
			checks = append(checks, object{"expr": fmt.Sprintf("%s <= bool %d", strings.Join(counts, " + "), maxSeries), "eval_time": "5m", "exp_samples": []object{{"value": 1}}})
		}
	}
	checkExpressions(t, series, checks)
}

// checkExpressions lets promtool evaluate the checks on series that have one sample per minute.
func checkExpressions(t *testing.T, series, checks []object) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "test.yml")
	text, err := json.Marshal(object{"tests": []object{{"interval": "1m", "input_series": series, "promql_expr_test": checks}}})
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, "test", "rules", file)
}
