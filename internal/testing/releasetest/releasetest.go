// Package releasetest builds earlier releases from the Git history, for tests of compatibility.
package releasetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/gobuild"
)

// Release is a version that later ones must stay compatible with (docs/reference/formats.md).
type Release struct {
	Version, Commit string
	// Handover is the version of the release's in-place upgrade protocol, or 0 if
	// it has none.
	Handover int
	// Calls means that the release answers calls between nodes, and so has FLEET commands
	// and pauses.
	Calls bool
	// SameSlots means that the release has the same slot protocol as the previous one.
	SameSlots bool
	// ClosesByLogin means that the release obeys a request to close the idle connections of
	// a login.
	ClosesByLogin bool
	// PassesClients means that an upgrade from or to the release keeps clients connected.
	PassesClients bool
	// Interim means that a later release in the list has all of its format versions.
	Interim bool
}

// All returns the releases that tests compare with, oldest first. It omits the interim ones unless
// SLUICE_TEST_ALL_RELEASES is set, because each takes a minute to build.
func All() []Release {
	return slices.DeleteFunc(releases(), func(r Release) bool { return r.Interim && os.Getenv("SLUICE_TEST_ALL_RELEASES") == "" })
}

func releases() []Release {
	return []Release{
		{Version: "0.1.0", Commit: "991a3cf"},
		{Version: "0.2.0", Commit: "5a2b439", Handover: 1},
		{Version: "0.3.1", Commit: "e3a55b9d", Handover: 2, Calls: true},
		{Version: "0.4.0", Commit: "e641f30f", Handover: 2, Calls: true, SameSlots: true, Interim: true},
		{Version: "0.5.0", Commit: "04727efe", Handover: 2, Calls: true, SameSlots: true},
		{Version: "0.6.0", Commit: "d8220c5b", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true, Interim: true},
		{Version: "0.7.1", Commit: "9ac0cd30", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true},
		{Version: "0.8.0", Commit: "395422e6", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true, Interim: true},
		{Version: "0.9.0", Commit: "9843c004", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true, Interim: true},
		{Version: "0.9.1", Commit: "1fabe19b", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true},
		{Version: "0.10.0", Commit: "7d4ec8c3", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true, Interim: true},
		{Version: "0.11.0", Commit: "8e584432", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true, PassesClients: true, Interim: true},
		{Version: "0.11.3", Commit: "04a395e6", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true, PassesClients: true},
		{Version: "0.12.0", Commit: "ae7d5c18", Handover: 2, Calls: true, SameSlots: true, ClosesByLogin: true, PassesClients: true},
	}
}

// TestName returns the name of the release's subtest. The Makefile selects all but the latest by their prefix.
func (r Release) TestName() string {
	if all := All(); r == all[len(all)-1] {
		return r.Version
	}
	return "older_" + r.Version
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
