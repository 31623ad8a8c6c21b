package bucket

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

type userInRequest bool

func (u userInRequest) Busy() bool { return bool(u) }

func (x *traffic) setBusy(busy bool) {
	for _, l := range x.st.conns.leases {
		l.SetUser(userInRequest(busy))
	}
}

// editingTraffic returns a node whose three idle clients have all slots but the background slot.
func editingTraffic(t *testing.T) (x *traffic, releases []*func()) {
	x = backgroundSlotTraffic(t, 15)
	x.grantSlots(Entitle{Slots: 4})
	for range 3 {
		releases = append(releases, x.connect(0))
	}
	x.run(5 * tickInterval)
	return x, releases
}

func TestBackgroundSlotIsRetainedOnlyWhileNeeded(t *testing.T) {
	for name, need := range map[string]func(*traffic, bool){
		"a request runs":             (*traffic).setBusy,
		"a client awaits inspection": func(x *traffic, on bool) { x.st.backgroundNeed.awaited = on },
	} {
		t.Run(name, func(t *testing.T) {
			x, _ := editingTraffic(t)
			need(x, true)
			x.grantSlots(Entitle{Slots: 3})
			x.run(time.Minute)
			x.wantLookup("", true)
			if !x.st.usage().RetainsInspection || !x.st.owesSlot() {
				t.Errorf("the fleet and the clients do not learn of the retention: %+v", x.st.usage())
			}
			need(x, false)
			x.run(tickInterval)
			x.wantSlots(4) // one sample may fall between a response and its question
			x.run(tickInterval)
			x.wantSlots(3)
		})
	}
}

func TestBackgroundSlotIsNotRetainedAgainstTheFleet(t *testing.T) {
	for _, e := range []Entitle{{Slots: 3, Force: true}, {Slots: 3, LendReserve: true}} {
		x, _ := editingTraffic(t)
		x.setBusy(true)
		x.grantSlots(Entitle{Slots: 3})
		x.grantSlots(e)
		x.wantSlots(3)
	}
}

func TestReleasedSlotsAreGivenUpInsteadOfTheBackgroundSlot(t *testing.T) {
	x, releases := editingTraffic(t)
	x.setBusy(true)
	x.grantSlots(Entitle{})
	x.connect(0)
	for i, slots := range []int{3, 2, 0} {
		x.wantLookup("", true)
		(*releases[i])()
		x.wantLeases(time.Second, 2-i)
		x.wantSlots(slots)
	}
}

func TestLentBackgroundSlotIsRegainedFirst(t *testing.T) {
	x, _ := editingTraffic(t)
	x.grantSlots(Entitle{Slots: 3})
	x.wantSlots(3)
	x.connect(0)
	x.st.backgroundNeed.awaited = true
	if u := x.st.usage(); !u.LacksInspection || u.Waiting != 2 {
		t.Errorf("the node does not ask for the slot: %+v", u)
	}
	x.grantSlots(Entitle{Slots: 4})
	x.wantLeases(time.Second, 3)
	x.wantLookup("", true)
	x.grantSlots(Entitle{Slots: 5})
	x.wantLeases(time.Second, 4)
}

// Other nodes would otherwise expect the slot to serve their clients after the query.
func TestBackgroundSlotStaysKeptDuringAQuery(t *testing.T) {
	x, _ := editingTraffic(t)
	x.wantLookup("", true)
	x.lookUp("")
	if u := x.st.usage(); x.st.conns.backgroundLeases != 1 || u.InUse != 4 || u.Kept != 4 || u.Fixed < 1 {
		t.Errorf("usage: %+v", u)
	}
}

func TestRetentionUnderRandomEvents(t *testing.T) {
	for seed := range uint64(60) {
		x, releases := editingTraffic(t)
		x.st.settings.Reserve = int(seed%3) * 3
		rng := rand.New(rand.NewPCG(seed, 0))
		for step := range 200 {
			x.setBusy(true)
			x.st.sampleBackgroundNeed()
			before, had := x.st.slots(), x.st.hasBackgroundSlot() && x.st.clientConns() > 0
			switch rng.IntN(4) {
			case 0:
				x.grantSlots(Entitle{Slots: rng.IntN(6)})
			case 1:
				releases = append(releases, x.connect(0))
			case 2:
				if i := slices.IndexFunc(releases, func(r *func()) bool { return *r != nil }); i >= 0 {
					had = had && x.st.clientConns() > 1
					(*releases[i])()
					releases = slices.Delete(releases, i, i+1)
				}
			case 3:
				x.run(x.randomDuration(time.Second / 4))
			}
			u := x.st.usage()
			if u.Slots > max(before, x.st.entitlement.slots) || u.Kept > u.InUse || had && !x.st.hasBackgroundSlot() {
				t.Fatalf("seed %d, step %d: after %d slots, %+v", seed, step, before, u)
			}
		}
	}
}
