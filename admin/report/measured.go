package report

import (
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/plural"
)

// concludeMeasured sets the status and summary of a bucket that already uses transaction pooling. If the measurement
// is complete, it also recommends max_connections, and adds notes on how far to trust that value.
func (b *Bucket) concludeMeasured(s settings, now time.Time) {
	observedClients := b.Connections // they logged in during observe mode, and each still has its own connection
	switch {
	case observedClients > 0:
		b.Status = Switching
		b.Summary = fmt.Sprintf("keep max_connections %d: %d clients still have session pooling", b.MaxConnections, observedClients)
	case b.unmeasured || s.partial:
		b.Status = TooLittleData
		b.Summary = "too little data: not every node has measured this bucket"
	case b.Measured.Requests < minRequests:
		b.setTooFewRequests(b.Measured.Requests)
	default:
		b.Status = Measured // set first, because isShort depends on it
		b.recommendMeasuredLimit(s)
		b.addMeasurementNotes(s, now)
	}
}

// recommendMeasuredLimit calculates the limit that the measured use needs. It recommends that limit only if no requests
// wait, and the change saves at least 10%. Otherwise RecommendedConnections is the current limit.
func (b *Bucket) recommendMeasuredLimit(s settings) {
	furtherKinds := max(b.connectionKinds(s)-1, 0)
	limit := withHeadroom(b.measuredNeed()+b.expectedPins()) + furtherKinds
	if programs := max(b.Connected, b.PeakConnections); b.Connected > 0 && programs+s.nodes >= b.measuredNeed() { // otherwise some have closed
		limit = min(limit, programs+1)
	}
	limit = b.clampWithReserve(limit, s)
	b.Calculation = b.describeLimit(furtherKinds, limit, s)

	savesTenPercent := 10*limit <= 9*b.MaxConnections
	switch {
	case b.isShort():
		b.RecommendedConnections = b.MaxConnections // only the DBA knows whether the server can take more
		b.Summary = fmt.Sprintf("requests wait: raise max_connections (now %d) if the server can take more", b.MaxConnections)
	case savesTenPercent && b.Waiting == 0:
		b.RecommendedConnections = limit
		b.Summary = fmt.Sprintf("set max_connections %d (now %d)", limit, b.MaxConnections)
	default:
		b.RecommendedConnections = b.MaxConnections
		b.Summary = fmt.Sprintf("keep max_connections %d", b.MaxConnections)
	}
}

// connectionKinds returns the most kinds of connection that were open at once. Connections of different kinds, such as
// those of two logins, cannot serve each other's clients.
func (b *Bucket) connectionKinds(s settings) int {
	if s.sharesDatabasesNow {
		return b.Measured.SharedKeys
	}
	return b.Measured.Keys
}

// measuredNeed returns the connections that serve both the usual use and the waves that are too short to set the peak.
func (b *Bucket) measuredNeed() int { return max(b.Measured.Peak, b.Measured.BusiestAverage) }

// expectedPins returns how many more clients were pinned in observe mode than in the measurement. Enabling pooling
// restarts the programs, which ends their pins only until they repeat the same work.
func (b *Bucket) expectedPins() int { return max(b.Programs.PeakPins-b.measuredPins(), 0) }

// measuredPins returns the most pins of the measurement. The peak alone may have fewer, because a pinned client counts as
// running while it has a request.
func (b *Bucket) measuredPins() int {
	if b.Day == nil {
		return b.Measured.PeakParts.Pins
	}
	return max(b.Measured.PeakParts.Pins, b.Day.Pins)
}

