package limits

import (
	"slices"
	"testing"
	"time"
)

// wave is a fleet with one bucket, in which idle clients hold most slots and requests compete for the others.
type wave struct {
	*world
	calls map[*host]int // completed requests
}

func newWave(seed uint64, nodes, limit int) wave {
	w := wave{newWorld(seed, simSetup{hosts: nodes, buckets: 1, limit: limit, witnesses: 3, p: outageParams()}, 0), map[*host]int{}}
	w.calm, w.loss = true, 0
	w.enableTrace()
	w.run(30 * time.Second)
	w.runQueries(func(h *host) { w.calls[h]++ })
	return w
}

// hold lets idle clients hold the given numbers of connections, by host.
func (w wave) hold(held ...int) {
	w.run(w.now + 10*time.Second) // previous processes become eligible for grants
	for i, n := range held {
		w.load(i, n, 0)
	}
	w.run(w.now + 10*time.Second)
}

// start adds busy clients to a host, whose requests take about the given time.
func (w wave) start(host, clients int, queryTime time.Duration) {
	w.fault("the requests of n%d take %s", host, queryTime)
	w.hosts[host].queryTime = queryTime
	w.load(host, w.hosts[host].kept["b0"], clients)
}

// measure returns the requests that each host completes within d.
func (w wave) measure(d time.Duration) (calls []int) {
	clear(w.calls)
	w.run(w.now + d)
	for _, h := range w.hosts {
		calls = append(calls, w.calls[h])
	}
	return calls
}

// disturbGossip makes each host lose each peer with the probability unseen, and else its reports with the probability outdated.
func (w wave) disturbGossip(unseen, outdated float64) {
	for _, h := range w.hosts {
		h.unseen, h.outdated = map[*host]bool{}, map[*host]bool{}
		for _, o := range w.hosts {
			switch {
			case o.name == h.name:
			case w.chance(unseen):
				w.fault("n%d does not see n%d", h.index, o.index)
				h.unseen[o] = true
			case w.chance(outdated):
				w.fault("n%d gets no more reports from n%d", h.index, o.index)
				h.outdated[o] = true
			}
		}
	}
}

// maxUnserved is how long a waiting process may get no connection, apart from the time of running requests.
const maxUnserved = 10 * time.Second

// watchService runs the fleet for d. It records a violation if a process that waits gets no connection within limit.
func (w wave) watchService(d, limit time.Duration) (longest time.Duration) {
	began := w.now
	for w.now < began+d && len(w.violations) == 0 {
		w.run(w.now + 100*time.Millisecond)
		for i, h := range w.hosts {
			if g := w.governor(i); g.waits && h.proc.alive {
				wait := min(h.clock()-g.lastServedAt, w.now-began)
				longest = max(longest, wait)
				if wait > limit {
					w.violation("n%d has got no connection for %s: %s", i, wait, w.slots())
				}
			}
		}
	}
	return longest
}

var queryTimes = []time.Duration{100 * time.Millisecond, 400 * time.Millisecond, 3 * time.Second, 12 * time.Second}

// simulateService runs random waves of work, in which enough slots turn over to give each busy process one. It returns
// the longest wait beyond the time of two requests.
func simulateService(seed uint64, setUp func(*world)) (w wave, longest time.Duration) {
	nodes := 3 + int(seed%4)
	w = newWave(seed, nodes, 20+int(seed%5)*10)
	setUp(w.world)
	for range w.rnd.IntN(nodes + 1) {
		w.addPrevious(w.hosts[w.rnd.IntN(nodes)])
	}
	held := make([]int, len(w.hosts))
	turning := len(w.hosts) + w.rnd.IntN(1+w.size/5)
	for range w.size - turning {
		held[min(w.rnd.IntN(len(held)), w.rnd.IntN(len(held)+2))]++ // uneven
	}
	w.hold(held...)
	for range 4 {
		w.disturbGossip([]float64{0, 0.3, 1}[w.rnd.IntN(3)], []float64{0, 0.3, 1}[w.rnd.IntN(3)])
		slowest := queryTimes[w.rnd.IntN(len(queryTimes))]
		w.run(w.now + w.upTo(5*time.Second))
		for _, i := range w.rnd.Perm(len(w.hosts)) {
			clients := []int{0, 1 + w.rnd.IntN(turning), 1 + w.rnd.IntN(w.size)}[w.rnd.IntN(3)]
			w.governor(i).keys = min(clients, 1)
			w.start(i, clients, min(queryTimes[w.rnd.IntN(len(queryTimes))], slowest))
			w.run(w.now + w.upTo(2*time.Second))
		}
		request := w.longestQuery()
		longest = max(longest, w.watchService(2*(maxUnserved+2*request), maxUnserved+2*request)-2*request)
	}
	return w, longest
}

// longestQuery returns an upper bound for the time that any running or further request needs.
func (w wave) longestQuery() (longest time.Duration) {
	for i, h := range w.hosts {
		longest = max(longest, h.queryTime*5/4)
		for _, q := range w.governor(i).queries {
			longest = max(longest, q.ends-w.now)
		}
	}
	return longest
}

// TestSimulationService checks that a working ledger serves every waiting process, whatever gossip shows, if enough
// slots turn over to give each of them one. It takes the flags of TestSimulationProgress.
func TestSimulationService(t *testing.T) {
	first, seeds := progressSeeds()
	var longest time.Duration
	for seed := first; seed < first+uint64(seeds); seed++ {
		w, wait := simulateService(seed, func(*world) {})
		if len(w.violations) > 0 {
			t.Fatal(w.report(seed))
		}
		longest = max(longest, wait)
	}
	t.Logf("%d schedules; a process waited at most %s beyond two requests", seeds, longest.Round(100*time.Millisecond))
}

