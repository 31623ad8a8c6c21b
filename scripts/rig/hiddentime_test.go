package rig

import (
	"os/exec"
	"strings"
	"testing"
)

// The stoppable clock replaces the node's clock, and is compatible with it.
func TestClockIsReplaced(t *testing.T) {
	flags, err := withClock(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	list := append(append([]string{"list"}, flags...), "-f", "{{.Imports}}", clockPackage)
	out, err := exec.CommandContext(t.Context(), "go", list...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "unsafe") { // the real clock does not import unsafe
		t.Fatalf("%v: %s", err, out)
	}
	build := append(append([]string{"build"}, flags...), clockPackage)
	if out, err := exec.CommandContext(t.Context(), "go", build...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
