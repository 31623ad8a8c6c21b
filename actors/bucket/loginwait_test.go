package bucket

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// A login gets an error before its driver times out, whether it waits for a slot or for the server.
func TestLoginsAreAnsweredInTime(t *testing.T) {
	const wait = 12 * time.Second
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: 30 * time.Second, LoginWait: wait, MaxSize: 9})
		defer r.end()
		r.srv.login = time.Minute // the server accepts connections and never responds
		start := time.Now()
		opening, queued := r.session(4), r.session(4)
		opening.ask("a", "right")
		synctest.Wait()
		queued.ask("a", "right")
		for name, s := range map[string]*sess{"for the server": opening, "in the queue": queued} {
			g := s.wait()
			refused := (*refusal.Error)(nil)
			if took := time.Since(start); !errors.As(g.Err, &refused) || took < wait || took > wait+2*tickInterval || refused.Waited < wait {
				t.Errorf("who waited %s is told %v after %v", name, g.Err, took)
			}
			if want := map[string]refusal.Cause{"for the server": refusal.BackendUnavailable, "in the queue": refusal.QueueTimeout}[name]; refused != nil && refused.Cause != want {
				t.Errorf("who waited %s is told %v", name, refused.Cause)
			}
		}
		<-time.After(time.Minute) // the dial completes after all, and serves the next login
		next := r.session(4)
		next.ask("a", "right")
		if g := next.wait(); g.Err != nil || !g.Lease.Warm || r.srv.logins.Load() != 1 {
			t.Errorf("got %+v after %d logins", g, r.srv.logins.Load())
		}
		next.release(Unused)
	})
}

// Requests of logged-in clients wait for the whole queue timeout.
func TestRequestsArePatient(t *testing.T) {
	now := time.Now()
	q := QueueSettings{Timeout: 30 * time.Second, LoginWait: 12 * time.Second}
	for _, tc := range []struct {
		trusted  bool
		queue    QueueSettings
		deadline time.Duration
		answer   bool
	}{
		{false, q, 12 * time.Second, true},
		{true, q, 30 * time.Second, false},
		{false, QueueSettings{Timeout: 5 * time.Second, LoginWait: 12 * time.Second}, 5 * time.Second, true},
		{false, QueueSettings{LoginWait: 12 * time.Second}, 0, true},
		{false, QueueSettings{Timeout: 30 * time.Second}, 30 * time.Second, false},
	} {
		r := &Request{arrived: now, Trusted: tc.trusted}
		tc.queue.setDeadlines(r)
		if got := r.deadline.Sub(now); got != tc.deadline || r.loginDeadline.IsZero() == tc.answer {
			t.Errorf("%+v: %v, answer by %v", tc, got, r.loginDeadline)
		}
	}
}

func TestSlowLoginNamesTheSetting(t *testing.T) {
	if err := new(governor).slowServerError(&Request{}); !strings.Contains(err.Error(), "login_wait") {
		t.Error(err)
	}
}
