package statement

import "sluice.internal/sluice.git/tds"

// Recovery tracks a server's session recovery reports, which say whether a new
// login could restore the session's state. Unrecoverable state is state that
// the analyzer may have missed, such as what a stored procedure left. The zero
// value is a session that has just logged in.
//
// A report can show that state exists, but never that none does. Servers need
// not report, and are not known to report everything.
type Recovery struct {
	unrecoverable [4]uint64 // bit set of the state ids that cannot be recovered
	last          uint32    // SeqNo of the latest token
	off           bool      // the server has stopped reporting, or reported unrecoverable state without an id
}

// Apply records which states a SESSIONSTATE token reports as recoverable or unrecoverable.
//
// A token whose sequence number has gone backward may be stale, so it can only mark states as
// unrecoverable. The next token is still compared with this lower number, because an unannounced reset
// may have restarted the numbering.
func (r *Recovery) Apply(s tds.SessionState) {
	if s.SeqNo == tds.RecoveryOff || len(s.States) == 0 && !s.Recoverable {
		r.off = true
		return
	}
	old := s.SeqNo < r.last
	r.last = s.SeqNo
	for _, v := range s.States {
		word, bit := v.ID/64, uint64(1)<<(v.ID%64)
		switch {
		case !s.Recoverable:
			r.unrecoverable[word] |= bit
		case !old:
			r.unrecoverable[word] &^= bit
		}
	}
}

// Reset records an acknowledged RESETCONNECTION, after which the server
// reports only changes. A server that has stopped reporting does not resume.
// The next token may have any sequence number, because it is unknown whether
// SQL Server restarts them.
func (r *Recovery) Reset() { *r = Recovery{off: r.off} }

// Off reports whether the server has stopped reporting. The connection should
// then serve no other client, because leftover state would go unnoticed even
// after a reset.
func (r *Recovery) Off() bool { return r.off }

// Recoverable reports whether the server has reported no unrecoverable state.
func (r *Recovery) Recoverable() bool { return !r.off && r.unrecoverable == [4]uint64{} }
