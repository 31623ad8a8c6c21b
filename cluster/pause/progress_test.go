package pause

import (
	"context"
	"encoding/json"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/routing/rules"
)

func pausedPair(t *testing.T) (a, b *testNode) {
	w := &world{t: t}
	a = w.start("a").polled()
	b = w.start("b").polled()
	wantError(t, a.pause(app1), "")
	return a, b
}

func TestRemovalOnAnotherNode(t *testing.T) {
	a, b := pausedPair(t)
	b.removed = "app1"
	wantError(t, a.resume(false), "CONFIRM REMOVALS")
	wantError(t, a.pause(app1), "")
	wantError(t, a.resume(false), "CONFIRM REMOVALS")
	wantError(t, a.resumeAs(resumeOne{Pause: app1, To: "new"}), "CONFIRM REMOVALS")
	wantWrites(t, "", a, b)
	wantError(t, a.resumeAs(resumeOne{Pause: app1, To: "old"}), "")

	wantError(t, a.pause(app1), "") // the removal is older than this pause
	if o := a.Resume(t.Context(), ResumeCommand{Names: []session.Pause{app1}})[0]; o.Err != nil || o.Warning == "" {
		t.Errorf("got %+v, want only a warning", o)
	}
}

func TestProgressOfASilentNode(t *testing.T) {
	a, b := pausedPair(t)
	b.handlers[topicProgress] = func(context.Context, string, []byte) ([]byte, error) { return nil, fleet.ErrNoAnswer }
	wantError(t, a.resume(false), "the mapping of some nodes is unknown")
	b.handlers[topicProgress] = fleet.JSONHandler(b.handleProgress)
	wantError(t, a.resume(false), "")
}

func TestLoginsOfDifferentNodesAreCompared(t *testing.T) {
	path := func(from, to string) loginPath { return loginPath{From: from, To: to, By: rules.ByDirectory} }
	replica := loginPath{From: "third", To: "third", By: rules.ByRoute}
	for name, tc := range map[string]struct {
		onA, onB loginPath
		to, want string
	}{
		"one stays":         {path("old", "new"), path("old", "old"), "", "incomplete"},
		"two destinations":  {path("old", "new"), path("old", "third"), "", "incomplete"},
		"both move":         {path("old", "new"), path("old", "new"), "new", ""},
		"wrong destination": {path("old", "new"), path("old", "new"), "third", "not third"},
		"only the default":  {path("new", "new"), path("new", "new"), "old", "not old"},
		"never together":    {path("old", "old"), path("new", "new"), "", ""},
		"replica stays":     {path("old", "new"), replica, "new", ""},
		"replica, no move":  {path("old", "old"), replica, "old", ""},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := pausedPair(t)
			for n, l := range map[*testNode]loginPath{a: tc.onA, b: tc.onB} {
				n.handlers[topicProgress] = func(context.Context, string, []byte) ([]byte, error) {
					return json.Marshal([]moveProgress{{Paths: []loginPath{l}}})
				}
			}
			wantError(t, a.resumeAs(resumeOne{Pause: app1, To: tc.to}), tc.want)
		})
	}
}
