// Package releasetest builds earlier releases from the Git history, for tests of compatibility.
package releasetest

import (
	_ "embed"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/gobuild"
)

// Release is a version that later ones must stay compatible with (docs/reference/formats.md).
type Release struct{ Version, Commit string }

//go:embed releases.txt
var list string

// All returns the supported releases, oldest first.
func All() (all []Release) {
	for line := range strings.Lines(list) {
		if columns := strings.Fields(line); !strings.HasPrefix(line, "#") {
			all = append(all, Release{columns[0], columns[1]})
		}
	}
	return all
}

// Latest returns the newest release.
func Latest() Release {
	all := All()
	return all[len(all)-1]
}

// Commit returns the commit of a release, or "" if the version is not listed.
func Commit(version string) string {
	for _, r := range All() {
		if r.Version == version {
			return r.Commit
		}
	}
	return ""
}

// Build returns the path of the release's binary and the directory with its source. It skips the
// test if the Git history lacks the release.
func (r Release) Build(t *testing.T) (binary, source string) {
	t.Helper()
	run := func(dir string, argv ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		return strings.TrimSpace(string(out)), nil
	}
	source, dir := t.TempDir(), t.TempDir()
	archive, binary := filepath.Join(dir, "source.tar"), filepath.Join(dir, "sluice")
	root, err := run(".", "git", "rev-parse", "--show-toplevel")
	if err == nil {
		_, err = run(root, "git", "archive", "--output", archive, r.Commit)
	}
	if err != nil {
		t.Skipf("no Git history back to release %s: %v", r.Version, err)
	}
	if _, err := run(source, "tar", "-xf", archive); err != nil {
		t.Fatal(err)
	}
	node := gobuild.Program{Package: "./cmd/node", Dir: source}
	if err := node.Write(t.Context(), binary); err != nil {
		t.Fatal(err)
	}
	return binary, source
}
