package inspect

import (
	"context"
	"errors"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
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
				for range 2 {
					f.Ask(51, false, 0, nil)
					advance(c.took)
				}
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

func TestUrgentPauseFollowsTheShorterOfTwoQueries(t *testing.T) {
	const fast, slow, late = 2 * time.Millisecond, 3 * time.Second, queryTimeout + time.Second
	for name, c := range map[string]struct {
		queries []time.Duration
		pause   time.Duration
	}{
		"a stall":                        {[]time.Duration{fast, slow}, 4 * fast},
		"a stall of the first query":     {[]time.Duration{slow}, 0},
		"after a stall":                  {[]time.Duration{slow, fast}, 4 * fast},
		"two separate stalls":            {[]time.Duration{slow, fast, slow}, 4 * fast},
		"a scan that stays slow":         {[]time.Duration{fast, slow, slow}, 4 * slow},
		"a timeout":                      {[]time.Duration{slow, late}, minPause},
		"a stall that outlasts a query":  {[]time.Duration{fast, late, slow}, 4 * fast},
		"a timeout between slow queries": {[]time.Duration{slow, late, slow}, 4 * slow},
	} {
		inBubble(t, func(t *testing.T, f *fakeServer) {
			f.SetOthersWait(true)
			for _, took := range c.queries {
				advance(time.Minute)
				f.with(func() { f.script.delay = took })
				q := f.Ask(51, false, 0, nil)
				advance(took)
				q.Withdraw()
			}
			ended := time.Since(f.began)
			f.with(func() { f.script.delay = fast })
			f.Ask(51, false, 0, nil)
			advance(time.Minute)
			f.with(func() {
				if got := f.sent[len(c.queries)] - ended; got != c.pause {
					t.Errorf("%s: the pause is %v, want %v", name, got, c.pause)
				}
			})
		})
	}
}

func TestRoutinePauseFollowsOneSlowQuery(t *testing.T) {
	for _, err := range []error{nil, errors.New("connection lost")} {
		inBubble(t, func(t *testing.T, f *fakeServer) {
			f.script.delay = time.Second
			f.script.err = err
			f.Ask(51, false, routineIdle, nil)
			advance(time.Second)
			f.Ask(51, false, routineIdle, nil)
			advance(30 * time.Second)
			f.wantQueriesAt(t, 0, 21)
		})
	}
}

func TestWaitersDoNotShortenABackoff(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.script.err = errors.New("connection lost")
		f.SetOthersWait(true)
		f.Ask(51, false, 0, nil)
		advance(3500 * time.Millisecond)
		f.wantQueriesAt(t, 0, 1, 2, 3)
	})
}

func TestInspectionResumesSoonAfterCheapFailures(t *testing.T) {
	for name, c := range map[string]struct {
		fault script
		lasts time.Duration
	}{
		"query errors":   {script{err: &tds.ServerError{Number: 701}}, 110 * time.Second},
		"refused logins": {script{connectErr: storedcode.ErrDatabase}, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, f *fakeServer) {
				healthy := f.script
				f.script.err = c.fault.err
				f.script.connectErr = c.fault.connectErr
				f.SetOthersWait(true)
				q := f.Ask(51, false, 0, nil)
				advance(c.lasts)
				wantState(t, q, Pending)
				f.with(func() { f.script = healthy })
				advance(2 * time.Second)
				wantState(t, q, Empty)
			})
		})
	}
}

func TestEndlessErrorsAreBoundedUntilRetry(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.script.err = &tds.ServerError{Number: 701}
		f.SetOthersWait(true)
		q := f.Ask(51, false, 0, nil)
		advance(time.Hour)
		f.with(func() {
			if len(f.sent) > 330 {
				t.Errorf("%d failed queries in an hour", len(f.sent))
			}
			f.script.err = nil
		})
		f.Retry()
		advance(0)
		wantState(t, q, Empty)
	})
}

func TestEndlessErrorsOfBlockerQueriesAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.options.ConnectNow = func(ctx context.Context) (ServerConn, error) {
			_, err := f.connect(ctx)
			return f, err
		}
		f.script.err = &tds.ServerError{Number: 701}
		for range 3600 {
			if _, err := f.AskBlockers(t.Context()); err == nil {
				t.Fatal("no error")
			}
			advance(time.Second)
		}
		f.with(func() {
			if len(f.sent) > 350 {
				t.Errorf("%d failed queries in an hour", len(f.sent))
			}
			f.script.err = nil
			f.script.rows = lockWaitRows
		})
		f.Retry()
		if _, err := f.AskBlockers(t.Context()); err != nil {
			t.Errorf("after Retry: %v", err)
		}
	})
}
