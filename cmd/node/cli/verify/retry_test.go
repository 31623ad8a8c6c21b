package verify

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// failFirst responds with a server error in place of the first n responses.
func failFirst(n int32, number int32) violation {
	var seen atomic.Int32
	return violation{response: func(payload []byte, v tds.Version) []byte {
		if seen.Add(1) > n {
			return payload
		}
		return tds.Done{Status: tds.DoneError}.Append((&tds.ServerError{Number: number, Class: 13, Text: "try again"}).Append(nil, v), v)
	}}
}

func TestTransientFailuresAreRetried(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"reset-temp-tables", "query-read-only", "query-setup", "query-empty-batch", "query-catalog-search"} {
		server, s := embedded(t, sandbox.Options{})
		expect := func(cause string, s Server, want Status, retries int) {
			t.Helper()
			r, err := options().runWithRetries(t.Context(), func() (Result, error) { return find(t, id).execute(t.Context(), s, options()) })
			if err != nil || r.Status != want || r.Retries != retries || r.Remedy != "" {
				t.Errorf("%s after %s: want %s after %d retries, got %+v, %v", id, cause, want, retries, r, err)
			}
		}
		expect("a deadlock", relay(t, s, failFirst(1, 1205)), Passed, 1)
		expect("lasting throttling", relay(t, s, failFirst(1000, 40501)), Inconclusive, maxRetries)
		server.SetFault(sandbox.Fault{Kind: sandbox.CutMidRow, Bytes: 1, Connections: 2})
		expect("lost connections", s, Passed, 2)
		server.SetFault(sandbox.Fault{Kind: sandbox.RefuseConnect, Connections: 1})
		expect("a refused connection", s, Passed, 1)
	}
}

func TestTimeoutIsInconclusive(t *testing.T) {
	t.Parallel()
	server, s := embedded(t, sandbox.Options{})
	server.SetFault(sandbox.Fault{Kind: sandbox.LateAnswer, Delay: time.Hour})
	for _, id := range []string{"cancel-acknowledged", "query-reset-check", "query-setup", "query-catalog-search"} {
		if r, err := find(t, id).execute(t.Context(), s, Options{Timeout: 20 * time.Millisecond}); err != nil || r.Status != Inconclusive || !r.needsRetry {
			t.Errorf("%+v, %v", r, err)
		}
	}
}

func TestScenarioIsRetried(t *testing.T) {
	t.Parallel()
	_, s := embedded(t, sandbox.Options{})
	sc := scenarios()[0]
	for failures, want := range map[int32]Status{1: Passed, 1000: Inconclusive} {
		direct, err := sc.playDirectly(t.Context(), relay(t, s, failFirst(failures, 1205)), options())
		if err != nil {
			t.Fatal(err)
		}
		if r, err := sc.compare(t.Context(), s, options(), configs.PoolingSession, direct); err != nil || r.Status != want {
			t.Errorf("want %s, got %+v, %v", want, r, err)
		}
	}
}

func TestRunGivesUpOnAnUnavailableServer(t *testing.T) {
	t.Parallel()
	_, s := embedded(t, sandbox.Options{})
	report, err := Run(t.Context(), relay(t, s, failFirst(1000, 40613)), options())
	if err == nil || !strings.Contains(err.Error(), "inconclusive") || report.Inconclusive != maxInconclusive || report.Failed > 0 || report.Verdict != nil {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestWhatIsTransient(t *testing.T) {
	t.Parallel()
	login := func(numbers ...int32) error {
		e := new(backend.LoginError)
		for _, n := range numbers {
			e.Errors = append(e.Errors, &tds.ServerError{Number: n, Class: 14})
		}
		return e
	}
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{fmt.Errorf("reading: %w", io.EOF), true},
		{login(40613), true},
		{login(18456), false},
		{login(40613, 18456), false},
		{&backend.DialError{Stage: backend.StagePreLogin, Err: backend.Mismatch("encryption")}, false},
		{&backend.DialError{Stage: backend.StageTLS, Err: io.ErrShortBuffer}, false},
		{&tds.ServerError{Number: 229, Class: 14}, false},
		{&tds.ServerError{Number: 701, Class: 17}, true},
		{&tds.ServerError{Number: 50007, Class: 20}, true},
		{&tds.ServerError{Number: 50022, Class: 20}, false},
		{&leftoverError{cause: io.EOF}, false},
	} {
		if transient(c.err) != c.want {
			t.Errorf("%v: want %v", c.err, c.want)
		}
	}
}
