package inspect

import (
	"errors"
	"testing"
	"time"
)

func TestBriefPausesCauseNoQuery(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		for range 10 {
			q := f.Ask(52, false, 0, nil)
			advance(routineIdle - time.Millisecond)
			q.Withdraw()
		}
		f.wantQueriesAt(t)
		q := f.Ask(51, false, 0, nil)
		advance(routineIdle)
		wantState(t, q, Empty)
	})
}

func TestWaiterStartsOneRoundForAllQuestions(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		reader, writer := f.Ask(51, false, 0, nil), f.Ask(52, false, 0, nil)
		f.SetOthersWait(true)
		advance(0)
		wantState(t, reader, Empty)
		wantState(t, writer, NotEmpty)
		f.wantQueriesAt(t, 0)
	})
}

func TestPauseAfterAQuery(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		othersWait  bool
		sharers     int
		took, pause time.Duration
	}{
		"urgent":            {true, 6, 2 * ms, 8 * ms},
		"cheap":             {false, 6, 2 * ms, time.Second},
		"slow":              {false, 1, 100 * ms, 2 * time.Second},
		"slow, in a fleet":  {false, 6, 100 * ms, 12 * time.Second},
		"the longest pause": {false, 18, time.Second, 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, f *fakeServer) {
				f.script.delay = c.took
				f.script.sharers = c.sharers
				f.SetOthersWait(true)
				f.Ask(51, false, 0, nil)
				advance(c.took)
				f.SetOthersWait(c.othersWait)
				q := f.Ask(51, false, time.Hour, nil)
				advance(c.pause + c.took - 1)
				wantState(t, q, Pending)
				advance(1)
				wantState(t, q, Empty)
			})
		})
	}
}

func TestWaitersDoNotShortenABackoff(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.script.err = errors.New("connection lost")
		f.SetOthersWait(true)
		f.Ask(51, false, 0, nil)
		advance(10 * time.Second)
		f.wantQueriesAt(t, 0, 1, 3, 7)
	})
}
