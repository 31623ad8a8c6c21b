package lint

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mdLinkDefinition matches the definition of a reference-style link.
var mdLinkDefinition = regexp.MustCompile(`(?m)^\[[^\]]+\]: +(\S+)`)

// isDesignPage reports whether a path is documentation of the code, which packages omit.
func isDesignPage(name string) bool {
	return path.Base(name) == "DESIGN.md" || strings.HasPrefix(name+"/", "docs/dev/")
}

// isManualPage reports whether packages may ship a page. It follows scripts/dist/manual.go.
func isManualPage(name string) bool {
	return name == "README.md" || name == "CHANGELOG.md" ||
		(strings.HasPrefix(name, "docs/") || strings.HasPrefix(name, "docker/")) && !isDesignPage(name)
}

// designLinks returns the targets of a page's links to design pages. name is the page's path.
func designLinks(name, page string) (links []string) {
	for _, m := range slices.Concat(mdLink.FindAllStringSubmatch(page, -1), mdLinkDefinition.FindAllStringSubmatch(page, -1)) {
		to, _, _ := strings.Cut(m[1], "#")
		if !strings.Contains(to, ":") && isDesignPage(path.Join(path.Dir(name), to)) {
			links = append(links, m[1])
		}
	}
	return links
}

// The manual is complete without the design pages.
func TestManualStandsAlone(t *testing.T) {
	pages := 0
	err := walk(".md", func(file string) error {
		name := filepath.ToSlash(file)
		if !isManualPage(name) {
			return nil
		}
		pages++
		text, err := os.ReadFile(file)
		for _, link := range designLinks(name, string(text)) {
			t.Errorf("%s links to %s, which packages omit: state what a user needs in the manual, and remove the link", name, link)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if pages < 10 {
		t.Errorf("only %d pages were looked at", pages)
	}
}

func TestDesignLinksAreFound(t *testing.T) {
	const page = "[a](../../limits/DESIGN.md#fairness) [b](../dev/architecture.md) [c](../dev) [d](../fleet.md#failures)\n" +
		"[e](#dev) [f](../devices.md) [g](https://example.com/DESIGN.md) [h][1]\n\n[1]: ../../gossip/DESIGN.md\n"
	want := []string{"../../limits/DESIGN.md#fairness", "../dev/architecture.md", "../dev", "../../gossip/DESIGN.md"}
	if got := designLinks("docs/reference/pins.md", page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
