package limits

import (
	"testing"
	"time"
)

// ContendedFleet is a simulated fleet whose buckets are all full. BenchmarkRedisCost replays its ledger calls.
type ContendedFleet struct {
	Nodes, Buckets int
	Slots          int           // per bucket
	Clients        int           // per node and bucket
	Request, Pause time.Duration // mean length of a request, and of a client's pause after it
}

// Recording is what a fleet did during its warm-up, and then during the measured period.
type Recording struct {
	WarmUp, Measured []Op
	Period           time.Duration
	Requests, Logins int     // in the measured period
	Used             float64 // mean share of the slots that ran a request
}

// Items returns the number of buckets that the measured Syncs carry.
func (r Recording) Items() (n int) {
	for _, op := range r.Measured {
		if s, isSync := op.(Sync); isSync {
			n += len(s.Items)
		}
	}
	return n
}

// Record simulates the fleet, and returns its ledger calls in the order of their execution.
func (f ContendedFleet) Record(t testing.TB) Recording {
	t.Helper()
	p := outageParams()
	p.Closing = 20 * time.Millisecond
	w := newWorld(1, simSetup{hosts: f.Nodes, buckets: f.Buckets, limit: f.Slots, witnesses: 3, p: p}, 0)
	w.calm, w.loss, w.checksOnlyLimit = true, 0, true
	r := Recording{Period: 4 * p.Heartbeat}
	w.executed = func(op Op) { r.Measured = append(r.Measured, op) }
	w.run(8 * time.Second)
	f.runClients(w, func() { r.Requests++ })
	w.run(w.now + max(f.Request+f.Pause, 15*time.Second))
	r.WarmUp, r.Measured = r.Measured, nil
	r.Requests, w.logins = 0, 0
	const samples = 120
	for range samples {
		w.run(w.now + r.Period/samples)
		for _, h := range w.hosts {
			for _, g := range h.proc.govs {
				r.Used += float64(g.inUse) / float64(samples*f.Buckets*f.Slots)
			}
		}
	}
	r.Logins = w.logins
	if len(w.violations) > 0 {
		t.Fatal(w.report(1))
	}
	return r
}

// runClients starts the clients at random times, and calls completed after each of their requests.
func (f ContendedFleet) runClients(w *world, completed func()) {
	var govs []*gov
	request := func(g *gov) func() { return func() { g.p.h.setDemand(g.bucket, g.want()+1) } }
	for _, h := range w.hosts {
		h.queryTime = f.Request
		for _, b := range sorted(w.limit) {
			h.proc.govs[b].keys = 1
			govs = append(govs, h.proc.govs[b])
			for range f.Clients {
				w.after(w.upTo(f.Request+f.Pause), request(h.proc.govs[b]))
			}
		}
	}
	var tick func()
	tick = func() {
		for _, g := range govs {
			g.advanceQueries(func() {
				completed()
				if f.Pause > 0 {
					g.p.h.want[g.bucket]--
					w.after(w.upTo(2*f.Pause), request(g))
				}
			})
			if w.now%time.Second == 0 { // a real governor reports other changes at its tick
				g.report(false)
			}
		}
		w.after(50*time.Millisecond, tick)
	}
	tick()
}
