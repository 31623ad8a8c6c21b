package pause

import (
	"log/slog"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
)

func TestColdRestartKeepsOrLogsEveryPause(t *testing.T) {
	w := &world{t: t}
	var disk, list []byte
	var n *testNode
	restart := func(wantInForce int, wantDropped ...string) {
		t.Helper()
		var log strings.Builder
		w.nodes = nil
		n = w.startOn("a", &disk, everythingOn("old"))
		n.dropped.store = memoryFile{w, &list}
		n.o.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		wantPaused(t, wantInForce, n.polled().polled())
		if got := strings.Count(log.String(), "pause dropped"); got != len(wantDropped) {
			t.Errorf("%d pauses are logged as dropped, want %v:\n%s", got, wantDropped, &log)
		}
		for _, name := range wantDropped {
			if !strings.Contains(log.String(), "name="+name) {
				t.Errorf("the log does not name %s:\n%s", name, &log)
			}
		}
	}
	restart(0)
	for _, p := range []session.Pause{
		database("app1"),
		{Kind: session.PauseUser, Name: "reports"},
		{Kind: session.PauseApplication, Name: "billing"},
		{Kind: session.PauseAddress, Name: "192.0.2.1"},
	} {
		wantError(t, n.forcePause(p), "")
	}
	restart(4)
	w.pauses = nil
	w.noRedis = true
	restart(2) // without a reply from the fleet, no pause is known to be lost
	w.noRedis = false
	restart(2, "billing", "192.0.2.1")
	restart(2)
}
