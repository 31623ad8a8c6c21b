package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// markdownLink matches a link or an image, with its text and its target.
var markdownLink = regexp.MustCompile(`!?\[((?:[^\[\]]|\[[^\[\]]*\])*)\]\(([^)\s]+)\)`)

// isForOperators reports whether a file of the repository belongs in the manual if a page links to it.
func isForOperators(name string) bool {
	return name == "LICENSE" || name == "README.md" || name == "CHANGELOG.md" ||
		(strings.HasPrefix(name, "docs/") || strings.HasPrefix(name, "docker/")) && !strings.HasPrefix(name, "docs/dev/") && path.Ext(name) != ".go"
}

// stageManual copies the manual into the work folder. A file that a page links to is copied too, if
// isForOperators accepts it. Links to other files are replaced by plain text, so the packaged
// manual has no broken links.
//
// Each returned pair holds the path of a copy and the file's name within the manual.
func (r release) stageManual() (files [][2]string, err error) {
	root, names := os.DirFS(r.root), []string{"LICENSE", "README.md", "CHANGELOG.md"}
	for _, pattern := range []string{"docs/*.md", "docs/reference/*.md"} {
		pages, err := fs.Glob(root, pattern)
		if err != nil {
			return nil, err
		}
		names = append(names, pages...)
	}
	include := func(name string) bool {
		if info, err := fs.Stat(root, name); err != nil || info.IsDir() || !isForOperators(name) {
			return false
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
		return true
	}
	for i := 0; i < len(names); i++ { // names grows during the loop
		name := names[i]
		data, err := fs.ReadFile(root, name)
		if err != nil {
			return nil, err
		}
		if path.Ext(name) == ".md" {
			data = []byte(resolveLinks(name, string(data), include))
		}
		staged := filepath.Join(r.work, "manual", name)
		if err := os.MkdirAll(filepath.Dir(staged), 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(staged, data, 0o644); err != nil {
			return nil, err
		}
		files = append(files, [2]string{staged, name})
	}
	return files, nil
}

// resolveLinks returns page with its relative links adapted for packaging. name is the page's path
// in the repository. A link stays if include(target) is true. Otherwise, it becomes plain text that
// says where the target is in the source code.
func resolveLinks(name, page string, include func(target string) bool) string {
	return markdownLink.ReplaceAllStringFunc(page, func(link string) string {
		m := markdownLink.FindStringSubmatch(link)
		to, _, _ := strings.Cut(m[2], "#")
		target := path.Join(path.Dir(name), to)
		if to == "" || strings.Contains(to, ":") || include(target) {
			return link
		}
		if strings.Trim(m[1], "`") == target {
			return fmt.Sprintf("`%s` in the source code", target)
		}
		return fmt.Sprintf("%s (`%s` in the source code)", m[1], target)
	})
}
