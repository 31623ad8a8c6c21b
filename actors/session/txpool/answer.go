package txpool

import (
	"sluice.internal/sluice.git/tds"
)

// respond sends the client the node's own response to a request.
func (c *Client) respond(r *request, tokens []byte) {
	c.skipRest(r)
	c.checkWriteError(c.conn.Wire.Reply(c.withRecoveryState(r, tokens)))
}

func attentionAcknowledgement(v tds.Version) []byte {
	return tds.Done{Status: tds.DoneAttention, CurCmd: tds.CurCmdNone}.Append(nil, v)
}

// acknowledgeAttention answers an attention that was not forwarded to a server. Any goroutine may call it while
// the client is idle.
func (c *Client) acknowledgeAttention() {
	c.checkWriteError(c.conn.Wire.Reply(attentionAcknowledgement(c.conn.Version())))
}

// checkWriteError disconnects the client if writing a response has failed.
func (c *Client) checkWriteError(err error) {
	if err != nil {
		c.conn.Disconnect() // the goroutine that reads the client ends the session
	}
}

// skipRest reads the rest of a request that will not be served.
func (c *Client) skipRest(r *request) {
	if !r.msg.received() {
		r.msg.ackPending = c.conn.Wire.SkipMessage()
	}
	r.msg.complete = true
}
