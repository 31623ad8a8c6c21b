package limits

import (
	"fmt"
	"testing"
	"time"
)

// storeState is the condition of the ledger's store in a test of progress.
type storeState string

const (
	storeUp   storeState = "up"
	storeDown storeState = "down"
	storeHung storeState = "hung"
)

var storeStates = []storeState{storeUp, storeDown, storeHung}

func (w *world) setStore(s storeState) {
	w.fault("the store is %s", s)
	w.store.up, w.storeRefuses = s == storeUp, s == storeDown
}

// newThinFleet returns a fault-free fleet with default timings, in which all slots are distributed.
func newThinFleet(seed uint64, hosts, limit int) *world {
	w := newWorld(seed, simSetup{hosts: hosts, buckets: 1, limit: limit, witnesses: 3, p: outageParams()}, 0)
	w.calm, w.loss = true, 0
	w.run(30 * time.Second)
	w.turnover()
	return w
}

// load gives a host two kinds of clients: kept never release their connections, and brief do.
func (w *world) load(host, kept, brief int) {
	w.fault("n%d keeps %d connections, and wants %d more", host, kept, brief)
	w.hosts[host].kept["b0"] = kept
	w.hosts[host].setDemand("b0", kept+brief)
}

func (w *world) governor(host int) *gov { return w.hosts[host].proc.govs["b0"] }

// The bounds of the progress properties.
const (
	maxUnused = 5 * time.Second
	// A node may have to wait for the turns of all others, and each turn takes a few rounds of gossip.
	maxStarvedPerNode = 4 * time.Second
)

// progress checks that the live nodes of a fleet with one bucket make progress.
type progress struct {
	*world
	usedAt       time.Duration // the last time when no request waited, or no usable slot was unused
	allKeptAt    time.Duration // the last time when every connection in use was kept
	unused, wait time.Duration // the longest times seen
}

func (p *progress) watch() {
	unused, waiting, turning, wait := 0, 0, 0, time.Duration(0)
	if p.store.up {
		unused = p.size - p.store.ledger.buckets["b0"].used()
	}
	for i, h := range p.hosts {
		g := p.governor(i)
		unused += max(h.proc.node.buckets["b0"].entitled()-g.inUse-g.inspectionSlots()-g.closing, 0)
		turning += g.inUse - g.kept()
		if g.waits {
			waiting++
			wait = max(wait, h.clock()-g.lastServedAt)
		}
	}
	if unused == 0 || waiting == 0 {
		p.usedAt = p.now
	}
	if turning+unused == 0 {
		p.allKeptAt = p.now
	}
	p.unused = max(p.unused, p.now-p.usedAt)
	p.wait = max(p.wait, min(wait, p.now-p.allKeptAt))
	switch {
	case p.unused > maxUnused:
		p.violation("%d slots are unused while requests wait: %s", unused, p.slots())
	case p.wait > time.Duration(len(p.hosts))*maxStarvedPerNode:
		p.violation("a node starves while %d connections turn over: %s", turning, p.slots())
	case p.aborted > 0:
		p.violation("a connection in use was closed: %s", p.slots())
	default:
		p.after(100*time.Millisecond, p.watch)
	}
}

func (w *world) slots() (text string) {
	for _, h := range w.hosts {
		b := h.proc.node.buckets["b0"]
		text += fmt.Sprintf("\n    %s claims %d, %+v", h.name, b.claimed, h.proc.node.bucketView(b))
	}
	return text
}

