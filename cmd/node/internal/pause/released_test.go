package pause

import (
	"fmt"
	"slices"
	"testing"
)

// Release 0.3.1 wrote the file, and stores the same value in Redis. Never regenerate it. It has a
// pause of each kind, and the database app1, which was resumed on the bucket "new".
func TestReleasedPausesApply(t *testing.T) {
	stored, err := File("testdata/0.3.1/node-1.pauses").Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, stored: stored}
	n := w.start("a")
	n.bucket = "new"
	var got []string
	for _, p := range n.poll().List() {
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
