package limits

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// poolWatch compares each waiting process with a single pool that has the fleet's connections and one FIFO queue.
// That pool serves a request at the latest when it has released a connection for each request that was waiting.
type poolWatch struct {
	wave
	delay   time.Duration // the time that may pass before a waiting process has a turn
	waits   map[*host]*poolWait
	ends    []time.Duration // when each request of the fleet was completed
	longest time.Duration   // the longest wait beyond that in a single pool
}

type poolWait struct {
	since time.Duration // the governor's lastServedAt
	dueIn int           // the number of the fleet's completed requests by which a single pool has served the process
}

func (p *poolWatch) completed() (n int) {
	for _, calls := range p.calls {
		n += calls
	}
	return n
}

// watch runs the fleet for d. Each waiting process may delay another by one turn: by maxTurn, and by one released
// connection. A process must first get its own turn. A pause in which no connection is released counts as one turn.
func (p *poolWatch) watch(d time.Duration) {
	for end := p.now + d; p.now < end && len(p.violations) == 0; {
		p.run(p.now + 100*time.Millisecond)
		requests, processes, completed := 0, 0, p.completed()
		for len(p.ends) < completed {
			p.ends = append(p.ends, p.now)
		}
		for i := range p.hosts {
			if g := p.governor(i); g.waits {
				requests += g.want() - g.inUse
				processes++
			}
		}
		for i, h := range p.hosts {
			switch g, w := p.governor(i), p.waits[h]; {
			case !g.waits:
				delete(p.waits, h)
			case w == nil || w.since != g.lastServedAt:
				p.waits[h] = &poolWait{since: g.lastServedAt, dueIn: completed + requests}
			case completed-processes >= w.dueIn:
				late := timeOfReleases(p.ends[w.dueIn-1 : completed-processes])
				p.longest = max(p.longest, late)
				if late > p.delay+time.Duration(processes)*maxTurn {
					p.violation("a single pool would have served n%d %s ago: %s", i, late, p.slots())
				}
			}
		}
	}
}

// timeOfReleases returns the time from the first release to the last. The longest pause between two counts as at most
// maxTurn: a process that has just missed a release cannot be served before the next.
func timeOfReleases(ends []time.Duration) time.Duration {
	var longest time.Duration
	for i := 1; i < len(ends); i++ {
		longest = max(longest, ends[i]-ends[i-1])
	}
	return ends[len(ends)-1] - ends[0] - max(longest-maxTurn, 0)
}

// maxTurn is the time of one turn if nudges are lost: the waiting process reports it, a holder learns of it, and the
// process finds the free slot, each by polling.
const maxTurn = 3 * pollMax

// simulateOnePool runs random waves of work beside open edits, busy pinned programs, long transactions and reports.
// As few as one slot may turn over.
func simulateOnePool(seed uint64, delay time.Duration, setUp func(*world)) *poolWatch {
	nodes := 3 + int(seed%4)
	w := newWave(seed, nodes, 20+int(seed%5)*10)
	for range w.rnd.IntN(nodes + 1) {
		w.addPrevious(w.hosts[w.rnd.IntN(nodes)])
	}
	setUp(w.world)
	held := make([]int, len(w.hosts))
	turning := 1 + w.rnd.IntN(len(w.hosts)+w.size/5)
	for range w.size - turning {
		held[min(w.rnd.IntN(len(held)), w.rnd.IntN(len(held)+2))]++ // uneven
	}
	w.hold(held...)
	p := &poolWatch{wave: w, delay: delay, waits: map[*host]*poolWait{}}
	for range 4 {
		w.disturbGossip([]float64{0, 0.3, 1}[w.rnd.IntN(3)], []float64{0, 0.3, 1}[w.rnd.IntN(3)])
		slowest := queryTimes[w.rnd.IntN(len(queryTimes))]
		for _, i := range w.rnd.Perm(len(w.hosts)) {
			h := w.hosts[i]
			h.busy, h.longShare = w.rnd.IntN(held[i]+1)*w.rnd.IntN(2), []float64{0, 0, 0, 0.02, 0.5}[w.rnd.IntN(5)]
			w.fault("n%d has %d busy pins, and %v of its requests are long", i, h.busy, h.longShare)
			clients := []int{0, 1 + w.rnd.IntN(turning), 1 + w.rnd.IntN(w.size/2)}[w.rnd.IntN(3)]
			w.governor(i).keys = min(clients, 1)
			w.start(i, clients, min(queryTimes[w.rnd.IntN(len(queryTimes))], slowest))
			p.watch(w.upTo(2 * time.Second))
		}
		p.watch(time.Minute)
	}
	return p
}

// TestSimulationOnePool checks that a working ledger serves every waiting process about as soon as a single pool
// would, whatever holds the slots and whatever gossip shows. It takes the flags of TestSimulationProgress.
func TestSimulationOnePool(t *testing.T) { checkOnePool(t, maxTurn, func(*world) {}) }

