package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	mdLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	mdHeading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInID   = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// Every relative link in a Markdown file has a target.
func TestLinks(t *testing.T) {
	files := 0
	err := walk(".md", func(path string) error {
		files++
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, m := range mdLink.FindAllStringSubmatch(string(text), -1) {
			to, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(to, ":") || strings.Contains(m[1], "{{") {
				continue
			}
			target := path
			if to != "" {
				// Links in the reference's template are relative to the generated page.
				target = filepath.Join(filepath.Dir(strings.Replace(path, "configs/doc_reference.md", "docs/reference/x", 1)), to)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", path, m[1], err)
			} else if anchor != "" && !hasHeading(t, target, anchor) {
				t.Errorf("%s links to %s: there is no such heading", path, m[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 10 {
		t.Errorf("only %d files were looked at", files)
	}
}

// hasHeading reports whether a file has a heading for which GitHub generates the given anchor.
func hasHeading(t *testing.T, path, id string) bool {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range mdHeading.FindAllStringSubmatch(string(text), -1) {
		if strings.ReplaceAll(notInID.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == id {
			return true
		}
	}
	return false
}

func TestIndexListsEveryFolderOfScripts(t *testing.T) {
	index, err := os.ReadFile("scripts/README.md")
	if err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir("scripts")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.Contains(string(index), "["+e.Name()+"](") {
			t.Errorf("scripts/README.md does not list %s", e.Name())
		}
	}
}
