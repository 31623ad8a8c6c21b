package main

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

const sampleChangelog = "# Upgrade notes\n\nRead this first.\n\n## 1.2.30\n\nLater.\n\n## 1.2.3\n\n### Pooling\n\n- [Waits](docs/waits.md#limits).\n\n## 1.2.2\n\nEarlier.\n"

func repository(changelog string) fs.FS {
	return fstest.MapFS{versionFile: {Data: []byte("1.2.3\n")}, changelogFile: {Data: []byte(changelog)}}
}

func environment(tag string) func(string) string {
	values := map[string]string{"GITHUB_REF_NAME": tag, "GITHUB_REPOSITORY": "Owner/Name", "GITHUB_SERVER_URL": "https://example.com"}
	return func(name string) string { return values[name] }
}

func TestOutputsHaveThePlainVersionAndALowerCaseImage(t *testing.T) {
	for _, tag := range []string{"v1.2.3", "1.2.3"} {
		got, err := run([]string{"outputs"}, repository(sampleChangelog), environment(tag))
		if err != nil || got != "version=1.2.3\nimage=ghcr.io/owner/name:1.2.3\n" {
			t.Errorf("%s: %q, %v", tag, got, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct{ command, tag, changelog, want string }{
		{"outputs", "v1.2.4", sampleChangelog, `the tag "v1.2.4" does not match 1.2.3`},
		{"outputs", "v1.2.30", sampleChangelog, "use the tag v1.2.3,"},
		{"notes", "v1.2.3-rc1", sampleChangelog, "does not match"},
		{"outputs", "", sampleChangelog, "GITHUB_REF_NAME is not set"},
		{"outputs", "v1.2.3", "# Notes\n\n## 1.2.30\n\nLater.\n", "has no notes for 1.2.3"},
		{"outputs", "v1.2.3", "# Notes\n\n## 1.2.3\n\n## 1.2.2\n\nEarlier.\n", "has no notes for 1.2.3"},
		{"publish", "v1.2.3", sampleChangelog, "usage"},
	} {
		got, err := run([]string{c.command}, repository(c.changelog), environment(c.tag))
		if got != "" || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: got %q and %v, want an error with %q", c.command, c.tag, got, err, c.want)
		}
	}
}

func TestNotesHaveOnlyTheirVersion(t *testing.T) {
	got, err := run([]string{"notes"}, repository(sampleChangelog), environment("v1.2.3"))
	want := "## Upgrade notes\n\nRead this first.\n\n### Pooling\n\n- [Waits](https://example.com/Owner/Name/blob/v1.2.3/docs/waits.md#limits).\n"
	if err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestAbsoluteLinks(t *testing.T) {
	for page, want := range map[string]string{
		"[`key`](docs/a.md#b), [c](./d.md)": "[`key`](base/docs/a.md#b), [c](base/d.md)",
		"[older](#0150)":                    "[older](base/CHANGELOG.md#0150)",
		"[a](https://example.com/b#c)":      "[a](https://example.com/b#c)",
		"`[dbo].[f](1)`":                    "`[dbo].[f](1)`",
		"```\nSELECT [f](1)\n```":           "```\nSELECT [f](1)\n```",
	} {
		if got := absoluteLinks(page, "base/"); got != want {
			t.Errorf("%q: got %q, want %q", page, got, want)
		}
	}
}

func TestThisVersionCanBePublished(t *testing.T) {
	root := os.DirFS("../..")
	version, err := fs.ReadFile(root, versionFile)
	if err != nil {
		t.Fatal(err)
	}
	tag := "v" + strings.TrimSpace(string(version))
	notes, err := run([]string{"notes"}, root, environment(tag))
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`\(https://example\.com/Owner/Name/blob/`+regexp.QuoteMeta(tag)+`/([^)#]+)`).FindAllStringSubmatch(notes, -1)
	if len(links) == 0 {
		t.Error("the notes link to no file")
	}
	for _, link := range links {
		if _, err := fs.Stat(root, link[1]); err != nil {
			t.Error(err)
		}
	}
}
