package txpool

import (
	"errors"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/relay"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// relay sends the request, and relays its response except for the last packets. It returns what to
// do next, unless the session has ended.
func (c *Client) relay(r *request) (next txstate.Decision, ended bool) {
	f := &r.response
	r.attempt.sent = c.conn.Now()
	r.attempt.delayed = r.waitedInNode(r.attempt.sent)
	f.start = r.attempt.sent
	f.refill = relay.NewRefill(c.lease.Conn.Answer.PacketSize, c.conn.PacketSize())
	f.unparsable = c.state.OutOfStep()
	r.attempt.long = !r.msg.complete
	f.translator = c.tran.Translator(c.machine.Transaction())
	c.session().SetUser(c.resets.count) // a pinned client may have asked for a reset
	c.offerBranches(r)
	c.login.Format.Begin(&f.walker, f)
	defer aside{r}.endResponse()
	switch clientErr, serverErr := r.transmit(); {
	case clientErr != nil: // the server has received an incomplete request
		c.conn.Close(bucket.Broken, client.ClientLost(clientErr))
		return next, true
	case r.attempt.fatal:
		return next, !c.refuse(r, r.err)
	case serverErr != nil && !r.attempt.long:
		return c.handleNotRun(r, serverErr), false
	case serverErr != nil:
		c.skipRest(r)
		c.conn.BackendFailed(c.conn.Loss(c.lease, serverErr), true)
		return next, true
	}
	f.summary.Transaction.Nesting = r.nestingBefore()
	again := relay.Run(c.serverWire(), f, &f.message, c.conn.Bucket().Metrics.ServerPackets)
	for f.offered {
		f.offered = false
		if (aside{r}).accept() {
			return aside{r}.cancelRequest(), false
		}
		again = relay.Resume(c.serverWire(), f, &f.message, c.conn.Bucket().Metrics.ServerPackets)
	}
	return f.nextDecision, !again
}

// transmit sends the buffered part of the request to the server, and streams any remainder from the
// client.
func (r *request) transmit() (clientErr, serverErr error) {
	m, size := &r.msg, r.client.lease.Conn.Answer.PacketSize
	status := m.status &^ (tds.StatusEOM | tds.StatusReset | tds.StatusResetSkipTran)
	status |= m.resetBits()
	if r.carriesNodeReset() {
		status |= tds.StatusReset
		r.traceBatch("reset")
	}
	if m.ignored && m.complete {
		return nil, r.sendBuffered(withIgnore(tds.AppendMessage(nil, m.typ, status&^tds.StatusIgnore, m.spid, size, r.msg.payload())))
	}
	if b := r.attempt.otherPayload; b != nil {
		return nil, r.sendBuffered(tds.AppendMessage(nil, m.typ, status, m.spid, size, b))
	}
	if b := r.plan.Combined(); b != nil {
		return nil, r.sendBuffered(tds.AppendMessage(nil, m.typ, status, m.spid, size, b))
	}
	if m.complete && m.packets == 1 && tds.HeaderSize+m.n <= size {
		tds.Header{Type: m.typ, Status: status | tds.StatusEOM, Length: tds.HeaderSize + m.n, SPID: m.spid, PacketID: 1}.Append(r.msg.packet()[:0])
		return nil, r.sendBuffered(r.msg.packet())
	}
	if m.complete {
		return nil, r.sendBuffered(tds.AppendMessage(nil, m.typ, status, m.spid, size, r.msg.payload()))
	}
	stalled := r.delayedByStall()
	clientErr, serverErr = r.transmitLong(status, stalled)
	if stalled && r.msg.ignored && !r.attempt.canceledAtEnd { // the client has given up before its last packet
		r.attempt.delayed = true
	}
	if r.analysis.streamed && m.complete {
		r.finishCallScan()
	}
	if clientErr == nil && serverErr == nil {
		r.attempt.sent = r.client.conn.Now()
		r.Sent()
	}
	return clientErr, serverErr
}

// sendBuffered sends a request that is fully buffered.
func (r *request) sendBuffered(b []byte) error {
	server := r.client.serverWire()
	if !server.Asks() { // otherwise Ask checks that the backend is alive, which saves a system call
		if err := r.checkAlive(); err != nil {
			return err
		}
	}
	return server.Ask(b, r.attempt.needsLivenessCheck, r)
}

// Sent implements packets.Asker. It is called when the server has all of the request.
func (r *request) Sent() {
	c := r.client
	attention := c.control.requestSent(false) // do this first, so that a request shown as running can be cancelled
	c.conn.Usage.RequestSent(r.attempt.sent)
	aside{r}.expectOffers(r.attempt.sent)
	if attention {
		c.sendAttention(c.lease.Conn)
	}
	if r.attempt.long || !r.attempt.fresh { // otherwise acquire has already started watching the client
		c.conn.Watch(r.attempt.sent)
	}
}

// errNotRun means that the server has refused the request's reset, and so has not run it.
var errNotRun = errors.New("session: the server did not run the request")

// handleNotRun handles a request that the server has not started, so that another backend may serve it.
// Only it and aside.go send a request a second time. DESIGN.md lists the proofs that its callers must have.
func (c *Client) handleNotRun(r *request, err error) (d txstate.Decision) {
	c.stopBranches()
	r.err = c.conn.Loss(c.lease, err)
	if e := r.response.summary.Error; e != nil {
		r.attempt.queryFailure = roundtrip.Failure{Err: e}
	}
	if !r.backendIsStale() {
		r.recordFailedSetup(err)
	}
	r.newAttempt()
	d, c.machine = c.control.recordNotRun()
	return d
}

// relayedResponse is the relay.Follower of a request.
type relayedResponse struct {
	responseState
	r       *request
	walker  tds.Walker
	message relay.Message
}

// responseState is the state of the response to one attempt.
type responseState struct {
	summary         response.Summary
	omitted         omissions
	refill          relay.Refill
	tail            relay.Tail
	translator      deferred.Translator
	held            heldPackets
	collected       collectedResponse
	start           time.Time        // when the request was sent
	last            packets.Held     // the last packets of the response, withheld until sendLast
	writtenAt       time.Time        // when the end of the response was written to the client
	forwardedBytes  int              // bytes passed to the client
	began           bool             // the server has sent a packet
	timedOut        bool             // the request was canceled before its client had any of the response
	offered         bool             // the relay has stopped for an offer to set the request aside
	unparsable      bool             // the tokens cannot be parsed any more
	hasTrailingData bool             // the server has sent data after the end of the response
	nextDecision    txstate.Decision // the action to take when the relay has stopped
}

// clear forgets the response. It keeps the storage for omissions, which most responses need.
func (s *responseState) clear() { *s = responseState{omitted: omissions{cuts: s.omitted.cuts[:0]}} }

// Follow implements relay.Follower. It parses the packet, and removes tokens hidden from the client.
func (f *relayedResponse) Follow(b []byte, from, at int, h tds.Header) (moved int, hold bool) {
	f.r.attempt.identityDoubt.Scan(b[at+tds.HeaderSize : at+h.Length])
	hold = f.walk(b[at+tds.HeaderSize : at+h.Length])
	moved = f.omitted.strip(b, from, at, h)
	f.refill.Note(h, moved)
	if h.EOM() {
		f.checkParsed(f.walker.EndOfMessage())
	}
	return moved, hold
}

// checkParsed records the first parse error, which pins the client.
func (f *relayedResponse) checkParsed(err error) {
	if err != nil && !f.unparsable {
		f.unparsable = true
		f.r.client.conn.LogUnparsed(&f.walker, err)
	}
}

// walk parses one packet's payload. It returns true if the packet must be withheld, because it ends
// inside a token that may need rewriting. It parses even if an earlier response was unparsable,
// because some tokens must still be hidden from the client.
func (f *relayedResponse) walk(payload []byte) (hold bool) {
	if f.walker.Err() != nil {
		return false
	}
	var err error
	f.translator.Packet(&f.walker, payload)
	if f.r.analysis.needsHandlePlan && !f.unparsable {
		hold, err = f.r.plan.Walk(&f.walker, payload)
	} else {
		err = f.walker.Walk(payload)
	}
	f.checkParsed(err)
	f.omitted.omitPartialState(&f.walker, len(payload))
	inEnvChange := f.omitted.notePartialEnvChange(&f.walker)
	return (hold || inEnvChange) && err == nil
}

// Token implements tds.Handler.
func (f *relayedResponse) Token(t tds.Token, body []byte, at int) error {
	r := f.r
	if err := f.summary.Add(t, body, r.client.login.Format.Version); err != nil {
		return err
	}
	hidden := false
	switch t {
	case tds.TokenSessionState: // recorded but never forwarded, because clients share the server's session
		if err := r.client.session().Report(t, body); err != nil {
			return err
		}
		f.omitted.omitSessionState(len(body), at)
		return nil
	case tds.TokenEnvChange:
		hidden = namesPartner(body)
		if serversession.IsResetAck(t, body) {
			_ = r.client.session().Report(t, body) // Report fails only for SESSIONSTATE
			hidden = f.resetAcknowledged()
		}
		if hidden {
			f.omitted.omitEnvChange(len(body), at, f.held)
		}
		f.translator.EnvChange(body, at, f.held)
	}
	if r.next.collects() && !hidden {
		return f.collected.add(t, body)
	}
	if r.analysis.needsHandlePlan && !f.unparsable {
		return f.planToken(t, body, at)
	}
	return nil
}

// resetAcknowledged handles ENVCHANGE 18 (reset acknowledgement), and reports whether it is hidden
// from the client.
func (f *relayedResponse) resetAcknowledged() (hidden bool) {
	r := f.r
	// The node's own reset ends no transaction: none is open when a backend changes clients.
	if !r.msg.keepsTransaction() && !r.carriesNodeReset() {
		f.summary.Transaction.End()
	}
	if !r.carriesNodeReset() && !r.needsPrefix {
		r.client.recovery.Reset() // the driver discards its recovery data at this token
		return false
	}
	return true
}

// Received implements relay.Follower. At the end of the response it keeps the last packets for
// sendLast, and stops the relay.
func (f *relayedResponse) Received(chunk relay.Chunk, m *relay.Message) (relay.Chunk, error) {
	c := f.r.client
	f.began = true
	c.notifyQueuesOfResponse()
	undecided, err := f.checkReset(chunk.EOM)
	if err == nil && f.r.attempt.identityDoubt != 0 {
		err = f.checkIdentityDoubt()
	}
	if err != nil {
		return chunk, err
	}
	if f.summary.MissingTable != "" {
		f.checkMissingTable()
	}
	chunk.Hold = (chunk.Hold || undecided) && !chunk.EOM
	if chunk.Hold {
		f.held = append(f.held, c.serverWire().Hold(chunk.From, chunk.To))
	}
	if !chunk.EOM {
		return chunk, nil
	}
	last, ok := m.FinalDone(c.conn.Version())
	var cancelled bool
	cancelled, chunk.Stop, c.machine = c.control.messageRead(ok && last.Status&tds.DoneAttention != 0)
	f.summary.Cancelled = f.summary.Cancelled || cancelled
	f.timedOut = f.timedOut || cancelled && f.forwardedBytes == 0
	if chunk.Stop {
		f.hasTrailingData = len(c.serverWire().Buffered()) > chunk.To
		f.last, f.nextDecision = c.serverWire().Hold(chunk.From, chunk.To), txstate.Decision{Act: txstate.ActConclude}
	}
	return chunk, nil
}

// Send implements relay.Follower.
func (f *relayedResponse) Send(chunk relay.Chunk) bool {
	if c := f.r.client; f.write(c.serverWire().Buffered()[chunk.From:chunk.To], chunk.EOM, false) != nil {
		c.ClientLost(nil, true)
	}
	return true
}

// sendLast sends the client the end of the response, unless it has been sent.
func (f *relayedResponse) sendLast() {
	if !f.writtenAt.IsZero() {
		return
	}
	if f.write(f.last.Bytes(), true, true) != nil {
		f.r.client.ClientLost(nil, true)
	}
	f.last.Free()
	f.last = packets.Held{}
	f.writtenAt = f.r.client.conn.Now()
}

// write sends the client any withheld packets, and then the given ones. eom means that they end a
// message, and last means that this message ends the response.
func (f *relayedResponse) write(packets []byte, eom, last bool) error {
	r, c, conn := f.r, f.r.client, f.r.client.conn
	if c.lease != nil && c.lease.Waited > 0 {
		c.control.responseBegan()
	}
	if r.attempt.delayed && !c.control.cancelling() { // the response has arrived in time
		r.attempt.delayed = false
	}
	var prefix []byte
	if r.needsPrefix && (eom || !r.next.collects()) {
		prefix = c.resets.responsePrefix(r)
	}
	if r.attempt.refusal != nil {
		prefix, r.attempt.refusal = append(prefix, r.attempt.refusal...), nil
	}
	if r.next.collects() {
		f.held.take()
		if !eom {
			return nil
		}
		if r.next.failedCommit != nil {
			f.collected.tokens = conn.FailedCommitResponse(f.collected.tokens, r.next.failedCommit)
			r.next.failedCommit = nil
		}
		message := f.collected.take(prefix, r.next.tokens)
		r.next.tokens = nil
		return f.forward(conn.Wire.Packets(c.withRecoveryState(r, message)), true)
	}
	if len(f.held) > 0 {
		packets = append(f.held.take(), packets...)
	}
	if prefix != nil {
		prefix = conn.Wire.Packets(prefix)
		clearEOM(prefix)
		packets = append(prefix, packets...)
	}
	return f.refill.Send(packets, eom, func(packets []byte, eom bool) error {
		// A timeout's error and a recovery update both precede the final DONE.
		timedOut := conn.Wire.TimedOut()
		packets = f.tail.Pass(packets, !eom && (timedOut || c.recovery != nil && f.mayEndInFinalDone()))
		switch {
		case len(packets) == 0:
			return nil
		case last && !timedOut && c.recoveryOutdated(r):
			packets = c.repackWithRecoveryState(r, packets)
		}
		return f.forward(packets, eom)
	})
}

// Sent implements relay.Follower. Received stops the relay at the final message, so Sent is called
// only while the acknowledgement of an attention is outstanding.
func (f *relayedResponse) Sent() (done, again bool) { return false, true }

// Broken implements relay.Follower.
func (f *relayedResponse) Broken(started bool, err error) (again bool) {
	c := f.r.client
	if errors.Is(err, os.ErrDeadlineExceeded) && (aside{f.r}).takeOffer() {
		f.offered = true
		return true
	}
	if errors.Is(err, errNotRun) {
		f.nextDecision = c.handleNotRun(f.r, serversession.ErrNotReset)
		return true
	}
	c.conn.BackendFailed(c.conn.Loss(c.lease, err), !started)
	return false
}
