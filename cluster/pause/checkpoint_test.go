package pause

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

func earlierMoves(count int) moves {
	all := make([]move, count)
	for i := range all {
		all[i] = move{Pause: database(fmt.Sprint("earlier", i)), Home: session.Home{Bucket: "new", Server: "sql2"}, Version: int64(i), By: "ops on a"}
	}
	return moves{}.with(all...)
}

// wantReleasedMoves reads moves in their released format, and checks their number.
func wantReleasedMoves(t *testing.T, b []byte, want int) {
	t.Helper()
	var stored struct {
		Format int
		Moves  []move
	}
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err == nil {
		err = json.NewDecoder(r).Decode(&stored)
	}
	if err != nil || stored.Format != 1 || len(stored.Moves) != want {
		t.Fatalf("format %d with %d moves, want %d; %v", stored.Format, len(stored.Moves), want, err)
	}
}

// wantCheckpoints checks how many moves are in the checkpoints in Redis and on a node's disk.
func wantCheckpoints(t *testing.T, n *testNode, want int) {
	t.Helper()
	var file encodedRecord
	wantError(t, json.Unmarshal(*n.disk, &file), "")
	wantReleasedMoves(t, file.Moves, want)
	wantReleasedMoves(t, n.world.moves, want)
}

func TestMoveWritesTheSameAfterManyEarlierOnes(t *testing.T) {
	t.Parallel()
	written := func(earlier int) int {
		w := &world{t: t, moves: earlierMoves(earlier).encode()}
		a, b := w.start("a").polled(), w.start("b").polled()
		w.written = 0
		w.move("new", a, b)
		wantWrites(t, "new", a.polled(), b.polled())
		return w.written
	}
	if first, later := written(0), written(20_000); later > first*5/4 {
		t.Errorf("a move writes %d bytes at first, and %d later", first, later)
	}
}

func TestJournalSurvivesACrash(t *testing.T) {
	w := &world{t: t, moves: earlierMoves(10).encode(), limit: 4}
	a := w.start("a").polled()
	w.move("new", a)
	wantError(t, a.pause(database("app2")), "")
	wantCheckpoints(t, a, 10)

	fromRedis := &world{t: t, moves: w.moves, journal: w.journal, limit: 4}
	fromDisk := &world{t: t, journalFiles: w.journalFiles, limit: 4}
	for _, n := range []*testNode{fromRedis.start("b").polled(), fromDisk.startOn("a", a.disk, everythingOn("old")).polled()} {
		wantWrites(t, "", n)
		wantWrites(t, "new", n.routeTo("new"))
	}
	wantPaused(t, 1, fromDisk.nodes[0])
}

func TestFullJournalGoesIntoTheCheckpoint(t *testing.T) {
	w := &world{t: t, moves: earlierMoves(10).encode(), limit: 4}
	a, count := w.start("a").routeTo("new").polled(), 10
	add := func(moves, checkpointed int) {
		t.Helper()
		for range moves {
			count++
			tenant := database(fmt.Sprint("app", count))
			wantError(t, a.pause(tenant), "")
			wantError(t, a.resumeAs(resumeOne{Pause: tenant, To: "new"}), "")
		}
		a.checkpoint(t.Context())
		wantCheckpoints(t, a, checkpointed)
	}
	add(4, 10)
	add(1, 15) // the journal is full
	add(1, 15)
	wantReleasedMoves(t, w.journal, 1)
}

func TestReplacedCheckpointMergesWithTheJournal(t *testing.T) {
	w := &world{t: t, moves: earlierMoves(10).encode(), limit: 4}
	a := w.start("a").polled()
	w.move("new", a)
	theirs := earlierMoves(11)
	w.moves, w.pauses = theirs.encode(), nil
	a.stop()
	if got := w.start("b").polled().Health().Recorded; got != 12 {
		t.Errorf("%d moves", got)
	}
}

func TestNewNodeGetsAllPagesOrDoesNotServe(t *testing.T) {
	w := &world{t: t, moves: earlierMoves(100).encode(), limit: 10}
	a := w.start("a").polled()
	w.noRedis = true
	calls := 0
	a.handlers[topicExchange] = func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		if calls++; calls == 3 {
			return nil, fleet.ErrNoAnswer
		}
		return fleet.JSONHandler(a.handleExchange)(ctx, from, payload)
	}
	b := w.start("b").routeTo("new").polled()
	if b.NotReadyReason() == "" {
		t.Errorf("the node serves with %d moves", b.Health().Recorded)
	}
	if b.polled().NotReadyReason() != "" || b.Health().Recorded != 100 {
		t.Errorf("%d moves; %s", b.Health().Recorded, b.NotReadyReason())
	}
}

