package main

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// watcher records every change of the servers' connection and session counts, with its time.
type watcher struct {
	load   *demand
	series *series
	probe  *rig.Probe
	nodes  int

	mu            sync.Mutex
	servers       []serverCounter
	healthyLedger string // the healthy ledger state; empty: not known yet
}

// serverCounter tracks the connection counts of one server. A primary and its replica have separate
// counters, because each may have as many connections as the bucket's limit.
type serverCounter struct {
	*rig.Witness
	name string
}

func newWatcher(c *rig.Cluster, limit int, l *demand, s *series) *watcher {
	w := &watcher{load: l, series: s, probe: c.Probe, nodes: len(c.Nodes)}
	for i := range c.Servers {
		for _, srv := range c.ServersOf(i) {
			w.servers = append(w.servers, serverCounter{rig.NewWitness(srv, i, limit), srv.Name})
		}
	}
	return w
}

// run polls until ctx ends, and once more afterwards.
func (w *watcher) run(ctx context.Context) {
	for rig.Sleep(ctx, rig.LookEvery) {
		w.poll()
	}
	w.poll()
}

// poll processes the events since the last call.
func (w *watcher) poll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := Sample{At: time.Now()}
	for _, srv := range w.servers {
		s.Sessions = append(s.Sessions, srv.Look())
	}
	w.load.sample(&s)
	for _, state := range w.probe.Ledgers(w.nodes) {
		s.Strange = s.Strange || w.healthyLedger != "" && state != w.healthyLedger
	}
	w.series.add(s)
}

// recordHealthyState records the nodes' current ledger state as the healthy one.
func (w *watcher) recordHealthyState() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if all := w.probe.Ledgers(w.nodes); len(all) > 0 {
		w.healthyLedger = all[0]
	}
}

// overruns counts the overruns so far.
func (w *watcher) overruns() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, srv := range w.servers {
		n += len(srv.Meter.Over)
	}
	return n
}

// results returns each server's counts. Polling must have stopped.
func (w *watcher) results() []serverCounter {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.servers
}
