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
const release20 = "testdata/0.20.0/"

func storedBy20(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(release20 + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// entriesOf20 describes the pauses of clients, and the ended ones.
var entriesOf20 = []string{
	`server_name clinic1 from "", ended true`, `server_name clinic2 from "old", ended false`,
	`application Microsoft Excel from "", ended false`, `address 10.1.0.0/16 from "", ended true`,
}

func wantEntries(t *testing.T, s state, want []string) {
	t.Helper()
	var got []string
	for _, e := range s {
		got = append(got, fmt.Sprintf("%s %s from %q, ended %t", e.Kind, e.Name, e.From, e.Resumed))
		if e.By != "ops on node-1" || e.At.IsZero() || e.Serial == 0 {
			t.Errorf("an entry is incomplete: %+v", e)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the entries are %q, want %q", got, want)
	}
}

func TestReleasedServerNamesOpen(t *testing.T) {
	fleet := &world{t: t, pauses: storedBy20(t, "redis-pauses")}
	wantEntries(t, fleet.start("a").polled().snapshot().pauses, entriesOf20)
	alone, err := decode(storedBy20(t, "sluice-node-1.pauses"))
	if err != nil {
		t.Fatal(err)
	}
	wantEntries(t, alone, entriesOf20)

	fleet = &world{t: t, moves: storedBy20(t, "redis-moves")} // without the pauses, which imply the move
	all := map[string]moves{"Redis": fleet.start("a").polled().snapshot().moves}
	for _, name := range []string{"sluice-fleet-node-1.moves", "sluice-node-1.moves"} {
		r, err := decodeRecord(storedBy20(t, name))
		if err != nil {
			t.Fatal(err)
		}
		wantEntries(t, r.pauses, entriesOf20[1:2])
		all[name] = r.moves
	}
	want := session.Home{Bucket: "new", Server: "127.0.0.1:24021", Left: "127.0.0.1:24020 old"}
	for from, moved := range all {
		m, _ := moved.find(session.Pause{Kind: session.PauseServerName, Name: "clinic1"})
		if moved.count != 1 || m.Home != want || m.By != "ops on node-1" || m.At.IsZero() {
			t.Errorf("%s: %d moves, of which clinic1 is %+v", from, moved.count, m)
		}
	}
}

func TestReleasedListKeepsEndedPauses(t *testing.T) {
	var log bytes.Buffer
	list := pauseList{store: register.File(release20 + "sluice-fleet-node-1.pause-list")}
	wantEntries(t, list.restore(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), nil), entriesOf20[2:])
	if log.Len() > 0 {
		t.Errorf("the log is:\n%s", &log)
	}
}

func TestReleasedBucketPausesOpen(t *testing.T) {
	inFleet := []string{`old on "" true`, `new on "" true`, `new on "node-1" false`, `spare on "node-1" true`}
	for name, want := range map[string][]string{
		"redis-bucket-pauses":               inFleet,
		"sluice-fleet-node-1.bucket-pauses": inFleet,
		"sluice-node-1.bucket-pauses":       {`old on "node-1" true`, `new on "node-1" false`, `spare on "node-1" true`},
	} {
		p := &Pauses{o: Options{Buckets: BucketOptions{Node: "node-1"}, Log: slog.New(slog.DiscardHandler)}}
		if err := p.ImportBuckets(storedBy20(t, name)); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, o := range p.bucketSnapshot() {
			got = append(got, fmt.Sprintf("%s on %q %t", o.Bucket, o.Node, o.Paused))
			if o.By != "ops on node-1" || o.At.IsZero() || o.Serial == 0 {
				t.Errorf("%s: an order is incomplete: %+v", name, o)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the orders are %q, want %q", name, got, want)
		}
		for id, paused := range map[string]bool{"old": true, "new": false, "spare": true} {
			if p.BucketPaused(BucketName{ID: id}) != paused {
				t.Errorf("%s: %s is paused: %t", name, id, !paused)
			}
		}
	}
}
