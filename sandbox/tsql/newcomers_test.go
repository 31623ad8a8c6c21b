package tsql

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var failure = regexp.MustCompile(`(?m)^error (\d+) `)

// Statements that users typically try must work, or fail as on SQL Server. In the test data, errors
// 40517, 102 and 156 also mark features that this engine lacks.
func TestNewcomers(t *testing.T) {
	s := testSession(t, testEngine(t), 51)
	for _, batch := range newcomerBatches(t) {
		want := ""
		if line, rest, found := strings.Cut(batch, "\n"); found && strings.HasPrefix(line, "-- error ") {
			want, batch = strings.TrimPrefix(line, "-- error "), rest
		}
		got := ""
		events := run(t, s, batch)
		if m := failure.FindStringSubmatch(events); m != nil {
			got = m[1]
		}
		if got != want {
			t.Errorf("%s\nerror %q, want %q\n%s", batch, got, want, events)
		}
	}
}

func newcomerBatches(t testing.TB) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/newcomers.sql")
	if err != nil {
		t.Fatal(err)
	}
	_, batches, _ := strings.Cut(string(text), "\n")
	return strings.Split(strings.TrimSpace(batches), "\nGO\n")
}
