package pause

import (
	"fmt"
	"slices"
	"testing"

	"sluice.internal/sluice.git/internal/register"
)

// Release 0.3.1 wrote this test's data file, and stores the same value in Redis. Never regenerate
// it. It has a pause of each kind, and the database app1, which was resumed on the bucket "new".
func TestReleasedPausesApply(t *testing.T) {
	stored, err := register.File("testdata/0.3.1/node-1.pauses").Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, pauses: stored}
	n := w.start("a").routeTo("new")
	var got []string
	for _, p := range n.polled().List() {
		got = append(got, fmt.Sprintf("%s %s by %s", p.Kind, p.Name, p.By))
	}
	slices.Sort(got)
	want := []string{"address 10.1.0.0/16 by ops", "application Microsoft Excel by ops", "database shop by ops", "user reports by ops"}
	if !slices.Equal(got, want) {
		t.Errorf("the pauses are %q, want %q", got, want)
	}
	s, err := decode(stored)
	if e, _ := s.find(app1); err != nil || !e.Resumed || e.Bucket != "new" {
		t.Errorf("the record of the move is %+v, %v", e, err)
	}
}

func TestReleasedMovesAreInherited(t *testing.T) {
	stored, err := register.File("testdata/0.3.1/node-1.pauses").Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, pauses: stored}
	wantWrites(t, "new", w.start("a").routeTo("new").polled())
	wantWrites(t, "", w.start("stale").polled())

	w = &world{t: t, pauses: stored} // an outdated file reaches all nodes after the upgrade
	n := w.start("a").routeTo("new").polled()
	wantWrites(t, "", n.routeTo("old").polled())
	w = &world{t: t, pauses: stored}
	wantWrites(t, "", w.startOn("a", n.disk, everythingOn("old")).polled())

	w = &world{t: t, pauses: stored} // the mapping has changed since, without a pause
	a, b := w.start("a"), w.start("b")
	wantWrites(t, "old", a.polled(), b.polled(), a.polled())
}

// Version 0.4.0 wrote this test's data file. Never regenerate it. The file's field "moves" is the
// value that Redis stores.
func TestReleasedRecordOpens(t *testing.T) {
	saved, err := register.File("testdata/0.4.0/node-1.moves").Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	n := (&world{t: t}).startOn("a", &saved, everythingOn("old")).polled()
	if got := n.Moves(); len(got) != 1 || got[0].Pause != app1 || got[0].Bucket != "new" || n.writesTo("app1")+n.writesTo("app2") != "" || n.writesTo("app3") != "old" {
		t.Errorf("moves %+v, pauses %+v", got, n.List())
	}
}
