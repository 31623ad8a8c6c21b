package limits

import (
	"fmt"
	"testing"
	"time"
)

// newOverload returns a fault-free fleet with three slots per node and bucket. Its keepers then get
// the given share of a core, and every pool of every node gets a queue.
func newOverload(t *testing.T, hosts, buckets int, cpu float64) outage {
	t.Helper()
	p := outageParams()
	p.Hold, p.Loan = 15*time.Second, 5*time.Second
	w := newWorld(1, simSetup{hosts: hosts, buckets: buckets, limit: 3 * hosts, witnesses: 3, p: p}, 0)
	w.calm, w.loss = true, 0
	o := outage{w, t}
	o.run(5 * time.Second)
	for _, h := range w.hosts {
		for _, b := range sorted(w.limit) {
			w.after(w.upTo(time.Second), func() { h.setDemand(b, 6) })
		}
	}
	w.after(0, w.turnover)
	o.run(5 * time.Second)
	w.cpu = cpu
	return o
}

// floodWithRequests asks each node for 2,000 loans per second, as peers of older releases do.
func (w *world) floodWithRequests() {
	for _, h := range w.hosts {
		for range 20 {
			h.proc.step(Received{"old#1", Borrow{Loan: w.tag(), Bucket: "b0", N: 1}})
		}
	}
	w.after(10*time.Millisecond, w.floodWithRequests)
}

// A node that can reach the ledger or its witnesses stays in the fleet, however little CPU its
// keeper has. The number of its messages does not depend on the number of waiting buckets.
func TestOverload(t *testing.T) {
	const (
		length    = 20 * time.Second
		perSecond = 25 // messages and ledger calls per second and node
	)
	for _, c := range []struct {
		name           string
		hosts, buckets int
		cpu            float64
		fault          func(w *world)
	}{
		{"healthy ledger", 3, 120, 0.01, func(*world) {}},
		{"slow ledger", 3, 120, 0.01, func(w *world) { w.slowUntil = w.now + length/2 }},
		{"only witnesses", 3, 120, 0.01, func(w *world) { w.store.up = false }},
		{"only witnesses, ample CPU", 3, 120, 1, func(w *world) { w.store.up = false }},
		{"only witnesses, 16 nodes", 16, 120, 0.01, func(w *world) { w.store.up = false }},
		{"only witnesses, flooded by older nodes", 3, 120, 0.01, func(w *world) { w.store.up = false; w.floodWithRequests() }},
		{"only the ledger, flooded by older nodes", 3, 120, 0.01, func(w *world) { w.loseWitnesses(); w.floodWithRequests() }},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.hosts > 3 && (testing.Short() || raceEnabled) {
				t.Skip("takes long, and the smaller fleets cover the same rules")
			}
			t.Parallel()
			o := newOverload(t, c.hosts, c.buckets, c.cpu)
			c.fault(o.world)
			for _, h := range o.hosts {
				h.proc.sent = 0
			}
			o.run(length)
			most, fences := 0, 0
			for _, h := range o.hosts {
				most, fences = max(most, h.proc.sent/int(length.Seconds())), fences+h.proc.notes[NoteFence]
			}
			t.Logf("at most %d messages per second and node", most)
			if fences > 0 {
				t.Errorf("%d fences", fences)
			}
			if most > perSecond {
				t.Errorf("a node sent %d messages per second, want at most %d", most, perSecond)
			}
		})
	}
}

// loseWitnesses cuts all links between nodes.
func (w *world) loseWitnesses() {
	for i := range w.hosts {
		for j := range w.hosts {
			w.cut[[2]int{i, j}] = true
		}
	}
}

// During an outage, slots follow the demand even if the peers' reports of spare slots are wrong.
func TestBorrowingWithOldReports(t *testing.T) {
	for name, busy := range map[string][]int{"no slot was spare": {0, 1, 2}, "other slots were spare": {1}} {
		t.Run(name, func(t *testing.T) {
			o := newOutage(t, 0)
			o.moveDemandTo(busy...)
			o.run(5 * time.Second)
			o.noReports, o.store.up = true, false
			o.run(5 * time.Second)
			for _, to := range []int{0, 2} {
				o.moveDemandTo(to)
				o.runUntilInUse(29, 5*time.Second, fmt.Sprintf("demand moves to n%d", to), to)
				o.checkUtilization(20*time.Second, "ledger away", 0.95, to)
			}
		})
	}
}

// During an outage, one node borrows in 120 buckets at once, and keeps its loans with little CPU
// while older nodes flood everyone with requests.
func TestLoansSurviveOverload(t *testing.T) {
	o := newOverload(t, 3, 120, 0.05)
	o.store.up = false
	for _, b := range sorted(o.limit) {
		o.hosts[0].setDemand(b, 9)
		o.hosts[1].setDemand(b, 0)
		o.hosts[2].setDemand(b, 0)
	}
	o.run(6 * time.Second)
	o.floodWithRequests()
	borrower := o.hosts[0].proc
	for range 2 {
		for name, g := range borrower.govs {
			if g.inUse != 9 {
				t.Fatalf("%s: %d of 9 slots in use after %s", name, g.inUse, o.now)
			}
		}
		o.run(15 * time.Second)
	}
	if n := borrower.notes[NoteLoanLost]; n > 0 {
		t.Errorf("%d loans expired", n)
	}
}
