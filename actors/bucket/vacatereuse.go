package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
)

// A request can run for hours, and the governor does not know when it reaches the statement that caused
// its Vacate. Closing every released connection would cost a login per request, so after vacateDuration a
// busy database or login (a scope) reuses connections within these limits, if Vacate.Reuse allows it.
const (
	// reusePeriod is how often all reused connections are retired. A statement that waits for
	// exclusive access then gets it, and a change to a login takes effect.
	reusePeriod = 3 * time.Second
	// closesBeforeReuse is how many released connections are closed in each period. A scope with
	// no more traffic than that never has an idle connection.
	closesBeforeReuse = 2
	// reuseIdleTime is how long a reused connection may be idle. It is short because a statement
	// may be waiting for that session to end.
	reuseIdleTime = 250 * time.Millisecond
	// reuseCheckInterval is how often limitReuse runs while a Vacate waits for its Until channel.
	reuseCheckInterval = reuseIdleTime / 2
)

// reuseState is the current reusePeriod of an openVacancy. The first period starts vacateDuration after the
// Vacate.
type reuseState struct {
	start  time.Time
	closes int // released connections that were closed since start
}

func (r reuseState) allowed() bool { return r.closes >= closesBeforeReuse }

// forbidsReuse reports whether any open vacancy of a scope needs a released connection to be closed.
func (s *vacancies) forbidsReuse(which scope) bool {
	return slices.ContainsFunc(s.open, func(o openVacancy) bool {
		return o.which == which && (!o.mayReuse || !s.vacant[which].reuse.allowed())
	})
}

func (s *vacancies) startReusePeriod(which scope, start time.Time) {
	v := s.vacant[which]
	v.reuse = reuseState{start: start}
	s.vacant[which] = v
}

// closeVacated closes a released connection for which mustClose is true.
func (s *state) closeVacated(c *backend.Conn, now time.Time) []effect {
	for which, v := range s.vacancies.vacant {
		if which.has(c) && !now.Before(v.reuse.start) {
			v.reuse.closes++
			s.vacancies.vacant[which] = v
		}
	}
	return []effect{s.close(c, "database released")}
}

// limitReuse applies reusePeriod and reuseIdleTime to the open vacancies.
func (s *state) limitReuse(now time.Time) (out []effect) {
	for _, o := range s.vacancies.open {
		r := s.vacancies.vacant[o.which].reuse
		over := now.Sub(r.start) >= reusePeriod
		if over {
			s.vacancies.startReusePeriod(o.which, now)
		}
		switch {
		case !r.allowed():
		case over:
			out = append(out, s.retireScope(o.which, now)...)
		default:
			out = append(out, s.closeIdleIn(o.which, func(c *backend.Conn) bool { return now.Sub(c.IdleSince) >= reuseIdleTime })...)
		}
	}
	return out
}

// reuseCheck is a message that the governor sends itself while a Vacate waits for its Until channel.
type reuseCheck struct{}

func (reuseCheck) bucketMsg() {}

func (g *governor) scheduleReuseCheck(c *actor.Context[Msg]) {
	if v := &g.state.vacancies; len(v.open) > 0 && !v.checkScheduled {
		v.checkScheduled = true
		c.After(reuseCheckInterval, reuseCheck{})
	}
}

func (g *governor) checkReuse(c *actor.Context[Msg], now time.Time) {
	g.state.vacancies.checkScheduled = false
	g.run(c, g.state.limitReuse(now))
	g.scheduleReuseCheck(c)
}
