// Package conversion decides whether a reload's stricter pooling settings apply to connected clients. Those
// settings are session pooling and added reasons in pins.raise. It does no I/O.
//
// A client is converted when those settings are applied to it. It may then keep a backend until it
// disconnects, and a client that gets no backend fails. So a bucket's clients are converted only if all
// of them, in all processes of the fleet, can have a backend each.
package conversion

// Count classifies one process's clients of a bucket, by how a conversion would affect them.
type Count struct {
	Affected int `json:"affected,omitempty"` // the configuration is stricter than the client's settings
	Holding  int `json:"holding,omitempty"`  // not affected, and keeps a connection while idle
	Sharing  int `json:"sharing,omitempty"`  // all others in transaction pooling
	// Kept is how many of the affected clients already keep a backend while idle.
	Kept int `json:"kept,omitempty"`
}

// Share is one process's report on a bucket. Nodes exchange it, so its JSON must stay compatible.
type Share struct {
	Count
	Limit int    `json:"limit"` // max_connections
	Rules uint64 `json:"rules"` // digest of the settings that select a client's pooling mode and pins
}

// Verdict is the result of Decide.
type Verdict struct {
	Affected int // the clients that would be converted
	Held     int // the connections that idle clients keep now
	Needed   int // the lowest limit at which the affected clients fit
	Limit    int // the lowest limit that a process has
	// Settled means that all processes have the same settings. Otherwise Affected is an upper bound.
	Settled bool
}

// Fits reports whether the clients may be converted.
func (v Verdict) Fits() bool { return v.Needed <= v.Limit }

// Decide adds up all processes' reports on a bucket. reserve is the bucket's reserve_connections.
//
// A process with other settings may not have reloaded yet, so any of its clients may turn out to be affected.
// Verdict.Needed includes 10% for new clients, and one connection per process for Sluice's own queries.
func Decide(own Share, others []Share, reserve int) Verdict {
	v := Verdict{Limit: own.Limit, Settled: true}
	holding := 0
	for _, s := range append([]Share{own}, others...) {
		v.Affected += s.Affected
		if s.Rules != own.Rules {
			v.Affected += s.Sharing
		}
		holding += s.Holding
		v.Held += s.Holding + s.Kept
		v.Limit = min(v.Limit, s.Limit)
		v.Settled = v.Settled && s.Rules == own.Rules && s.Limit == own.Limit
	}
	clients := v.Affected + holding
	v.Needed = clients + clients/10 + 1 + len(others) + reserve
	return v
}
