package limits

import (
	"slices"
	"time"
)

// This file gives simulated requests a length, which world.turnover does not.

// query is a request that has a connection.
type query struct{ began, ends time.Duration }

func (g *gov) patience() time.Duration { return g.leaseTime.Patience() }

func (g *gov) queriesOlderThan(age time.Duration) (n int) {
	for _, q := range g.queries {
		if g.p.h.w.now-q.began >= age {
			n++
		}
	}
	return min(n, g.inUse-g.kept())
}

// runQueries ends each request of the bucket b0 after about its host's queryTime. It calls completed for each.
func (w *world) runQueries(completed func(*host)) {
	for i, h := range w.hosts {
		if !h.proc.alive {
			continue
		}
		g := w.governor(i)
		g.advanceQueries(func() { completed(h) })
		g.report(false)
	}
	w.after(50*time.Millisecond, func() { w.runQueries(completed) })
}

// advanceQueries ends the requests that are due, and starts one on each connection that has none. It calls ending
// before it releases a connection.
func (g *gov) advanceQueries(ending func()) {
	w := g.p.h.w
	ended := func(q query) bool { return q.ends <= w.now }
	for at := slices.IndexFunc(g.queries, ended); at >= 0; at = slices.IndexFunc(g.queries, ended) {
		if g.waits {
			g.leaseTime.Add(w.now - g.queries[at].began)
		}
		g.queries = slices.Delete(g.queries, at, at+1)
		ending()
		g.releaseOne()
	}
	running := g.inUse - g.kept()
	g.queries = g.queries[:min(len(g.queries), running)]
	for len(g.queries) < running {
		g.queries = append(g.queries, query{w.now, w.now + g.p.h.nextQueryTime()})
	}
}

func (h *host) nextQueryTime() time.Duration {
	if h.longShare > 0 && h.w.chance(h.longShare) {
		return 20*time.Second + h.w.upTo(100*time.Second)
	}
	return h.queryTime*3/4 + h.w.upTo(h.queryTime/2)
}

// addPrevious starts a process that stands for a previous process of h after an upgrade. It returns its index.
func (w *world) addPrevious(h *host) int {
	previous := &host{w: w, index: len(w.hosts), name: h.name, rate: h.rate, successor: h, want: map[string]int{}, kept: map[string]int{}, conf: h.conf}
	w.hosts = append(w.hosts, previous)
	previous.start()
	previous.proc.step(Witnessing{On: false})
	return previous.index
}