// wantEqualService fails if one of the first nodes completes under two thirds of another's requests.
func (w wave) wantEqualService(t *testing.T, nodes int) {
	t.Helper()
	w.run(w.now + 10*time.Second)
	calls := w.measure(time.Minute)[:nodes]
	if slices.Min(calls) == 0 || 3*slices.Min(calls) < 2*slices.Max(calls) || len(w.violations)+w.aborted > 0 {
		t.Errorf("the nodes completed %v requests, and %d were aborted: %s\n%s", calls, w.aborted, w.slots(), w.report(1))
	}
}

// Each of three nodes has a previous process with one pinned client, and 38 of 50 connections are held.
func TestServiceBesidePreviousProcesses(t *testing.T) {
	for _, s := range storeStates {
		t.Run(string(s), func(t *testing.T) {
			w := newWave(1, 3, 50)
			for i := range 3 {
				w.addPrevious(w.hosts[i])
			}
			for i := range w.hosts {
				w.governor(i).inspection = editing
			}
			w.hold(16, 11, 8, 1, 1, 1)
			w.setStore(s)
			for i := range 3 {
				w.start(i, 12, 400*time.Millisecond)
			}
			w.wantEqualService(t, 3)
		})
	}
}

// Two slots turn over while each of three nodes has its inspection slot.
func TestScarceSlotsStayInUse(t *testing.T) {
	const queryTime = 400 * time.Millisecond
	w := newWave(1, 3, 46)
	for i := range 3 {
		w.addPrevious(w.hosts[i])
	}
	for i := range w.hosts {
		w.governor(i).inspection = editing
	}
	w.hold(16, 11, 8, 1, 1, 1)
	for i := range 3 {
		w.start(i, 12, queryTime)
	}
	w.wantEqualService(t, 3)
	if calls := w.measure(time.Minute); calls[0]+calls[1]+calls[2] < int(2*time.Minute/queryTime) {
		t.Errorf("the nodes completed %v requests, which is less than two slots can", calls)
	}
}

func TestServiceWithoutGossip(t *testing.T) {
	for _, queryTime := range queryTimes {
		w := newWave(1, 3, 50)
		w.hold(17, 12, 9)
		w.disturbGossip(1, 0)
		for i := range 3 {
			w.start(i, 12, queryTime)
		}
		w.wantEqualService(t, 3)
	}
}

// Requests that are only slow keep no slot, even if none of their node's requests waits.
func TestSlowRequestsAreNotFixed(t *testing.T) {
	w := newWave(1, 3, 50)
	w.hold(0, 20, 20)
	w.disturbGossip(1, 0)
	w.governor(0).keys = 1
	w.start(0, 10, 12*time.Second)
	w.run(w.now + 20*time.Second)
	w.start(1, 10, 12*time.Second)
	w.run(w.now + 20*time.Second)
	w.wantEqualService(t, 2)
}

// n0 returns none of its 12 slots, and the 4 of n1 are below its fair share.
func TestServiceBesideStuckSlots(t *testing.T) {
	for what, stick := range map[string]func(wave){
		"blocked requests": func(w wave) { w.start(0, 12, time.Hour) },
		"a lost machine": func(w wave) {
			w.start(0, 12, time.Second)
			w.after(5*time.Second, w.hosts[0].vanish)
		},
	} {
		t.Run(what, func(t *testing.T) {
			w := newWave(1, 3, 30)
			w.hold(0, 0, 14)
			w.disturbGossip(1, 0)
			w.start(1, 4, 400*time.Millisecond)
			w.run(w.now + 10*time.Second)
			stick(w)
			w.run(w.now + 10*time.Second)
			w.start(1, 12, 400*time.Millisecond)
			w.start(2, 12, 400*time.Millisecond)
			w.run(w.now + 5*time.Second)
			logins := w.logins
			if calls := w.measure(30 * time.Second); calls[1] == 0 || calls[2] == 0 || w.logins > logins {
				t.Errorf("the nodes completed %v requests, with %d logins: %s", calls, w.logins-logins, w.slots())
			}
		})
	}
}

// The remainder of the division does not follow the longest wait from node to node.
func TestSteadyWaveWithoutGossipMovesNoSlot(t *testing.T) {
	w := newWave(1, 3, 50)
	w.hold(17, 12, 10)
	w.disturbGossip(1, 0)
	for i := range 3 {
		w.start(i, 12, 3*time.Second)
	}
	w.run(w.now + 20*time.Second)
	logins := w.logins
	w.run(w.now + time.Minute)
	if w.logins > logins {
		t.Errorf("%d logins in a minute", w.logins-logins)
	}
}

// With fewer slots than nodes, the nodes take turns by their own claims, which leave out the slots of a lost machine.
func TestTurnsBesideALostMachine(t *testing.T) {
	w := newWave(1, 4, 30)
	w.hold(10, 6, 3, 10)
	w.start(0, 12, 400*time.Millisecond)
	w.run(w.now + 5*time.Second)
	w.hosts[3].vanish()
	w.start(1, 12, 400*time.Millisecond)
	w.start(2, 12, 400*time.Millisecond)
	w.run(w.now + 15*time.Second)
	w.watchService(45*time.Second, 3*maxStarvedPerNode)
	if len(w.violations) > 0 {
		t.Error(w.report(1))
	}
}
