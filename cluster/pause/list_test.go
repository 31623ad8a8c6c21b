package pause

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/tds"
)

func databases(names ...string) (all []session.Pause) {
	for _, name := range names {
		all = append(all, database(name))
	}
	return all
}

func numbered(from, to int) (all []session.Pause) {
	for i := from; i < to; i++ {
		all = append(all, database(fmt.Sprint("app", i)))
	}
	return all
}

// onNew routes the named databases to the bucket "new", and all others to "old".
func onNew(names ...string) func(*tds.Login7) string {
	return func(l *tds.Login7) string {
		if slices.Contains(names, l.Database) {
			return "new"
		}
		return "old"
	}
}

// wantOutcomes compares each outcome with a part of its error, or with "" for success.
func wantOutcomes(t *testing.T, got []Outcome, want ...string) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%d outcomes, want %d: %+v", len(got), len(want), got)
	}
	for i, o := range got {
		wantError(t, o.Err, want[i])
	}
}

func TestNamesOfAListSucceedIndependently(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	got := a.Pause(t.Context(), Command{Names: databases("app1", "pap1", "app2", "APP1 ", "app3")})
	wantOutcomes(t, got, "", "did you mean", "", "")
	if o := got[0]; !o.Paused || o.Source != "old" || len(o.Nodes) != 2 || got[1].Paused {
		t.Errorf("%+v", got)
	}
	wantPaused(t, 3, a, b)

	a.setRoute(onNew("app1", "app2", "app3", "signed up"))
	b.setRoute(onNew("app1", "app3"))
	resume := ResumeCommand{Names: databases("app1", "app2", "app3", "app4"), To: "new"}
	got = a.Resume(t.Context(), resume)
	wantOutcomes(t, got, "", "bucket old on b", "", "not paused")
	if got[0].Paused || !got[1].Paused || b.writesTo("app1") != "new" || b.writesTo("app2") != "" {
		t.Errorf("%+v", got)
	}

	resume.Names, resume.Force = resume.Names[:3], true
	got = a.Resume(t.Context(), resume)
	wantOutcomes(t, got, "", "", "")
	if n := got[1].Nodes; n[0].Held != "" || !strings.Contains(n[1].Held, "routes it to bucket old") {
		t.Errorf("%+v", n)
	}
	wantOutcomes(t, a.Resume(t.Context(), resume), "", "held on b", "")
}

func TestListTakesAsManyCallsAsOneName(t *testing.T) {
	calls := func(names []session.Pause) int {
		w := &world{t: t}
		a, b := w.start("a").polled(), w.start("b").polled()
		ok := make([]string, len(names))
		wantOutcomes(t, a.Pause(t.Context(), Command{Names: names}), ok...)
		b.routeTo("new")
		wantOutcomes(t, a.routeTo("new").Resume(t.Context(), ResumeCommand{Names: names, To: "new"}), ok...)
		wantPaused(t, 0, a, b)
		return w.calls
	}
	if one, many := calls(numbered(0, 1)), calls(numbered(0, MaxPauses)); many != one {
		t.Errorf("%d calls for one name, and %d for a list", one, many)
	}
}

func TestListThatExceedsTheLimitChangesNothing(t *testing.T) {
	a := (&world{t: t}).start("a").polled()
	wantOutcomes(t, a.Pause(t.Context(), Command{Names: numbered(0, MaxPauses-1)}), make([]string, MaxPauses-1)...)
	wantOutcomes(t, a.Pause(t.Context(), Command{Names: databases("appX", "appY")}), "only 1 more", "only 1 more")
	wantPaused(t, MaxPauses-1, a)
	wantOutcomes(t, a.Pause(t.Context(), Command{Names: databases("app0", "appY")}), "", "")
}

func TestSourceHasTheLatestWrites(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	pause := func(name, source string) Outcome {
		t.Helper()
		o := a.Pause(t.Context(), Command{Names: databases(name)})[0]
		if o.Err != nil || o.Source != source {
			t.Fatalf("got %+v, want the source %q", o, source)
		}
		return o
	}
	first := pause("app1", "old")
	a.routeTo("new")
	pause("app2", "") // the nodes disagree
	b.routeTo("new")
	if again := pause("app1", "old"); !again.Since.Equal(first.Since) {
		t.Errorf("the pause began at %v, and then at %v", first.Since, again.Since)
	}
	wantError(t, a.resume(false), "")
	a.routeTo("old")
	b.routeTo("old")
	pause("app1", "new") // an outdated file has reached all nodes
}

func TestListFailsIfANodeDoesNotConfirm(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	calls := 0
	b.handlers[topicPauseList] = func(context.Context, string, []byte) ([]byte, error) { calls++; return nil, fleet.ErrNoAnswer }
	got := a.Pause(t.Context(), Command{Names: numbered(0, 2)})
	wantOutcomes(t, got, "b: timed out", "b: timed out")
	if calls != 1 || !got[1].Paused {
		t.Errorf("%d calls, %+v", calls, got)
	}
}

func TestInterruptedCommandChangesNothing(t *testing.T) {
	a := (&world{t: t}).start("a").polled()
	wantError(t, a.pause(app1), "")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	wantOutcomes(t, a.Pause(ctx, Command{Names: databases("app2")}), "interrupted")
	wantOutcomes(t, a.Resume(ctx, ResumeCommand{Names: databases("app1")}), "interrupted")
	if got := a.List(); len(got) != 1 || got[0].Name != "app1" {
		t.Error(got)
	}
}

func TestResumeAsksEveryNodeForActiveClients(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	names := numbered(0, 3)
	wantOutcomes(t, a.Pause(t.Context(), Command{Names: names}), "", "", "")
	b.handlers[topicPauseList] = func(context.Context, string, []byte) ([]byte, error) {
		return []byte(`[{"active":0},{"active":1,"example":7}]`), nil
	}
	a.setRoute(onNew("app0", "app1"))
	b.setRoute(onNew("app0", "app1"))
	wantOutcomes(t, a.Resume(t.Context(), ResumeCommand{Names: names}), "", "such as client 7", "")
	wantPaused(t, 1, a, b)
}
