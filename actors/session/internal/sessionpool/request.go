package sessionpool

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
)

// Receive implements client.Service.
func (p *Pool) Receive(m client.Message) bool {
	h := m.Header
	if !m.Begins {
		p.awaitPausedRequest(h.Type == tds.PacketAttention)
	}
	if h.Type == tds.PacketAttention {
		return p.forwardAttention(m)
	}
	if !h.Type.IsRequest() { // an SSPI or token message of a relayed login
		return p.forwardLoginMessage(h.Type)
	}
	replaced, ok := p.confirmTransaction(m)
	if !ok {
		return false
	}
	if replaced != nil {
		return p.stopAtGate(m, nil, replaced)
	}
	p.noteArrival(m)
	v, err := p.checkGate(&m)
	if err == nil {
		err = p.checkProcessID(m)
	}
	marked := p.conn.Mark() != nil
	switch {
	case err != nil && !m.Begins: // another goroutine is relaying a response, so no error can be sent
		p.conn.Close(bucket.Broken, err)
		return false
	case v != nil || err != nil || m.Begins && (marked || p.delayedByStall(m)):
		return p.stopAtGate(m, v, err)
	case marked && !p.admitsPipelined(m):
		return false
	}
	return p.forwardRequest(m)
}

// forwardRequest forwards a request that has passed the pause gate.
func (p *Pool) forwardRequest(m client.Message) bool {
	h := m.Header
	why := p.conn.BeforeDatabaseChange("", h.Type, m.Packet[tds.HeaderSize:h.Length], h.EOM())
	if why != nil && h.Status&tds.StatusIgnore == 0 {
		return p.refuseUnsent(m, why)
	}
	return p.beginRequest(m) && p.forward(m.Header, m.Begins, !m.Begins) && (!m.Begins || p.relay())
}

// beginRequest records a request that is about to be sent. It returns false if the session has ended.
func (p *Pool) beginRequest(m client.Message) bool {
	h := m.Header
	// Some drivers send their next request right after an attention. The protocol allows pipelining in
	// general: the server queues the requests.
	prior := priorStateOf(h, m.Packet[tds.HeaderSize:], p.format.Version, p.conn.Transaction())
	p.mu.Lock()
	p.recordMessage(m)
	p.prior = prior
	fits := p.unanswered.Add(false)
	p.mu.Unlock()
	if !fits {
		p.conn.Unexpected(h)
		return false
	}
	p.inspect(m)
	return true
}

// recordMessage records a request or an attention. mu must be held.
func (p *Pool) recordMessage(m client.Message) {
	p.busy, p.used = true, true
	if p.laterMessages++; m.Begins {
		p.laterMessages = 0
		p.sent = false
		p.unanswered = packets.Unanswered{}
		p.prior = priorState{}
	}
}

// forwardAttention forwards an attention. The server acknowledges it even if the response that it was
// meant for is over (MS-TDS 3.3.5.9).
func (p *Pool) forwardAttention(m client.Message) bool {
	client.Inc(p.conn.Bucket().Metrics.Cancels)
	p.markIfTimedOut()
	p.mu.Lock()
	p.recordMessage(m)
	repeated := p.unanswered.Attended()
	p.noteAttention(repeated)
	p.mu.Unlock()
	if repeated {
		p.conn.Wire.Input().Take(len(m.Packet))
		return true
	}
	if !p.forward(m.Header, false, !m.Begins) {
		return false
	}
	if !m.Begins {
		return true
	}
	p.forwardingBytes = 0
	p.Sent()
	return p.relay()
}

// noteAttention records that the server owes an acknowledgement for an attention. Pass true for a
// repeated attention, which is not sent because an earlier one is outstanding. If several requests
// are outstanding, the connection is marked out of sync. mu must be held.
func (p *Pool) noteAttention(repeated bool) {
	if p.unanswered.Requests() > 1 || !repeated && !p.unanswered.Add(true) {
		p.outOfSync = true
	}
}

// inspect counts a request, and records its statement and the client's transaction state from the
// first packet.
func (p *Pool) inspect(m client.Message) {
	h, packet, pipelined := m.Header, m.Packet, !m.Begins
	c, v, payload := p.conn, p.format.Version, packet[tds.HeaderSize:]
	c.Wire.CountRequest(h.Type)
	if h.Type == tds.PacketBulkLoad {
		p.recordStatement(c.Describe(h.Type, nil), m.At, false)
		return
	}
	headers, err := tds.DecodeAllHeaders(payload, v)
	if err != nil {
		c.SetTransaction(client.OpenTransaction)
		return
	}
	onlyBegins := false
	if v.AtLeast(tds.V72) { // older versions have no transaction header
		var during client.Transaction
		during, onlyBegins = transactionOf(h, payload, headers, v, c.Quirks().BeginsByText)
		c.SetTransaction(during)
	} else {
		p.inspectTDS71Request(h, payload, pipelined)
	}
	p.recordStatement(c.Describe(h.Type, payload[headers.Size:]), m.At, onlyBegins)
}

// transactionOf returns the state of the client's transaction while a request runs, and whether
// the request does nothing but begin one, perhaps after ending another.
func transactionOf(h tds.Header, payload []byte, headers tds.AllHeaders, v tds.Version, beginsByText bool) (during client.Transaction, onlyBegins bool) {
	open := headers.Transaction != 0
	var m tds.TransMgr
	switch {
	case h.Type == tds.PacketTransMgr:
		var err error
		m, err = tds.DecodeTransMgr(payload, v)
		ends := err == nil && !m.BeginNext && (m.Type == tds.TMCommit || m.Type == tds.TMRollback && m.Name == "")
		open, onlyBegins = !ends, err == nil
	case h.Type == tds.PacketSQLBatch && beginsByText:
		var text statement.TransactionText
		text, onlyBegins = statement.ReadTransactionText(payload[headers.Size:])
		m = text.TransMgr
	}
	onlyBegins = onlyBegins && (m.Type == tds.TMBegin || m.BeginNext) && h.EOM() && h.Status&tds.StatusIgnore == 0
	if open {
		return client.OpenTransaction, onlyBegins
	}
	return client.NoTransaction, onlyBegins
}