func TestChangingMappingDoesNotRescanALargeRecordEachTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, moves: earlierMoves(2 * scanRate).encode()}
		a, lookups := w.start("a").routeTo("new").polled(), 0
		misroute := func(name string) {
			a.setRoute(func(l *tds.Login7) string {
				if lookups++; l.Database == name {
					return "old"
				}
				return "new"
			})
		}
		misroute("earlier1")
		a.polled()
		if lookups > 0 || a.writesTo("earlier1") != "" {
			t.Fatalf("%d lookups; writes go to %q", lookups, a.writesTo("earlier1"))
		}
		testwait.Pause(t.Context(), 2*time.Second)
		wantPaused(t, 1, a)
		misroute("earlier2")
		wantPaused(t, 0, a)
		if first := a.Moves()[0]; first.Name != "earlier2" || first.Problem == "" {
			t.Errorf("%+v", first)
		}
	})
}

func TestLeavesAreStable(t *testing.T) {
	if got := [...]int{leafOf(app1), leafOf(database("müller"))}; got != [...]int{1803, 1446} {
		t.Errorf("nodes would compare different leaves: %v", got)
	}
}

func TestTreeBehavesLikeAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	random := func() (s moves, model map[session.Pause]move) {
		model = map[session.Pause]move{}
		for range rng.IntN(4) {
			news := make([]move, rng.IntN(1500))
			for i := range news {
				m := move{Pause: database(fmt.Sprint([]string{"t", "T"}[rng.IntN(2)], rng.IntN(4000))), Version: rng.Int64N(3)}
				m.Bucket, m.Kind = []string{"", "old", "new"}[rng.IntN(3)], []session.PauseKind{session.PauseDatabase, session.PauseUser}[rng.IntN(2)]
				if old, found := model[m.Key()]; !found || compareMoves(old, m) < 0 {
					model[m.Key()] = m
				}
				news[i] = m
			}
			s = s.with(news...)
		}
		return s, model
	}
	check := func(s moves, model map[session.Pause]move) {
		t.Helper()
		want := totals{count: len(model)}
		for key, m := range model {
			if want.digest += m.hash(); m.Bucket != "" {
				want.recorded++
			}
			if got, _ := s.find(key); got != m {
				t.Fatalf("found %v, want %v", got, m)
			}
		}
		if s.totals != want || len(s.all()) != len(model) {
			t.Fatalf("%+v, want %+v", s.totals, want)
		}
	}
	for range 10 {
		a, modelA := random()
		b, modelB := random()
		merged, newer := maps.Clone(modelB), map[session.Pause]move{}
		for key, m := range modelA {
			if old, found := modelB[key]; !found || compareMoves(old, m) < 0 {
				merged[key], newer[key] = m, m
			}
		}
		check(a.merge(b), merged)
		check(b.merge(a), merged)
		check(a.newerThan(b), newer)
		page, _ := a.page(b.outline(), 0, maxPage)
		check(b.merge(page), merged)
		decoded, err := decodeMoves(a.encode(), b)
		wantError(t, err, "")
		check(decoded, modelA)
		check(a, modelA)
	}
}

// BenchmarkMove moves batches of 100 tenants on three nodes, and includes the checkpoints.
func BenchmarkMove(b *testing.B) {
	for _, earlier := range []int{0, 300_000} {
		b.Run(fmt.Sprint("after", earlier), func(b *testing.B) {
			w := &world{t: b, moves: earlierMoves(earlier).encode()}
			for _, name := range []string{"a", "b", "c"} {
				w.start(name).routeTo("new").polled()
			}
			moved := 0
			for b.Loop() {
				names := make([]session.Pause, 100)
				for i := range names {
					moved++
					names[i] = database(fmt.Sprint("app", moved))
				}
				w.nodes[0].Pause(b.Context(), Command{Names: names})
				wantError(b, w.nodes[0].Resume(b.Context(), ResumeCommand{Names: names, To: "new"})[0].Err, "")
				for _, n := range w.nodes {
					n.polled().checkpoint(b.Context())
				}
			}
		})
	}
}
