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

var update = flag.Bool("update", false, "rewrite the conclusions in docs/results and the README's figures")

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

// cells returns a column's cells, for all rows whose first cell matches the pattern.
func (p resultsPage) cells(row, column string) (all []string) {
	p.t.Helper()
	rows := regexp.MustCompile("^`?(?:" + row + ")`?$")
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
			all = append(all, cells[at])
		}
	}
	if len(all) == 0 {
		p.t.Fatalf("%s has no row %q with a column %q", p.name, row, column)
	}
	return all
}

// numbers returns the number at the start of each matching cell.
func (p resultsPage) numbers(row, column string) (all []float64) {
	p.t.Helper()
	number := regexp.MustCompile(`^[0-9.]+`)
	for _, cell := range p.cells(row, column) {
		n, err := strconv.ParseFloat(number.FindString(cell), 64)
		if err != nil {
			p.t.Fatalf("%s, %s: %v", p.name, row, err)
		}
		all = append(all, n)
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

// section returns the part of the page under a second-level heading.
func (p resultsPage) section(heading string) resultsPage {
	p.t.Helper()
	_, rest, found := strings.Cut(p.text, "\n## "+heading+"\n")
	if !found {
		p.t.Fatalf("%s has no section %q", p.name, heading)
	}
	p.text, _, _ = strings.Cut(rest, "\n## ")
	p.name += "#" + strings.ReplaceAll(strings.ToLower(heading), " ", "-")
	return p
}

// versions lists the versions in the page's stamps, in the order of their first appearance.
func (p resultsPage) versions() string {
	p.t.Helper()
	var all []string
	for _, m := range regexp.MustCompile(`, with Sluice (\d+\.\d+\.\d+)`).FindAllStringSubmatch(p.text, -1) {
		if !slices.Contains(all, m[1]) {
			all = append(all, m[1])
		}
	}
	if len(all) == 0 {
		p.t.Fatalf("%s does not name the version that was measured", p.name)
	}
	return strings.Join(all, " and ")
}

// guideTimes returns the range of a figure in milliseconds over the runs of a variant of the main benchmark, and over
// their direct runs.
func (p resultsPage) guideTimes(variant, figure string) (pooled, direct string) {
	p.t.Helper()
	var pooledRuns, directRuns []string
	for _, cell := range p.cells(variant, figure+" (ms): Sluice / direct") {
		left, right, _ := strings.Cut(cell, " / ")
		pooledRuns = append(pooledRuns, left)
		directRuns = append(directRuns, right)
	}
	return p.rangeOf(pooledRuns), p.rangeOf(directRuns)
}

// rangeOf returns the lowest and the highest of the numbers as they are written, or one number if they are equal.
func (p resultsPage) rangeOf(numbers []string) string {
	p.t.Helper()
	values := make([]float64, len(numbers))
	for i, text := range numbers {
		var err error
		if values[i], err = strconv.ParseFloat(text, 64); err != nil {
			p.t.Fatalf("%s: %v", p.name, err)
		}
	}
	ends := []string{numbers[slices.Index(values, slices.Min(values))], numbers[slices.Index(values, slices.Max(values))]}
	return strings.Join(slices.Compact(ends), " to ")
}

func TestGuideTimesCoverAllRuns(t *testing.T) {
	const table = "| Variant | Median (ms): Sluice / direct |\n|---|---|\n" +
		"| `guide` | 12.0 / 5.5 |\n| `guide` | 131.0 / 5.5 |\n| `guide` | 9.8 / 5.5 |\n| `guide-share` | 7.8 / 5.9 |\n"
	if pooled, direct := (resultsPage{t, "page.md", table}).guideTimes("guide", "Median"); pooled != "9.8 to 131.0" || direct != "5.5" {
		t.Errorf("got %q and %q", pooled, direct)
	}
}

// variantVersion returns the version with which a variant of a section was measured. A variant that was measured
// separately has a stamp of its own. The others have the section's first stamp.
func (p resultsPage) variantVersion(variant string) string {
	p.t.Helper()
	var stamp string
	for line := range strings.Lines(p.text) {
		variants, _, stamped := strings.Cut(line, "Written by ")
		if stamped && (stamp == "" || strings.Contains(variants, "`"+variant+"`")) {
			stamp = line
		}
	}
	p.text = stamp
	return p.versions()
}

func TestVariantHasTheVersionOfItsStamp(t *testing.T) {
	page := resultsPage{t, "page.md", "Written by `mission`, with Sluice 0.13.0.\n\n" +
		"Measured separately: `guide-share`. Written by `mission`, with Sluice 0.14.0.\n"}
	for variant, want := range map[string]string{"guide": "0.13.0", "guide-share": "0.14.0"} {
		if got := page.variantVersion(variant); got != want {
			t.Errorf("%s has the version %q, want %q", variant, got, want)
		}
	}
}

// readmeFigures returns the README's results: the main benchmark, and the run with the most clients.
func readmeFigures(t *testing.T) string {
	t.Helper()
	guide := readResults(t, "mission.md").section("The recommended setup")
	times := func(title, variant string) string {
		sizes := guide.cells(variant, "Programs / connections / open edits")
		median, directMedian := guide.guideTimes(variant, "Median")
		p99, directP99 := guide.guideTimes(variant, "p99")
		return fmt.Sprintf("| %s | %s | %s ms | %s ms | %s ms | %s ms | %d | %s |\n",
			title, sizes[0], median, directMedian, p99, directP99, len(sizes), guide.variantVersion(variant))
	}
	tenants := readResults(t, "tenants-full.md")
	return "| Setup | Programs / connections / open edits | Median call | Median, directly | p99 | p99, directly | Runs | Version |\n" +
		"|---|--:|--:|--:|--:|--:|--:|---|\n" +
		times("Three nodes", "guide") +
		times("One node's share", "guide-share") +
		fmt.Sprintf("\n[Many clients](docs/results/%s), measured with version %s: %s\n", tenants.name, tenants.versions(), concludeTenants(tenants))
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
