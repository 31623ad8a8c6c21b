package clientstate

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/tds"
)

// busyServer fails every query for lack of memory.
type busyServer struct{}

func (busyServer) Run(query.Request) (r query.Result, _ error) {
	r.Failed = true
	r.Error = &tds.ServerError{Number: 701, Class: 17}
	return r, nil
}

func TestIdleClientRetriesAFailedReadBack(t *testing.T) {
	for _, text := range []string{"IF @a = 1 CREATE TABLE #t (a int)", "IF @a = 1 SET NOCOUNT ON", "EXEC sp_set_session_context N'k', @a", "SET CONTEXT_INFO @a"} {
		s := newShell()
		s.run(text, false)
		var pauses []time.Duration
		for range 7 {
			if err := s.ReadBack(&query.Prober{Server: busyServer{}}); err == nil || s.needsReadBack() {
				t.Fatalf("%s: error %v, repeated at once: %v", text, err, s.needsReadBack())
			}
			s.wake(idlepolicy.Timer)
			rest := s.next(idlepolicy.Timer)
			pauses = append(pauses, rest.After/time.Second)
			s.age += rest.After
			s.Refresh(time.Time{}, s.age)
			if rest.After == 0 || s.next(idlepolicy.Timer).Step != idlepolicy.ReadBack {
				t.Fatalf("%s: no retry after %+v", text, rest)
			}
		}
		if want := []time.Duration{10, 20, 40, 80, 160, 300, 300}; !slices.Equal(pauses, want) {
			t.Errorf("%s: pauses of %d seconds, want %d", text, pauses, want)
		}
	}
}
