package pause

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/tds"
)

func TestNodeHoldsAMovedTenantWhileItsMappingDiffers(t *testing.T) {
	w := &world{t: t}
	a, b, away := w.start("a").polled(), w.start("b").polled(), w.start("away").polled()
	away.unlisted = true
	wantError(t, a.pause(app1), "")
	wantError(t, a.routeTo("new").resume(false), "bucket new on a; bucket old on b")
	b.routeTo("new").err = fleet.ErrNoAnswer
	wantError(t, a.resume(false), "b: timed out")
	wantPaused(t, 1, a, b)
	b.err = nil
	wantError(t, a.resume(false), "")
	wantWrites(t, "new", a, b)

	wantWrites(t, "", away) // the node has not read the record yet
	away.unlisted = false
	wantWrites(t, "", away, away.polled(), w.start("later").polled())
	if got := away.List(); len(got) != 1 || !strings.Contains(got[0].Problem, "has moved to bucket new, but this node routes it to bucket old") || away.writesTo("app2") != "old" {
		t.Errorf("held: %v", got)
	}
	wantError(t, a.resume(true), "not paused, but held on away")
	wantWrites(t, "new", away.routeTo("new"))
	wantWrites(t, "", a.routeTo("old"))

	wantError(t, a.pause(app1), "") // the nodes disagree at this pause, so moving the tenant back needs RESUME with TO
	for _, n := range w.nodes {
		n.routeTo("old")
	}
	wantError(t, a.resume(false), "add TO")
	wantError(t, a.resumeAs(resumeOne{Pause: app1, To: "old"}), "")
	wantWrites(t, "old", a, b)
	wantWrites(t, "", b.routeTo("new"))
}

func TestPauseWithoutAMoveLeavesNoRecord(t *testing.T) {
	w := &world{t: t}
	a := w.start("a").polled()
	w.move("old", a)
	user := session.Pause{Kind: session.PauseUser, Name: "reports"}
	wantError(t, a.pause(user), "")
	wantError(t, a.resumeAs(resumeOne{Pause: user, Force: true}), "")
	wantWrites(t, "new", a.routeTo("new").polled())
	if len(a.Moves()) != 0 {
		t.Errorf("recorded: %v", a.Moves())
	}

	wantError(t, a.pause(user), "")
	wantError(t, a.routeTo("third").resumeAs(resumeOne{Pause: user}), "")
	if why := a.routeTo("new").sessions.HoldOf(session.Client{User: "Reports", Database: "app7"}); !strings.Contains(why, "has moved to bucket third") {
		t.Errorf("a user that has moved: %q", why)
	}
}

func TestPauseOfAnUnknownUserFails(t *testing.T) {
	a := (&world{t: t}).start("a").polled()
	typo := session.Pause{Kind: session.PauseUser, Name: "reprots"}
	wantError(t, a.pause(typo), `no mapping names this user and no client uses it (did you mean "reports"?)`)
	wantPaused(t, 0, a)
	wantError(t, a.forcePause(typo), "")
	wantPaused(t, 1, a)
}

func TestForcedResumeRecordsABucket(t *testing.T) {
	w := &world{t: t}
	a, b, frozen := w.start("a").polled(), w.start("b").polled(), w.start("frozen").polled()
	wantError(t, a.pause(app1), "")
	frozen.err = fleet.ErrNoAnswer
	wantError(t, b.resumeAs(resumeOne{Pause: app1, To: "new"}), "frozen: timed out")
	a.routeTo("new")
	wantError(t, b.resume(true), "add TO bucket")
	wantError(t, a.resume(true), "")
	wantWrites(t, "new", a)
	frozen.err = nil
	wantWrites(t, "", b, frozen, frozen.polled())

	wantError(t, a.routeTo("old").pause(app1), "")
	wantError(t, a.resumeAs(resumeOne{Pause: app1, To: "third"}), "all nodes route it to bucket old")
	wantError(t, a.resumeAs(resumeOne{Pause: app1, To: "third", Force: true}), "")
	wantWrites(t, "", a, b)
	wantError(t, a.resumeAs(resumeOne{Pause: app1, To: "old", Force: true}), "run PAUSE first")
	wantWrites(t, "third", b.routeTo("third"))
}

