package txpool

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// After INSERT BULK the server waits for rows although no request is running. A driver whose data
// source fails sends an attention instead, and the server must receive that attention.

// answerAttention answers an attention that arrived while no request was running. Usually the node
// just acknowledges it. If the server is waiting for the rows of a bulk load, the node first
// cancels that load on the server.
func (c *Client) answerAttention() {
	if c.lease == nil || !c.state.PinnedBy(statement.BulkLoad) {
		c.acknowledgeAttention()
		return
	}
	c.state.LoadAbandoned(c.conn.Now())
	ended, err := c.cancelLoad()
	if err != nil {
		c.conn.Close(bucket.Broken, c.conn.Loss(c.lease, err))
		return
	}
	done := tds.Done{Status: tds.DoneAttention | tds.DoneError, CurCmd: tds.CurCmdNone}
	c.publishPins()
	c.checkWriteError(c.conn.Wire.Reply(done.Append(ended, c.conn.Version())))
	c.submitReview()
}

// cancelLoad sends the server an attention and reads its acknowledgement. If the attention has ended
// the client's transaction, as under XACT_ABORT, it returns the token that reports this to the client.
func (c *Client) cancelLoad() (ended []byte, err error) {
	link := c.idleLink(c.conn.Host().Grace)
	in, err := link.Cancel()
	link.close()
	if err != nil {
		return nil, err
	}
	if c.machine.Transaction() != 0 && in.Transaction.Changed && !in.Transaction.Opened() {
		ended = c.appendServerRollback(nil)
		c.state.RolledBack(c.conn.Now())
		c.stepKind(txstate.EvEnded)
	}
	return ended, nil
}
