package lint

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// conclusions derive each page's first paragraph from its tables. The rigs cannot write it, because
// several runs contribute to some pages. A page may show a failure, so each claim of success depends on
// a verdict.
var conclusions = map[string]func(resultsPage) string{
	"failover.md":     concludeFailover,
	"mission.md":      concludeMission,
	"overload.md":     concludeOverload,
	"pins.md":         concludePins,
	"pooling.md":      concludePooling,
	"prediction.md":   concludePrediction,
	"resources.md":    concludeResources,
	"tenants-full.md": concludeTenants,
	"timeouts.md":     concludeTimeouts,
	"upgrades.md":     concludeUpgrades,
}

const (
	anyRow    = `\w.*`
	runFailed = "The run failed."
)

// share says how many of a column's cells have a value, as in "3 of 4".
func (p resultsPage) share(column, value string) string {
	all := p.cells(anyRow, column)
	matching := slices.DeleteFunc(slices.Clone(all), func(cell string) bool { return cell != value })
	return fmt.Sprintf("%d of %d", len(matching), len(all))
}

// countOf returns the first number that precedes a noun in the page, with a thousands separator.
func (p resultsPage) countOf(noun string) string {
	m := regexp.MustCompile(` (\d+) ` + noun).FindStringSubmatch(p.text)
	if m == nil {
		p.t.Fatalf("%s does not give the number of %s", p.name, noun)
	}
	return regexp.MustCompile(`\B\d{3}$`).ReplaceAllString(m[1], ",$0")
}

// concludeMission describes the page's first and last sections.
func concludeMission(p resultsPage) string {
	return concludeGuide(p) + " " + concludeRealistic(p)
}

func concludeGuide(p resultsPage) string {
	if slices.ContainsFunc(p.cells("guide", "Correctness"), func(cell string) bool { return cell != "passed" }) {
		return "A run of the recommended setup failed."
	}
	median, directMedian := p.guideTimes("guide", "Median")
	p99, directP99 := p.guideTimes("guide", "p99")
	return fmt.Sprintf("With the recommended setup and no faults, 2,500 simulated desktop programs shared 50 connections, and none was disconnected. "+
		"The median call took %s ms instead of %s ms directly, and the 99th percentile was %s ms instead of %s ms.", median, directMedian, p99, directP99)
}

func concludeRealistic(p resultsPage) string {
	const clients = "2,500 tenants with a database each"
	if p.cells("realistic", "Result")[0] != "passed" {
		return "The run of " + clients + " failed."
	}
	return fmt.Sprintf("%s shared 50 connections without an error, and the median call took %.1f ms instead of %.1f ms directly.",
		clients, p.first("realistic", "p50 (ms)"), p.first("direct", "p50 (ms)"))
}

func concludeTenants(p resultsPage) string {
	if len(failedLines(p.text)) > 0 {
		return runFailed
	}
	return fmt.Sprintf("%s nodes served %s clients at %.0f writes per second, and lost no write while tenants moved between servers.",
		p.countOf("nodes"), p.countOf("transaction-pooled clients"), p.first("Steady load", "Writes per second"))
}

func concludeOverload(p resultsPage) string {
	return fmt.Sprintf("Under five times the load that it can handle, Sluice kept %.0f%% of its throughput in the worst scenario of one run.",
		slices.Min(p.numbers("Calls completed at 5 times the capacity", "current")))
}

func concludeUpgrades(p resultsPage) string {
	if len(failedLines(p.text)) > 0 {
		return runFailed
	}
	return fmt.Sprintf("In-place upgrades disconnected none of %s clients, and delayed no call by more than %.2f s.",
		p.countOf("transaction-pooled clients"), p.first(`Longest added wait \(s\)`, "Measured"))
}

func concludePrediction(p resultsPage) string {
	return "For " + p.share("Result", "passed") + " loads, the report's limit kept every wait within 10 s. For " + p.share("Goal", "met") +
		", it was also within 25% of the lowest limit that served."
}

