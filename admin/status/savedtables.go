package status

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/plural"
)

// tempTablePin is the pin of #tables that are not saved.
const tempTablePin = "temp_table"

func sumCounts(counts map[string]int64) (total int64) {
	for _, n := range counts {
		total += n
	}
	return total
}

// FormatBytes formats the size of saved tables. It rounds up, so that only no data is 0.
func FormatBytes(n int64) string {
	if n < 1<<20 {
		return fmt.Sprintf("%d KiB", (n+1023)>>10)
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}

// FormatCounts lists names with their counts, as in "mismatch 1, too_large 20".
func FormatCounts(counts map[string]int64) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprint(name, " ", counts[name]))
	}
	return strings.Join(all, ", ")
}

// AddCounts adds a list from FormatCounts to counts.
func AddCounts(counts map[string]int64, list string) {
	for entry := range strings.SplitSeq(list, ", ") {
		name, number, _ := strings.Cut(entry, " ")
		if n, err := strconv.ParseInt(number, 10, 64); err == nil {
			counts[name] += n
		}
	}
}

// MergeSaveFailures combines the column save_failure_reasons of two processes.
func MergeSaveFailures(own, theirs Row) Row {
	const column = "save_failure_reasons"
	counts := map[string]int64{}
	AddCounts(counts, own[column])
	AddCounts(counts, theirs[column])
	return Row{column: FormatCounts(counts)}
}

// whyNotSaved returns the cell of SHOW PINS for one of a client's pins.
func whyNotSaved(c *session.Info, p session.PinInfo) string {
	if p.Reason != tempTablePin {
		return ""
	}
	return c.Tables.WhyNotSaved
}

// saveRemedies has the advice for the reasons that stop all saves on a node or server.
var saveRemedies = map[string]string{
	"node_memory":      "Raise pool.saved_table_memory, or add nodes.",
	"self_check_error": "Run sluice verify with the clients' login. Allow for these connections in max_connections.",
}

// unsavedTables groups the clients that hold a connection because their tables were not saved, by bucket and reason.
type unsavedTables map[[2]string]*unsavedGroup

type unsavedGroup struct {
	clients int
	example string // the first in alphabetical order, so that the row does not change between calls
}

func (u unsavedTables) add(d *session.Doing) {
	if d.WhyNotSaved == "" || !slices.ContainsFunc(d.Pins, func(p session.PinInfo) bool { return p.Reason == tempTablePin }) {
		return
	}
	reason, _, _ := strings.Cut(d.WhyNotSaved, ":")
	reason, _, _ = strings.Cut(reason, " ")
	g := u[[2]string{d.Bucket, reason}]
	if g == nil {
		g = &unsavedGroup{example: d.WhyNotSaved}
		u[[2]string{d.Bucket, reason}] = g
	}
	g.clients++
	g.example = min(g.example, d.WhyNotSaved)
}

// explain passes each group's row of SHOW POOLING to add.
func (u unsavedTables) explain(add func(bucket string, why finding, help string)) {
	for key, g := range u {
		why, help := tablesNotSaved.newFinding("%s: %s", plural.Count(g.clients, "client"), g.example), saveRemedies[key[1]]
		if help == "" { // the cause is in the client, whose pin has its own row and remedy
			why.name, help = "", "SHOW PINS shows each client's reason."
		}
		add(key[0], why, help)
	}
}
