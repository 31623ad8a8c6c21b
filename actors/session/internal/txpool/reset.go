package txpool

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// A driver's pool asks for a reset only once, with the first request of the connection's next
// user. So the reset must take effect even if that request reaches no server, because it was
// refused, cancelled or answered by the node.

// resets tracks the resets that the client's driver asks for.
type resets struct {
	count  uint32     // identifies the connection's current user
	owed   tds.Status // a reset that the client's backend has yet to get
	undone uint64     // a transaction that a reset has ended, and whose end the client has yet to get
}

// resetWithoutServer does what the reset of a request asks for without a server. It returns
// false, and does nothing, if the client's backend has to get the reset itself.
func (p *Pool) resetWithoutServer(r *request) bool {
	keeps := r.keepsTransaction()
	if p.core.Held() && (outlivesReset(&p.state) || p.outOfStep || keeps && p.core.Open()) {
		return false
	}
	p.noteUndone(keeps)
	p.handles.Reset()
	p.resetState()
	p.code.Reset(!keeps)
	p.conn.Pins.Set(p.state.Pins(), p.settings.Pins)
	r.msg.reset = false
	late := p.core.Deferred() && keeps
	d := p.on(txstate.EvReset)
	if late {
		p.on(txstate.EvDeferred)
	}
	if d.Release {
		p.release(bucket.Used, p.conn.Now())
	}
	return true
}

// noteUndone records which transaction a reset ends, as the client names it.
func (p *Pool) noteUndone(keepsTransaction bool) {
	switch ours, servers := p.tran.Descriptors(); {
	case p.core.Deferred() && !keepsTransaction, p.core.Transaction() != 0 && p.core.Transaction() == servers:
		p.resets.undone = ours
	case p.core.Transaction() != 0:
		p.resets.undone = p.core.Transaction()
	}
}

// resetState applies the client's reset to what is known of its session.
func (p *Pool) resetState() {
	if p.lease != nil && p.leavesResidue() {
		p.session().needsCleaning = true
	}
	p.state.Settings = p.afterOwnReset(p.state.Settings)
	p.state.Reset()
	p.code.Unread.Discard()
}

// outlivesReset reports whether there is state that a reset does not end.
func outlivesReset(st *statement.State) bool {
	s := st.Settings.AfterReset()
	return s.Unfollowed() != 0 || pinnedBy(st, statement.ExecuteAs, statement.AppRole, statement.DTC)
}

// appendUndone appends the end of a transaction that the client was not told of:
// drivers name theirs in the request that resets the connection, and go on to do
// so until they hear that it was rolled back.
func (s *resets) appendUndone(dst []byte) []byte {
	if s.undone != 0 {
		dst = tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: tds.TransactionBytes(s.undone)}.Append(dst)
		s.undone = 0
	}
	return dst
}

// beginningOf returns what the client must be told before the server's response: the end of
// a transaction that the server does not know of. The acknowledgement of a reset comes first,
// and is left out of the response.
func (s *resets) beginningOf(r *request) (b []byte) {
	r.response.prefixed = false
	if r.msg.reset || r.run.resetAhead && response.AcknowledgesResets(r.pooling.conn.Version()) {
		b = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
	}
	return s.appendUndone(b)
}

// dropped reports whether the server has dropped the request, which the client gave
// up before its end, and its reset with it.
func (r *request) dropped() bool {
	return r.msg.reset && r.msg.ignored && !r.response.found.Reset && !r.response.lost
}

// settleReset is called when a request is over. If its reset has reached no server, it is
// done now or comes with the next request.
func (p *Pool) settleReset(r *request) {
	if !r.msg.reset || r.response.found.Reset || r.response.lost || p.resetWithoutServer(r) {
		return
	}
	p.resets.owed |= r.msg.status & (tds.StatusReset | tds.StatusResetSkipTran)
}

// take notes whether the request asks for a reset, or brings one along
// that an earlier one could not.
func (s *resets) take(r *request) {
	if r.msg.typ == tds.PacketBulkLoad {
		return
	}
	if s.owed != 0 {
		r.msg.status |= s.owed
		s.owed = 0
	}
	if r.msg.reset = r.msg.status&(tds.StatusReset|tds.StatusResetSkipTran) != 0; r.msg.reset {
		s.count++
	}
}
