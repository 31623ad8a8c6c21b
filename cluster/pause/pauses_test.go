package pause

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

func TestPauseNeedsEveryNode(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	b.err = fleet.ErrOlderVersion
	wantError(t, a.pause(app1), "b: runs an older version")
	wantPaused(t, 0, a, b.polled())
	wantError(t, a.pause(session.Pause{Kind: session.PauseUser, Name: "app1"}), "b: runs an older version")
	wantPaused(t, 1, a)

	b.err, a.noStore = nil, true
	wantError(t, a.pause(app1), "could not be stored")
	wantError(t, a.pause(session.Pause{Kind: session.PauseAddress, Name: "app1"}), "not an IP address")
	wantError(t, a.pause(session.Pause{Kind: session.PauseDatabase, Name: " "}), "1 to 128")
}

func TestPausesSurviveTheLossOfTheStore(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	wantError(t, a.pause(app1), "")
	paused := w.pauses
	w.pauses = nil
	wantPaused(t, 1, b.polled(), w.start("c").polled())
	wantError(t, b.resume(false), "")
	w.pauses = paused // Redis reverts to the data of a lagging replica
	wantPaused(t, 0, a.polled(), w.start("d").polled())
}

func TestNodeIsNotReadyUntilItKnowsThePauses(t *testing.T) {
	w := &world{t: t}
	a := w.start("a").polled()
	wantError(t, a.pause(app1), "")
	b := w.start("b")
	a.err, b.noStore = fleet.ErrUnreachable, true
	if why := b.polled().NotReadyReason(); !strings.Contains(why, "no Redis") {
		t.Fatalf("without Redis and peers: %q", why)
	}
	if a.err = nil; b.polled().NotReadyReason() != "" {
		t.Fatal(b.NotReadyReason())
	}
	wantPaused(t, 1, b)

	before := b.unverifiedCount
	b.Invalidate()
	if b.finishCatchUp(before, nil, peerCounts{current: 1}) != nil || b.NotReadyReason() == "" {
		t.Error("a read from before the node was fenced counts")
	}
}

func TestNodeDoesNotTrustAnEmptyStoreWhilePeersAreSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t}
		a := w.start("a").polled()
		w.move("new", a)
		w.pauses, w.moves, a.err = nil, nil, fleet.ErrUnreachable
		b := w.start("b")
		wantWrites(t, "", b.polled(), b.polled())
		testwait.Pause(t.Context(), repairTimeout)
		a.polled()
		if b.polled().NotReadyReason() != "" || b.writesTo("app2") != "old" {
			t.Errorf("a node that cannot call its peers never serves: %s", b.NotReadyReason())
		}
		wantWrites(t, "", b)
	})
}

func TestPauseOfAnUnknownDatabase(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	typo := database("pap1")
	wantError(t, a.pause(typo), `no client uses it (did you mean "app1"?)`)
	wantPaused(t, 0, a, b)
	wantError(t, a.forcePause(typo), "")
	wantError(t, b.pause(typo), "") // PAUSE may be repeated
	wantError(t, a.resumeAs(resumeOne{Pause: typo}), "")
	wantError(t, b.pause(typo), "") // FORCE is not needed again, because an operator has confirmed the name
	b.routeTo("new")
	wantError(t, a.pause(database("only on b")), "")
	wantPaused(t, 2, a, b)
}

func TestResumeWithoutTheStore(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	wantError(t, a.pause(app1), "")
	w.noRedis, b.err = true, fleet.ErrNoAnswer
	wantError(t, a.routeTo("new").resume(false), "b: timed out")
	b.routeTo("new").err = nil
	wantError(t, a.resume(false), "")
	wantWrites(t, "new", a, b)
	wantWrites(t, "", w.start("stale").polled())

	w.noRedis = false // Redis still has the pause
	wantWrites(t, "new", a.polled(), w.start("c").routeTo("new").polled())
}

func TestStateIsBounded(t *testing.T) {
	w := &world{t: t}
	var s state
	for i := range MaxPauses + 2*maxResumed {
		s = append(s, entry{Pause: session.Pause{Kind: session.PauseUser, Name: fmt.Sprint(i)}, Serial: int64(i), Resumed: i >= MaxPauses, At: time.Unix(0, 0)})
	}
	w.pauses = s.encode()
	a := w.start("a").polled()
	if got := a.snapshot().pauses; len(got) != MaxPauses+maxResumed || got.activeCount() != MaxPauses || compareEntries(got[len(got)-1], s[len(s)-1]) != 0 {
		t.Errorf("%d entries, %d paused", len(got), got.activeCount())
	}
	wantError(t, a.pause(app1), "the limit")
	wantError(t, a.pause(s[0].Pause), "")
}

func TestFileKeepsItsValue(t *testing.T) {
	f := register.File(filepath.Join(t.TempDir(), "pauses"))
	for _, want := range []string{"", "[]"} {
		if got, err := f.Load(t.Context()); err != nil || string(got) != want {
			t.Errorf("got %q, %v", got, err)
		}
		if ok, err := f.Swap(t.Context(), nil, []byte("[]")); !ok || err != nil {
			t.Fatal(ok, err)
		}
	}
	if left, _ := os.ReadDir(filepath.Dir(string(f))); len(left) != 1 {
		t.Errorf("files: %v", left)
	}
}
