package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/watch"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// transmitLong sends a request of which only the beginning is buffered, and streams the rest from memory
// or from the client. stalled means that it may have arrived during a stall of the node.
func (r *request) transmitLong(st tds.Status, stalled bool) (clientErr, serverErr error) {
	c := r.client
	out := longRequest{r: r, status: st}
	if stalled || r.waits.reason != "" || r.attempt.sent.Sub(r.msg.start) > watch.After {
		r.msg.rest.CheckForCancel()
	}
	changes := r.analysis.needsHandlePlan && r.plan.Long()
	beginning := r.msg.payload()
	if changes {
		r.plan.Add(beginning)
		beginning = r.sendableBytes(false)
	}
	serverErr = out.send(beginning, false)
	for serverErr == nil && !r.msg.complete {
		h, packet, err := r.msg.rest.Next()
		switch {
		case err != nil:
			return err, nil
		case h.Type == tds.PacketAttention:
			return nil, c.cancelLong(r)
		case h.Type != r.msg.typ:
			return tds.ErrMixedMessage, nil
		}
		c.conn.Wire.CountPacket(h.Type)
		r.msg.recordEnd(h)
		last := h.EOM()
		payload := packet[tds.HeaderSize:]
		if !changes {
			r.readRest(payload, last)
		}
		switch {
		case changes:
			serverErr = r.rewriteRest(payload, last, out.send)
		case len(out.rest) > 0, len(packet) > c.lease.Conn.Answer.PacketSize, r.attempt.refusal != nil, r.attempt.fatal:
			serverErr = out.send(payload, last)
		default:
			serverErr = c.serverWire().Send(packet)
		}
		r.msg.rest.Take(h.Length)
	}
	if r.msg.rest.Canceled() {
		r.recordCancelAtEnd()
	}
	return nil, serverErr
}

// recordCancelAtEnd handles the attention behind a long request whose last packet was sent with the IGNORE bit. The
// server has nothing to cancel, so the node acknowledges the attention after the server's response.
func (r *request) recordCancelAtEnd() {
	c := r.client
	c.takeAttention(tds.HeaderSize)
	r.msg.ignored = false // the client has sent the whole request, so its analysis shows what the client loses
	if r.analysis.streamed {
		r.finishCallScan()
	}
	if r.delayedByNode(c.conn.Now()) {
		r.markUnsent(nil)
	}
	r.markDiscarded()
	r.attempt.delayed = false
	r.attempt.canceledAtEnd = true
	c.stepKind(txstate.EvDiscarded)
}

// readRest analyzes a part of the request that was not buffered, and replaces the handles in it.
func (r *request) readRest(payload []byte, last bool) {
	switch {
	case r.analysis.needsHandlePlan:
		r.scanRest(payload, last, &r.plan)
	case r.analysis.streamed:
		r.scanRest(payload, last, nil)
	}
	r.searchRestForAlias(payload, last)
	if last && r.analysis.streamed && !r.msg.ignored {
		r.checkRest()
	}
}

// checkRest refuses a long request if its streamed part needs a value or table that the backend may lack. The last
// packet has not been sent yet, so setting its IGNORE bit makes the server discard the request (MS-TDS 2.2.1.7).
func (r *request) checkRest() {
	c, v := r.client, r.scan.End()
	r.attempt.analysisGaps = r.analysisGapsInRest(&v)
	if lost := r.lostValueInRemainder(&v); lost != "" {
		r.refuseRest(r.lostValueError(lost, &v), &v)
	} else if why := r.aliasError(&v); why != nil {
		r.refuseRest(why, &v)
	} else if why := r.rollback.errorInRest(r, &v); why != nil {
		r.refuseRest(why, &v)
	} else if r.countsUsers(&v) { // it is too late to ask for the login's permission
		r.refuseRest(c.conn.Error(refusal.SessionList, nil, ""), &v)
	} else {
		return
	}
	c.state.Values().Refused(numberOf(r.err))
	r.markDiscarded()
}

// markDiscarded records that the server discards a partly forwarded request without running it.
func (r *request) markDiscarded() {
	r.msg.complete = true
	r.msg.ignored = true
	r.analysis.streamed = false
	r.analysis.needsHandlePlan = false
	r.analysis.pin = ""
	r.analysis.verdict, r.analysis.hasVerdict = r.client.settings.Judge.Text(nil, true, r.analysis.want), r.msg.typ != tds.PacketBulkLoad
}

// sendableBytes returns the rewritten bytes of a long request that can be sent to the server now.
func (r *request) sendableBytes(last bool) []byte {
	b, err := r.plan.Ready(&r.calls, last)
	if err != nil {
		r.analysis.pin = prepared.PinNotUnderstood
	}
	return b
}

// longRequest splits a long request into packets. Rewriting shifts the packet boundaries, and servers
// disconnect if any packet but the last is not full (MS-TDS 2.2.3).
type longRequest struct {
	r      *request
	status tds.Status // status bits for the first packet
	rest   []byte     // payload that does not fill a packet yet
	packet []byte     // reusable buffer
}

func (l *longRequest) send(payload []byte, last bool) error {
	r, size := l.r, l.r.client.lease.Conn.Answer.PacketSize
	if len(l.rest) > 0 {
		l.rest = append(l.rest, payload...)
		payload = l.rest
	}
	n := len(payload)
	if !last {
		n -= n % (size - tds.HeaderSize)
	}
	var err error
	if n > 0 || last {
		l.packet = tds.AppendMessage(l.packet[:0], r.msg.typ, l.status, r.msg.spid, size, payload[:n])
		switch l.status = 0; {
		case !last:
			clearEOM(l.packet)
		case r.msg.ignored:
			withIgnore(l.packet)
		}
		err = r.client.serverWire().Send(l.packet)
	}
	if n > 0 || len(l.rest) == 0 { // otherwise l.rest already holds the payload
		l.rest = append(l.rest[:0], payload[n:]...)
	}
	return err
}
