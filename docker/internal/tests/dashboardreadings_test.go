package tests_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// limitSeries matches a configured limit.
var limitSeries = regexp.MustCompile(`\b\w+_(max|limit|max_fds)\b\{`)

// A limit that is far above the usual values would flatten their graph. Only the connection limit is meant to be reached.
func TestDashboardPlotsOnlyTheConnectionLimit(t *testing.T) {
	for _, p := range loadDashboard(t).Panels {
		for _, target := range p.Targets {
			for _, limit := range limitSeries.FindAllString(target.Expr, -1) {
				if limit != "proxy_fleet_limit{" {
					t.Errorf("%q plots %s", p.Title, strings.TrimSuffix(limit, "{"))
				}
			}
		}
	}
}

// With a range query, a panel that shows single values would keep the last ones of nodes that have died.
func TestSingleValuesAreCurrent(t *testing.T) {
	for _, p := range loadDashboard(t).Panels {
		overTime := p.Type == "timeseries" || p.Type == "state-timeline"
		for _, target := range p.Targets {
			if !overTime && (!target.Instant || target.Range) {
				t.Errorf("query %s of %q is not an instant query", target.RefID, p.Title)
			}
		}
	}
}

// Once all nodes have died, none is ready, and no other panel shows a value that could pass for good news.
func TestDashboardShowsADeadFleet(t *testing.T) {
	const alive, dead = "5m", "12m"
	var series, checks []object
	known, added := reference(t), map[string]bool{}
	for _, p := range loadDashboard(t).Panels {
		if p.Type != "stat" {
			continue
		}
		afterwards := []object{}
		if p.Title == "Nodes ready" {
			afterwards = []object{{"value": 0}}
		}
		for _, target := range p.Targets {
			for _, name := range selector.FindAllStringSubmatch(quoted.ReplaceAllString(target.Expr, `""`), -1) {
				if m, _ := lookupMetric(known, name[1]); !added[name[1]] {
					added[name[1]] = true
					series = append(series, seriesOfBuckets(name[1], m, 1)...)
				}
			}
			expr := defaultVariables.Replace(target.Expr)
			checks = append(checks,
				object{"expr": "count(" + expr + ")", "eval_time": alive, "exp_samples": []object{{"value": 1}}},
				object{"expr": expr, "eval_time": dead, "exp_samples": afterwards})
		}
	}
	checkExpressions(t, series, checks)
}

// Nodes are scraped at different times, so a slot that moves can be counted on two of them.
func TestDashboardDoesNotSuggestABrokenLimit(t *testing.T) {
	series := []object{
		{"series": `proxy_connections_active{instance="n1",bucket_id="b"}`, "values": "20x5"},
		{"series": `proxy_connections_active{instance="n2",bucket_id="b"}`, "values": "17x5"},
		{"series": `proxy_fleet_limit{instance="n1",bucket_id="b"}`, "values": "30x5"},
		{"series": `proxy_connections_active{instance="n1",bucket_id="half"}`, "values": "15x5"},
		{"series": `proxy_fleet_limit{instance="n1",bucket_id="half"}`, "values": "30x5"},
	}
	shares := []object{{"labels": `{bucket_id="b"}`, "value": 1}, {"labels": `{bucket_id="half"}`, "value": 0.5}}
	var checks []object
	for _, p := range loadDashboard(t).Panels {
		for _, target := range p.Targets {
			if !strings.Contains(target.Expr, "proxy_fleet_limit") {
				continue
			}
			if !slices.Contains(strings.Fields(p.Description), "SluiceLimitExceeded") {
				t.Errorf("the description of %q does not name the alert that reports a real excess", p.Title)
			}
			if strings.Contains(target.Expr, " / ") {
				checks = append(checks, object{"expr": defaultVariables.Replace(target.Expr), "eval_time": "5m", "exp_samples": shares})
			}
		}
	}
	if len(checks) == 0 {
		t.Fatal("no panel shows a share of the limit")
	}
	checkExpressions(t, series, checks)
}
