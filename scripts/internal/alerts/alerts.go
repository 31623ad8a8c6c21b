// Package alerts evaluates the shipped Prometheus rules on the metrics of a test run, with promtool.
//
// A scrape is taken every second and counts as 15 seconds, so that short faults reach the
// durations that the rules require.
package alerts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

const (
	scrapeEvery       = time.Second
	scrapeTimeout     = 5 * time.Second
	simulatedInterval = 15 * time.Second
	rulesFile         = "docker/prometheus/alerts.yml"
)

// ErrUnavailable means that the rules cannot be evaluated on this machine.
var ErrUnavailable = errors.New("evaluating alerts needs promtool, and a working directory in the source tree")

// BlamesSluice reports whether an alert indicates a bug in Sluice. No injected fault may raise such an alert.
func BlamesSluice(alert string) bool {
	return slices.Contains([]string{"SluiceLimitExceeded", "SluiceActorRestarts", "SluiceMailboxFull", "SluiceGovernorBehind", "SluiceGoroutinesGrow"}, alert)
}

// Scrape returns the values of a node's series, by name with labels. Nodes count from 0.
type Scrape func(ctx context.Context, node int) (map[string]float64, error)

// History holds the metrics of a run, indexed by scrape, then by node, then by series name. A
// node's map is nil if the node did not respond to that scrape.
type History [][]map[string]float64

// Record scrapes the nodes until ctx ends.
func Record(ctx context.Context, nodes int, scrape Scrape) (h History) {
	for {
		next := time.After(scrapeEvery)
		round, cancel := context.WithTimeout(ctx, scrapeTimeout)
		pages := make([]map[string]float64, nodes)
		_ = loop.Each(context.Background(), nodes, nodes, func(i int) error {
			if m, err := scrape(round, i); err == nil {
				pages[i] = m
			}
			return nil
		})
		cancel()
		h = append(h, pages)
		select {
		case <-next:
		case <-ctx.Done():
			return h
		}
	}
}

// Staggered returns the history as if each node had been scraped lag scrapes after the previous node. Prometheus
// spreads its scrapes over the interval, so a rule that adds up nodes sees each at another moment.
func (h History) Staggered(lag int) (staggered History) {
	for at, pages := range h {
		if at+lag*(len(pages)-1) >= len(h) {
			break
		}
		row := make([]map[string]float64, len(pages))
		for node := range row {
			row[node] = h[at+lag*node][node]
		}
		staggered = append(staggered, row)
	}
	return staggered
}

// series returns promtool's input for the metrics that the rules mention.
func (h History) series(rules string) (input []map[string]string) {
	values, started := map[string][]string{}, map[int]bool{}
	for at, pages := range h {
		for node, page := range pages {
			if page == nil && !started[node] {
				continue // a spare node that has not started must not count as down
			}
			started[node] = true
			add := func(series string, v float64) {
				name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
				if !strings.Contains(rules, name) {
					return
				}
				series = fmt.Sprintf(`%s{job="sluice",instance="node-%d",%s}`, name, node+1, labels)
				if values[series] == nil {
					values[series] = slices.Repeat([]string{"stale"}, len(h))
				}
				values[series][at] = strconv.FormatFloat(v, 'f', -1, 64)
			}
			add("up", float64(min(len(page), 1)))
			for series, v := range page {
				add(series, v)
			}
		}
	}
	for series, list := range values {
		input = append(input, map[string]string{"series": series, "values": strings.Join(list, " ")})
	}
	return input
}

var alertName = regexp.MustCompile(`alertname="(\w+)"`)

// Fired returns the sorted names of the alerts that fired at any time. It writes a file into dir.
func (h History) Fired(ctx context.Context, dir string) (names []string, err error) {
	path, rules := findRules()
	promtool, err := exec.LookPath("promtool")
	if err != nil || path == "" {
		return nil, ErrUnavailable
	}
	// The test expects no alerts, so promtool lists those that fired.
	end := time.Duration(len(h)) * simulatedInterval
	test, err := yaml.Marshal(map[string]any{
		"rule_files": []string{path}, "evaluation_interval": simulatedInterval,
		"tests": []map[string]any{{
			"interval": simulatedInterval, "input_series": h.series(rules),
			"promql_expr_test": []map[string]any{{
				"eval_time": end - simulatedInterval, "expr": fmt.Sprintf(`count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[%v]))`, end),
			}},
		}},
	})
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "alerts_test.yml")
	if err := os.WriteFile(file, test, 0o600); err != nil {
		return nil, err
	}
	out, err := exec.CommandContext(ctx, promtool, "test", "rules", file).CombinedOutput()
	for _, m := range alertName.FindAllSubmatch(out, -1) {
		names = append(names, string(m[1]))
	}
	if err != nil && names == nil {
		return nil, fmt.Errorf("promtool: %w\n%s", err, out)
	}
	slices.Sort(names)
	return names, nil
}

// findRules searches the working directory and its parents. path is "" if it finds nothing.
func findRules() (path, rules string) {
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		path = filepath.Join(dir, rulesFile)
		if text, err := os.ReadFile(path); err == nil {
			return path, string(text)
		}
	}
	return "", ""
}
