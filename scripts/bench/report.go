package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"sluice.internal/sluice.git/scripts/internal/publish"
)

// figure is one number of a report.
type figure struct {
	Measure string `json:"measure"`
	Target  string `json:"target"`
	Name    string `json:"name"`
	Unit    string `json:"unit"`
	spread
}

// goal is the threshold that a figure is compared with.
type goal struct {
	Text  string  `json:"text"`
	Value float64 `json:"value"`
	Least bool    `json:"at_least"` // Bound is a minimum; otherwise a maximum
	Bound float64 `json:"bound"`
	Met   bool    `json:"met"`

	Inclusive bool `json:"inclusive,omitempty"` // a value equal to the maximum meets the goal
}

func (g goal) signAndVerdict() (sign, verdict string) {
	sign, verdict = "<", "missed"
	if g.Least {
		sign = ">="
	} else if g.Inclusive {
		sign = "<="
	}
	if g.Met {
		verdict = "met"
	}
	return sign, verdict
}

// report holds the results of a run.
type report struct {
	publish.Stamp
	Backend string            `json:"backend"`
	Short   bool              `json:"short"`
	Skipped map[string]string `json:"skipped,omitempty"`
	Figures []figure          `json:"figures"`
	Goals   []goal            `json:"goals"`
	Took    string            `json:"took"`

	Warnings []string `json:"warnings,omitempty"` // reasons to distrust a figure
}

func newReport(l *lab) *report {
	return &report{Backend: l.opts.backend, Short: l.opts.short, Skipped: l.skipped}
}

func (r *report) add(measure, target, name, unit string, values ...float64) {
	r.Figures = append(r.Figures, figure{measure, target, name, unit, spreadOf(values)})
}

// median finds a figure's median.
func (r *report) median(measure, target, name string) (float64, bool) {
	for _, f := range r.Figures {
		if f.Measure == measure && f.Target == target && f.Name == name {
			return f.Median, true
		}
	}
	return 0, false
}

func (r *report) addGoal(text, measure, target, name string, least bool, bound float64) {
	v, ok := r.median(measure, target, name)
	if !ok {
		return
	}
	r.Goals = append(r.Goals, goal{Text: text, Value: v, Least: least, Bound: bound, Met: least && v >= bound || !least && v < bound})
}

// addDefaultGoals compares the figures with the node's performance goals.
func (r *report) addDefaultGoals() {
	r.addGoal("throughput over HAProxy's", measureThroughput, "sluice", "of haproxy", true, 1)
	r.addGoal("added latency over HAProxy's", measureRoundTrip, "sluice", "added, of haproxy", false, 1.5)
	r.addGoal("connects over direct, one client, slow login", connectsTitle(1, slowLogin), "sluice", "of direct", true, 20)
	r.addGoal("bytes an idle plain session", measureMemory, "sluice", "heap+stack", false, 6<<10)
	r.addGoal("bytes an idle TLS session", measureMemory, "sluice tls", "heap+stack", false, 20<<10)
}

// print writes the report as plain text: a table for each measure, with the
// quartiles of the blocks in brackets.
func (r *report) print(w io.Writer) {
	fmt.Fprintf(w, "%s; backend: %s; %s\n", r.Machine, r.Backend, r.Took)
	fmt.Fprintln(w, "medians of the blocks [first, third quartile]")
	for name, why := range r.Skipped {
		fmt.Fprintf(w, "without %s: %s\n", name, why)
	}
	for _, measure := range r.measures() {
		r.printTable(w, measure)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, "\nwarning: %s", warning)
	}
	if len(r.Warnings) > 0 {
		fmt.Fprintln(w)
	}
	if len(r.Goals) == 0 {
		return
	}
	fmt.Fprintln(w, "\ngoals")
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, g := range r.Goals {
		sign, verdict := g.signAndVerdict()
		fmt.Fprintf(tw, "  %s\t%s\t%s %s\t%s\n", g.Text, number(g.Value), sign, number(g.Bound), verdict)
	}
	_ = tw.Flush()
}

// table holds a benchmark's figures, with one column per metric and one row per target.
type table struct {
	columns []string
	rows    []tableRow
}

type tableRow struct {
	target string
	cells  []string
}

func (r *report) tableOf(measure string) table {
	var figures []figure
	for _, f := range r.Figures {
		if f.Measure == measure {
			figures = append(figures, f)
		}
	}
	names := distinct(figures, func(f figure) string { return f.Name })
	t := table{}
	for _, n := range names {
		for _, f := range figures {
			if f.Name != n {
				continue
			}
			if f.Unit != "" {
				n += " (" + f.Unit + ")"
			}
			break
		}
		t.columns = append(t.columns, n)
	}
	for _, of := range distinct(figures, func(f figure) string { return f.Target }) {
		row := tableRow{target: of, cells: make([]string, len(names))}
		for i, n := range names {
			for _, f := range figures {
				if f.Target == of && f.Name == n {
					row.cells[i] = f.text()
				}
			}
		}
		t.rows = append(t.rows, row)
	}
	return t
}

func (r *report) printTable(w io.Writer, measure string) {
	t := r.tableOf(measure)
	fmt.Fprintf(w, "\n%s\n", measure)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(tw, " \t%s\n", strings.Join(t.columns, "\t"))
	for _, row := range t.rows {
		fmt.Fprintf(tw, "  %s\t%s\n", row.target, strings.Join(row.cells, "\t"))
	}
	_ = tw.Flush()
}

func (f figure) text() string {
	if f.Blocks < 2 {
		return number(f.Median)
	}
	return fmt.Sprintf("%s [%s, %s]", number(f.Median), number(f.Low), number(f.High))
}

// number formats v with about three significant digits.
func number(v float64) string {
	switch {
	case v >= 100 || v <= -100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10 || v <= -10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// distinct returns the keys of figures in the order of their first appearance.
func distinct(figures []figure, key func(figure) string) []string {
	var keys []string
	seen := map[string]bool{}
	for _, f := range figures {
		if k := key(f); !seen[k] {
			seen[k] = true
			keys = append(keys, k)
		}
	}
	return keys
}

func (r *report) save(path string) error { return publish.WriteJSON(path, r) }
