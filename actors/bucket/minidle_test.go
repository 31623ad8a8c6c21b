package bucket

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A refused min_idle login must not lock its account. Many policies lock after five wrong passwords in
// 30 minutes.
func TestRefusedMinIdleBacksOff(t *testing.T) {
	for _, tt := range []struct {
		name     string
		err      error
		min, max int64 // bounds on the expected number of logins in half an hour
	}{
		{"password", errPassword, 2, 4},
		{"locked", refusedWith(18486), 2, 4},
		{"database", errDatabase, 20, 60},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				warm := request(0, "ann", "db", "p")
				r := newRig(t, Settings{Limit: 4, MinIdle: 2}, QueueSettings{Timeout: time.Second}, func(c *Config) {
					c.Warm = &Warm{Login: warm.Login, Key: warm.Key, Digest: warm.Digest}
				})
				r.srv.refuse.Store(&tt.err)
				<-time.After(30 * time.Minute)
				if n := r.srv.logins.Load(); n < tt.min || n > tt.max {
					t.Errorf("%d logins in half an hour", n)
				}
				if i := r.info(); !strings.Contains(i.MinIdle, `user "ann"`) || r.metrics.Gauges.Refused.Load() == nil {
					t.Errorf("shown: %q", i.MinIdle)
				}
				// A client's login shows that the password is valid again.
				r.srv.refuse.Store(nil)
				s := r.session(16)
				s.ask("ann", "p")
				if g := s.wait(); g.Err != nil {
					t.Fatal(g.Err)
				}
				<-time.After(2 * time.Second)
				if i := r.info(); i.Idle != 2 || i.MinIdle != "" || r.metrics.Gauges.Refused.Load() != nil {
					t.Errorf("after a client's login: %d idle, %q", i.Idle, i.MinIdle)
				}
				r.end()
			})
		})
	}
}

// New credentials are tried at once.
func TestMinIdleWithNewCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := Settings{Limit: 4, MinIdle: 1, MaxParallelLogins: 8, ReverifyAfter: time.Hour}
		warm := func(password string) *Warm {
			w := request(0, "ann", "db", password)
			return &Warm{Login: w.Login, Key: w.Key, Digest: w.Digest}
		}
		r := newRig(t, set, QueueSettings{}, func(c *Config) { c.Warm = warm("wrong") })
		<-time.After(time.Minute)
		if n := r.srv.logins.Load(); n != 1 {
			t.Errorf("%d logins", n)
		}
		_ = r.gov.Tell(Configure{Settings: set, Warm: warm("p")})
		<-time.After(2 * time.Second)
		if i := r.info(); i.Idle != 1 {
			t.Errorf("%+v", i)
		}
		r.end()
	})
}

func TestRetryMinIdleAllowsOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warm := request(0, "ann", "db", "p")
		r := newRig(t, Settings{Limit: 4, MinIdle: 2}, QueueSettings{}, func(c *Config) {
			c.Warm = &Warm{Login: warm.Login, Key: warm.Key, Digest: warm.Digest}
		})
		rejection := error(errPassword)
		r.srv.refuse.Store(&rejection)
		<-time.After(time.Minute)
		_ = r.gov.Tell(RetryMinIdle{})
		<-time.After(time.Minute)
		if n := r.srv.logins.Load(); n != 2 {
			t.Errorf("%d logins, want 2", n)
		}
		r.srv.refuse.Store(nil)
		_ = r.gov.Tell(RetryMinIdle{})
		<-time.After(2 * time.Second)
		if i := r.info(); i.Idle != 2 || i.MinIdle != "" {
			t.Errorf("after the repair: %d idle, %q", i.Idle, i.MinIdle)
		}
		r.end()
	})
}
