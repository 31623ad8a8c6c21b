package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// An operator runs the command that a message names, and without --keep-clients it can disconnect programs that never
// reconnect. The manual and Go comments may name the other forms, in order to explain them.
func TestAdvisedUpgradesKeepClients(t *testing.T) {
	shipped := regexp.MustCompile(`^(actors|cmd|configs|docker|internal|scripts/dist)/.*\.(go|ya?ml|json|sh|conf|service|socket|env|tpl|txt|html|js)$`)
	err := walk("", func(path string) error {
		if !shipped.MatchString(filepath.ToSlash(path)) || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		text, err := os.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if !strings.HasPrefix(line, "//") && strings.Count(line, "sluice upgrade") > strings.Count(line, "sluice upgrade --keep-clients") {
				t.Errorf("%s names sluice upgrade without --keep-clients: %s", path, line)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
