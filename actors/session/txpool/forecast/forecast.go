// Package forecast chooses the setup that a released connection gets in advance, so that a pool's idle connections
// cover each usual kind of client. A wrong choice costs a round trip, and never changes a result: the next client
// uses a setup only if it has exactly the right settings (serversession.Link.ReadAhead).
package forecast

import (
	"math"
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
)

// Setup is what a client needs on a connection after a reset. The zero value needs no batch, and also stands for
// every setup that cannot be sent in advance.
type Setup struct {
	Settings statement.Settings
	Begins   bool // the client has a deferred transaction
}

const (
	// A forecast uses the last minHistory handoffs, and historyPerConn more for each connection after the first. A
	// single connection can cover only one setup, so it should follow a change at once.
	minHistory     = 2
	historyPerConn = 16
	maxHistory     = 128
	// minRepeats is how often the history must have the same settings before they are sent in advance.
	minRepeats = 2
	// leadHandoffs is about how many requests arrive before a connection that was taken is replaced by a prepared one.
	leadHandoffs = 1.5
)

// forecast has the recent demand and the current supply of one pool. It has no lock, clock or I/O.
type forecast struct {
	conns   int
	history []*tally // oldest first
	kinds   []*kind  // those in the history or on an idle connection
	none    tally    // setups that cannot be sent in advance, and connections without one
}

// kind counts one set of settings.
type kind struct {
	settings      statement.Settings
	plain, begins tally
}

// tally counts one Setup.
type tally struct {
	kind   *kind // nil in forecast.none
	demand int   // entries in the history
	supply int   // idle connections
}

func (k *kind) demand() int { return k.plain.demand + k.begins.demand }

func (k *kind) unused() bool { return k.demand()+k.plain.supply+k.begins.supply == 0 }

func (t *tally) setup() Setup {
	if t.kind == nil {
		return Setup{}
	}
	return Setup{Settings: t.kind.settings, Begins: t == &t.kind.begins}
}

// record adds a handoff to the history. needed is nil if the client's setup cannot be sent in advance.
func (f *forecast) record(needed *Setup) {
	t := f.tallyOf(needed)
	t.demand++
	f.history = append(f.history, t)
	excess := max(len(f.history)-min(minHistory+historyPerConn*(f.conns-1), maxHistory), 0)
	for _, old := range f.history[:excess] {
		old.demand--
	}
	f.history = slices.Delete(f.history, 0, excess)
	f.kinds = slices.DeleteFunc(f.kinds, (*kind).unused)
}

func (f *forecast) tallyOf(s *Setup) *tally {
	if s == nil {
		return &f.none
	}
	at := slices.IndexFunc(f.kinds, func(k *kind) bool { return k.settings == s.Settings })
	if at < 0 {
		k := &kind{settings: s.Settings}
		k.plain.kind, k.begins.kind = k, k
		at, f.kinds = len(f.kinds), append(f.kinds, k)
	}
	if s.Begins {
		return &f.kinds[at].begins
	}
	return &f.kinds[at].plain
}

// scarcest returns the setup whose idle connections are most likely to run out. The latest one wins a tie.
func (f *forecast) scarcest() *tally {
	var best *tally
	bestRisk, unprepared := math.Inf(-1), f.none.demand
	latest := f.history[len(f.history)-1]
	if latest.setup() == (Setup{}) {
		latest = &f.none
	}
	consider := func(t *tally, demand int) {
		if risk := f.risk(demand, t.supply); risk > bestRisk || risk == bestRisk && t == latest {
			best, bestRisk = t, risk
		}
	}
	for _, k := range f.kinds {
		switch {
		case k.demand() < minRepeats:
			unprepared += k.demand()
			continue
		case k.settings == statement.Settings{}: // the request itself carries the reset
			unprepared += k.plain.demand
		default:
			consider(&k.plain, k.plain.demand)
		}
		consider(&k.begins, k.begins.demand)
	}
	consider(&f.none, unprepared)
	return best
}

// risk returns the logarithm of the probability that more than supply requests for a setup arrive within
// leadHandoffs. Their number is assumed to have a geometric distribution.
func (f *forecast) risk(demand, supply int) float64 {
	mean := leadHandoffs * float64(demand) / float64(len(f.history))
	return float64(supply+1) * math.Log(mean/(1+mean))
}
