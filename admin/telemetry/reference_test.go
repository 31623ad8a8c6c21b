package telemetry

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the reference in docs/reference/metrics.md")

// referenceText is the generated part of docs/reference/metrics.md.
func referenceText() string {
	var b strings.Builder
	for _, s := range reference {
		fmt.Fprintf(&b, "## %s\n\n", s.title)
		when := s.families[0].When
		shared := when != "" && !slices.ContainsFunc(s.families, func(f family) bool { return f.When != when })
		if shared {
			fmt.Fprintf(&b, "Each metric is exported only %s.\n\n", conditions[when])
		}
		if s.title == internalMetrics.title || s.title == runtimeMetrics.title || s.title == processMetrics.title {
			writeNames(&b, s.families)
			continue
		}
		writeTables(&b, s.families)
	}
	return b.String()
}

// writeTables describes metrics. Those with the same condition get a table of their own, if there are enough of them.
func writeTables(b *strings.Builder, families []family) {
	const header = "| Metric | Type | Labels | Description |\n|---|---|---|---|\n"
	const ownTableFrom = 4
	counts := map[string]int{}
	for _, f := range families {
		counts[f.When]++
	}
	rows := map[string]string{} // by condition
	for _, f := range families {
		help, when := f.Help, f.When
		if when != "" && counts[when] < ownTableFrom {
			help, when = help+" Only "+conditions[when]+".", ""
		}
		rows[when] += fmt.Sprintf("| `%s` | %s | %s | %s |\n", f.Name, f.Kind, labelsCell(f), help)
	}
	for _, when := range slices.Sorted(maps.Keys(rows)) {
		if when != "" {
			fmt.Fprintf(b, "Only %s:\n\n", conditions[when])
		}
		b.WriteString(header + rows[when] + "\n")
	}
}

// writeNames lists metrics without descriptions, in one row for each type and set of labels.
func writeNames(b *strings.Builder, families []family) {
	names := map[string][]string{}
	for _, f := range families {
		cells := f.Kind + " | " + labelsCell(f)
		names[cells] = append(names[cells], f.Name)
	}
	b.WriteString("| Metrics | Type | Labels |\n|---|---|---|\n")
	for _, cells := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprintf(b, "| `%s` | %s |\n", strings.Join(names[cells], "`, `"), cells)
	}
	b.WriteString("\n")
}

func labelsCell(f family) string {
	if f.Labels == "" {
		return ""
	}
	return "`" + strings.ReplaceAll(f.Labels, " ", "`, `") + "`"
}

// docs/reference/metrics.md contains the generated table, and names no other metric.
func TestReferenceIsDocumented(t *testing.T) {
	const file = "../../docs/reference/metrics.md"
	doc, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, ok := strings.Cut(string(doc), "-update -->\n")
	_, tail, ok2 := strings.Cut(rest, "<!-- end reference -->")
	if !ok || !ok2 {
		t.Fatal("the reference's place is not marked")
	}
	want := head + "-update -->\n\n" + referenceText() + "<!-- end reference -->" + tail
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if string(doc) != want {
		t.Error("docs/reference/metrics.md is not what the code says: run make generate")
	}
	known := familiesByName()
	for _, name := range regexp.MustCompile(`\b(proxy|go|process)_[a-z_]+`).FindAllString(head+tail, -1) {
		if familyOf(known, name) == "" {
			t.Errorf("docs/reference/metrics.md names %s, which there is not", name)
		}
	}
}

func TestReferenceIsConsistent(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range reference {
		for _, f := range s.families {
			if seen[f.Name] {
				t.Errorf("%s is there twice", f.Name)
			}
			seen[f.Name] = true
			if !strings.HasSuffix(f.Help, ".") || strings.ContainsAny(f.Help, "\n\\|") {
				t.Errorf("%s: help %q", f.Name, f.Help)
			}
			if f.When != "" && conditions[f.When] == "" {
				t.Errorf("%s: no condition %q", f.Name, f.When)
			}
			if !slices.Contains([]string{"counter", "gauge", "histogram", "summary"}, f.Kind) {
				t.Errorf("%s: type %q", f.Name, f.Kind)
			}
		}
	}
}

func TestExposeGroupsByFamily(t *testing.T) {
	var b bytes.Buffer
	expose(&b, []byte("go_goroutines 3\nproxy_queue_length{bucket_id=\"a\"} 1\nproxy_login_seconds_count 1\ngo_cpu_count 2\n# TYPE x gauge\nproxy_queue_length{bucket_id=\"b\"} 2\nproxy_unheard_of 1\n"))
	want := `# HELP proxy_queue_length Requests waiting for a backend connection, a lookup of stored code or the end of a pause.
# TYPE proxy_queue_length gauge
proxy_queue_length{bucket_id="a"} 1
proxy_queue_length{bucket_id="b"} 2
# HELP proxy_login_seconds Time from accepting a client connection to the login response.
# TYPE proxy_login_seconds histogram
proxy_login_seconds_count 1
# HELP go_goroutines Goroutines.
# TYPE go_goroutines gauge
go_goroutines 3
proxy_unheard_of 1
`
	if b.String() != want {
		t.Errorf("got\n%s", b.String())
	}
}

// conditions describes, for the reference, when a metric is exported.
var conditions = map[string]string{
	"fleet":       "in a fleet",
	"transaction": "with transaction pooling",
	"observe":     "with `proxy.pooling: observe`",
	"code":        "if stored code is read",
	"tls":         "with TLS for clients",
	"certificate": "if there is such a certificate",
	"crl":         "with `tls.client_crl_file`",
	"directory":   "with a tenant directory",
	"holders":     "during an extended wait",
	"event":       "after the first occurrence",
	"system":      "if the operating system provides it",
}
