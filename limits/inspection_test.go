package limits

import (
	"fmt"
	"testing"
	"time"
)

// inspection is what the kept connections of a simulated governor with an inspection slot do.
type inspection int

const (
	noInspection inspection = iota // the governor has no such slot
	editing
	running
	awaiting
)

func (g *gov) limit() int { return max(g.slots, g.retained) }

// inspectionSlots returns 1 if the governor withholds a slot from its clients, and otherwise 0.
func (g *gov) inspectionSlots() int {
	if g.inspection != noInspection && g.inUse > 0 && g.inUse < g.limit() {
		return 1
	}
	return 0
}

func (g *gov) needsInspectionSlot() bool {
	return g.inUse > 0 && (g.inspection != editing || g.inUse > g.kept())
}

func (g *gov) trimRetained() {
	if g.inspection == noInspection {
		return
	}
	g.retained = min(g.retained, g.inUse+1)
	if !g.needsInspectionSlot() {
		g.retained = 0
	}
}

func (g *gov) reportInspection(u *Usage) {
	switch {
	case g.inspection == noInspection:
	case g.inspectionSlots() > 0:
		u.InUse++
		u.Kept++
		if g.needsInspectionSlot() {
			u.Reserve = InspectionRetained
		}
	case g.inspection == awaiting && g.needsInspectionSlot():
		u.Waiting++
		u.Reserve = InspectionLacking
	case u.Waiting > 0:
		u.Waiting++
	}
}

// All slots are kept, and n0 is the last node to stall. It has no inspection slot.
func TestWhoGetsAnInspectionSlot(t *testing.T) {
	type node struct {
		kept, waiting int
		inspection    inspection
	}
	for _, c := range []struct {
		what  string
		nodes [3]node
		want  string // for each node, the connections in use and the inspection slots
	}{
		{"no node that has only stalled", [3]node{{2, 5, editing}, {4, 0, running}, {4, 0, awaiting}}, "[2 4 4] [0 1 1]"},
		{"unless only edits are open", [3]node{{2, 5, editing}, {4, 0, running}, {4, 0, editing}}, "[2 4 4] [1 1 0]"},
		{"a node without a slot gets an unneeded one", [3]node{{0, 3, running}, {5, 0, running}, {5, 0, editing}}, "[1 5 5] [0 1 0]"},
		{"or else one that is retained", [3]node{{0, 3, running}, {5, 5, running}, {5, 5, running}}, "[1 5 5] [0 0 1]"},
		{"a node that awaits inspection goes first", [3]node{{2, 0, awaiting}, {4, 0, running}, {4, 5, editing}}, "[2 4 4] [1 1 0]"},
		{"even if it has the most slots", [3]node{{6, 0, awaiting}, {2, 0, running}, {2, 5, editing}}, "[6 2 2] [1 1 0]"},
		{"the fleet's last one stays", [3]node{{0, 3, running}, {6, 0, noInspection}, {5, 5, running}}, "[0 6 5] [0 0 1]"},
	} {
		t.Run(c.what, func(t *testing.T) {
			inEachStoreState(t, 3, 12, func(w *world) {
				for i, n := range c.nodes {
					if i > 0 {
						w.governor(i).inspection = n.inspection
					}
					w.load(i, n.kept, 0)
				}
				w.run(w.now + 5*time.Second)
			}, func(t *testing.T, w *world) {
				for _, i := range []int{2, 1, 0} {
					w.governor(i).inspection = c.nodes[i].inspection
					w.load(i, c.nodes[i].kept+c.nodes[i].waiting, 0)
					w.run(w.now + 5*time.Second)
				}
				w.run(w.now + 10*time.Second)
				var inUse, slots []int
				for i := range w.hosts {
					inUse = append(inUse, w.governor(i).inUse)
					slots = append(slots, w.governor(i).inspectionSlots())
				}
				if got := fmt.Sprint(inUse, slots); got != c.want {
					t.Errorf("got %s, want %s: %s", got, c.want, w.slots())
				}
			})
		})
	}
}

func TestWhenTheLastSlotServesRequests(t *testing.T) {
	for _, c := range []struct {
		what       string
		slots      int
		mine, peer ReserveState
		want       bool
	}{
		{"one slot turns over", 14, ReserveNone, InspectionRetained, true},
		{"a peer still reports that slot as kept", 13, ReserveNone, InspectionRetained, true},
		{"the peer's reserve hides its inspection slot", 14, ReserveNone, ReserveFree, true},
		{"a second slot can follow", 15, ReserveNone, InspectionRetained, false},
		{"no node could inspect", 14, ReserveNone, ReserveNone, false},
		{"only this node can inspect", 14, InspectionRetained, InspectionLacking, false},
	} {
		d := division{slots: c.slots}
		d.add("n0", Need{Slots: 5, Kept: 1, Reserve: c.mine})
		d.add("n1", Need{Slots: 15, Kept: 12, Reserve: c.peer})
		d.add("n2", Need{Slots: 4})
		if got := d.sharesLastSlot(); got != c.want {
			t.Errorf("%s: got %t", c.what, got)
		}
	}
}

// TestSimulationProgressWithInspection takes the flags of TestSimulationProgress.
func TestSimulationProgressWithInspection(t *testing.T) {
	checkProgress(t, func(w *world) {
		for i := range w.hosts {
			w.governor(i).inspection = editing + inspection(w.rnd.IntN(3))
		}
	})
}
