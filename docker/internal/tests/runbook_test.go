package tests_test

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Operators search the log for the messages that the runbook quotes.
func TestRunbookQuotesExistingLogMessages(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"../actors", "../admin", "../backend", "../cluster", "../cmd/node", "../internal", "../routing"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				source.WriteString(read(t, path))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	quotes := regexp.MustCompile(`log (?:message|for) ("[^"]+)"`).FindAllStringSubmatch(read(t, "../docs/runbook.md"), -1)
	if len(quotes) == 0 {
		t.Fatal("the runbook quotes no log messages")
	}
	for _, m := range quotes {
		if !strings.Contains(source.String(), m[1]) {
			t.Errorf(`docs/runbook.md quotes %s", but no message begins with that`, m[1])
		}
	}
}
