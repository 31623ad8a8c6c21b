package limits

import "slices"

// members is a session's copy of the list of sessions that may own slots.
type members struct {
	version  uint64 // the ledger's version of the list
	sessions []Session
	complete bool // the list includes every session that owns slots
}

// updateFrom stores the member list of a reply. A recovering ledger's list is incomplete, so
// it is merged with the previous one.
func (m *members) updateFrom(r Reply) {
	if r.Members == nil {
		return
	}
	m.version = r.Version
	if r.Open {
		m.sessions, m.complete = r.Members, true
		return
	}
	m.sessions = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(m.sessions), r.Members...))))
}

// equalShare divides a limit among the sessions, rounding up.
func (m *members) equalShare(limit int) int { return ceil(limit, max(len(m.sessions), 1)) }