// simulateProgress runs random loads on a fleet with few slots per node, while the store comes and goes.
func simulateProgress(seed uint64, setUp func(*world)) *progress {
	hosts := 3 + int(seed%7)
	w := newThinFleet(seed, hosts, hosts*(1+int(seed/7%5))+int(seed%3))
	setUp(w)
	w.stopAtViolation = true
	w.enableTrace()
	p := &progress{world: w, usedAt: w.now, allKeptAt: w.now}
	p.watch()
	for range 6 {
		w.setStore(storeStates[w.rnd.IntN(len(storeStates))])
		keepable, busy := w.rnd.IntN(w.size), w.rnd.Float64()
		for _, i := range w.rnd.Perm(hosts) {
			kept, brief := w.rnd.IntN(keepable+1), w.rnd.IntN(2)
			if w.chance(busy) {
				brief = w.rnd.IntN(w.size + 1)
			}
			keepable -= kept
			w.load(i, kept, brief)
		}
		w.run(w.now + w.upTo(time.Duration(2*hosts)*maxStarvedPerNode))
	}
	return p
}

// TestSimulationProgress checks that slots go where they are needed, with the store up, down and hung.
// It takes the flags -sim.seeds, -sim.first and -sim.seed.
func TestSimulationProgress(t *testing.T) { checkProgress(t, func(*world) {}) }

// progressSeeds returns the first seed and the number of schedules for a test of progress.
func progressSeeds() (first uint64, seeds int) {
	first, seeds = *simFirst, *simSeeds
	switch {
	case *simSeed != 0:
		first, seeds = *simSeed, 1
	case seeds == 0 && (testing.Short() || raceEnabled):
		seeds = 3
	case seeds == 0:
		seeds = 21
	}
	return first, seeds
}

func checkProgress(t *testing.T, setUp func(*world)) {
	first, seeds := progressSeeds()
	var unused, wait time.Duration
	for seed := first; seed < first+uint64(seeds); seed++ {
		p := simulateProgress(seed, setUp)
		if len(p.violations) > 0 {
			t.Fatal(p.report(seed))
		}
		unused, wait = max(unused, p.unused), max(wait, p.wait)
	}
	t.Logf("%d schedules; a slot was unused for at most %s, and a node waited at most %s", seeds, unused, wait.Round(100*time.Millisecond))
}

// slotsAreMoving reports whether any slot is free or recalled.
func (w *world) slotsAreMoving() bool {
	staying := 0
	for _, h := range w.hosts {
		b := h.proc.node.buckets["b0"]
		staying += b.owned - b.recalled
	}
	return staying < w.size
}

// inEachStoreState runs a test on a new fleet for each state of the store. before runs while it is up.
func inEachStoreState(t *testing.T, hosts, limit int, before func(*world), test func(*testing.T, *world)) {
	for _, s := range storeStates {
		t.Run(string(s), func(t *testing.T) {
			w := newThinFleet(1, hosts, limit)
			before(w)
			w.run(w.now + 5*time.Second)
			for end := w.now + 5*time.Second; w.now < end && w.slotsAreMoving(); { // an outage would strand those slots
				w.run(w.now + 10*time.Millisecond)
			}
			w.setStore(s)
			w.run(w.now + 5*time.Second)
			test(t, w)
			if len(w.violations)+w.aborted > 0 {
				t.Errorf("%d connections were aborted; %s", w.aborted, w.report(1))
			}
		})
	}
}

func TestKeptConnectionsAreNoShare(t *testing.T) {
	inEachStoreState(t, 4, 8, func(w *world) {
		w.load(3, 4, 0)
		for i := range 3 {
			w.load(i, 0, 8)
		}
	}, func(t *testing.T, w *world) {
		w.load(3, 4, 5)
		w.run(w.now + 5*time.Second)
		for i, want := range []int{1, 1, 1, 5} {
			if w.governor(i).inUse != want {
				t.Fatalf("n%d does not use %d slots: %s", i, want, w.slots())
			}
		}
	})
}

func TestOneMissingSlotClosesOneConnection(t *testing.T) {
	inEachStoreState(t, 6, 18, func(w *world) {
		for _, demand := range []int{3, 0} { // leaves idle connections in all slots
			for i := range w.hosts {
				w.load(i, 0, demand)
			}
			w.run(w.now + time.Second)
		}
	}, func(t *testing.T, w *world) {
		w.load(0, 0, 4)
		w.run(w.now + 2*time.Second)
		if open := len(w.servers["b0"].conns); open != 18 || w.governor(0).inUse != 4 || w.logins != 19 {
			t.Errorf("%d connections after %d logins, want 18 after 19: %s", open, w.logins, w.slots())
		}
	})
}