// The same holds while other buckets make all nodes busy (pacing.go). Such nodes poll less often, so a wait takes longer
// to become a turn.
func TestSimulationOnePoolWhileBusy(t *testing.T) { checkOnePool(t, 3*busyInterval, (*world).keepBusy) }

// In this schedule, three processes begin to wait within a second, and no connection is released for 35 s.
func TestUsedTurnIsReportedAtOnce(t *testing.T) {
	const seed = 273
	if p := simulateOnePool(seed, maxTurn, (*world).keepBusy); len(p.violations) > 0 {
		t.Error(p.report(seed))
	}
}

// In this schedule, a busy node has just synced, gets no nudge, and keeps reusing the only slot that turns over.
func TestBusyHolderLearnsOfATurn(t *testing.T) {
	const seed = 1177
	if p := simulateOnePool(seed, maxTurn, (*world).keepBusy); len(p.violations) > 0 {
		t.Error(p.report(seed))
	}
}

func checkOnePool(t *testing.T, delay time.Duration, setUp func(*world)) {
	first, seeds := progressSeeds()
	var longest time.Duration
	calls, logins := 0, 0
	for seed := first; seed < first+uint64(seeds); seed++ {
		p := simulateOnePool(seed, delay, setUp)
		if len(p.violations)+p.aborted > 0 {
			t.Error(p.report(seed))
		}
		longest, calls, logins = max(longest, p.longest), calls+p.completed(), logins+p.logins
	}
	t.Logf("%d schedules with %d requests and %d logins; a process waited at most %s longer than in a single pool", seeds, calls, logins, longest)
}

// The same check fails if the nodes report nothing that could give them a turn.
func TestOnePoolNeedsTurns(t *testing.T) {
	first, seeds := progressSeeds()
	seeds = max(seeds, 5)
	failed := 0
	for seed := first; seed < first+uint64(seeds); seed++ {
		if p := simulateOnePool(seed, maxTurn, func(w *world) { w.lacksTurns = true }); len(p.violations) > 0 {
			failed++
		}
	}
	t.Logf("a process starved in %d of %d schedules", failed, seeds)
	if failed == 0 {
		t.Error("the check passes without turns")
	}
}

// 38 of 50 connections are taken, four of them by work on n2, and gossip omits the previous processes.
func TestEqualServiceBesideBusyConnections(t *testing.T) {
	for what, occupy := range map[string]func(wave){
		"pinned programs": func(w wave) {
			w.hosts[2].busy = 4
			w.load(2, 11, 0)
		},
		"reports": func(w wave) { w.start(2, 4, time.Hour) },
	} {
		for _, unseen := range []float64{0, 1} {
			t.Run(fmt.Sprint(what, ", unseen ", unseen), func(t *testing.T) {
				w := newWave(1, 3, 50)
				for i := range 3 {
					w.addPrevious(w.hosts[i])
				}
				for i := range w.hosts {
					w.governor(i).inspection = editing
				}
				w.hold(12, 12, 7, 1, 1, 1)
				occupy(w)
				w.disturbGossip(unseen, 0)
				w.run(w.now + 5*time.Second)
				for i := range 3 {
					w.start(i, 16, 400*time.Millisecond)
				}
				w.wantEqualService(t, 3)
			})
		}
	}
}

// A lost machine had the first turn, and only one slot turns over.
func TestTurnOfALostMachineEnds(t *testing.T) {
	w := newWave(1, 3, 21)
	w.hold(10, 5, 5)
	w.disturbGossip(1, 0)
	w.start(1, 1, 40*time.Second)
	w.run(w.now + 5*time.Second)
	w.start(0, 4, 400*time.Millisecond)
	w.run(w.now + 20*time.Second)
	w.hosts[0].vanish()
	w.start(1, 4, 400*time.Millisecond)
	w.run(w.now + 30*time.Second)
	if calls := w.measure(20 * time.Second); calls[1] < 40 {
		t.Errorf("the nodes completed %v requests: %s", calls, w.slots())
	}
}

// Free slots are divided in advance, and a burst gets them back without gossip.
func TestHeadroom(t *testing.T) {
	w := newWave(1, 3, 50)
	w.hold(20, 12, 6)
	for i := range 3 {
		w.governor(i).keys = 1
	}
	w.run(w.now + 20*time.Second)
	if slots := []int{w.governor(0).slots, w.governor(1).slots, w.governor(2).slots}; !slices.Equal(slots, []int{24, 16, 10}) {
		t.Errorf("the nodes have %v slots: %s", slots, w.slots())
	}
	w.disturbGossip(0, 1)
	w.start(2, 10, 400*time.Millisecond)
	w.run(w.now + 2*time.Second)
	logins := w.logins
	w.run(w.now + 20*time.Second)
	if inUse := w.governor(2).inUse; inUse != 16 || w.logins > logins {
		t.Errorf("n2 uses %d slots, after %d further logins: %s", inUse, w.logins-logins, w.slots())
	}
}
