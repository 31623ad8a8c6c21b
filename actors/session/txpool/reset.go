package txpool

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/tds"
)

// A driver's pool asks for a reset only once, with the first request of the connection's next
// user. So the reset must take effect even if that request reaches no server, because it was
// refused, cancelled or answered by the node.

// resets tracks the resets that the client's driver asks for.
type resets struct {
	count      uint32          // number of requests with a reset bit so far; identifies the connection's current user
	pending    tds.Status      // a reset that has not been sent to the client's backend yet
	usedTables bool            // the client has used a table since its last reset; see spidrules.Fetch
	rare       *rareResetState // usually nil
}

// rareResetState is allocated on demand, because few clients need it.
type rareResetState struct {
	inserts    hiddenInserts // those since the last reset
	rolledBack uint64        // descriptor of a transaction ended by a reset, until the client is notified
}

func (s *resets) needRare() *rareResetState {
	if s.rare == nil {
		s.rare = new(rareResetState)
	}
	return s.rare
}

func (s *resets) rolledBack() uint64 {
	if s.rare == nil {
		return 0
	}
	return s.rare.rolledBack
}

func (s *resets) setRolledBack(descriptor uint64) {
	if descriptor != s.rolledBack() {
		s.needRare().rolledBack = descriptor
	}
}

// resetWithoutServer applies the request's reset to the client's state, and releases any backend for
// cleaning. It returns false, and does nothing, if the reset must be sent to the client's backend.
func (c *Client) resetWithoutServer(r *request) bool {
	keeps := r.msg.keepsTransaction()
	if c.machine.Held() && (c.state.OutlivesReset() || keeps && c.machine.Open()) {
		return false
	}
	c.noteResetRollback(keeps)
	c.handles.Reset()
	c.state.Reset(false, c.conn.Now())
	c.code.Reset(!keeps)
	c.publishPins()
	r.msg.reset = false
	late := c.machine.Deferred() && keeps
	d := c.stepKind(txstate.EvReset)
	if late {
		c.stepKind(txstate.EvDeferred)
	}
	if d.Release {
		c.release(bucket.Used, c.conn.Now())
	}
	return true
}

// noteResetRollback remembers which transaction a reset rolls back, so that appendRollback can tell
// the client. It stores the descriptor that the client knows, which may differ from the server's.
func (c *Client) noteResetRollback(keepsTransaction bool) {
	switch ours, servers := c.tran.Descriptors(); {
	case c.machine.Deferred() && !keepsTransaction, c.machine.Transaction() != 0 && c.machine.Transaction() == servers:
		c.resets.setRolledBack(ours)
	case c.machine.Transaction() != 0:
		c.resets.setRolledBack(c.machine.Transaction())
	}
}

// appendRollback appends the rollback token for a transaction that a reset has ended. Drivers keep
// sending its descriptor until they receive that token.
func (s *resets) appendRollback(dst []byte) []byte {
	if s.rolledBack() != 0 {
		dst = tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: tds.TransactionBytes(s.rolledBack())}.Append(dst)
		s.setRolledBack(0)
	}
	return dst
}

// responsePrefix returns the tokens that the node puts before the server's response, and clears
// needsPrefix. The first token acknowledges the client's reset, in place of the server's own
// acknowledgement. The second reports that a reset rolled back a transaction, which this response
// would not mention. Either may be absent.
func (s *resets) responsePrefix(r *request) (b []byte) {
	r.needsPrefix = false
	if r.msg.reset || r.resetAhead && response.AcknowledgesResets(r.client.conn.Version()) {
		b = r.client.acknowledgeReset()
	}
	return s.appendRollback(b)
}

// acknowledgeReset returns the token that acknowledges a reset. The caller must send it, because
// c.recovery assumes that the driver then discards its recovery data.
func (c *Client) acknowledgeReset() []byte {
	c.recovery.Reset()
	return tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
}

// resetWasDiscarded reports whether the server has discarded an abandoned request together with its reset.
func (r *request) resetWasDiscarded() bool {
	return r.msg.reset && r.msg.ignored && !r.response.summary.Reset && !r.response.unparsable
}

// settleReset runs when a request is over. If the request's reset has reached no server, it is applied
// now or added to the next request.
func (c *Client) settleReset(r *request) {
	if !r.msg.reset || r.response.summary.Reset || r.response.unparsable || c.resetWithoutServer(r) {
		return
	}
	c.resets.pending |= r.msg.resetBits()
}

// applyPending adds to the request any reset that an earlier request failed to deliver. If the
// request then has a reset bit, applyPending sets r.msg.reset and counts the reset. Bulk load data
// is left alone.
func (s *resets) applyPending(r *request) {
	if r.msg.typ == tds.PacketBulkLoad {
		return
	}
	r.msg.status |= s.pending
	s.pending = 0
	r.msg.reset = r.msg.status&(tds.StatusReset|tds.StatusResetSkipTran) != 0
	if r.msg.reset {
		s.count++
	}
}
