package inspect

import (
	"errors"
	"testing"
	"time"
)

func TestBacklogCountsOnlyTheWaitOfAFullPool(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		const took = 10 * time.Millisecond
		f.script.delay = took
		ask := func() {
			for _, spid := range []uint16{51, 51, 51, 52} {
				f.Ask(spid, false, 0, nil)
			}
		}
		want := func(when string, want Backlog) {
			t.Helper()
			if got := f.Backlog(time.Now()); got != want {
				t.Errorf("%s: %+v, want %+v", when, got, want)
			}
		}
		ask()
		want("before any answer", Backlog{NotEmpty: 4})
		advance(time.Minute)
		want("after the answers", Backlog{})
		ask()
		advance(5*took - 1)
		want("within the wait of a full pool", Backlog{NotEmpty: 1, Recent: 3})
		advance(1)
		want("after that wait", Backlog{NotEmpty: 1})
		f.with(func() { f.script.err = errors.New("connection lost") })
		advance(time.Minute)
		want("while the query fails", Backlog{Stuck: true})
	})
}

// Transactions that end before a routine round must not take the share of the readers before them.
func TestBacklogCountsWithdrawnQuestionsAsNotEmpty(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.Ask(51, false, 0, nil)
		advance(time.Minute)
		for range 10 {
			q := f.Ask(52, false, 0, nil)
			advance(routineIdle / 2)
			q.Withdraw()
		}
		f.Ask(52, false, 0, nil)
		f.Ask(52, false, 0, nil).OmitFromBacklog()
		if got := f.Backlog(time.Now()); got != (Backlog{NotEmpty: 1}) {
			t.Errorf("%+v", got)
		}
	})
}
