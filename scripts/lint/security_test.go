package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	testCommand = regexp.MustCompile(`(?m)^go test (\./\S+) -run ('[^']+'|\S+)`)
	testInTable = regexp.MustCompile("`(\\./\\S+) (Test\\w+)`")
)

// Every test that docs/dev/security-tests.md names must exist: a wrong name runs nothing,
// and looks like success.
func TestSecurityNamesTests(t *testing.T) {
	text, err := os.ReadFile("docs/dev/security-tests.md")
	if err != nil {
		t.Fatal(err)
	}
	found := append(testCommand.FindAllStringSubmatch(string(text), -1), testInTable.FindAllStringSubmatch(string(text), -1)...)
	if len(found) < 20 {
		t.Fatalf("only %d commands were found", len(found))
	}
	for _, m := range found {
		var code strings.Builder
		files, err := filepath.Glob(filepath.Join(m[1], "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			code.Write(b)
		}
		for name := range strings.SplitSeq(strings.Trim(m[2], "'"), "|") {
			if !strings.Contains(code.String(), "\nfunc "+name+"(t *testing.T)") {
				t.Errorf("%s has no %s", m[1], name)
			}
		}
	}
}
