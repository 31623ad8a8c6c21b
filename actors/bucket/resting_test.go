package bucket

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
)

// login logs a session in, and switches it to shared connections.
func (s *sess) login(t *testing.T) {
	t.Helper()
	s.ask("ann", "p")
	if g := s.wait(); g.Err != nil {
		t.Fatal(g.Err)
	}
	s.release(Known)
	s.trusted = true
	s.ask("ann", "p")
	if g := s.wait(); g.Err != nil {
		t.Fatal(g.Err)
	}
}

// A resting lease stays with its session until another request needs it, and counts as idle.
func TestLeaseRestsUntilSomebodyAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: time.Minute})
		a, b := r.session(16), r.session(16)
		rest := func(s *sess) {
			t.Helper()
			synctest.Wait() // Rest may fail while the governor is busy
			if !s.lease.Rest(time.Now()) {
				t.Fatal("a connection that nobody wants has to be released")
			}
		}
		a.login(t)
		rest(a)
		if i := r.info(); i.Idle != 1 || i.Leased != 0 || len(i.Pools) != 1 || len(i.Leases) != 0 || r.metrics.Gauges.InUse() != 0 || r.metrics.Gauges.Unused() != 1 {
			t.Errorf("%+v", i)
		}
		if !a.lease.Resume(time.Now()) {
			t.Fatal("it was taken though nobody has asked")
		}
		b.trusted = true
		b.ask("ann", "p")
		synctest.Wait()
		if a.lease.Rest(time.Now()) {
			t.Fatal("it rests while somebody waits for it")
		}
		a.release(Known)
		b.wait()
		rest(b)
		a.ask("ann", "p")
		a.wait()
		if b.lease.Resume(time.Now()) {
			t.Fatal("two sessions have one connection")
		}
		rest(a)
		a.ref.Stop(nil)
		if i := r.info(); i.Open != 1 || i.Idle != 1 || r.srv.logins.Load() != 1 {
			t.Errorf("%+v: the connection of a session that has ended is lost", i)
		}
		r.end()
	})
}

// A resting connection goes either to its session or to the governor, never to both.
func TestRestingConnectionsHaveOneUser(t *testing.T) {
	r := newRig(t, Settings{Limit: 2}, QueueSettings{Timeout: time.Minute})
	first := r.session(16)
	first.login(t)
	first.release(Known)
	var users sync.Map // keyed by connection
	var all sync.WaitGroup
	for range 6 {
		s := r.session(16)
		s.trusted = true
		all.Go(func() {
			for i := range 3000 {
				if s.lease == nil || !s.lease.Resume(time.Now()) {
					s.ask("ann", "p")
					if g := s.wait(); g.Err != nil {
						t.Error(g.Err)
						return
					}
				}
				c := s.lease.Conn
				n, _ := users.LoadOrStore(c, new(atomic.Int32))
				if n.(*atomic.Int32).Add(1) != 1 {
					t.Error("a connection has two users")
					return
				}
				if i%50 == 0 {
					runtime.Gosched() // lets others run while the connection is in use
				}
				n.(*atomic.Int32).Add(-1)
				if !s.lease.Rest(time.Now()) {
					s.release(Known)
					s.lease = nil
				}
			}
		})
	}
	all.Wait()
	r.end()
}

// A connection that exceeds its lifetime while in use must be released afterwards: Rest fails.
func TestLeaseInUseLearnsOfItsClaim(t *testing.T) {
	for name, want := range map[string]Claim{"new target": Revoking, "max_lifetime": Wanted} {
		synctest.Test(t, func(t *testing.T) {
			set, queue := Settings{Limit: 1, MaxLifetime: time.Hour}, QueueSettings{Timeout: time.Minute}
			r := newRig(t, set, queue)
			a := r.session(16)
			a.login(t)
			<-time.After(time.Minute)
			synctest.Wait()
			if got := a.lease.Claim(time.Now()); got != Unclaimed {
				t.Errorf("%s: the claim is %d at first", name, got)
			}
			if name == "new target" {
				if err := r.gov.Tell(Configure{Settings: set, Queue: queue, Target: &backend.Target{Address: "new:1433"}, Recycle: true}); err != nil {
					t.Fatal(err)
				}
			} else {
				<-time.After(time.Hour)
			}
			synctest.Wait()
			if got := a.lease.Claim(time.Now()); got != want || a.lease.Rest(time.Now()) {
				t.Errorf("%s: the claim is %d, want %d and no rest", name, got, want)
			}
			a.release(Known)
			r.end()
		})
	}
}
