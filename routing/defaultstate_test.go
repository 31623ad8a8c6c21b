package routing

import (
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// A configuration without any state directory writes its files where the mirrors are.
func TestMirrorsAreReadOnceAndRemoved(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	kept := map[string]string{"gone": "sql2"}
	old := start(t, tenants, nil, func(c *configs.Config) { c.Limits.StateDir = "" }).withKept(kept)
	c := *old.Router.Config()
	c.DefaultStateDir = t.TempDir()
	mirror := func() {
		t.Helper()
		if err := errors.Join(saveKept(old), os.WriteFile(keptLocation(&c).Mirror+"-mirrored", nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	restart := func(step string, want map[string]string) *Table {
		t.Helper()
		l, err := Open(t.Context(), &c, Options{Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatalf("%s: %v", step, err)
		}
		if got := l.Table(); !maps.Equal(got.kept, want) || got.Mapping().Len() != 3 || directory.Saved(&c) == nil {
			t.Fatalf("%s: the node keeps %v, and has %d names", step, got.kept, got.Mapping().Len())
		}
		if left, _ := filepath.Glob(filepath.Join(temporary, "sluice-*")); len(left) > 0 {
			t.Errorf("%s: the temporary directory still has %q", step, left)
		}
		return l.Table()
	}
	mirror()
	if err := os.Remove(c.Directory.File); err != nil {
		t.Fatal(err)
	}
	restart("upgrade", kept)
	running := restart("restart", kept)
	mirror() // as a previous process does in a reload
	if err := saveKept(running.withKept(nil)); err != nil {
		t.Fatal(err)
	}
	restart("after the confirmation", nil)
}
