package txpool

import (
	"fmt"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// Receive implements client.Service.
func (p *Pool) Receive(m client.Message) (again bool) {
	if m.Header.Type == tds.PacketAttention {
		p.attention(m.Header.Length)
		return true
	}
	growStack(false)
	p.owner.acquire()
	defer p.owner.release()
	if p.core.Stage() == txstate.Over {
		return false
	}
	r := newRequest(p, m.At)
	defer r.free()
	if err := p.readRequest(r, m); err != nil {
		p.conn.Close(bucket.Used, client.ClientLost(err))
		return false
	}
	return p.serve(r) && p.endRequest(r)
}

// serve answers a request, by itself if it can. It returns false if the session has ended.
func (p *Pool) serve(r *request) bool {
	// A server that waits for the rows of a bulk load must learn that they were given up.
	if r.msg.givenUp && (r.msg.typ != tds.PacketBulkLoad || !p.core.Held()) {
		p.takeAttention(tds.HeaderSize)
		p.acknowledge()
		return true
	}
	if p.stateLost(r) {
		return false
	}
	answer := p.judge(r)
	if answer == nil {
		if answer = p.answerTransaction(r); answer != nil {
			p.values.TransactionAnswered()
		}
	}
	switch {
	case answer != nil:
		p.answer(r, answer)
		return true
	case r.asksForLost(p.conn.Lane().Lost()):
		return p.refuse(r, p.conn.Error(refusal.UnreadResults, nil, ""))
	}
	p.hold.admit(p, r)
	p.conn.Running(r.describe(), r.msg.start)
	p.conn.BeforeDatabaseChange(p.state.Settings.Database(), r.msg.typ, r.payload(), r.msg.complete, false)
	return p.carryOut(r, p.step(txstate.Event{
		Kind: txstate.EvRequest, Transaction: r.msg.headers.Transaction, Bulk: r.msg.typ == tds.PacketBulkLoad, Ignored: r.msg.ignored,
	}))
}

// carryOut follows the state machine's decisions until the request is over. It returns false if
// the session has ended.
func (p *Pool) carryOut(r *request, d txstate.Decision) bool {
	for {
		if d.Release && d.Act != txstate.ActCut { // which needs the lease to name its cause
			p.release(d.How, p.conn.Now())
		}
		switch d.Act {
		case txstate.ActAcquire:
			d = p.acquire(r)
		case txstate.ActAttach:
			d = p.prepare(r)
		case txstate.ActSend:
			var ended bool
			if d, ended = p.relay(r); ended {
				return false
			}
		case txstate.ActRefuse:
			if !p.refuse(r, r.err) {
				return false
			}
			d = p.on(txstate.EvWritten)
		case txstate.ActStray:
			return p.refuse(r, p.conn.Error(refusal.StrayTransaction, nil, ""))
		case txstate.ActIgnored:
			p.answer(r, tds.Done{Status: tds.DoneError}.Append(nil, p.conn.Version()))
			return true
		case txstate.ActDropped:
			p.answer(r, tds.Done{Status: tds.DoneError}.Append(p.resets.appendUndone(nil), p.conn.Version()))
			fallthrough
		case txstate.ActAck:
			p.answerAttention()
			d = p.on(txstate.EvWritten)
		case txstate.ActProtocol:
			e := p.conn.Error(refusal.Protocol, nil, "bulk load data without a preceding INSERT BULK")
			p.answerError(r, e)
			p.conn.Close(bucket.Used, e)
			return false
		case txstate.ActCut:
			p.skipRest(r)
			loss := p.conn.Loss(p.lease, r.err)
			_ = p.conn.Wire.ReplyFatal(p.conn.Wire.AppendRefusal(nil, loss), client.FailedDone(r.msg.typ).Kind)
			p.conn.BackendFailed(loss, false)
			return false
		case txstate.ActEnd:
			p.conn.Close(d.How, nil)
			return false
		default:
			return true
		}
	}
}

// endRequest makes the client idle. It returns true if this goroutine is to read the client again.
func (p *Pool) endRequest(r *request) bool {
	if r.msg.owesAck {
		p.acknowledge()
	}
	p.stopBranches()
	r.plan.End()
	p.settleReset(r)
	at, found := r.response.passed, &r.response.found
	if at.IsZero() { // the answer was the node's
		at = p.conn.Now()
	}
	if found.Database != "" {
		p.conn.Pass.Locate(found.Database, nil, true)
	}
	p.watchCode()
	p.reclaiming.offer(p, at)
	result := client.Result{At: at, Rows: found.Rows, Failed: found.Failed || r.err != nil, Hold: p.hold.start(p), Stateful: p.withholdsContext()}
	result.AwaitsRows = pinnedBy(&p.state, statement.BulkLoad)
	return p.conn.EndRequest(result) == client.NextRead
}

// readRequest takes a request out of the client's buffer, as far as there is room for it.
func (p *Pool) readRequest(r *request, m client.Message) error {
	h, lane := m.Header, p.conn.Lane()
	p.reclaiming.withdraw(p)
	if ran, wrote := lane.RanBeside(); ran {
		rows := query.RowCount(lane.LastBeside())
		p.values.RanElsewhere(wrote)
		p.values.CountedElsewhere(rows)
		lane.Lost().Add(wrote, wrote && rows == 0)
	}
	r.msg.typ, r.msg.status, r.msg.spid, r.msg.pause = h.Type, h.Status, h.SPID, m.Pause
	if p.resets.take(r); r.msg.reset {
		p.values.Reset()
		p.code.Unread.ForgetGivenUp()
		lane.Lost().Reset()
	}
	p.reclaiming.note(p, r, p.conn.Wire.CountRequest(h.Type) == 1)
	if err := r.readPackets(p.conn); err != nil {
		return err
	}
	if r.msg.typ == tds.PacketBulkLoad || r.msg.ignored || r.msg.givenUp { // these may be empty
		return nil
	}
	var err error
	if r.msg.headers, err = tds.DecodeAllHeaders(r.payload(), p.conn.Version()); err != nil {
		return fmt.Errorf("%w: %w", packets.ErrMalformed, err)
	}
	p.nameTransaction(r)
	return nil
}

func (r *request) readPackets(conn *client.Conn) error {
	for in := conn.Wire.Input(); !r.msg.complete; {
		h, packet, err := in.Next()
		switch {
		case err != nil:
			return err
		case h.Type == tds.PacketAttention:
			r.msg.givenUp = true // it stays in the buffer
			return nil
		case h.Type != r.msg.typ:
			return tds.ErrMixedMessage
		case !r.add(h, packet):
			return nil
		}
		conn.Wire.CountPacket(h.Type)
		in.Take(h.Length)
	}
	return nil
}

// add appends a packet to the request, if there is room for it.
func (r *request) add(h tds.Header, packet []byte) bool {
	if r.msg.n+h.Length-tds.HeaderSize > maxJudged {
		return false
	}
	r.setPayload(r.msg.n, packet[tds.HeaderSize:h.Length])
	r.msg.packets++
	r.msg.complete, r.msg.ignored = h.EOM(), h.EOM() && h.Status&tds.StatusIgnore != 0
	return true
}

// describe returns what the request runs, for statistics and logs. The text of a prepared
// statement counts like that of a batch.
func (r *request) describe() client.Statement {
	conn, call := r.pooling.conn, &r.rpc.First
	switch {
	case r.msg.ignored:
		return client.Statement{}
	case r.msg.typ != tds.PacketRPC || !r.judged.handles:
	case call.HasText():
		return conn.Describe(tds.PacketSQLBatch, call.Stmt.UTF16)
	case call.Runs() != nil:
		return conn.Describe(tds.PacketSQLBatch, call.Runs())
	case call.Proc == 0:
		return conn.Describe(tds.PacketSQLBatch, call.Name)
	}
	return conn.Describe(r.msg.typ, r.payload()[r.msg.headers.Size:])
}
