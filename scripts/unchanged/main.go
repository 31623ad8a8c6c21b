// Command unchanged reports whether CI may skip a check, because nothing that the check covers differs
// from the latest release's commit. It runs in the root of the repository.
//
//	unchanged older-releases|lint-ports
//
// It prints "skip: " or "run: ", and the reason.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/testing/releasetest"
)

func main() {
	if len(os.Args) != 2 || !slices.Contains([]check{olderReleases, lintPorts}, check(os.Args[1])) {
		fmt.Fprintf(os.Stderr, "usage: unchanged %s|%s\n", olderReleases, lintPorts)
		os.Exit(2)
	}
	all := releasetest.All()
	fmt.Println(repository(".").verdict(check(os.Args[1]), all[len(all)-1]))
}

// repository is the directory of a Git checkout.
type repository string

func (r repository) git(args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = string(r)
	out, err := cmd.Output()
	return string(out), err
}

// verdict returns the line to print. If in doubt, the check runs.
func (r repository) verdict(c check, latest releasetest.Release) string {
	if shallow, err := r.git("rev-parse", "--is-shallow-repository"); err != nil || shallow != "false\n" {
		return "run: the Git history is incomplete"
	}
	if status, err := r.git("status", "--porcelain", "--untracked-files=normal"); err != nil || status != "" {
		return "run: there are uncommitted changes"
	}
	changed, err := r.git("diff", "--name-only", "--no-renames", "-z", latest.Commit, "HEAD", "--")
	if err != nil {
		return fmt.Sprintf("run: cannot compare with release %s: %v", latest.Version, err)
	}
	for file := range strings.FieldsFuncSeq(changed, func(r rune) bool { return r == 0 }) {
		if c.covers(file) && !r.onlyRecordsRelease(file, latest.Commit) {
			return fmt.Sprintf("run: %s differs from release %s", file, latest.Version)
		}
	}
	return "skip: nothing that it covers differs from release " + latest.Version
}

// onlyRecordsRelease reports whether a file's only change is that it names the release's commit. A
// commit cannot name itself, so these files always differ.
func (r repository) onlyRecordsRelease(file, commit string) bool {
	record, ok := map[string]string{
		"Makefile": `(?m)^#.*|\\$|` + commit + `[0-9a-f]*`,
		formats:    ` \(` + commit + `\)`,
		"internal/testing/releasetest/releasetest.go": `.*Commit: "` + commit + `".*`,
	}[file]
	if !ok {
		return false
	}
	var words [2][]string
	for i, revision := range []string{commit, "HEAD"} {
		text, err := r.git("show", revision+":"+file)
		if err != nil {
			return false
		}
		words[i] = strings.Fields(regexp.MustCompile(record).ReplaceAllString(text, ""))
	}
	return slices.Equal(words[0], words[1])
}
