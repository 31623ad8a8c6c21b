package bucket

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A session frees a connection's prepared statements in the callback of backend.Conn.OnClose.
func TestEveryCloseRunsTheCallback(t *testing.T) {
	for _, tc := range []struct {
		name     string
		settings Settings
		end      func(*rig, *sess)
	}{
		{"idle time", Settings{MaxIdleTime: time.Second}, func(_ *rig, s *sess) { s.release(Known) }},
		{"lifetime", Settings{MaxLifetime: time.Second}, func(_ *rig, s *sess) { s.release(Known) }},
		{"lifetime of a resting lease", Settings{MaxLifetime: time.Second}, func(r *rig, s *sess) {
			synctest.Wait() // Rest may fail while the governor is busy
			if !s.lease.Rest(time.Now()) {
				r.t.Error("the lease does not rest")
			}
		}},
		{"broken", Settings{}, func(_ *rig, s *sess) { s.release(Broken) }},
		{"aborted by the session", Settings{}, func(_ *rig, s *sess) { s.lease.Conn.Abort() }},
		{"server death", Settings{}, func(r *rig, s *sess) {
			conn := s.lease.Conn
			s.release(Known)
			_ = r.gov.Tell(died{conn})
		}},
		{"fence", Settings{}, func(r *rig, _ *sess) { r.entitle(2, 0, true) }},
		{"crashed session", Settings{}, func(_ *rig, s *sess) { s.ref.Stop(errors.New("crash")) }},
		{"crashed governor", Settings{}, func(r *rig, s *sess) {
			r.failingQueue(func() bool { return true })
			r.session(16).ask("bob", "p")
		}},
		{"bucket removal", Settings{}, func(r *rig, s *sess) {
			_ = r.gov.Tell(Shut{})
			s.release(Known)
		}},
		{"shutdown with a lease", Settings{}, func(r *rig, _ *sess) { r.gov.Stop(nil) }},
		{"shutdown with an idle connection", Settings{}, func(r *rig, s *sess) {
			s.release(Known)
			synctest.Wait()
			r.gov.Stop(nil)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc.settings.Limit = 1
				r, _ := newGovernedRig(t, tc.settings)
				defer r.end()
				r.entitle(1, 1, false)
				s := r.session(16)
				s.transaction = true
				s.ask("ann", "p")
				s.wait()
				s.release(Unused)
				s.trusted = true // only such a lease can rest
				s.ask("ann", "p")
				var calls atomic.Int32
				s.wait().Lease.Conn.OnClose(func() { calls.Add(1) })
				tc.end(r, s)
				<-time.After(10 * time.Second)
				if n := calls.Load(); n != 1 {
					t.Errorf("the callback ran %d times, want once", n)
				}
			})
		})
	}
}
