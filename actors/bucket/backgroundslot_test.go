package bucket

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/wait"
)

func backgroundSlotTraffic(t *testing.T, limit int) *traffic {
	x := pinTraffic(t, limit)
	x.st.settings.BackgroundSlot = true
	return x
}

// holdConnections adds n clients that keep their connections.
func (x *traffic) holdConnections(n int) {
	for range n {
		x.risky(coderisk.None, holdForever)
	}
}

// lookUp sends a background request with the bucket's login. The result is true once it has been served.
func (x *traffic) lookUp(database string) *bool {
	x.sessions++
	r, served := request(x.sessions, "reader", database, "p"), new(bool)
	r.Background, r.Key.Catalog = true, true
	r.arrived, r.deadline = x.now, x.now.Add(time.Minute)
	x.then[r] = func() { *served = true }
	x.carryOut(x.st.acquire(r, x.now))
	return served
}

func (x *traffic) wantLookup(database string, want bool) {
	x.t.Helper()
	served := x.lookUp(database)
	x.run(100 * time.Millisecond)
	if *served != want {
		x.t.Fatalf("a lookup in %q was served: %t", database, *served)
	}
}

// keepLookingUp sends two background requests per second.
func (x *traffic) keepLookingUp() {
	x.lookUp("")
	x.after(time.Second/2, x.keepLookingUp)
}

func TestBackgroundSlotIsKeptFromClients(t *testing.T) {
	for _, c := range []struct {
		name           string
		limit, reserve int
		level          coderisk.Level
		clients        int
		reason         wait.Reason
	}{
		{"the only slot", 1, 0, coderisk.None, 1, wait.PoolFull},
		{"two slots", 2, 0, coderisk.None, 1, wait.PoolFull},
		{"many slots", 8, 0, coderisk.None, 7, wait.PoolFull},
		{"beside the reserve", 8, 2, coderisk.None, 5, wait.Reserve},
		{"the reserve leaves a connection to clients", 2, 1, coderisk.None, 1, wait.PoolFull},
		{"no second connection for lookups", 8, 0, coderisk.Unprepared, 7, wait.PoolFull},
	} {
		t.Run(c.name, func(t *testing.T) {
			x := backgroundSlotTraffic(t, c.limit)
			x.st.settings.Reserve = c.reserve
			for range c.limit {
				x.risky(c.level, holdForever)
			}
			x.wantLeases(time.Second, c.clients)
			last := x.risky(c.level, holdForever)
			why := (&governor{state: x.st}).explainQueue()
			if last.waitReason != c.reason || why.Reason != c.reason {
				t.Errorf("a client waits for %s, and the queue for %s", last.waitReason, why.Reason)
			}
			if c.reason == wait.PoolFull && strings.Contains(why.Text, "inspect_transactions") != (c.limit > 1) {
				t.Errorf("the reason is %q", why.Text)
			}
			x.wantLookup("", c.limit > 1)
			x.wantLookup("other", c.limit > 1) // replaces the idle connection
			x.wantLeases(0, c.clients)
		})
	}
}

func TestBackgroundSlotServesLookupsInTurn(t *testing.T) {
	x := backgroundSlotTraffic(t, 3)
	x.holdConnections(5)
	x.run(time.Second)
	served := []*bool{x.lookUp(""), x.lookUp("other"), x.lookUp("")}
	x.wantLeases(time.Second, 2)
	for i, done := range served {
		if !*done {
			t.Errorf("lookup %d was not served", i)
		}
	}
}

func TestBackgroundSlotTurnedOnInAFullPool(t *testing.T) {
	x := pinTraffic(t, 3)
	var release func()
	x.risky(coderisk.None, func(f func()) { release = f })
	x.holdConnections(3)
	x.wantLeases(time.Second, 3)
	set := x.st.settings
	set.BackgroundSlot = true
	x.carryOut(x.st.configure(set))
	x.wantLeases(time.Second, 3)
	release()
	x.wantLeases(time.Second, 2)
	x.wantLookup("", true)
	set.BackgroundSlot = false
	x.carryOut(x.st.configure(set))
	x.wantLeases(time.Second, 3)
}

func TestClientsDoNotReplaceTheCatalogConnection(t *testing.T) {
	x := backgroundSlotTraffic(t, 3)
	x.wantLookup("", true)
	opened := x.st.conns.idle.catalogConn
	for _, user := range []string{"ann", "bob", "eve", "joe"} {
		x.loop(2, user, user)
	}
	if _, logins := x.run(20 * time.Second); logins < 4 {
		t.Fatalf("%d logins: the clients replace no connections", logins)
	}
	if opened == nil || !x.st.conns.idle.contains(opened) {
		t.Error("the connection with the bucket's login was closed")
	}
}

func TestBackgroundWorkDoesNotHideAStall(t *testing.T) {
	x := backgroundSlotTraffic(t, 4)
	x.st.settings.Reserve = 1
	x.holdConnections(5)
	x.keepLookingUp()
	x.wantLeases(stallAfter-time.Second/4, 2)
	x.wantLeases(2*tickInterval, 3)
}

func TestPinMarginExcludesTheBackgroundSlot(t *testing.T) {
	x := backgroundSlotTraffic(t, 4)
	x.pin(3, holdForever)
	x.after(time.Second/4, x.keepLookingUp)
	x.wantPinned(marginWait/2, 2)
	x.wantPinned(2*marginWait, 3)
	x.pin(1, holdForever)
	x.wantPinned(2*lastConnectionWait, 3)
}

