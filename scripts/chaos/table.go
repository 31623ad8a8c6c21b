package main

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/stats"
)

// afterAll names the row for the recovery time after the last fault, which must not exceed
// recoveryBound.
const afterAll = "end of all faults"

// recoveryBound is the maximum time from the end of all faults until clients can use the full
// limits.
func recoveryBound(hold time.Duration) time.Duration { return 2*hold + 15*time.Second }

// tableRow holds the recovery times for one kind of fault.
type tableRow struct {
	After  string  `json:"after"`
	Times  int     `json:"times"`
	Never  int     `json:"never"` // recoveries that had not finished when the run ended
	Median float64 `json:"median_s"`
	Worst  float64 `json:"worst_s"`
	Bound  float64 `json:"bound_s"`
}

// recoveryTable aggregates the recovery times of all runs into rows, sorted by name.
func recoveryTable(all []*result, bound time.Duration) []tableRow {
	took := map[string][]time.Duration{}
	never := map[string]int{}
	for _, r := range all {
		for _, x := range r.recoveries {
			if x.ok {
				took[x.what] = append(took[x.what], x.took)
			} else {
				never[x.what]++
			}
		}
		if !r.faultsEnd.IsZero() && r.recoveryTime > 0 {
			took[afterAll] = append(took[afterAll], r.recoveryTime)
		}
	}
	var rows []tableRow
	for what := range never {
		took[what] = append(took[what], []time.Duration(nil)...) // create the row even if it has no recovery time
	}
	for _, what := range slices.Sorted(maps.Keys(took)) {
		list := took[what]
		row := tableRow{After: what, Times: len(list), Never: never[what], Bound: bound.Seconds()}
		if len(list) > 0 {
			slices.Sort(list)
			row.Median, row.Worst = stats.Quantile(list, 0.5).Seconds(), list[len(list)-1].Seconds()
		}
		rows = append(rows, row)
	}
	return rows
}

// printTable writes the table as text.
func printTable(w io.Writer, rows []tableRow) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintf(w, "  %-26s %8s %8s %8s %6s %6s\n", "all in use again after", "median", "worst", "bound", "times", "never")
	for _, r := range rows {
		fmt.Fprintf(w, "  %-26s %7.2fs %7.2fs %7.2fs %6d %6d\n", r.After, r.Median, r.Worst, r.Bound, r.Times, r.Never)
	}
}

// record is the report as JSON.
type record struct {
	publish.Stamp
	Took       float64        `json:"took_s"`
	Ok         int            `json:"requests_ok"`
	Refused    map[string]int `json:"requests_refused"`
	Failed     map[string]int `json:"requests_failed"` // by cause
	Broken     int            `json:"runs_broken"`
	Recoveries []tableRow     `json:"recoveries"`
	Runs       []runRecord    `json:"runs"`
}

// runRecord is one schedule's part of the report.
type runRecord struct {
	Title      string   `json:"title"`
	Pooling    string   `json:"pooling"`
	Faults     string   `json:"faults"`
	Limit      int      `json:"limit"`
	Peaks      []int    `json:"peaks"`
	Calm       float64  `json:"in_use_calm"`
	InUse      float64  `json:"in_use_with_faults"`
	Recovered  float64  `json:"recovered_s"`
	Ok         int      `json:"requests_ok"`
	Refused    int      `json:"requests_refused"`
	Failed     int      `json:"requests_failed"`
	Odd        []string `json:"odd"`
	Violations []string `json:"violations"`
	Apart      []string `json:"in_long_pauses"`
	Doubtful   []string `json:"doubtful"`
	Skipped    []string `json:"skipped_steps"`
	Schedule   string   `json:"schedule"`
}

func newRecord(stamp publish.Stamp, all []*result, broken int, took, bound time.Duration) record {
	rec := record{
		Stamp: stamp, Took: took.Seconds(), Broken: broken, Recoveries: recoveryTable(all, bound),
		Refused: map[string]int{}, Failed: map[string]int{},
	}
	for _, r := range all {
		rec.Ok += r.ok
		for text, n := range r.refusedByCause {
			rec.Refused[text] += n
		}
		for text, n := range r.failedByCause {
			rec.Failed[text] += n
		}
		rec.Runs = append(rec.Runs, runRecord{
			Title: r.schedule.title(), Pooling: r.schedule.Pooling, Faults: r.schedule.faultSummary(), Limit: r.schedule.Limit, Peaks: r.peaks,
			Calm: r.baselineUsage, InUse: r.inUse, Recovered: r.recoveryTime.Seconds(), Ok: r.ok, Refused: r.refused, Failed: r.failed,
			Odd: r.unexplainedErrors, Violations: r.violations, Apart: r.toleratedOverruns, Doubtful: r.unverifiedOverruns, Skipped: r.notes, Schedule: r.schedule.String(),
		})
	}
	return rec
}

// markdown writes the record as Markdown.
func (rec record) markdown(w io.Writer) {
	violations, apart, odd := 0, 0, 0
	for _, r := range rec.Runs {
		violations, apart, odd = violations+len(r.Violations), apart+len(r.Apart), odd+len(r.Odd)
	}
	fmt.Fprintf(w, "# Random faults\n\n%s\n\n%d schedules in %v, %d violations, %d times over the limit while a node was stopped for longer than its right lasts, %d errors of clients that nothing explains, %d runs that broke.\n",
		rec.Sentence(), len(rec.Runs), (time.Duration(rec.Took) * time.Second), violations, apart, odd, rec.Broken)
	fmt.Fprintf(w, "\n## Time until clients hold everything again\n\n| After | Median | Worst | Bound | Times | Not before the end |\n|---|---:|---:|---:|---:|---:|\n")
	for _, r := range rec.Recoveries {
		fmt.Fprintf(w, "| %s | %.2f s | %.2f s | %.0f s | %d | %d |\n", r.After, r.Median, r.Worst, r.Bound, r.Times, r.Never)
	}
	fmt.Fprintf(w, "\n## What clients got\n\n| | Times |\n|---|---:|\n| answered rightly | %d |\n", rec.Ok)
	for _, counts := range []map[string]int{rec.Refused, rec.Failed} {
		for _, text := range slices.Sorted(maps.Keys(counts)) {
			fmt.Fprintf(w, "| %s | %d |\n", text, counts[text])
		}
	}
	fmt.Fprintf(w, "\n## Schedules\n\n| Schedule | Pooling | Faults | Peak | In use, calm | With faults | Violations |\n|---|---|---|---:|---:|---:|---:|\n")
	for _, r := range rec.Runs {
		fmt.Fprintf(w, "| %s | %s | %s | %d of %d | %.0f %% | %.0f %% | %d |\n",
			r.Title, r.Pooling, r.Faults, slices.Max(append(r.Peaks, 0)), r.Limit, 100*r.Calm, 100*r.InUse, len(r.Violations))
	}
	for _, r := range rec.Runs {
		if len(r.Violations) == 0 {
			continue
		}
		fmt.Fprintf(w, "\n## %s\n\n", r.Title)
		for _, v := range r.Violations {
			fmt.Fprintf(w, "- %s\n", strings.ReplaceAll(v, "\n", " "))
		}
		fmt.Fprintf(w, "\n```\n%s```\n", r.Schedule)
	}
}

// write writes the report's Markdown and JSON files.
func (rec record) write(path string) error {
	var text strings.Builder
	rec.markdown(&text)
	if err := rec.WritePage(path, text.String()); err != nil {
		return err
	}
	return publish.WriteJSON(strings.TrimSuffix(path, filepath.Ext(path))+".json", rec)
}
