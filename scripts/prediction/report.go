package main

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/scripts/internal/publish"
)

// isSafe reports whether every limit that the report has called enough has served.
func (r result) isSafe() bool {
	return !slices.ContainsFunc(r.trials, func(t *trial) bool { return t.predicted.Answer == report.Enough && !t.serves() })
}

// lowest returns the lowest limit tried that has served, like all higher ones. It returns 0 if none has.
func (r result) lowest() (limit int) {
	for _, t := range r.trials {
		if !t.serves() {
			break
		}
		limit = t.limit
	}
	return limit
}

func (r result) row() string {
	advised, lowest := r.trials[0], r.lowest()
	excess, goal, verdict := 100*float64(advised.limit-lowest)/float64(max(lowest, 1)), "met", "passed"
	if excess > tolerance {
		goal = "**missed**"
	}
	if !r.isSafe() {
		verdict = "FAILED"
	}
	if lowest == 0 {
		excess = 0
	}
	return fmt.Sprintf("| %s | %s | %d | %d | %.1f | %.1f | %d | %.0f | %s | %s |\n", r.load.name, r.load.description, advised.predicted.Held,
		advised.limit, advised.predicted.LongestWait, advised.longest.Seconds(), lowest, excess, goal, verdict)
}

func page(results []result, stamp publish.Stamp) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Predicting a limit\n\n"+
		"Each load runs for %v on %d nodes with Redis and inspection, at a limit of %d. `sluice report --limit` then names the lowest safe limit. "+
		"The load runs again at that limit, and at up to three lower ones. A limit serves if no call waits over %v. "+
		"The programs use TDS 7.1 with autocommit off. The servers are emulated, not Microsoft SQL Server, and their queries only wait.\n\n%s\n\n",
		dayLength, nodes, generousLimit, report.SafeWait, stamp.Sentence())
	b.WriteString("| Load | Programs | Held | Report's limit | Predicted wait (s) | Longest wait (s) | Lowest that served | Excess (%) | Goal | Result |\n" +
		"|---|---|--:|--:|--:|--:|--:|--:|---|---|\n")
	for _, r := range results {
		b.WriteString(r.row())
	}
	fmt.Fprintf(&b, "\nThe waits are those at the report's limit. A load passes if every limit that the report called enough has served. "+
		"The goal is an excess of at most %d%% over the lowest limit that served. The limits tried always include the two on either side of that goal.\n", tolerance)
	return b.String()
}

// trialTable lists every trial.
func trialTable(results []result) string {
	var b strings.Builder
	for _, r := range results {
		fmt.Fprintf(&b, "%-14s", r.load.name)
		for _, t := range r.trials {
			fmt.Fprintf(&b, " | %3d: %5.1f s, was %4.1f s", t.limit, t.predicted.LongestWait, t.longest.Seconds())
		}
		b.WriteString("\n")
	}
	return b.String()
}
