package bucket

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/refusal"
)

// A governor that panics is replaced, and its connections are aborted. Until the last one is closed,
// the fault is reported and requests wait.
func TestGovernorPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 3
		var fail atomic.Bool
		r := newRig(t, Settings{Limit: limit}, QueueSettings{Timeout: time.Minute}, func(c *Config) {
			c.Report = func(u Usage) {
				if fail.CompareAndSwap(true, false) {
					panic("as the test wants")
				}
			}
		})
		r.srv.closing = 5 * time.Second
		user, idle, waiting := r.session(16), r.session(16), r.session(16)
		own := r.session(16)
		own.dedicated = true
		user.transaction, user.identity = true, new(credential.Holder)
		user.ask("ann", "p")
		user.wait()
		idle.ask("bob", "p")
		idle.wait()
		own.ask("eve", "p")
		own.wait()
		waiting.ask("ann", "p")
		synctest.Wait()
		r.srv.most.Store(0)
		before := user.identity.Connections.Load()

		fail.Store(true)
		idle.release(Broken) // triggers a usage report
		if g := waiting.wait(); causeOf(g.Err) != refusal.Internal {
			t.Errorf("who waited got %+v", g)
		}
		if l := <-user.died; l != user.lease {
			t.Error("the session with a connection is not told")
		}
		<-time.After(2 * time.Second) // by then the new governor has started
		if r.metrics.Gauges.Fault.Load() == nil {
			t.Error("the fault is not shown")
		}
		next := r.session(16)
		next.ask("ann", "p")
		<-time.After(time.Second)
		if len(next.grants) > 0 {
			t.Error("granted with connections of the one before open")
		}
		if i := r.info(); i.Open < 2 || i.Waiting != 1 || i.Why == "" {
			t.Errorf("%+v", i)
		}
		user.release(Broken) // this lease no longer exists
		if g := next.wait(); g.Err != nil {
			t.Fatal(g.Err)
		}
		if i := r.info(); i.Open != 1 || i.Leased != 1 || r.metrics.Gauges.Fault.Load() != nil {
			t.Errorf("afterwards: %+v", i)
		}
		if after := user.identity.Connections.Load(); before != 1 || after != 0 {
			t.Errorf("the identity had %d connections before the panic and %d afterwards, want 1 and 0", before, after)
		}
		if most := r.srv.most.Load(); most > limit {
			t.Errorf("%d connections at once", most)
		}
		r.end()
	})
}

// failingQueue makes the queue panic in the governor's calls while fail returns true.
func (r *rig) failingQueue(fail func() bool) {
	synctest.Wait()
	s := r.governor.state
	ask := s.queue.runOnQueue
	s.queue.runOnQueue = func(f func(*queue.State[*Request])) {
		ask(func(q *queue.State[*Request]) {
			if fail() {
				panic("as the test wants")
			}
			f(q)
		})
	}
}

// A panic in any call to the queue loses no connection and no waiter's position.
func TestQueuePanics(t *testing.T) {
	const questions = 3 // the minimum number of calls to the queue
	for at, reached := 0, true; reached; at++ {
		synctest.Test(t, func(t *testing.T) {
			r, user, next := heldAndWaiting(t)
			asked := 0
			r.failingQueue(func() bool {
				asked++
				return asked == at+1
			})
			last := r.session(16)
			last.ask("ann", "p")
			synctest.Wait()
			user.release(Used)
			if g := next.wait(); g.Err != nil || len(last.grants) > 0 {
				t.Fatalf("question %d: got %+v, and %d behind it", at, g, len(last.grants))
			}
			next.release(Used)
			if g := last.wait(); g.Err != nil {
				t.Fatalf("question %d: got %+v", at, g)
			}
			if r.metrics.Gauges.Fault.Load() != nil || r.srv.logins.Load() != 1 || len(user.died)+len(next.died) > 0 {
				t.Errorf("question %d: the governor failed too", at)
			}
			if reached = asked > at; !reached && at < questions {
				t.Errorf("%d questions only", at)
			}
			r.end()
		})
	}
}

// Repeated queue panics may be the governor's fault, and leave all requests unanswered, so the
// governor is replaced.
func TestQueuePanicsAgainAndAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, user, next := heldAndWaiting(t)
		r.failingQueue(func() bool { return true })
		last := r.session(16)
		last.ask("ann", "p")
		for _, s := range []*sess{next, last} {
			if g := s.wait(); causeOf(g.Err) != refusal.Internal {
				t.Errorf("got %+v", g)
			}
		}
		<-user.died
		<-time.After(5 * time.Second)
		next.ask("ann", "p")
		if g := next.wait(); g.Err != nil || r.metrics.Gauges.Fault.Load() != nil || r.srv.most.Load() > 1 {
			t.Errorf("afterwards: %+v, %d connections at once", g, r.srv.most.Load())
		}
		r.end()
	})
}

