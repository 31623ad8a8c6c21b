package blocking

import (
	"slices"
	"time"
)

// Clock implements idle_blocker_timeout for one bucket. Every process runs one on the same facts, and ends only the
// first of Report.Candidates. When that client no longer blocks, every candidate's time begins again.
//
// Each candidate has its own time, because chains grow and shrink as waiters reach their command timeouts. So the
// first candidate can change again and again in a stall that never ends.
type Clock struct {
	since      map[Ticket]time.Time // for each candidate, the first report since which it has been one
	first      Ticket
	lastAnswer time.Time
}

// Observe advances the clock, and returns the client of this process that must be ended, or nil. limit is the
// bucket's max_connections. r is nil if nobody waits.
func (c *Clock) Observe(r *Report, limit int, timeout time.Duration) *Blocker {
	all := r.Candidates(limit)
	if len(all) == 0 || timeout <= 0 {
		*c = Clock{}
		return nil
	}
	stillBlocks := slices.ContainsFunc(r.Blockers, func(b Blocker) bool { return b.Ticket() == c.first })
	if !stillBlocks || r.AskedAt.Sub(c.lastAnswer) > MaxAge {
		*c = Clock{}
	}
	c.track(all, r)
	if !all[0].Local || r.AskedAt.Sub(c.since[c.first]) < timeout {
		return nil
	}
	*c = Clock{}
	return &all[0]
}

// track starts the time of new candidates, and forgets the clients that are no longer candidates.
func (c *Clock) track(candidates []Blocker, r *Report) {
	since := make(map[Ticket]time.Time, len(candidates))
	for _, b := range candidates {
		start, known := c.since[b.Ticket()]
		if !known {
			start = r.At
		}
		since[b.Ticket()] = start
	}
	*c = Clock{since: since, first: candidates[0].Ticket(), lastAnswer: r.AskedAt}
}
