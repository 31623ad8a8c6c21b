package bucket

import (
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/actor"
)

const testIdleTime = 20 * time.Second

// desktops are clients of transaction pooling with one pool key. They keep resting leases, as sessions do.
type desktops struct {
	user    string
	clients []*sess
	turn    int
	moves   int // requests that got a connection that another client had used last
}

// withBurst runs a test on a pool in which 30 clients have just had a connection each.
func withBurst(t *testing.T, set Settings, test func(*testing.T, *rig, *desktops)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, set, QueueSettings{Timeout: time.Minute})
		defer r.end()
		test(t, r, newDesktops(r, "ann", 30))
	})
}

func newDesktops(r *rig, user string, n int) *desktops {
	d := &desktops{user: user}
	for range n {
		s := r.session(16)
		s.transaction = true
		d.take(s)
		s.trusted = true
		d.clients = append(d.clients, s)
	}
	d.finish(d.clients)
	d.moves = 0
	return d
}

func (d *desktops) take(s *sess) {
	if s.lease != nil && s.lease.Resume(time.Now()) {
		return
	}
	s.ask(d.user, "p")
	if g := s.wait(); g.Err != nil {
		s.rig.t.Fatal(g.Err)
	}
	synctest.Wait()
	if owner := &s.lease.Conn.Session.Owner; *owner != uint64(s.ref.ID()) {
		*owner = uint64(s.ref.ID())
		d.moves++
	}
}

func (d *desktops) finish(clients []*sess) {
	synctest.Wait()
	for _, s := range clients {
		if !s.lease.Rest(time.Now()) {
			s.release(Known)
		}
	}
}

// call lets the next n clients make a request at the same time.
func (d *desktops) call(n int) {
	var busy []*sess
	for range n {
		s := d.clients[d.turn%len(d.clients)]
		d.turn++
		d.take(s)
		busy = append(busy, s)
	}
	d.finish(busy)
}

// takeTurns makes requests for some time, n at once.
func (d *desktops) takeTurns(n int, duration time.Duration) {
	for start := time.Now(); time.Since(start) < duration; {
		d.call(n)
		<-time.After(61 * time.Millisecond)
		synctest.Wait()
	}
}

func (r *rig) expectOpenAndLogins(open, logins int64) {
	r.t.Helper()
	synctest.Wait()
	if r.srv.open.Load() != open || r.srv.logins.Load() != logins {
		r.t.Errorf("%d connections are open after %d logins; want %d after %d", r.srv.open.Load(), r.srv.logins.Load(), open, logins)
	}
}

func TestPoolShrinksToItsNeed(t *testing.T) {
	for name, c := range map[string]struct {
		set          Settings
		atOnce, held int
		want         int64
	}{
		"generous limit": {set: Settings{Limit: 1000}, atOnce: 1, want: 1},
		"full pool":      {set: Settings{Limit: 30}, atOnce: 1, want: 1},
		"four at once":   {set: Settings{Limit: 1000}, atOnce: 4, want: 4},
		"holds":          {set: Settings{Limit: 1000}, atOnce: 2, held: 7, want: 9},
		"min_idle":       {set: Settings{Limit: 1000, MinIdle: 5}, atOnce: 1, held: 2, want: 7},
		"health checks":  {set: Settings{Limit: 1000, CheckEvery: time.Second}, atOnce: 1, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c.set.MaxIdleTime = testIdleTime
			withBurst(t, c.set, func(_ *testing.T, r *rig, d *desktops) {
				for _, s := range d.clients[:c.held] {
					d.take(s)
				}
				d.clients = d.clients[c.held:]
				d.takeTurns(c.atOnce, testIdleTime-tickInterval)
				r.expectOpenAndLogins(30, 30)
				d.takeTurns(c.atOnce, 3*tickInterval)
				r.expectOpenAndLogins(c.want, 30)
				d.takeTurns(c.atOnce, 2*testIdleTime)
				r.expectOpenAndLogins(c.want, 30)
			})
		})
	}
}

func TestFrequentWavesKeepTheirOwnConnections(t *testing.T) {
	withBurst(t, Settings{Limit: 1000, MaxIdleTime: testIdleTime}, func(t *testing.T, r *rig, d *desktops) {
		for range 9 {
			d.takeTurns(1, testIdleTime/3)
			d.call(30)
		}
		r.expectOpenAndLogins(30, 30)
		if d.moves != 0 {
			t.Errorf("%d requests got another client's connection", d.moves)
		}
	})
}

func TestPoolShrinksAfterALongBurst(t *testing.T) {
	withBurst(t, Settings{Limit: 1000, MaxIdleTime: testIdleTime}, func(_ *testing.T, r *rig, d *desktops) {
		for _, s := range d.clients {
			d.take(s)
		}
		<-time.After(testIdleTime + testIdleTime/4)
		d.finish(d.clients)
		d.takeTurns(1, testIdleTime)
		r.expectOpenAndLogins(30, 30)
		d.takeTurns(1, testIdleTime)
		r.expectOpenAndLogins(1, 30)
	})
}

func TestBackgroundRequestOpensNoConnectionBesideRestingLeases(t *testing.T) {
	withBurst(t, Settings{Limit: 1000}, func(_ *testing.T, r *rig, d *desktops) {
		check := r.session(16)
		check.transaction = true
		check.trusted = true
		check.background = true
		d.call(30)
		d.take(check)
		r.expectOpenAndLogins(30, 30)
	})
}

func TestEachPoolKeyKeepsItsNeed(t *testing.T) {
	withBurst(t, Settings{Limit: 1000, MaxIdleTime: testIdleTime}, func(_ *testing.T, r *rig, d *desktops) {
		rare := newDesktops(r, "bob", 4)
		for range 10 {
			rare.call(2)
			d.takeTurns(1, testIdleTime/3)
		}
		r.expectOpenAndLogins(1+2, 34)
	})
}

func TestPoolWithoutIdleTimeDoesNotShrink(t *testing.T) {
	withBurst(t, Settings{Limit: 1000}, func(_ *testing.T, r *rig, d *desktops) {
		d.takeTurns(1, testIdleTime)
		r.expectOpenAndLogins(30, 30)
	})
}

func TestRevokedPasswordKeepsUnneededConnections(t *testing.T) {
	s := newState(Settings{Limit: 3, MaxIdleTime: testIdleTime})
	var r *Request
	for id := range actor.ID(3) {
		r = request(id+1, "ann", "db", "p")
		r.Key.Transaction = true
		s.conns.takeSlot()
		s.makeIdle(newConn(r.Key, epoch), epoch)
	}
	r.Trusted = true
	s.acquire(r, epoch)
	s.needs.tick(&s.conns, epoch, testIdleTime)
	s.now = epoch.Add(testIdleTime)
	s.needs.tick(&s.conns, s.now, testIdleTime)

	s.lockout.Revoke(r.Digest, "db", true, s.now)
	if closed := s.closeUnneeded(); len(closed) != 0 {
		t.Errorf("%d connections were closed that cannot be opened again", len(closed))
	}
	s.lockout.Accepted(r.loginID(), s.now)
	if closed := s.closeUnneeded(); len(closed) != 2 {
		t.Errorf("%d connections were closed once the password worked; want 2", len(closed))
	}

	s.release(r.Session, s.conns.leases[r.Session].ID, Broken, s.now)
	s.tick(s.now, nil)
	if len(s.needs) != 0 {
		t.Error("a pool key without connections is still tracked")
	}
}