func TestPauseDoesNotApproveAnOutdatedMapping(t *testing.T) {
	w := &world{t: t}
	a := w.start("a").polled()
	w.move("new", a)
	wantError(t, a.routeTo("old").pause(app1), "")
	for _, force := range []bool{false, true} {
		wantError(t, a.resume(force), "has moved to bucket new")
	}
	wantError(t, a.routeTo("new").resume(false), "")

	wantError(t, a.pause(app1), "")
	wantError(t, a.routeTo("").resume(false), "routes it to no bucket")
	wantError(t, a.routeTo("new").resume(false), "")

	wantError(t, a.routeTo("old").pause(app1), "")
	wantError(t, a.resumeAs(resumeOne{Pause: app1, To: "old"}), "")
	wantWrites(t, "old", a)
}

func TestRecordSurvivesTheLossOfRedisAndOfAllProcesses(t *testing.T) {
	w := &world{t: t}
	a := w.start("a").polled()
	w.move("new", a)
	wantError(t, a.pause(database("app2")), "")
	w = &world{t: t}
	w.startOn("a", a.disk, everythingOn("new"))
	b := w.start("b").polled()
	wantWrites(t, "", b)
	if b.writesTo("app2") != "" || b.writesTo("app3") != "old" {
		t.Errorf("pauses: %v", b.List())
	}
}

func TestMoveEndsAPauseWhoseEndWasDropped(t *testing.T) {
	w := &world{t: t}
	a, away := w.start("a").polled(), w.start("away").polled()
	wantError(t, a.pause(app1), "")
	away.unlisted = true
	wantError(t, a.routeTo("new").resume(false), "")
	var later state
	for i := range maxResumed {
		later = append(later, entry{Pause: database(fmt.Sprint(i)), Serial: a.Moves()[0].Version + 1, Resumed: true})
	}
	wantError(t, a.update(t.Context(), record{pauses: later}), "")
	away.unlisted = false
	wantWrites(t, "", away.polled())
	wantWrites(t, "new", a.polled(), away.routeTo("new"))
}

func TestForget(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	w.move("new", a, b)
	down := *b.disk
	wantWrites(t, "", a.routeTo("old"), b.routeTo("old"))
	for _, want := range []int{1, 0} {
		if n, err := a.Forget(t.Context(), &app1, "ops"); n != want || err != nil {
			t.Fatal(n, err)
		}
	}
	wantWrites(t, "old", a, b, w.startOn("down", &down, everythingOn("old")).polled(), a.polled())
	w.move("new", w.nodes...)
	wantWrites(t, "", a.routeTo("old"))
}

func TestRecordOfManyMoves(t *testing.T) {
	t.Parallel()
	const count = 25_000
	many := make([]move, count)
	for i := range many {
		many[i] = move{Pause: database(fmt.Sprint("app", i)), Home: session.Home{Bucket: "new", Server: "sql2"}, Version: int64(i), By: "ops on a"}
	}
	w := &world{t: t, moves: moves{}.with(many...).encode()}
	if len(w.moves) > 1<<20 {
		t.Errorf("the record has %d bytes", len(w.moves))
	}
	a := w.start("a").polled()
	if h := a.Health(); h.Recorded != count || h.Held != count || len(a.List()) != MaxPauses || a.writesTo("app0") != "" || a.writesTo("other") != "old" {
		t.Fatalf("%+v, %d listed", h, len(a.List()))
	}
	if h := a.routeTo("new").Health(); h.Held != 0 || a.writesTo("app0") != "new" {
		t.Errorf("after a reload: %+v", h)
	}
	if n, err := a.Forget(t.Context(), nil, "ops"); n != count || err != nil || a.Health().Recorded != 0 {
		t.Error(n, err)
	}
}