func concludePooling(p resultsPage) string {
	const latency = "p50 relative to HAProxy"
	return fmt.Sprintf("In transaction pooling, the median call took %s times as long as through HAProxy, or %s times with 20 databases. "+
		"At full load with trivial queries, throughput was %s times HAProxy's.",
		p.span("%.1f", `\w+, half load`, latency), p.span("%.1f", `\w+, 20 databases`, latency),
		p.span("%.2f", `Throughput, .*|The same, with prepared statements`, "Sluice"))
}

func concludeFailover(p resultsPage) string {
	text := "In " + p.share("Result", "passed") + " combinations of driver and failover, all busy clients recovered through Sluice, and no idle client got an error."
	if strings.Contains(p.text, "lost write |") {
		text += " Writes were lost where the old server kept accepting them."
	}
	return text
}

func concludePins(p resultsPage) string {
	return p.share("Pins", "0") + " combinations of driver and usage pattern never pinned their client."
}

func concludeResources(p resultsPage) string {
	return fmt.Sprintf("An idle client in session pooling took %.1f KB of heap and stack, or %.1f KB with TLS.",
		p.first("Idle client in session pooling", "Memory"), p.first("The same, with TLS to the client", "Memory"))
}

func concludeTimeouts(p resultsPage) string {
	const programs = "Write twice, and ignore errors"
	return fmt.Sprintf("Of programs that have a 30 s command timeout, write twice per transaction and ignore errors, a failover of 90 s disconnected %.1f%%, and a pause of that length %.1f%%. "+
		"If they also call a procedure, that failover disconnected %.1f%%. The others stay connected, but lose a transaction whose write has timed out.",
		p.first(programs, "Failover of 90 s"), p.first(programs, "Pause of 90 s"), p.first("The same, and call a procedure", "Failover of 90 s"))
}

// withConclusion returns the page with a new conclusion below its title.
func withConclusion(p resultsPage, conclude func(resultsPage) string) string {
	const label = "**Conclusion:** "
	title, body, _ := strings.Cut(p.text, "\n\n")
	if strings.HasPrefix(body, label) {
		_, body, _ = strings.Cut(body, "\n\n")
	}
	text := conclude(p)
	if fallsShort(body) {
		text += " [Not every target was met](README.md#failures-and-missed-targets)."
	}
	measured := "Measured with Sluice " + p.versions() + "."
	if strings.Contains(p.versions(), " and ") {
		measured = "Each section names the version that was measured."
	}
	return fmt.Sprintf("%s\n\n%s%s %s\n\n%s", title, label, text, measured, body)
}

func TestResultsBeginWithTheirConclusion(t *testing.T) {
	paths, err := filepath.Glob("docs/results/[a-z]*.md")
	if err != nil || len(paths) != len(conclusions) {
		t.Fatalf("%d pages have %d conclusions: %v", len(paths), len(conclusions), err)
	}
	for name, conclude := range conclusions {
		p := readResults(t, name)
		switch want := withConclusion(p, conclude); {
		case *update:
			if err := os.WriteFile("docs/results/"+name, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		case p.text != want:
			t.Errorf("the conclusion of docs/results/%s is missing or outdated; run make generate", name)
		}
	}
}

func TestFailedRunClaimsNoSuccess(t *testing.T) {
	const failed = "| Variant | Correctness |\n|---|---|\n| `guide` | passed |\n| `guide` | FAILED |\n\n" +
		"| Variant | Result |\n|---|---|\n| `realistic` | FAILED |\n"
	for _, conclude := range []func(resultsPage) string{concludeGuide, concludeRealistic, concludeTenants, concludeUpgrades} {
		if got := conclude(resultsPage{t, "page.md", failed}); !strings.HasSuffix(got, " failed.") {
			t.Errorf("a failed run concludes %q", got)
		}
	}
}