func TestSteadyOverloadMovesNoSlot(t *testing.T) {
	inEachStoreState(t, 4, 15, func(w *world) {
		for i := range w.hosts {
			w.load(i, i%2, 20)
		}
	}, func(t *testing.T, w *world) {
		before := w.logins
		w.run(w.now + time.Minute)
		if logins := w.logins - before; logins > 0 {
			t.Errorf("%d logins in a minute", logins)
		}
	})
}

// A busy node has borrowed all slots. Its lenders get theirs back, and so does a node that had none.
func TestLendersRecall(t *testing.T) {
	w := newThinFleet(1, 4, 3)
	w.setStore(storeDown)
	for busy := range w.hosts {
		w.load(busy, 0, 9)
		for other := range w.hosts {
			if other == busy {
				continue
			}
			w.run(w.now + 5*time.Second)
			w.load(other, 0, 1)
			w.run(w.now + 4*time.Second)
			if w.governor(other).inUse != 1 || w.governor(busy).inUse != 2 {
				t.Fatalf("n%d does not get a slot from n%d: %s", other, busy, w.slots())
			}
			w.load(other, 0, 0)
		}
		w.load(busy, 0, 0)
	}
}

// A draining node renews its loans while they are in use, and gets them back when the borrower has
// other slots for its connections.
func TestDrainRecallsLoans(t *testing.T) {
	w := newThinFleet(1, 4, 8)
	w.setStore(storeDown)
	w.load(0, 8, 0)
	w.run(w.now + 5*time.Second)
	lender := w.hosts[3].proc
	lender.step(Drain{})
	for _, c := range []struct{ kept, lent int }{{8, 2}, {7, 1}, {6, 0}} {
		w.load(0, c.kept, 0)
		w.run(w.now + time.Minute)
		v := lender.node.View(lender.h.clock())
		if v.Buckets[0].Lent != c.lent || v.Lending != (c.lent > 0) || w.governor(0).inUse != c.kept || w.aborted > 0 {
			t.Fatalf("with %d connections kept, %d slots should be lent; %d aborted: %s", c.kept, c.lent, w.aborted, w.slots())
		}
	}
}

// No node can use a loan that was returned while the ledger had not answered its transfer.
func TestProgressBesideAnUnansweredTransfer(t *testing.T) {
	w := newThinFleet(1, 3, 9)
	w.setStore(storeHung)
	w.run(w.now + 5*time.Second)
	w.hosts[0].proc.node.buckets["b0"].loans.lent["stranded"] = &lentLoan{n: 2, state: lentMoving, returned: true}
	w.load(1, 3, 0)
	w.load(2, 0, 20)
	w.run(w.now + 10*time.Second)
	w.load(1, 3, 1)
	w.run(w.now + 5*time.Second)
	if w.governor(1).inUse != 4 || w.governor(2).inUse != 3 {
		t.Errorf("a node starves: %s", w.slots())
	}
}

// The slots of dead nodes are not divided, and their sessions are not the only ones to be nudged.
func TestProgressBesideDeadNodes(t *testing.T) {
	w := newThinFleet(1, 6, 18)
	for _, h := range w.hosts[3:] {
		h.vanish()
	}
	w.load(1, 0, 1)
	w.load(2, 0, 1)
	w.run(w.now + 10*time.Second)
	w.load(0, 6, 0)
	w.run(w.now + time.Second)
	if w.governor(0).inUse != 6 {
		t.Fatalf("idle slots do not move: %s", w.slots())
	}
	w.load(1, 0, 9)
	w.load(2, 0, 9)
	w.run(w.now + 10*time.Second)
	w.load(0, 6, 1)
	w.run(w.now + 5*time.Second)
	if w.governor(0).inUse != 7 {
		t.Errorf("a node starves: %s", w.slots())
	}
}