func TestOnlyClearedRecordsAreDropped(t *testing.T) {
	t.Parallel()
	all := []move{{Pause: app1, Home: session.Home{Bucket: "new"}}}
	for i := 0; len(all) <= maxLeaf; i++ {
		if tenant := database(strconv.Itoa(i)); leafOf(tenant) == leafOf(app1) {
			all = append(all, move{Pause: tenant, Version: int64(i + 1)})
		}
	}
	got := moves{}.with(all...)
	if _, kept := got.home(app1); !kept || got.count != maxLeaf {
		t.Errorf("%d records; the move is kept: %v", got.count, kept)
	}
	if _, kept := got.find(all[1].Pause); kept {
		t.Error("the oldest cleared record is kept")
	}
}

type fullDisk struct{ memoryFile }

func (fullDisk) Swap(context.Context, []byte, []byte) (bool, error) {
	return false, errors.New("disk full")
}

func TestFailedSaveIsReportedAndRepeated(t *testing.T) {
	w := &world{t: t}
	a := w.start("a").polled()
	a.copy.checkpoint = fullDisk{}
	w.move("new", a)
	if h := a.Health(); h.SaveError != "disk full" {
		t.Errorf("%+v", h)
	}
	a.copy.checkpoint = memoryFile{w, a.disk}
	if saved, err := decodeRecord(*a.polled().disk); err != nil || saved.moves.recorded != 1 || a.Health().SaveError != "" {
		t.Error(err, a.Health())
	}
}

func FuzzDecodeRecord(f *testing.F) {
	valid := record{state{{Pause: app1}}, moves{}.with(move{Pause: app1, Home: session.Home{Bucket: "new"}})}
	f.Add(valid.encode())
	f.Add(valid.moves.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeRecord(b)
		if m, movesErr := decodeMoves(b); movesErr == nil {
			r, err = record{moves: m}, nil
		}
		if again, againErr := decodeRecord(r.encode()); err == nil && (againErr != nil || again.moves.digest != r.moves.digest) {
			t.Errorf("%+v became %+v, %v", r, again, againErr)
		}
	})
}

func TestDamagedOrLaterRecordIsAnError(t *testing.T) {
	valid := moves{}.with(move{Pause: app1}).encode()
	_, err := decodeMoves(valid[:len(valid)-1])
	wantError(t, err, "damaged")
	_, err = decodeRecord([]byte(`{"format":2}`))
	wantError(t, err, "format 2")
}

func TestRoutesAreHeldOnlyOnServersThatWereLeft(t *testing.T) {
	w := &world{t: t}
	n := w.start("a").polled()
	w.move("new", n)
	m, _ := n.snapshot().moves.find(app1)
	m.Left = "" // as an older node stores it
	w.moves = moves{}.with(m).encode()
	n.polled().setRoute(func(l *tds.Login7) string {
		if l.ReadOnly() {
			return "old"
		}
		return cmp.Or(l.AppName, "new")
	})
	for who, held := range map[session.Client]bool{{App: "old"}: true, {App: "old", ReadOnly: true}: true, {App: "third"}: false, {ReadOnly: true}: false} {
		who.Database = "app1"
		if why := n.sessions.HoldOf(who); (why != "") != held {
			t.Errorf("%+v: %q", who, why)
		}
	}
	stored, err := decodeMoves(w.moves)
	if m, _ := stored.find(app1); err != nil || m.Left != "old sql1" {
		t.Error(m, err)
	}
}

// An upgrade must not quarantine a route to a replica. An older record cannot distinguish the
// replica from the old server.
func TestOlderRecordHoldsNoRoute(t *testing.T) {
	w := &world{t: t}
	w.moves = moves{}.with(move{Pause: app1, Version: 1, Home: session.Home{Bucket: "new"}}).encode()
	n := w.start("a")
	n.setRoute(func(l *tds.Login7) string { return cmp.Or(l.AppName, "new") })
	if why := n.polled().sessions.HoldOf(session.Client{App: "third", Database: "app1"}); why != "" {
		t.Error(why)
	}
}
