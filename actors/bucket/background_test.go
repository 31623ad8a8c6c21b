package bucket

import (
	"testing"
	"testing/synctest"
	"time"
)

// requestingSession returns a session that has asked for a connection.
func (r *rig) requestingSession(user string, background bool) *sess {
	s := r.session(8)
	s.background = background
	s.ask(user, "p")
	synctest.Wait()
	return s
}

func TestRandomSchedulesWithBackgroundRequests(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		m := newModel(seed)
		m.background = true
		if err := m.run(300); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// A background request that may not be served does not block the clients queued after it.
func TestBackgroundRequestAtItsTenantsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 3}, QueueSettings{Timeout: time.Minute})
		defer r.end()
		for range 2 {
			s := r.session(8)
			s.background, s.tenant = true, Tenant{Name: "reader", Most: 1}
			s.ask("reader", "p")
			<-time.After(time.Second)
		}
		begun := time.Now()
		if g := r.requestingSession("ann", false).wait(); g.Lease == nil || time.Since(begun) > time.Second {
			t.Errorf("after %v: %v", time.Since(begun), g.Err)
		}
	})
}

func TestBackgroundRequestOvertakesAFullQueue(t *testing.T) {
	for _, user := range []string{"ann", "reader"} { // first with the clients' pool key, then with a separate one
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: time.Minute, MaxSize: 2})
			defer r.end()
			holder := r.requestingSession("ann", false)
			holder.wait()
			first, second := r.requestingSession("ann", false), r.requestingSession("ann", false)
			if g := r.requestingSession("ann", false).wait(); g.Err == nil {
				t.Fatal("the queue is not full")
			}
			for _, next := range []*sess{r.requestingSession(user, true), first, second} {
				holder.release(Used)
				if g := next.wait(); g.Lease == nil {
					t.Fatalf("%s: %v", user, g.Err)
				}
				holder = next
			}
			holder.release(Used)
		})
	}
}

func TestBackgroundRequestWaitsWhereClientsMayNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1}, QueueSettings{})
		defer r.end()
		holder := r.requestingSession("ann", false)
		holder.wait()
		begun := time.Now()
		if g := r.requestingSession("ann", true).wait(); g.Err == nil || time.Since(begun) < backgroundWait {
			t.Errorf("after %v: %v", time.Since(begun), g.Err)
		}
		reader := r.requestingSession("ann", true)
		<-time.After(backgroundWait / 2)
		holder.release(Used)
		if g := reader.wait(); g.Lease == nil {
			t.Fatal(g.Err)
		}
		reader.release(Used)
	})
}

// A background request takes a client's most recently used connection only if there is no other.
func TestBackgroundRequestSparesTheLastConnection(t *testing.T) {
	for _, c := range []struct {
		limit, used int
		spares      bool
	}{{1, 1, false}, {2, 1, true}, {2, 2, true}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Settings{Limit: c.limit}, QueueSettings{Timeout: time.Minute})
			defer r.end()
			var clients []*sess
			for range c.used {
				s := r.session(8)
				s.transaction = true
				s.ask("ann", "p")
				s.wait().Lease.Conn.Session.Owner = 1
				clients = append(clients, s)
			}
			last := clients[c.used-1].lease.Conn
			for _, s := range clients {
				s.release(Used)
				<-time.After(time.Second)
			}
			reader := r.session(8)
			reader.transaction, reader.trusted, reader.background = true, true, true
			reader.ask("ann", "p")
			if spared := reader.wait().Lease.Conn != last; spared != c.spares {
				t.Errorf("%+v: spared: %v", c, spared)
			}
			reader.release(Used)
		})
	}
}
