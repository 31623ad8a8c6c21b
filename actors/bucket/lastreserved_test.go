package bucket

import (
	"testing"
	"time"
)

const blockerProcess = 1000

// reservingTraffic returns a node with the given part of 15 slots, and of a reserve of 6.
func reservingTraffic(t *testing.T, slots int) *traffic {
	x := backgroundSlotTraffic(t, 15)
	x.st.settings.Reserve = 6
	x.grantSlots(Entitle{Slots: slots})
	return x
}

func (x *traffic) grantSlots(e Entitle) {
	e.Version = x.st.entitlement.version + 1
	x.carryOut(x.st.entitle(e))
}

// connect sends a request of a client process. The result holds nil until the request has a connection, and then
// the function that releases it.
func (x *traffic) connect(process uint32) *func() {
	x.sessions++
	r, release := request(x.sessions, "app", "db", "p"), new(func())
	r.Trusted, r.Key.Transaction, r.Login, r.Process = true, true, nil, process
	r.arrived, r.deadline = x.now, x.now.Add(time.Hour)
	x.holds[r] = func(f func()) { *release = f }
	x.carryOut(x.st.acquire(r, x.now))
	return release
}

// block gives the blocker a connection, and lets other processes take all that they may.
func (x *traffic) block() (release func()) {
	first := x.connect(blockerProcess)
	for process := range uint32(8) {
		x.connect(1 + process)
	}
	x.run(3 * stallAfter)
	return *first
}

// wantSecondConnection runs a request of the blocker on another connection.
func (x *traffic) wantSecondConnection() {
	x.t.Helper()
	second := x.connect(blockerProcess)
	x.run(2 * stallAfter)
	if *second == nil {
		x.t.Fatalf("the blocker gets no second connection: %+v", x.st.usage())
	}
	(*second)()
	x.run(2 * stallAfter)
}

func (x *traffic) wantSlots(want int) {
	x.t.Helper()
	if u := x.st.usage(); u.Slots != want || u.Open > want {
		x.t.Fatalf("want %d slots: %+v", want, u)
	}
}

func TestLastReservedConnectionOutlastsALowerLimit(t *testing.T) {
	for slots := range 5 {
		x := reservingTraffic(t, 5)
		x.block()
		if u := x.st.usage(); !u.ReserveFree || u.InUse != 5 || u.Kept != 5 || u.Fixed < 1 {
			t.Errorf("the slot is not reported as kept: %+v", u)
		}
		x.grantSlots(Entitle{Slots: slots})
		for range 2 {
			x.wantSecondConnection()
			x.wantLeases(0, 3)
			x.wantSlots(5)
		}
	}
}

func TestReleasedSlotsAreGivenUpInsteadOfTheReserve(t *testing.T) {
	x := reservingTraffic(t, 5)
	first, second := x.connect(1), x.connect(2)
	x.run(time.Second)
	x.grantSlots(Entitle{})
	x.wantSlots(4)
	x.connect(3)
	for _, c := range []struct {
		release       func()
		slots, leases int
	}{{*first, 3, 1}, {*second, 0, 0}} {
		x.st.report()
		c.release()
		if !x.st.reportDue(false) {
			t.Error("the slot is not reported at once")
		}
		x.wantLeases(3*stallAfter, c.leases)
		x.wantSlots(c.slots)
	}
}

func TestReserveIsNotRetainedAgainstTheFleet(t *testing.T) {
	for _, e := range []Entitle{{Slots: 4, Force: true}, {Slots: 4, LendReserve: true}} {
		x := reservingTraffic(t, 5)
		x.block()
		x.grantSlots(Entitle{Slots: 4})
		x.grantSlots(e)
		x.wantSlots(4)
		x.grantSlots(Entitle{Slots: 4})
		x.wantSlots(4)
	}
}

// With three slots, the node's share of the reserve is one connection, which any request may have.
func TestSmallNodeAsksForAReserveAndKeepsIt(t *testing.T) {
	x := reservingTraffic(t, 2)
	x.block()
	if x.st.usage().LacksReserve {
		t.Error("no process needs a second connection yet")
	}
	second := x.connect(blockerProcess)
	if !x.st.usage().LacksReserve {
		t.Error("the deadlock is not reported")
	}
	x.grantSlots(Entitle{Slots: 3})
	x.run(stallAfter)
	if *second == nil {
		t.Fatal("the new slot does not go to the blocker")
	}
	third := x.connect(blockerProcess)
	if x.st.usage().LacksReserve {
		t.Error("one process can use up the reserves of all nodes")
	}
	for _, release := range []*func(){second, third} {
		(*release)()
		x.run(2 * stallAfter)
	}
	x.wantSecondConnection()
}
