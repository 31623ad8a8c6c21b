package inspect

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

func TestMain(m *testing.M) { testleak.Main(m) }

const (
	emptyRow   = "t51 7 0 0 0 0 0 0 0 0 0"
	writtenRow = "t52 8 2 0 3 0 0 0 0 0 0"
)

// script is how a fakeServer behaves.
type script struct {
	rows       []string // the result of the query
	ownRow     string   // the row of a self-test's transaction
	identity   string   // in a self-test
	delay      time.Duration
	err        error
	connectErr error
	pool       int
	sharers    int
}

// fakeServer is a server and its only connection.
type fakeServer struct {
	*Inspector
	began time.Time

	lock      sync.Mutex
	script    script
	sent      []time.Duration // when each query was sent, except for self-tests
	selfTests int
	leased    int
	reasons   []Reason
}

func inBubble(t *testing.T, test func(*testing.T, *fakeServer)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeServer{began: time.Now()}
		f.script = script{rows: []string{emptyRow, writtenRow, ".a"}, ownRow: "t60 9 0 1 0 1 1 1 0 0 0", identity: ".a", pool: 2}
		f.Inspector = New(Options{
			Connect: f.connect,
			Pool: func() (size int) {
				f.with(func() { size = f.script.pool })
				return size
			},
			Sharers: func() (n int) {
				f.with(func() { n = f.script.sharers })
				return n
			},
			OnStatus: func(s Status) { f.with(func() { f.reasons = append(f.reasons, s.Reason) }) },
		})
		f.SetEnabled(true)
		test(t, f)
		f.Close()
		if f.leased != 0 {
			t.Errorf("%d connections were not released", f.leased)
		}
	})
}

func (f *fakeServer) with(use func()) {
	f.lock.Lock()
	defer f.lock.Unlock()
	use()
}

func (f *fakeServer) connect(context.Context) (storedcode.Conn, error) {
	f.lock.Lock()
	defer f.lock.Unlock()
	if f.script.connectErr != nil {
		return nil, f.script.connectErr
	}
	f.leased++
	return f, nil
}

// Query ignores the timeout, so that a late result arrives.
func (f *fakeServer) Query(ctx context.Context, q storedcode.Query) ([]string, error) {
	var s script
	f.with(func() { s = f.script })
	if q.Kind == roundtrip.InspectionSelfTest {
		f.with(func() { f.selfTests++ })
		return []string{"s60 9", s.ownRow, s.identity}, nil
	}
	f.with(func() { f.sent = append(f.sent, time.Since(f.began)) })
	testwait.Pause(context.WithoutCancel(ctx), s.delay)
	return s.rows, s.err
}

func (f *fakeServer) Serves(storedcode.Login, string) bool { return false }

func (f *fakeServer) Release() { f.with(func() { f.leased-- }) }

func (f *fakeServer) wantQueriesAt(t *testing.T, seconds ...time.Duration) {
	t.Helper()
	for i := range seconds {
		seconds[i] *= time.Second
	}
	f.with(func() {
		if !slices.Equal(f.sent, seconds) {
			t.Errorf("queries at %v, want %v", f.sent, seconds)
		}
	})
}

func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func wantState(t *testing.T, q *Question, want State) {
	t.Helper()
	if got := q.Answer().State; got != want {
		t.Errorf("the answer is %v, want %v", got, want)
	}
}

func TestOneQueryAnswersAllQuestions(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		var woken atomic.Int32
		wake := func() { woken.Add(1) }
		f.Ask(51, false, routineIdle, wake)
		advance(time.Millisecond)
		reader, writer, withdrawn := f.Ask(51, false, routineIdle, wake), f.Ask(52, false, routineIdle, wake), f.Ask(51, false, routineIdle, wake)
		withdrawn.Withdraw()
		advance(time.Hour)
		f.wantQueriesAt(t, 0, 1)
		wantState(t, reader, Empty)
		wantState(t, writer, NotEmpty)
		wantState(t, withdrawn, Pending)
		if got := reader.Answer().Condition().Params; !slices.Equal(got, []string{"7", "a"}) {
			t.Errorf("the condition has %q", got)
		}
		if got, want := f.Status(), (Status{Mode: Active, Queries: 5, Empty: 2, NotEmpty: 1}); got != want || woken.Load() != 3 || f.leased != 0 {
			t.Errorf("%+v, %d calls of wake, %d connections", got, woken.Load(), f.leased)
		}
		reader.Withdraw()
		wantState(t, reader, Pending)
	})
}

func TestRunningQueryAnswersOnlyEarlierQuestions(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.script.delay = time.Second
		f.SetOthersWait(true)
		early, withdrawn := f.Ask(51, false, routineIdle, nil), f.Ask(51, false, routineIdle, nil)
		advance(time.Millisecond)
		f.with(func() { f.script.rows = []string{"t51 7 1 0 1 0 0 0 0 0 0", ".a"} })
		withdrawn.Withdraw()
		late := f.Ask(51, false, routineIdle, nil)
		advance(time.Minute)
		wantState(t, early, Empty)
		wantState(t, withdrawn, Pending)
		wantState(t, late, NotEmpty)
		f.wantQueriesAt(t, 0, 1) // one slow query causes no pause
	})
}

