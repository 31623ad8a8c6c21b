package command

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestReleaseIsTheNewestInTheChangelog(t *testing.T) {
	text, err := os.ReadFile("../../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	newest := regexp.MustCompile(`(?m)^## (\S+)`).FindSubmatch(text)
	if newest == nil || string(newest[1]) != strings.TrimSpace(release) {
		t.Errorf("VERSION is %q, and the changelog begins with %q", release, newest)
	}
}
