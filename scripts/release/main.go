// Command release prepares what the release workflow publishes. Run it in the root of the repository.
//
//	release outputs   prints version= and image= lines, in the format of GITHUB_OUTPUT
//	release notes     prints the version's upgrade notes for its release page
//
// Both fail unless the tag matches VERSION and the changelog has notes for that version. The tag and the
// repository come from GITHUB_REF_NAME, GITHUB_REPOSITORY and GITHUB_SERVER_URL, which GitHub Actions sets.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

const (
	versionFile   = "cmd/node/cli/command/VERSION"
	changelogFile = "CHANGELOG.md"
	registry      = "ghcr.io"
)

// release is a tag that may be published.
type release struct {
	tag, version string
	server       string // such as https://github.com
	repository   string // owner/name
	changelog    changelog
}

func main() {
	text, err := run(os.Args[1:], os.DirFS("."), os.Getenv)
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
	fmt.Print(text)
}

// run returns the output of the command in args.
func run(args []string, root fs.FS, getenv func(string) string) (string, error) {
	if len(args) != 1 || args[0] != "outputs" && args[0] != "notes" {
		return "", errors.New("usage: release outputs|notes")
	}
	r, err := load(root, getenv)
	if err != nil {
		return "", err
	}
	if args[0] == "notes" {
		return r.notes(), nil
	}
	return fmt.Sprintf("version=%s\nimage=%s\n", r.version, r.image()), nil
}

func load(root fs.FS, getenv func(string) string) (release, error) {
	for _, name := range []string{"GITHUB_REF_NAME", "GITHUB_REPOSITORY", "GITHUB_SERVER_URL"} {
		if getenv(name) == "" {
			return release{}, fmt.Errorf("%s is not set: outside GitHub Actions, set it yourself", name)
		}
	}
	r := release{tag: getenv("GITHUB_REF_NAME"), repository: getenv("GITHUB_REPOSITORY"), server: getenv("GITHUB_SERVER_URL")}
	version, err := fs.ReadFile(root, versionFile)
	if err != nil {
		return release{}, err
	}
	r.version = strings.TrimSpace(string(version))
	if strings.TrimPrefix(r.tag, "v") != r.version {
		return release{}, fmt.Errorf("the tag %q does not match %s in %s, so nothing is published: use the tag v%[2]s, or change that file",
			r.tag, r.version, versionFile)
	}
	text, err := fs.ReadFile(root, changelogFile)
	if err != nil {
		return release{}, err
	}
	r.changelog, err = parseChangelog(string(text), r.version)
	return r, err
}

// image returns the image's name with its tag. The registry accepts only lower case.
func (r release) image() string {
	return registry + "/" + strings.ToLower(r.repository) + ":" + r.version
}
