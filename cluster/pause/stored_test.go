package pause

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/register"
)

// Never regenerate the files in testdata; internal/testing/releasetest/DESIGN.md says how they were made.

func released(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/0.19.0/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// releasedPauses describes the pauses that were in force, with the bucket that each tenant came from.
var releasedPauses = []string{"database shop new", "user reports old", "application Microsoft Excel ", "address 10.1.0.0/16 "}

func wantStoredPauses(t *testing.T, s state, want []string) {
	t.Helper()
	var got []string
	for _, e := range s {
		if !e.Resumed {
			got = append(got, fmt.Sprint(e.Kind, " ", e.Name, " ", e.From))
		}
		if e.By != "by HTTP on node-1" || e.At.IsZero() || e.Serial == 0 {
			t.Errorf("an entry is incomplete: %+v", e)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pauses are %q, want %q", got, want)
	}
}

// wantStoredMoves checks the moves of app1 and of 1,536 other databases. The last ones are only in the journal.
func wantStoredMoves(t *testing.T, all moves) {
	t.Helper()
	want := map[session.Pause]session.Home{app1: {Bucket: "new", Server: "127.0.0.1:27021", Left: "127.0.0.1:27020 old"}}
	for i := range 1536 {
		want[database(fmt.Sprint("moved", i))] = session.Home{Bucket: "old", Server: "127.0.0.1:27020"}
	}
	if all.count != len(want) {
		t.Errorf("%d moves, want %d", all.count, len(want))
	}
	for tenant, home := range want {
		if m, _ := all.find(tenant); m.Home != home || m.By != "by HTTP on node-1" || m.At.IsZero() || m.Inherited {
			t.Fatalf("%s: the move is %+v, want %+v", tenant.Name, m, home)
		}
	}
}

func TestReleasedValuesInRedisOpen(t *testing.T) {
	w := &world{t: t, moves: released(t, "redis-moves"), journal: released(t, "redis-moves-journal")}
	wantStoredMoves(t, w.start("a").polled().snapshot().moves) // without the pauses, which imply the last moves

	w = &world{t: t, pauses: released(t, "redis-pauses"), moves: released(t, "redis-moves"), journal: released(t, "redis-moves-journal")}
	r := w.start("a").polled().snapshot()
	wantStoredPauses(t, r.pauses, releasedPauses)
	wantStoredMoves(t, r.moves)
}

func TestReleasedMovesAndJournalOpen(t *testing.T) {
	const path = "testdata/0.19.0/sluice-fleet-node-1.moves"
	files := localCopy{checkpoint: register.File(path), journal: register.File(path + "-journal")}
	r, err := files.load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wantStoredPauses(t, r.pauses, releasedPauses[:2])
	wantStoredMoves(t, r.moves)
}

func TestReleasedPausesOfASingleNodeOpen(t *testing.T) {
	s, err := decode(released(t, "sluice-node-1.pauses"))
	if err != nil {
		t.Fatal(err)
	}
	wantStoredPauses(t, s, releasedPauses)
	if e, _ := s.find(app1); len(s) != len(releasedPauses)+maxResumed || !e.Resumed || e.Server != "127.0.0.1:27021" {
		t.Errorf("%d entries, of which app1 is %+v", len(s), e)
	}
}

func TestReleasedPauseListOpens(t *testing.T) {
	var log bytes.Buffer
	list := pauseList{store: register.File("testdata/0.19.0/sluice-fleet-node-1.pause-list")}
	wantStoredPauses(t, list.restore(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), nil), releasedPauses[2:])
	if log.Len() > 0 {
		t.Errorf("the log is:\n%s", &log)
	}
}