func TestMissingRowIsAskedAboutAFewTimes(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		q := f.Ask(53, false, routineIdle, nil)
		advance(time.Hour)
		wantState(t, q, Pending)
		f.wantQueriesAt(t, 0, 1, 3, 7, 15, 31)
		f.with(func() { f.script.rows = []string{emptyRow, "t53 9 0 0 0 0 0 0 0 0 0", ".a"} })
		f.Ask(51, false, routineIdle, nil)
		advance(time.Millisecond)
		wantState(t, q, Empty)
	})
}

func TestInspectionResumesWhenItsSlotReturns(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.script.connectErr = storedcode.WaitError{Err: context.DeadlineExceeded}
		q := f.Ask(51, false, routineIdle, nil)
		advance(100 * time.Second)
		f.with(func() { f.script.connectErr = nil })
		advance(2 * minPause)
		wantState(t, q, Empty)
	})
}

func TestSlowFailuresBackOff(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.script.err = errors.New("connection lost")
		f.script.delay = 2 * time.Second
		f.SetOthersWait(true)
		q := f.Ask(51, false, routineIdle, nil)
		advance(120 * time.Second)
		q.Withdraw()
		advance(time.Hour)
		f.wantQueriesAt(t, 0, 3, 7, 13, 23, 41, 73, 105)
		if f.selfTests != 8*len(selfChecks()) || f.Status().Mode != Active {
			t.Errorf("%d self-tests, %+v", f.selfTests, f.Status())
		}
	})
}

func TestObstacles(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*script)
		reason Reason
		detail string
	}{
		"no login":        {func(s *script) { s.connectErr = ErrNoLogin }, NoLogin, "username"},
		"one slot":        {func(s *script) { s.pool = 1 }, OneSlot, "max_connections"},
		"no grant":        {func(s *script) { s.err = &tds.ServerError{Number: 300} }, NoPermission, "VIEW SERVER STATE"},
		"old server":      {func(s *script) { s.err = &tds.ServerError{Number: 195} }, SelfTestFailed, "2016"},
		"no connection":   {func(s *script) { s.connectErr = errors.New("refused") }, BackingOff, "refused"},
		"late":            {func(s *script) { s.delay = queryTimeout + time.Second }, BackingOff, "did not finish"},
		"no end":          {func(s *script) { s.rows = []string{emptyRow} }, BackingOff, "malformed"},
		"other server":    {func(s *script) { s.identity = ".b" }, BackingOff, "has not passed"},
		"other ID":        {func(s *script) { s.ownRow = "t60 8 0 1 0 1 1 1 0 0 0" }, SelfTestFailed, "CURRENT_TRANSACTION_ID"},
		"no app lock":     {func(s *script) { s.ownRow = "t60 9 0 1 1 1 1 0 0 0 0" }, SelfTestFailed, "application lock"},
		"no log records":  {func(s *script) { s.ownRow = "t60 9 0 0 1 1 1 1 0 0 0" }, SelfTestFailed, "a #table"},
		"no tempdb locks": {func(s *script) { s.ownRow = "t60 9 0 1 1 0 1 1 0 0 0" }, SelfTestFailed, "a #table"},
		"no shared locks": {func(s *script) { s.ownRow = "t60 9 0 1 1 1 0 1 0 0 0" }, SelfTestFailed, "a ##table"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, f *fakeServer) {
				healthy := f.script
				c.change(&f.script)
				q := f.Ask(51, false, routineIdle, nil)
				advance(time.Minute)
				wantState(t, q, Pending)
				if s := f.Status(); s.Mode != Inactive || s.Reason != c.reason || !strings.Contains(s.Detail, c.detail) {
					t.Errorf("%+v", s)
				}
				f.with(func() { f.script = healthy })
				advance(time.Minute)
				wantState(t, q, Empty)
				if !slices.Equal(f.reasons, []Reason{c.reason, ""}) {
					t.Errorf("reported %q", f.reasons)
				}
			})
		})
	}
}

func TestNewServerIsTestedBeforeItsAnswersCount(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.Ask(51, false, routineIdle, nil)
		advance(time.Minute)
		f.with(func() { f.script.rows, f.script.identity = []string{emptyRow, ".b"}, ".b" })
		q := f.Ask(51, false, routineIdle, nil)
		advance(time.Millisecond)
		wantState(t, q, Pending)
		advance(time.Second)
		wantState(t, q, Empty)
		if f.selfTests != 2*len(selfChecks()) {
			t.Errorf("%d queries of self-tests", f.selfTests)
		}
	})
}

func TestDisabledInspectorGivesNoAnswers(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.script.delay = time.Second
		q := f.Ask(51, false, routineIdle, nil)
		advance(time.Millisecond)
		f.SetEnabled(false)
		advance(time.Minute - time.Millisecond)
		wantState(t, q, Pending)
		f.SetEnabled(true)
		advance(time.Minute)
		wantState(t, q, Empty)
		f.Close()
		f.SetEnabled(true)
		f.Ask(51, false, routineIdle, nil)
		advance(time.Minute)
		f.wantQueriesAt(t, 0, 60)
		if f.Enabled() || f.Status().Mode != Off {
			t.Errorf("%+v after Close", f.Status())
		}
	})
}

func TestNilInspector(t *testing.T) {
	var in *Inspector
	in.SetEnabled(true)
	in.SetOthersWait(true)
	q := in.Ask(51, false, routineIdle, nil)
	q.Withdraw()
	in.Close()
	if in.Enabled() || in.Status().Mode != Off || q.Answer().State != Pending || q.Answer().Condition().Text != "1 = 0" {
		t.Errorf("%+v, %+v", in.Status(), q.Answer())
	}
}
