package pause

import (
	"log/slog"
	"math"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
)

func TestColdRestartKeepsEveryPause(t *testing.T) {
	w := &world{t: t}
	var disk, list []byte
	var n *testNode
	restart := func(wantInForce int, wantDropped ...string) {
		t.Helper()
		var log strings.Builder
		w.nodes = nil
		n = w.startOn("a", &disk, everythingOn("old"))
		n.list.store = memoryFile{w, &list}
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
	restart(2) // without a reply from the fleet, the node does not know which pauses have ended
	w.noRedis = false
	restart(4)

	billing := session.Pause{Kind: session.PauseApplication, Name: "billing"}
	n.Resume(t.Context(), ResumeCommand{Names: []session.Pause{billing}})
	w.pauses = nil
	restart(3)

	// The fleet has ended so many pauses since then that it may have forgotten the end of this one.
	var ended state
	for i := range maxResumed {
		ended = append(ended, entry{Pause: session.Pause{Kind: session.PauseApplication, Name: strconv.Itoa(i)}, Serial: math.MaxInt32<<16 + int64(i), Resumed: true})
	}
	w.pauses = ended.encode()
	restart(2, "192.0.2.1")
}
