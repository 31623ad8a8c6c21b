package routing

import (
	"log/slog"
	"maps"
	"os"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// A configuration without any state directory uses the same files as release 0.19.0.
func TestStateSurvivesUpgradeRollbackAndReboot(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	kept := map[string]string{"gone": "sql2"}
	old := start(t, tenants, nil, func(c *configs.Config) { c.Limits.StateDir = "" }).withKept(kept)
	if err := saveKept(old); err != nil {
		t.Fatal(err)
	}
	released := old.Router.Config()
	current := *released
	current.DefaultStateDir = t.TempDir()
	if err := os.Remove(current.Directory.File); err != nil {
		t.Fatal(err)
	}
	restart := func(step string, c *configs.Config, want map[string]string) {
		t.Helper()
		l, err := Open(t.Context(), c, Options{Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatalf("%s: %v", step, err)
		}
		if got := l.Table(); !maps.Equal(got.kept, want) || got.Mapping().Len() != 3 || directory.Saved(c) == nil {
			t.Fatalf("%s: the node keeps %v, and has %d names", step, got.kept, got.Mapping().Len())
		}
	}
	restart("upgrade", &current, kept)
	t.Setenv("TMPDIR", t.TempDir())
	restart("reboot", &current, kept)
	restart("rollback", released, kept)
	if err := os.Remove(keptPath(released)); err != nil { // the older release confirms the removal
		t.Fatal(err)
	}
	restart("second upgrade", &current, nil)
}
