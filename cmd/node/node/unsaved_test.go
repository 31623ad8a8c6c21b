package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func hasUnsaved(n *nodetest.Node, words string) bool {
	h := n.Status().Health()
	return h.Status == "degraded" && slices.ContainsFunc(h.Problems(), func(p string) bool { return strings.Contains(p, words) })
}

func TestWithoutAStateDirectoryNothingIsLostSilently(t *testing.T) {
	t.Parallel()
	first, second := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	config := func(s *sandbox.Server) *configs.Config {
		c := nodetest.ConsoleConfig(nodetest.Bucket("b1", s, 1, "app1"), nodetest.Bucket("b2", second, 1, "app2"))
		c.ConfirmRedirects, c.Limits.StateDir = true, ""
		return c
	}
	n := nodetest.Start(t, config(first), func(o *node.Options) { o.NoStateDir = errors.New("no state directory") })
	console := n.Console(t, "admin")
	if _, err := nodetest.QueryRows(t.Context(), console, "PAUSE DATABASE app1"); err == nil || !strings.Contains(err.Error(), "no state directory") {
		t.Errorf("PAUSE DATABASE gives %v", err)
	}
	if result := nodetest.Rows(t, console, "PAUSE b1")[0]["result"]; !strings.Contains(result, "no state directory") || !hasUnsaved(n, "pauses of buckets") {
		t.Errorf("PAUSE gives %q, and the problems are %q", result, n.Status().Health().Problems())
	}
	if result := nodetest.Rows(t, console, "RESUME b1")[0]["result"]; result != "resumed" || hasUnsaved(n, "pauses of buckets") {
		t.Errorf("RESUME gives %q, and the problems are %q", result, n.Status().Health().Problems())
	}
	reloadError(t, n, config(second))
	if !hasUnsaved(n, "outcome of a reload") {
		t.Errorf("after a refused reload, the problems are %q", n.Status().Health().Problems())
	}
	n.ReloadWith(t, config(first))
	if hasUnsaved(n, "not saved") {
		t.Errorf("after the correction, the problems are %q", n.Status().Health().Problems())
	}
}

func TestFailedSavesAreRepeated(t *testing.T) {
	t.Parallel()
	first, second := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	dir := filepath.Join(t.TempDir(), "state")
	config := func(s *sandbox.Server) *configs.Config {
		c := nodetest.ConsoleConfig(nodetest.Bucket("b1", s, 1, "app1"), nodetest.Bucket("b2", second, 1, "app2"))
		c.ConfirmRedirects, c.Limits.StateDir = true, dir
		return c
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Mkdir(dir, 0o700))
	n := nodetest.Start(t, config(first))
	reloadError(t, n, config(second))

	must(os.Rename(dir, dir+".away"))
	r, err := n.ReloadAndDescribe(0, "b1="+second.Addr().String())
	if err != nil || !strings.Contains(strings.Join(r.Warnings, "\n"), "not saved in limits.state_dir") || !hasUnsaved(n, "outcome of a reload") {
		t.Fatalf("the confirmed reload gives %q, %v", r.Warnings, err)
	}
	nodetest.Rows(t, n.Console(t, "admin"), "PAUSE b2")
	if !hasUnsaved(n, "pauses of buckets") {
		t.Errorf("the problems are %q", n.Status().Health().Problems())
	}
	must(os.Rename(dir+".away", dir))
	nodetest.Eventually(t, "both are saved", func() bool { return !hasUnsaved(n, "not saved") })

	n.End(n.Close)
	restarted := nodetest.Start(t, config(second)).Status()
	if b := restarted.Buckets(); b[0].Address != second.Addr().String() || !restarted.Pauses.BucketPaused(b[1].Name()) {
		t.Errorf("after a restart: %+v", restarted.Health().Buckets)
	}
}
