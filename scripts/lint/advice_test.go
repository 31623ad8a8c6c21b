package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// An operator runs the command that a message names, and the forms that drain disconnect programs that never reconnect.
// The manual and Go comments may explain those forms, and so may the refusal that says whom they would disconnect.
func TestAdvisedUpgradesKeepClients(t *testing.T) {
	shipped := regexp.MustCompile(`^(actors|admin|analysis|auth|backend|cluster|cmd|configs|docker|internal|routing|scripts/dist)/.*\.(go|ya?ml|json|sh|conf|service|socket|env|tpl|txt|html|js)$`)
	drains := regexp.MustCompile(`sluice upgrade.* --(drain|keep-clients=false)`)
	err := walk("", func(path string) error {
		if !shipped.MatchString(filepath.ToSlash(path)) || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		text, err := os.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if !strings.HasPrefix(line, "//") && drains.MatchString(line) && !strings.Contains(line, "errWouldDrain") {
				t.Errorf("%s advises an upgrade that drains: %s", path, line)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
