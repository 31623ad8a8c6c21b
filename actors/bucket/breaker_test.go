package bucket

import (
	"testing"
	"testing/synctest"
	"time"
)

// However long a server was unreachable, all waiting requests are served within two
// seconds of its return.
func TestServedSoonAfterAnOutage(t *testing.T) {
	for _, outage := range []time.Duration{time.Second, 10 * time.Second, 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			const clients = 20
			r := newRig(t, Settings{Limit: clients + 1, MaxParallelLogins: 8}, QueueSettings{Timeout: time.Hour})
			defer r.end()
			first := r.session(4)
			first.login(t) // requests wait only for a server that has responded before
			first.release(Broken)
			var away error = errUnreachable
			r.srv.refuse.Store(&away)
			var waiting []*sess
			for range clients {
				s := r.session(4)
				s.ask("ann", "p")
				waiting = append(waiting, s)
			}
			<-time.After(outage)
			r.srv.refuse.Store(nil)
			back := time.Now()
			for _, s := range waiting {
				if g := s.wait(); g.Err != nil {
					t.Fatalf("after an outage of %v: %v", outage, g.Err)
				}
			}
			if took := time.Since(back); took > 2*time.Second {
				t.Errorf("after an outage of %v, the last request was served after %v", outage, took)
			}
			for _, s := range waiting {
				s.release(Unused)
			}
		})
	}
}
