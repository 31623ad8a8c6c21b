package bucket

import (
	"time"

	"sluice.internal/sluice.git/backend"
)

// checkOvertaking is called when c gets an idle connection in a full bucket. No earlier request of
// the same tenant may be passed over for longer than maxOvertakenTime, if a login could start for it.
func (m *model) checkOvertaking(c *client) {
	st := m.st
	if !c.waited || c.started || st.conns.open != m.limit || st.rateLimited() || st.reach.atLoginLimit(st.settings.MaxParallelLogins) || m.tenants {
		return
	}
	var first *client
	for _, o := range m.clients {
		if m.waits(o) && !o.started && o.precedes(c) && !m.mayBeOvertaken(o) && (first == nil || o.arrival < first.arrival) {
			first = o
		}
	}
	switch {
	case first == nil:
	case first.overtaken.IsZero():
		first.overtaken = m.now
	case m.now.Sub(first.overtaken) > min(maxOvertakenTime, m.timeout/2):
		m.fail("session %d has been overtaken for %v", first.req.Session, m.now.Sub(first.overtaken))
	}
}

// checkReplacement checks that avoidable replacements obey the rate limit. It is called when a
// connection is closed for r. The replacement was avoidable if another waiter wanted that
// connection, and r could have waited for a leased one.
func (m *model) checkReplacement(r *Request, closed *backend.Conn) {
	usable, wanted := false, false
	for c, p := range m.places {
		usable = usable || c.Key == r.Key && p == placeLeased
	}
	for _, o := range m.clients {
		wanted = wanted || m.waits(o) && o.req.Trusted && o.req.Key == closed.Key && !m.st.atTenantLimit(o.req)
	}
	atBound := !r.overtakenAt.IsZero() && m.now.Sub(r.overtakenAt) >= min(maxOvertakenTime, m.timeout/2)
	if r.Background || !r.Trusted || !usable || !wanted || atBound {
		return
	}
	if since := m.now.Sub(m.replaced); since < min(poolTurnoverTime/time.Duration(m.limit), maxReplacementInterval)/urgentPaceFactor {
		m.fail("an avoidable replacement follows another after %v", since)
	}
	m.replaced = m.now
}