// addMeasurementNotes adds a note for each reason why the recommended limit may be too low or too high.
func (b *Bucket) addMeasurementNotes(s settings, now time.Time) {
	m, kinds := b.Measured, b.connectionKinds(s)
	b.addNoteIf(now.Sub(m.Since) < minObservationPeriod,
		"Measured for only %v. "+coverWholeDay, age(m.Since, now))
	b.addNoteIf(b.expectedPins() > 0,
		"Observe mode saw %s, but the measurement has seen only %d. Pins can return later in the day, so the limit's calculation adds the other %d. "+
			"If you have removed their cause, run sluice report --reset, and measure a whole day.", plural.Count(b.Programs.PeakPins, "pin"), b.measuredPins(), b.expectedPins())
	if d := b.Day; d != nil {
		b.addNoteIf(d.Incomplete, "The history is incomplete, so the lowest limit with safe waits is unknown. For the reason, run sluice report --limit %d.", b.MaxConnections)
		b.addNoteIf(d.CappedWait > 0, "Requests have waited up to %s for max_connections. The safe wait is %s.", waitText(d.CappedWait), waitText(SafeWait.Seconds()))
		b.addNoteIf(d.CappedWait > SafeWait.Seconds() && d.suffered <= SafeWait,
			"That wait was at a lower limit. To learn whether %d keeps waits safe, run sluice report --reset, and measure another day.", b.MaxConnections)
	}
	b.addReleaseNote()
	b.addNoteIf(m.PeakParts.Uninspected > 0,
		"The peak includes %s that Sluice had not inspected, because the programs were too busy or inspection was slow or failing. "+
			"Such transactions count as open edits, but may only have read. If so, a lower limit is enough.", plural.Count(m.PeakParts.Uninspected, "transaction"))
	b.addNoteIf(m.PeakParts.Delayed > 1,
		"Of the other holds, %d waited for the inspection query. If the server answers it faster, a lower limit is enough.", m.PeakParts.Delayed)
	b.addNoteIf(m.Peak > 2*m.P99, briefPeak, m.P99)
	b.addNoteIf(m.Burst > b.RecommendedConnections && !b.isShort(),
		"Use reached %d in a wave or a stall. With a limit of %d, requests wait at such times.", m.Burst, b.RecommendedConnections)
	b.addNoteIf(kinds > m.Peak,
		"Clients use %d kinds of connection, which differ in login, database, host name or driver. The limit allows one of each, to avoid a server login for most requests.", kinds)
	b.addNoteIf(b.SessionClients > 0,
		"The peak includes clients in session pooling, %d at present. If they only logged in before the change of mode, restart them and run sluice report --reset.", b.SessionClients)
}

// addReleaseNote says if programs left transactions open, and the measurement has not tested their release.
func (b *Bucket) addReleaseNote() {
	switch m := b.Measured; {
	case m.PeakParts.Edits == 0:
	case m.Released == 0 && m.Inspected == 0:
		b.addNoteIf(true, "Programs left transactions open, but Sluice has released and inspected none. So this measurement has not tested either on your server, "+
			"and the limit allows a connection for each such transaction. SHOW CLIENTS says why they are kept.")
	case m.Inspected == 0 && b.InspectTransactions:
		b.addNoteIf(true, "Programs left transactions open, but Sluice has inspected none. So this measurement has not tested inspection on your server. "+
			"SHOW POOLING says whether inspection is active.")
	}
}

// describeLimit lists the terms of the limit. kinds is the number of kinds of connection after the first.
func (b *Bucket) describeLimit(kinds, limit int, s settings) string {
	need, basis := b.measuredNeed(), "peak"
	if need > b.Measured.Peak {
		basis = "busiest 10-second average"
	}
	text, sum := fmt.Sprintf("%s %d", basis, need), need
	add := func(n int, purpose string) {
		if n > 0 {
			text += fmt.Sprintf(" + %d %s", n, purpose)
			sum += n
		}
	}
	add(b.expectedPins(), "for pins that observe mode saw")
	add(withHeadroom(sum)-sum-1, "headroom (25%)")
	add(1+b.furtherInspectors(s), "for inspection and lookups")
	add(kinds, "for further kinds of connection")
	add(b.reserved(s), "reserve")
	text += fmt.Sprintf(" = %d", sum)
	switch {
	case limit > sum:
		text += fmt.Sprintf(", raised to %d for min_idle", limit)
	case limit < min(sum, b.MaxConnections):
		text += fmt.Sprintf(", lowered to %d: one for each program, and Sluice's own", limit)
	case limit < sum:
		text += ", but the report never advises more than the current limit"
	}
	return text
}

// describePeak breaks the measured peak down.
func (b *Bucket) describePeak() string {
	d := b.Measured.PeakParts
	parts := []string{
		plural.Count(d.Running, "running request"), plural.Count(d.Edits, "open edit"), plural.Count(d.Pins, "pin"), plural.Count(d.Other, "other hold"),
	}
	return strings.Join(parts, ", ")
}
