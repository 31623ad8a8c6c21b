package txpool

import (
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// undoLookupWait is how long each test of a request waits for lookups. The response is not relayed meanwhile.
const undoLookupWait = 50 * time.Millisecond

// undoOf reports whether a cancel, a rollback and a reset undo a request that has been sent. It analyzes the request
// again, so that other requests pay nothing for the answer.
func undoOf(r *request) storedcode.Undo {
	c, m := r.client, &r.msg
	_, withCode := r.analysis.verdict.Footprint()
	if !r.analysis.hasVerdict || !withCode || !m.buffered() || r.attempt.sent.IsZero() {
		return storedcode.Undo{}
	}
	j := c.settings.Judge.ForUndo()
	j.Version, j.Prepared = c.conn.Version(), r
	var v statement.Verdict
	switch m.typ {
	case tds.PacketSQLBatch:
		v = j.Batch(m.body(), true, r.analysis.want)
	case tds.PacketRPC:
		v = j.RPC(m.body(), true, r.analysis.want)
	default:
		return storedcode.Undo{}
	}
	u := c.code.Undo(&v, r.attempt.sent, time.Now().Add(undoLookupWait))
	if u.TempWrites && (c.state.Tables() != nil || c.state.PinnedBy(statement.TempTable)) {
		return storedcode.Undo{}
	}
	return u
}