func TestBackgroundSlotIsDemand(t *testing.T) {
	for _, c := range []struct{ slots, clients, need int }{
		{slots: 4, clients: 0, need: 0},
		{slots: 0, clients: 1, need: 2},
		{slots: 1, clients: 1, need: 1},
		{slots: 1, clients: 2, need: 3},
		{slots: 2, clients: 1, need: 2},
		{slots: 2, clients: 2, need: 3},
	} {
		x := backgroundSlotTraffic(t, 30)
		x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: c.slots}))
		x.holdConnections(c.clients)
		x.run(time.Second)
		x.st.now = x.now
		u := x.st.usage()
		if u.InUse+u.Waiting != c.need || u.InUse > c.slots {
			t.Errorf("%+v: %d in use, %d waiting", c, u.InUse, u.Waiting)
		}
		x.carryOut(x.st.entitle(Entitle{Version: 2, Slots: c.need}))
		x.wantLeases(time.Second, c.clients)
	}
}

// Long leases and the background slot serve no waiter, so a request does not wait for them.
func TestKeptConnections(t *testing.T) {
	x := backgroundSlotTraffic(t, 30)
	x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: 3}))
	x.holdConnections(2)
	for _, c := range []struct {
		after time.Duration
		kept  int
	}{{longLeaseThreshold / 2, 1}, {longLeaseThreshold, 3}} {
		x.run(c.after)
		x.st.now = x.now
		if u := x.st.usage(); u.InUse != 3 || u.Kept != c.kept {
			t.Errorf("%d of %d connections are kept, want %d of 3", u.Kept, u.InUse, c.kept)
		}
	}
	x.holdConnections(1)
	x.run(localWait / 10)
	if u := x.st.usage(); u.Waiting != 1 || !u.Stalled.Equal(u.Oldest) {
		t.Errorf("a new request is not reported at once: %+v", u)
	}
}

func TestPauseServesLookupsWhileAClientHasAConnection(t *testing.T) {
	for _, clients := range []int{0, 1} {
		x := backgroundSlotTraffic(t, 3)
		x.holdConnections(clients)
		x.run(time.Second)
		x.carryOut(x.st.pause())
		x.wantLookup("", clients > 0)
	}
}

func TestLowerLimitClosesTheCatalogConnectionLast(t *testing.T) {
	x := backgroundSlotTraffic(t, 30)
	x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: 3}))
	x.wantLookup("", true)
	opened := x.st.conns.idle.catalogConn
	for range 2 {
		x.risky(coderisk.None, func(release func()) { x.after(time.Second/4, release) })
	}
	x.run(time.Second)
	if idle := x.st.conns.idle.len(); idle != 3 {
		t.Fatalf("%d idle connections", idle)
	}
	x.carryOut(x.st.entitle(Entitle{Version: 2, Slots: 2}))
	if !x.st.conns.idle.contains(opened) {
		t.Error("the connection with the bucket's login was closed")
	}
}

func TestSimultaneousLookupsReplaceNoClientConnection(t *testing.T) {
	x := backgroundSlotTraffic(t, 3)
	x.wantLookup("", true)
	for range 2 {
		x.risky(coderisk.None, func(release func()) { x.after(time.Second/4, release) })
	}
	x.run(time.Second)
	first, second := x.lookUp(""), x.lookUp("")
	if _, logins := x.run(time.Second); logins != 0 || !*first || !*second {
		t.Errorf("%d logins; served: %t, %t", logins, *first, *second)
	}
}

func TestOptionalRequestNeedsTheBackgroundSlot(t *testing.T) {
	for _, c := range []struct {
		slots, clients int
		served         bool
	}{{3, 5, true}, {2, 5, false}, {2, 0, true}, {1, 0, false}, {0, 0, false}} {
		x := backgroundSlotTraffic(t, 30)
		x.grantSlots(Entitle{Slots: 3})
		x.holdConnections(c.clients)
		x.run(5 * time.Second)
		x.grantSlots(Entitle{Slots: c.slots})
		before := x.st.usage()
		r := request(x.sessions+1, "reader", "", "p")
		r.Background = true
		r.AtOnce = true
		out := x.st.acquire(r, x.st.now)
		if _, dials := out[0].(doDial); dials != c.served || r.queued || !c.served && x.st.usage() != before {
			t.Errorf("%+v: effects %#v, usage %+v", c, out, x.st.usage())
		}
	}
}

// A running request is not fixed, however slow it is. Nor is a connection that a waiter would get.
func TestFixedConnections(t *testing.T) {
	x := backgroundSlotTraffic(t, 30)
	x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: 3}))
	x.holdConnections(2)
	x.run(2 * longLeaseThreshold)
	x.st.now = x.now
	for _, kind := range []holding.Kind{
		holding.Running, holding.Available, holding.Edit, holding.Pin, holding.Other, holding.Inspectable, holding.Uninspected, holding.Prolonged,
	} {
		for _, l := range x.st.conns.leases {
			l.Holding.Set(kind)
		}
		if u := x.st.usage(); u.Kept != 3 || u.Fixed != 3 {
			t.Errorf("kind %d: %d of %d kept connections are fixed, want 3 of 3", kind, u.Fixed, u.Kept)
		}
	}
	for range 20 {
		x.st.turnover.leaseTime.Add(time.Minute)
	}
	if u := x.st.usage(); u.Kept != 3 || u.Fixed != 1 || u.LeaseTime.Patience() < time.Minute {
		t.Errorf("among slow requests: %+v", u)
	}
}

// A node needs its background slot before it can serve a waiter, so that slot is fixed before the node has it.
func TestLackingBackgroundSlotIsFixed(t *testing.T) {
	x := backgroundSlotTraffic(t, 30)
	x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: 1}))
	x.holdConnections(2)
	x.run(2 * longLeaseThreshold)
	x.st.now = x.now
	if u := x.st.usage(); u.InUse != 1 || u.Waiting != 2 || u.Fixed != 2 {
		t.Errorf("usage: %+v", u)
	}
}