// A governor that replaces a failed one keeps its pause state and its slots.
func TestSuccessorKeepsItsOrders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fail atomic.Bool
		var last atomic.Pointer[Usage]
		r := newRig(t, Settings{Limit: 9}, QueueSettings{Timeout: time.Minute}, func(c *Config) {
			c.Governed = true
			c.Report = func(u Usage) {
				if fail.CompareAndSwap(true, false) {
					panic("as the test wants")
				}
				last.Store(&u)
			}
		})
		_ = r.gov.Tell(Entitle{Version: 7, Slots: 4})
		_ = r.gov.Tell(Pause{})
		synctest.Wait()
		fail.Store(true)
		_ = r.gov.Tell(Entitle{Version: 8, Slots: 2})
		<-time.After(5 * time.Second)
		if i := r.info(); i.Slots != 2 || !i.Paused {
			t.Errorf("%+v", i)
		}
		if u := last.Load(); u.Version != 8 || u.Slots != 2 || u.Open != 0 {
			t.Errorf("reported %+v", *u)
		}
		r.end()
	})
}

// Clients come and go while governors fail, one of them while its predecessor's connections are still
// closing. The server never exceeds the limit, every request gets a reply, and the bucket recovers.
func TestGovernorsPanicUnderClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, clients = 4, 24
		var fail atomic.Bool
		r := newRig(t, Settings{Limit: limit, MaxParallelLogins: limit}, QueueSettings{Timeout: time.Minute}, func(c *Config) {
			c.Report = func(u Usage) {
				if fail.CompareAndSwap(true, false) {
					panic("as the test wants")
				}
			}
		})
		r.srv.lingering = 5 * time.Second
		stop := make(chan struct{})
		var all sync.WaitGroup
		var served, refused atomic.Int64
		for i := range clients {
			all.Go(func() {
				s := r.session(16)
				for {
					select {
					case <-stop:
						return
					default:
					}
					s.ask("ann", "p")
					g := s.wait()
					if g.Err != nil {
						if c := causeOf(g.Err); c != refusal.Internal {
							t.Errorf("refused with %v", g.Err)
						}
						refused.Add(1)
						continue
					}
					served.Add(1)
					how := Used
					select {
					case <-time.After(time.Duration(50+i) * time.Millisecond):
					case <-s.died:
						how = Broken
					}
					s.release(how)
				}
			})
		}
		_ = r.gov.Tell(Entitle{Version: 1, Slots: limit})
		for i, pause := range []time.Duration{time.Second, 1500 * time.Millisecond, 2 * time.Second, 20 * time.Second, 1200 * time.Millisecond} {
			<-time.After(pause)
			fail.Store(true)
			_ = r.gov.Tell(Entitle{Version: uint64(2 + i), Slots: limit}) // triggers a usage report
		}
		<-time.After(2 * time.Second)
		if r.metrics.Gauges.Fault.Load() == nil {
			t.Error("the fault is not shown")
		}
		<-time.After(20 * time.Second)
		before := served.Load()
		<-time.After(time.Second)
		if served.Load() == before || r.metrics.Gauges.Fault.Load() != nil {
			t.Errorf("the bucket does not serve: %+v", r.info())
		}
		close(stop)
		all.Wait()
		r.srv.lingering = 0
		if most := r.srv.most.Load(); most > limit || refused.Load() == 0 {
			t.Errorf("%d connections at once, %d requests refused", most, refused.Load())
		}
		r.end()
	})
}

// If aborting a failed governor's connections fails too, their number is unknown. The bucket then
// grants nothing, and reports why.
func TestGovernorWhoseEndFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fail atomic.Bool
		r := newRig(t, Settings{Limit: 2}, QueueSettings{Timeout: time.Minute}, func(c *Config) {
			c.Report = func(Usage) {
				if fail.CompareAndSwap(true, false) {
					panic("as the test wants")
				}
			}
		})
		user := r.session(16)
		user.ask("ann", "p")
		user.wait()
		synctest.Wait()
		user.lease.onConnDied = DiedFunc(func(*Lease) { panic("as the test wants, too") })
		fail.Store(true)
		_ = r.gov.Tell(Entitle{Version: 1, Slots: 2}) // triggers a usage report
		next := r.session(16)
		next.ask("ann", "p")
		<-time.After(2 * time.Minute)
		if g := next.wait(); causeOf(g.Err) != refusal.QueueTimeout {
			t.Errorf("%+v", g)
		}
		if r.metrics.Gauges.Fault.Load() == nil {
			t.Error("the fault is not shown")
		}
		r.end()
	})
}
