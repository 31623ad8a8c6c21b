package bucket

import (
	"testing"
	"time"
)

// stalledEditors returns a node with three open edits and two waiting requests. It has lent its background slot.
func stalledEditors(t *testing.T) (x *traffic, edits, waiters []*func()) {
	x, edits = editingTraffic(t)
	x.grantSlots(Entitle{Slots: 3})
	waiters = []*func(){x.connect(0), x.connect(0)}
	x.wantLeases(2*time.Second, 3)
	x.st.now = x.now
	return x, edits, waiters
}

const loginTimeAtMost = 200 * time.Millisecond

func TestLastSlotServesRequests(t *testing.T) {
	x, _, waiters := stalledEditors(t)
	x.grantSlots(Entitle{Slots: 4, LastSlot: true})
	for _, release := range waiters {
		x.wantLeases(loginTimeAtMost, 4)
		x.wantSlots(4)
		if u := x.st.usage(); u.Kept != 3 || u.RetainsInspection {
			t.Errorf("the fleet cannot give the slot to the next node: %+v", u)
		}
		(*release)()
	}
	x.run(time.Minute)
	x.connect(0)
	x.wantLeases(loginTimeAtMost, 4)
}

func TestLastSlotServesOneRequestBeforeItMovesOn(t *testing.T) {
	x, _, waiters := stalledEditors(t)
	x.setBusy(true)
	x.grantSlots(Entitle{Slots: 4, LastSlot: true})
	x.grantSlots(Entitle{Slots: 3})
	x.wantLookup("", true)
	x.wantLeases(0, 3)
	x.wantLeases(4*tickInterval, 4)
	if u := x.st.usage(); u.Slots != 3 || u.Open != 4 {
		t.Errorf("the node does not report the slot that it owes: %+v", u)
	}
	(*waiters[0])()
	x.wantLeases(loginTimeAtMost, 3)
	x.wantSlots(3)
}

func TestLastSlotWaitsForAnInspection(t *testing.T) {
	x, _, _ := stalledEditors(t)
	x.st.backgroundNeed.awaited = true
	x.grantSlots(Entitle{Slots: 4, LastSlot: true})
	x.wantLeases(time.Minute, 3)
	x.wantLookup("", true)
	x.st.backgroundNeed.awaited = false
	x.wantLeases(tickInterval+loginTimeAtMost, 4)
}

func TestOtherSlotsAreReservedForInspection(t *testing.T) {
	for name, c := range map[string]struct {
		grants []Entitle
		leases int
	}{
		"the fleet has more":        {[]Entitle{{Slots: 4}}, 3},
		"the node has had the slot": {[]Entitle{{Slots: 4}, {Slots: 4, LastSlot: true}}, 3},
		"two slots arrive":          {[]Entitle{{Slots: 5, LastSlot: true}}, 4},
		"a second slot follows":     {[]Entitle{{Slots: 4, LastSlot: true}, {Slots: 5, LastSlot: true}}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			x, _, _ := stalledEditors(t)
			for _, e := range c.grants {
				x.grantSlots(e)
				x.run(loginTimeAtMost)
			}
			x.wantLeases(time.Minute, c.leases)
			x.wantLookup("", true)
		})
	}
}

func TestLastSlotIsReservedAgainAfterAnEdit(t *testing.T) {
	x, edits, waiters := stalledEditors(t)
	x.grantSlots(Entitle{Slots: 4, LastSlot: true})
	x.wantLeases(loginTimeAtMost, 4)
	(*waiters[0])()
	x.wantLeases(loginTimeAtMost, 4)
	(*waiters[1])()
	(*edits[0])()
	x.run(tickInterval)
	x.holdConnections(3)
	x.wantLeases(time.Minute, 3)
	x.wantLookup("", true)
}