// handleShapes are the statements that the client has prepared, keyed by server handle.
type handleShapes struct {
	byHandle map[int32]*workload.Shape
	pending  *workload.Shape // the statement whose handle the response will return
}

// maxHandleShapes limits the handles per client. Statistics do not name evicted statements.
const maxHandleShapes = 200

func (h *handleShapes) storePending(handle int32) {
	if h == nil || h.pending == nil {
		return
	}
	if len(h.byHandle) >= maxHandleShapes || h.byHandle == nil {
		h.byHandle = map[int32]*workload.Shape{}
	}
	h.byHandle[handle], h.pending = h.pending, nil
}

func (p *Pool) recordStatement(s client.Statement, began time.Time, onlyBegins bool) {
	p.mu.Lock()
	p.onlyBegins = onlyBegins
	if s.Prepares && p.handles == nil {
		p.handles = new(handleShapes)
	}
	if h := p.handles; h != nil {
		h.pending = nil
		if s.Prepares {
			h.pending = s.Shape
		} else if shape := h.byHandle[s.Handle]; shape != nil {
			s.Shape = shape
		}
	}
	p.mu.Unlock()
	p.conn.Running(s, began)
}

// forward sends one client message to the server, and returns false on failure. The flags say who
// reads from the server:
//
//   - awaits: this goroutine reads the response next. Pool.Sent is called once the message is sent.
//   - overlaps: another goroutine is already reading an earlier response.
func (p *Pool) forward(h tds.Header, awaits, overlaps bool) bool {
	typ, in := h.Type, p.input()
	p.words.begin(h.Status)
	var identity identityWatch
	defer identity.close()
	for first := true; ; first = false {
		p.conn.Wire.CountPacket(h.Type)
		if h.Type == tds.PacketAttention && typ.IsRequest() {
			// The client cancels an unfinished message. The server sends one acknowledgement for both
			// the message and the attention.
			client.Inc(p.conn.Bucket().Metrics.Cancels)
			p.mu.Lock()
			p.noteAttention(false)
			p.mu.Unlock()
			typ = h.Type
		}
		if h.Type != typ {
			p.conn.Close(bucket.Broken, tds.ErrMixedMessage)
			return false
		}
		b, eom := p.bufferedPackets(h)
		if typ == tds.PacketAttention {
			p.observer.recordAttention(true)
		} else if typ.IsRequest() {
			p.observer.recordRequest(b, first)
		}
		if typ == tds.PacketSQLBatch || typ == tds.PacketRPC {
			p.words.scanPackets(b)
			if p.words.has(foundCommitMode) {
				p.followCommitMode(h, b, first && eom)
			}
			p.changes.scanRequest(p.conn, b)
			var why *refusal.Error
			if use, found := identity.scanPackets(b, &p.words, p.format.Version); found {
				why = p.noteIdentityUse(use)
			}
			if eom {
				p.noteListerCall(&identity, b)
			}
			if why == nil && eom && identity.payload != nil {
				why = p.checkNewDatabasesInRest(typ, &identity)
			}
			if why != nil {
				p.refuseRest(typ, overlaps, why)
				return false
			}
		}
		var err error
		if eom && awaits {
			p.recordCancelAtEnd()
			p.forwardingBytes = uint16(len(b))
			err = p.server.Ask(b, false, p)
		} else if err = p.server.Send(b); err == nil {
			in.Take(len(b))
		}
		if err != nil {
			p.sendFailed(eom || p.pausedRequestIsWhole(), overlaps, err)
			return false
		}
		if eom {
			return true
		}
		if h, _, err = in.Next(); err != nil {
			p.conn.Close(bucket.Broken, err) // the server has received an incomplete request
			return false
		}
	}
}

// bufferedPackets returns the packet with header h and the whole packets of the same message that
// are buffered after it, so that they go out in one write.
func (p *Pool) bufferedPackets(h tds.Header) (packets []byte, eom bool) {
	b, n, eom := p.input().Buffered(), h.Length, h.EOM()
	for !eom && len(b)-n >= tds.HeaderSize {
		next, err := tds.ParseHeader(b[n:])
		if err != nil || next.Type != h.Type || len(b)-n < next.Length {
			break
		}
		p.conn.Wire.CountPacket(next.Type)
		n, eom = n+next.Length, next.EOM()
	}
	return b[:n], eom
}

// Sent implements packets.Asker.
func (p *Pool) Sent() {
	p.input().Take(int(p.forwardingBytes))
	p.mu.Lock()
	p.sent = true
	p.mu.Unlock()
	now := p.conn.Now()
	p.conn.Usage.RequestSent(now)
	p.conn.Watch(now)
	if !p.holdsAttention() {
		p.releasePausedRequest()
	}
}

// sendFailed handles a request that could not be sent; whole means that the client has sent all of
// it. While another goroutine relays a response, only that goroutine may write to the client.
func (p *Pool) sendFailed(whole, overlaps bool, err error) {
	if overlaps {
		p.backend.Abort() // unblocks the goroutine that reads the response
		return
	}
	if !whole && !p.conn.Closed() {
		p.conn.Wire.SkipLastMessage()
	}
	p.conn.BackendFailed(p.conn.Loss(p.lease, err), true)
}
