package main

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

// changelog has the parts of CHANGELOG.md that a release page shows.
type changelog struct {
	introduction string // how to upgrade, and what has been tested
	section      string // one version's notes, without their heading
}

func parseChangelog(text, version string) (changelog, error) {
	parts := strings.Split(text, "\n## ")
	_, introduction, _ := strings.Cut(parts[0], "\n")
	for _, part := range parts[1:] {
		heading, section, _ := strings.Cut(part, "\n")
		if section = strings.TrimSpace(section); strings.TrimSpace(heading) == version && section != "" {
			return changelog{introduction: strings.TrimSpace(introduction), section: section}, nil
		}
	}
	return changelog{}, fmt.Errorf("%s has no notes for %s, so nothing is published: add them under \"## %[2]s\"", changelogFile, version)
}

// notes returns the text of the release page.
func (r release) notes() string {
	page := fmt.Sprintf("The container image is `%s`. To verify downloaded files, run `sha256sum --check --ignore-missing SHA256SUMS`. "+
		"See [Install](docs/install.md), and the [upgrade notes of earlier versions](%s).\n\n## Upgrade notes\n\n%s\n\n%s\n",
		r.image(), changelogFile, r.changelog.introduction, r.changelog.section)
	return absoluteLinks(page, r.server+"/"+r.repository+"/blob/"+r.tag+"/")
}

// codeOrTarget matches code, in which T-SQL such as [dbo].[f](1) resembles a link, or else the target of a link.
var codeOrTarget = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`|\\]\\(([^)\\s]+)\\)")

// absoluteLinks rewrites links that are relative to the changelog, because a release page is not a file of the
// repository. base is the URL of the repository's root, with a final slash.
func absoluteLinks(page, base string) string {
	return codeOrTarget.ReplaceAllStringFunc(page, func(match string) string {
		target := codeOrTarget.FindStringSubmatch(match)[1]
		file, _, _ := strings.Cut(target, "#")
		if target == "" || strings.Contains(file, ":") {
			return match
		}
		anchor := target[len(file):]
		if file == "" {
			file = changelogFile
		}
		return "](" + base + path.Clean(file) + anchor + ")"
	})
}
