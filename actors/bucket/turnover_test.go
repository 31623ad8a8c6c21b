package bucket

import (
	"testing"
	"testing/synctest"
	"time"
)

// A node reports since when it has served no waiter.
func TestTurnoverIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, l := newGovernedRig(t, Settings{Limit: 20})
		r.entitle(1, 1, false)
		a, b, c := r.session(16), r.session(16), r.session(16)
		a.ask("ann", "p")
		a.wait()
		<-time.After(5 * time.Second)
		arrived := time.Now()
		b.ask("ann", "p")
		c.ask("ann", "p")
		<-time.After(5 * time.Second)
		if u, _ := l.last(); !u.Unserved.Equal(arrived) || u.Fixed != 1 {
			t.Errorf("behind a long lease: %+v", u)
		}

		r.srv.login = 2 * time.Second
		granted := time.Now()
		r.entitle(2, 2, false)
		if u, _ := l.last(); !u.Unserved.Equal(granted) || !u.Stalled.Equal(arrived) {
			t.Errorf("during a login for a waiter: %+v", u)
		}
		b.wait()
		served := time.Now()
		<-time.After(5 * time.Second)
		if u, _ := l.last(); !u.Unserved.Equal(served) || u.Fixed != 2 {
			t.Errorf("after a waiter was served: %+v", u)
		}

		a.release(Unused)
		c.wait()
		<-time.After(2 * time.Second)
		if u, _ := l.last(); !u.Unserved.IsZero() {
			t.Errorf("without waiters: %+v", u)
		}
		b.release(Unused)
		c.release(Unused)
		r.end()
	})
}
