package lint

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the README's figures from docs/results")

// resultsPage reads figures from a page in docs/results.
type resultsPage struct {
	t          *testing.T
	name, text string
}

func readResults(t *testing.T, name string) resultsPage {
	t.Helper()
	text, err := os.ReadFile("docs/results/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return resultsPage{t, name, string(text)}
}

// numbers returns the first number in a column, for all rows whose first cell matches the pattern.
func (p resultsPage) numbers(row, column string) (all []float64) {
	p.t.Helper()
	rows, number := regexp.MustCompile("^`?(?:"+row+")`?$"), regexp.MustCompile(`^[0-9.]+`)
	var header []string
	for line := range strings.Lines(p.text) {
		cells := strings.Split(strings.Trim(line, "| \n"), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		at := slices.Index(header, column)
		switch {
		case !strings.HasPrefix(line, "|"):
			header = nil
		case header == nil:
			header = cells
		case at >= 0 && at < len(cells) && rows.MatchString(cells[0]):
			n, err := strconv.ParseFloat(number.FindString(cells[at]), 64)
			if err != nil {
				p.t.Fatalf("%s, %s: %v", p.name, cells[0], err)
			}
			all = append(all, n)
		}
	}
	if len(all) == 0 {
		p.t.Fatalf("%s has no row %q with a column %q", p.name, row, column)
	}
	return all
}

// first returns the figure of the first matching row.
func (p resultsPage) first(row, column string) float64 {
	p.t.Helper()
	return p.numbers(row, column)[0]
}

// span returns the range of the figures of all matching rows.
func (p resultsPage) span(format, row, column string) string {
	p.t.Helper()
	all := p.numbers(row, column)
	return fmt.Sprintf(format+" to "+format, slices.Min(all), slices.Max(all))
}

// legacyFigures returns the row about the legacy workload, on one node with all drivers.
func legacyFigures(mission resultsPage) string {
	mission.t.Helper()
	return fmt.Sprintf("| [2,500 desktop programs on 50 server connections](docs/results/mission.md#legacy-workload), in a model of programs without lock tables: "+
		"one database, autocommit off, no commit after a read, %.0f calls per second "+
		"| no errors, disconnects or lost updates; the median call takes %.1f ms, compared with %.1f ms on 2,500 direct connections |\n",
		mission.first("legacy", "Calls per second"), mission.first("legacy", "p50 (ms)"), mission.first("legacy-direct", "p50 (ms)"))
}

// readmeFigures returns the README's table of results. TestPublishedResultsPassed backs its claims of
// correctness.
func readmeFigures(t *testing.T) string {
	t.Helper()
	full, overload := readResults(t, "tenants-full.md"), readResults(t, "overload.md")
	mission, pooling := readResults(t, "mission.md"), readResults(t, "pooling.md")
	upgrades := readResults(t, "upgrades.md")
	const latency, fivefold = "p50 relative to HAProxy", "Calls completed at 5 times the capacity"
	return "| Test | Result |\n|---|---|\n" + legacyFigures(mission) +
		fmt.Sprintf("| [300,000 connected clients on 16 nodes](docs/results/tenants-full.md), with %.0f writes per second, sign-ups, 250 moves and an upgrade "+
			"| no disconnects, and no write lost or misrouted; peak memory %s MB per node; %.1f ms of CPU time per login |\n",
			full.first("Steady load", "Writes per second"), full.span("%.0f", `node-\d+`, "Peak (MB)"), full.first(`Node CPU per login \(ms\)`, "Measured")) +
		fmt.Sprintf("| [Five times the capacity](docs/results/overload.md) of the servers, the nodes' CPU or TLS logins "+
			"| completed calls are %s of that capacity; at twice the capacity, %s |\n",
			overload.span("%.0f%%", fivefold, "current"), overload.span("%.0f%%", "Calls completed at 2 times the capacity", "current")) +
		fmt.Sprintf("| [Three upgrades under 15,000 clients](docs/results/upgrades.md), half with TLS | %.0f clients lost; the longest added wait is %.2f s |\n",
			upgrades.first("Clients with a disconnect.*", "Measured"), upgrades.first(`Longest added wait \(s\)`, "Measured")) +
		fmt.Sprintf("| [2,500 tenants with a database each on 50 connections](docs/results/mission.md): five imitated drivers, writes and migrations, %.0f calls per second "+
			"| no errors; median latency %.1f ms (direct: %.1f ms), p99 %.0f ms |\n",
			mission.first("realistic", "Calls per second"), mission.first("realistic", "p50 (ms)"), mission.first("direct", "p50 (ms)"), mission.first("realistic", "p99 (ms)")) +
		fmt.Sprintf("| [Median latency of four real drivers](docs/results/pooling.md#round-trips-with-real-drivers) in transaction pooling, compared with HAProxy "+
			"| %s times as high with 20 databases; %s times with one |\n",
			pooling.span("%.1f", `\w+, 20 databases`, latency), pooling.span("%.1f", `\w+, half load`, latency))
}

func TestReadmeQuotesTheResults(t *testing.T) {
	const begin, end = "<!-- figures: make generate -->\n\n", "\n<!-- end of figures -->\n"
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), begin)
	got, after, found := strings.Cut(rest, end)
	switch want := readmeFigures(t); {
	case !found:
		t.Fatalf("the README has no %q and %q", begin, end)
	case *update:
		if err := os.WriteFile("README.md", []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("the README's figures differ from docs/results; run make generate to get:\n%s", want)
	}
}
