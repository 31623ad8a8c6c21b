package clientstate

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/tds"
)

// A reset does not clear open keys or the seed of RAND, so the next client could inherit them.
func TestStateThatSurvivesAResetIsCleaned(t *testing.T) {
	for text, want := range map[string]bucket.GiveBack{
		opensKey: bucket.Used, "SELECT RAND(1)": bucket.Used, "EXEC unread": bucket.Used, "SELECT 'unterminated": bucket.Used,
		"CREATE TABLE #t (a int)": bucket.Known,
	} {
		for how, leave := range map[string]func(*stateDriver){
			"reset":      func(s *stateDriver) { s.Reset(false, time.Time{}) },
			"disconnect": func(s *stateDriver) { s.Detach(true) },
		} {
			s := newShell()
			s.run(text, false)
			server := s.server
			leave(s)
			if got := server.Detach(bucket.Known); got != want {
				t.Errorf("%s, then a %s: released as %v, want %v", text, how, got, want)
			}
		}
	}
}

// Neither a reset nor cleaning ends these kinds of state, so the backend must be closed.
func TestBackendWithLastingStateIsNotReused(t *testing.T) {
	for text, want := range map[string]bool{"EXECUTE AS USER = 'u'": false, "EXEC sp_setapprole 'r', 'p'": false, "CREATE TABLE #t (a int)": true} {
		s := newShell()
		s.run(text, false)
		if got := s.Detach(true); got != want {
			t.Errorf("%s: reusable: %t", text, got)
		}
	}
}

// The server may have opened a cursor whose handle the cancel has cut off.
func TestCancelledCursorOpenIsCleaned(t *testing.T) {
	headers := tds.SQLBatch{}.Append(nil, tds.V74)
	payload := tds.RPCHeader{ProcID: tds.ProcCursorOpen}.Append(headers)
	for cancelled, want := range map[bool]bucket.GiveBack{true: bucket.Used, false: bucket.Known} {
		s := newShell()
		s.run("BEGIN TRAN", false)
		var (
			request prepared.Request
			calls   tds.RPCWalker
		)
		request.Begin(tds.AllHeaders{}, true, tds.V74)
		calls.Reset(tds.V74, true)
		for calls.Feed(payload, true); calls.Next(); {
			request.Take(&calls)
		}
		c := Conclusion{state: &s.State, Plan: new(prepared.Plan)}
		c.Response = &response.Summary{Cancelled: cancelled}
		c.Plan.Prepare(payload, &request, new(prepared.Handles), s.server.Prepared, prepared.Scope{}, 0)
		c.recordHandles()
		if got := s.server.Detach(bucket.Known); got != want {
			t.Errorf("cancelled %t: released as %v, want %v", cancelled, got, want)
		}
	}
}
