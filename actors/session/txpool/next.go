package txpool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// nextTransaction is a transaction that the client begins in the same request that ends the
// previous one. The server gets only the COMMIT or ROLLBACK. Its response is buffered, so that
// the node can add the tokens that announce the new transaction.
type nextTransaction struct {
	wanted bool
	tran   deferred.Transaction
	tokens []byte // tokens that announce the transaction to the client
	// failedCommit is set if a rollback replaces the commit of a transaction with this mark. The server gets the BEGIN too then.
	failedCommit *unserved.Mark
}

// splitOffBegin removes the BEGIN from a request that ends a transaction and begins the next.
func (r *request) splitOffBegin(m *statement.TransactionText) {
	r.next.wanted, r.next.tran = true, deferred.Requested(&m.TransMgr)
	if r.msg.typ == tds.PacketSQLBatch {
		r.msg.replaceText(endText(r.msg.body(), m))
		r.analyze() // the old verdict includes the BEGIN, and so implies that a transaction stays open
		return
	}
	flags := r.msg.headers.Size + 2 // the flags follow the request type and the transaction name
	flags += 1 + int(r.msg.payload()[flags])
	r.msg.payload()[flags] &^= 1
	r.msg.n = flags + 1
	r.manager.BeginNext, r.manager.Isolation = false, 0
}

// endText returns the SQL that the server gets for a batch that ends a transaction and begins the next.
//
// An unguarded COMMIT or ROLLBACK fails if a trigger has ended the transaction unnoticed. Only the server knows
// whether the batch continues after that error, so it keeps the BEGIN for that case.
func endText(batch []byte, m *statement.TransactionText) []byte {
	end, begin := batch[:m.First], batch[m.First:]
	if m.Guarded {
		return end
	}
	return append(tds.AppendUTF16(slices.Clone(end), "IF @@ERROR <> 0 "), begin...)
}

// mustBeginNext reports whether the next transaction must begin after this response.
func (r *request) mustBeginNext() bool {
	return r.next.wanted && !r.response.summary.Failed && !r.response.unparsable && !r.client.machine.Left()
}

// errNextNotBegun ends the session, whatever the cause, because its client believes that it is in a transaction.
var errNextNotBegun = errors.New("failed to begin the transaction that the client chained to its commit or rollback")

// nestNext begins the next transaction on the server, nested in the transaction that is still open.
func (w *conclusion) nestNext() error {
	return w.c.nest(w.r.link(), serversession.ChainedBegin{Transaction: w.r.next.tran, InBatch: w.r.msg.typ == tds.PacketSQLBatch})
}

// nest sends a chained BEGIN once the server has shown that a transaction is open. After a failed query, the BEGIN is owed
// until Client.askTransaction gets an answer. From TDS 7.2 that is too late, because the response announces the transaction.
func (c *Client) nest(link *serversession.Link, b serversession.ChainedBegin) error {
	next, v := &b.Transaction, c.conn.Version()
	mayOwe := !v.AtLeast(tds.V72)
	c.state.SetOwedBegin(&b)
	switch {
	case mayOwe && c.state.InDoubt():
		return nil
	case c.state.Aborted(), c.state.MayBeAborted():
		return errNextNotBegun
	}
	switch err := next.Nest(link, c.machine.Transaction(), v); {
	case mayOwe && query.IsServerError(err) && c.state.InDoubt():
		return nil
	case err != nil:
		return fmt.Errorf("%w: %s", errNextNotBegun, roundtrip.Failure{Err: err}.Describe())
	}
	c.state.SetOwedBegin(nil)
	c.session().SetSettings(next.ApplyIsolation(c.session().Settings(), v))
	c.state.SetIsolation(next.Isolation(), c.conn.Now())
	return nil
}

// collects reports whether the response is buffered, because the node changes it.
func (n *nextTransaction) collects() bool { return n.wanted || n.failedCommit != nil }

// collectedResponse is a response that the node changes.
type collectedResponse struct {
	tokens []byte
	done   int // offset of the last DONE in tokens
}

func (n *collectedResponse) add(t tds.Token, body []byte) error {
	switch t {
	case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
		n.done = len(n.tokens)
		n.tokens = append(n.tokens, byte(t))
	case tds.TokenEnvChange, tds.TokenError, tds.TokenInfo:
		n.tokens = binary.LittleEndian.AppendUint16(append(n.tokens, byte(t)), uint16(len(body)))
	default:
		return fmt.Errorf("%w: unexpected %v at the end of a transaction", packets.ErrMalformed, t)
	}
	n.tokens = append(n.tokens, body...)
	return nil
}

// take appends the collected tokens to dst, with the announcement before the last DONE, and starts the next message.
func (n *collectedResponse) take(dst, announcement []byte) []byte {
	dst = slices.Concat(dst, n.tokens[:n.done], announcement, n.tokens[n.done:])
	*n = collectedResponse{}
	return dst
}
