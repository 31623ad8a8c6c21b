package limits

import (
	"fmt"
	"testing"
	"time"
)

// reserving describes a node whose clients never release their connections.
type reserving struct {
	kept, waiting int
	reserve       ReserveState
}

func (r reserving) slots() int {
	if r.reserve == ReserveFree {
		return r.kept + 1
	}
	return r.kept
}

func (w *world) reserve(host int, r reserving) {
	g := w.governor(host)
	g.reserve, g.retained = r.reserve, 0
	if r.reserve == ReserveFree {
		g.retained = r.slots()
	}
	w.load(host, r.kept+r.waiting, 0)
}

// All slots are kept, and n0 is the last node to stall.
func TestWhoGetsTheLastSlotOfAReserve(t *testing.T) {
	for _, c := range []struct {
		what  string
		nodes [3]reserving
		want  string // the connections in use on each node, and the free reserves
	}{
		{"no node that has only stalled", [3]reserving{{3, 5, ReserveFree}, {3, 5, ReserveFree}, {4, 5, ReserveNone}}, "[3 3 4] 2"},
		{"a deadlocked node", [3]reserving{{2, 1, ReserveLacking}, {4, 5, ReserveFree}, {4, 5, ReserveFree}}, "[3 4 4] 1"},
		{"also the fleet's last", [3]reserving{{2, 1, ReserveLacking}, {5, 5, ReserveNone}, {4, 5, ReserveFree}}, "[3 5 4] 0"},
		{"a node without a slot", [3]reserving{{0, 3, ReserveNone}, {5, 5, ReserveFree}, {5, 5, ReserveFree}}, "[1 5 5] 1"},
		{"but not the last of a stalled fleet", [3]reserving{{0, 3, ReserveNone}, {6, 5, ReserveNone}, {5, 5, ReserveFree}}, "[0 6 5] 1"},
		{"only that of a full one", [3]reserving{{0, 3, ReserveNone}, {6, 0, ReserveNone}, {5, 0, ReserveFree}}, "[1 6 5] 0"},
	} {
		t.Run(c.what, func(t *testing.T) {
			inEachStoreState(t, 3, 12, func(w *world) {
				for i, n := range c.nodes {
					w.load(i, n.slots(), 0)
				}
				w.run(w.now + 5*time.Second)
				for i, n := range c.nodes {
					w.reserve(i, reserving{n.kept, 0, n.reserve})
				}
			}, func(t *testing.T, w *world) {
				for _, i := range []int{2, 1, 0} {
					w.reserve(i, c.nodes[i])
					w.run(w.now + 5*time.Second)
				}
				w.run(w.now + 10*time.Second)
				var inUse []int
				free := 0
				for i, h := range w.hosts {
					g := w.governor(i)
					inUse, free = append(inUse, g.inUse), free+g.freeReserve()
					if h.proc.node.buckets["b0"].entitled() < g.retained {
						t.Errorf("n%d has given away a slot that its governor retains", i)
					}
				}
				if got := fmt.Sprint(inUse, free); got != c.want {
					t.Errorf("got %s, want %s: %s", got, c.want, w.slots())
				}
			})
		})
	}
}
