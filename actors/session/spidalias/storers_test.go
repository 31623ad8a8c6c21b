package spidalias

import (
	"fmt"
	"testing"
)

// afterStoring returns a bucket of the process whose clients have stored aliases, and one of a process that has heard
// from it. Both must know every storer.
func afterStoring(t *testing.T, count int, storer func(i int) Application) []*Bucket {
	t.Helper()
	first, second := NewPool(), NewPool()
	both := []*Bucket{first.NewBucket(), second.NewBucket()}
	for i := range count {
		both[0].NoteStored(storer(i))
	}
	h := first.Holdings()
	if len(h.Storers) > (maxOwn+1)*markLength {
		t.Errorf("the announcement has %d bytes", len(h.Storers))
	}
	second.LearnStorers(&h)
	for i := range count {
		if !both[0].Stores(storer(i)) || !both[1].Stores(storer(i)) {
			t.Fatalf("%v is forgotten", storer(i))
		}
	}
	return both
}

func TestStorerAffectsNoOtherProgram(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		count         int
		storer, other func(i int) Application
	}{
		"the same login": {
			200, func(i int) Application { return ApplicationOf("app", fmt.Sprint("desk", i)) }, func(i int) Application { return ApplicationOf("app", fmt.Sprint("till", i)) },
		},
		"a name for each process": {
			20_000, func(i int) Application { return ApplicationOf("app", fmt.Sprint("desk", i)) }, func(i int) Application { return ApplicationOf("other", fmt.Sprint("desk", i)) },
		},
		"a login for each tenant": {
			20_000, func(i int) Application { return ApplicationOf(fmt.Sprint("t", i), "desk") }, func(i int) Application { return ApplicationOf(fmt.Sprint("t", i), "till") },
		},
	} {
		for _, b := range afterStoring(t, tc.count, tc.storer) {
			for i := range 5000 {
				if b.Stores(tc.other(i)) {
					t.Fatalf("%s: %v counts as a storer", name, tc.other(i))
				}
			}
		}
	}
}

func TestNoStorerIsForgotten(t *testing.T) {
	t.Parallel()
	afterStoring(t, 3*maxOwn, func(i int) Application { return ApplicationOf(fmt.Sprint("t", i), fmt.Sprint("desk", i)) })
	if b := afterStoring(t, 1, func(int) Application { return ApplicationOf("App", "desk") }); !b[1].Stores(ApplicationOf("APP", "desk")) {
		t.Error("another spelling of the login is not marked")
	}
}
