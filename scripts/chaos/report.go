package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// title names a schedule on one line.
func (s Schedule) title() string {
	if s.Name != "" {
		return s.Name
	}
	return fmt.Sprintf("seed %d", s.Seed)
}

// faultSummary returns a text that lists a schedule's faults and their counts.
func (s Schedule) faultSummary() string {
	counts := map[Fault]int{}
	for _, st := range s.Steps {
		if !st.Fault.harmless() {
			counts[st.Fault]++
		}
	}
	var parts []string
	for _, f := range slices.Sorted(maps.Keys(counts)) {
		if counts[f] == 1 {
			parts = append(parts, string(f))
		} else {
			parts = append(parts, fmt.Sprintf("%s x%d", f, counts[f]))
		}
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}

// maxLines limits the printed findings of each kind per run.
const maxLines = 10

// print writes one line for the run, and one for each finding.
func (r *result) print(w io.Writer, command string) {
	verdict := "ok  "
	if len(r.violations) > 0 {
		verdict = "FAIL"
	}
	var peaks []string
	for _, p := range r.peaks {
		peaks = append(peaks, fmt.Sprintf("%d/%d", p, r.schedule.Limit))
	}
	fmt.Fprintf(w, "%s %s: faults %s | peak %s | in use %.0f%% calm, %.0f%% with faults | limit reached after %.1fs, again %.1fs after the faults | requests ok %d, refused %d, failed %d, odd %d | violations %d, in long pauses %d\n",
		verdict, r.schedule.title(), r.schedule.faultSummary(), strings.Join(peaks, " "), 100*r.baselineUsage, 100*r.inUse, r.warmUp.Seconds(), r.recoveryTime.Seconds(),
		r.ok, r.refused, r.failed, len(r.unexplainedErrors), len(r.violations), len(r.toleratedOverruns))
	if len(r.recoveries) > 0 {
		var parts []string
		for _, x := range r.recoveries {
			if x.ok {
				parts = append(parts, fmt.Sprintf("%s %.2fs", x.what, x.took.Seconds()))
			} else {
				parts = append(parts, x.what+" never")
			}
		}
		fmt.Fprintf(w, "     all in use again: %s\n", strings.Join(parts, ", "))
	}
	printLines(w, "", r.measures)
	printLines(w, "VIOLATION ", r.violations)
	printLines(w, "in a long pause: ", r.toleratedOverruns)
	printLines(w, "doubtful, seen in one count only: ", r.unverifiedOverruns)
	printLines(w, "odd: ", r.unexplainedErrors)
	printLines(w, "step: ", r.notes)
	printCounts(w, "refused", r.refusedByCause)
	printCounts(w, "failed", r.failedByCause)
	if len(r.violations) > 0 {
		fmt.Fprintf(w, "     again: %s\n", command)
	}
}

func printLines(w io.Writer, prefix string, list []string) {
	for i, text := range list {
		if i == maxLines {
			fmt.Fprintf(w, "     %s... and %d more\n", prefix, len(list)-i)
			return
		}
		fmt.Fprintf(w, "     %s%s\n", prefix, text)
	}
}

func printCounts(w io.Writer, what string, counts map[string]int) {
	var parts []string
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s x%d", text, counts[text]))
	}
	if len(parts) > 0 {
		fmt.Fprintf(w, "     %s: %s\n", what, strings.Join(parts, ", "))
	}
}

// summary prints the totals of all runs.
func summary(w io.Writer, all []*result, took, bound time.Duration) {
	violations, apart, odd, ok, failed := 0, 0, 0, 0, []string(nil)
	for _, r := range all {
		violations, apart, odd, ok = violations+len(r.violations), apart+len(r.toleratedOverruns), odd+len(r.unexplainedErrors), ok+r.ok
		if len(r.violations) > 0 {
			failed = append(failed, r.schedule.title())
		}
	}
	fmt.Fprintf(w, "\n%d schedules in %v: %d with violations, %d violations, %d in long pauses, %d odd errors, %d requests ok\n",
		len(all), took.Round(time.Second), len(failed), violations, apart, odd, ok)
	printTable(w, recoveryTable(all, bound))
	if len(failed) > 0 {
		fmt.Fprintf(w, "failed: %s\n", strings.Join(failed, ", "))
	}
}
