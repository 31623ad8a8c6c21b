package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/relay"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/tds"
)

// relay sends the request and relays its response. It returns what to do next, unless the
// session has ended.
func (p *Pool) relay(r *request) (next txstate.Decision, ended bool) {
	f := &r.response
	r.run.sent = p.conn.Now()
	f.start, f.lost, r.run.long = r.run.sent, p.outOfStep, !r.msg.complete
	f.translator = p.tran.Translator(p.core.Transaction())
	p.session().user = p.resets.count // a pinned client may have asked for a reset
	p.offerBranches(r)
	p.login.format.Begin(&f.walker, f)
	switch clientErr, serverErr := r.transmit(); {
	case clientErr != nil: // the server has a part of a request
		p.conn.Close(bucket.Broken, client.ClientLost(clientErr))
		return next, true
	case r.run.fatal:
		return next, !p.refuse(r, r.err)
	case serverErr != nil && !r.run.long:
		return p.notRun(r, serverErr), false
	case serverErr != nil:
		p.skipRest(r)
		p.conn.BackendFailed(p.conn.Loss(p.lease, serverErr), true)
		return next, true
	}
	again := relay.Run(&p.server, f, &f.message, p.conn.Bucket().Metrics.ServerPackets)
	return f.after, !again
}

// transmit sends the server what is buffered of the request, and the rest as it comes from
// the client.
func (r *request) transmit() (clientErr, serverErr error) {
	m, size := &r.msg, r.pooling.conn.PacketSize()
	status := m.status &^ (tds.StatusEOM | tds.StatusReset | tds.StatusResetSkipTran)
	switch {
	case r.ourReset():
		status |= tds.StatusReset
	case m.reset:
		status |= m.status & (tds.StatusReset | tds.StatusResetSkipTran)
	}
	if m.ignored && m.complete {
		return nil, r.ask(withIgnore(tds.AppendMessage(nil, m.typ, status&^tds.StatusIgnore, m.spid, size, r.payload())))
	}
	if b := r.plan.Combined(); b != nil {
		return nil, r.ask(tds.AppendMessage(nil, m.typ, status, m.spid, size, b))
	}
	if m.complete && m.packets == 1 {
		tds.Header{Type: m.typ, Status: status | tds.StatusEOM, Length: tds.HeaderSize + m.n, SPID: m.spid, PacketID: 1}.Append(r.packet()[:0])
		return nil, r.ask(r.packet())
	}
	if m.complete {
		return nil, r.ask(tds.AppendMessage(nil, m.typ, status, m.spid, size, r.payload()))
	}
	clientErr, serverErr = r.transmitLong(status)
	if r.judged.scans && m.complete {
		r.callsJudged()
	}
	if clientErr == nil && serverErr == nil {
		r.run.sent = r.pooling.conn.Now()
		r.Sent()
	}
	return clientErr, serverErr
}

// ask sends a request that is wholly buffered.
func (r *request) ask(b []byte) error {
	server := &r.pooling.server
	if !server.Asks() { // else Ask checks the backend without another system call
		if err := r.checkAlive(); err != nil {
			return err
		}
	}
	return server.Ask(b, r.run.unchecked, r)
}

// Sent implements packets.Asker. It is called when the server has all of the request.
func (r *request) Sent() {
	p := r.pooling
	attention := p.control.requestSent(false) // first: a request that is shown as running can be cancelled
	p.conn.Usage.RequestSent(r.run.sent)
	if attention {
		p.sendAttention(p.lease.Conn)
	}
	if r.run.long || !r.run.fresh { // else acquire has done it
		p.conn.Watch(r.run.sent)
	}
}

// errNotRun means that the server has refused the request's reset, and so has not run it.
var errNotRun = errors.New("session: the server did not run the request")

// notRun handles a request that the server has not started, so that another backend may serve it.
func (p *Pool) notRun(r *request, err error) (d txstate.Decision) {
	p.stopBranches()
	r.err = p.conn.Loss(p.lease, err)
	r.plan.NotRun()
	r.response.found, r.run.resetsFirst, r.response.lost, r.next.response = response.Summary{}, false, false, nil
	d, p.core = p.control.notRun(r.stale())
	return d
}

// relayedResponse is the relay.Follower of a request.
type relayedResponse struct {
	r          *request
	found      response.Summary
	walker     tds.Walker
	message    relay.Message
	omitted    omissions
	translator deferred.Translator
	held       heldPackets
	start      time.Time        // when the request was sent
	ended      time.Time        // when the response was read to its end
	passed     time.Time        // when the client had that
	prefixed   bool             // the client must first be told of a transaction that a reset has ended
	lost       bool             // the tokens cannot be parsed any more
	over       bool             // the server owes nothing more
	after      txstate.Decision // what to do once it is over
}

// Follow implements relay.Follower. It parses the packet, and removes what the client must not get.
func (f *relayedResponse) Follow(b []byte, from, at int, h tds.Header) (moved int, hold bool) {
	payload := b[at+tds.HeaderSize : at+h.Length]
	hold = f.walk(payload) || !h.EOM() && f.holdsEnd(payload)
	moved = f.omitted.strip(b, from, at, h)
	if h.EOM() {
		f.lost = f.walker.EndOfMessage() != nil || f.lost
	}
	return moved, hold
}

// walk parses one payload. After an earlier response that could not be parsed, it still looks
// for what the client must not get.
func (f *relayedResponse) walk(payload []byte) (hold bool) {
	if f.walker.Err() != nil {
		return false
	}
	var err error
	f.translator.Packet(&f.walker, payload)
	if f.r.judged.handles && !f.lost {
		hold, err = f.r.plan.Walk(&f.walker, payload)
	} else {
		err = f.walker.Walk(payload)
	}
	f.lost = f.lost || err != nil
	f.omitted.beginning(&f.walker, len(payload))
	return (hold || f.translator.Unfinished(&f.walker)) && err == nil
}

// Token implements tds.Handler.
func (f *relayedResponse) Token(t tds.Token, body []byte, at int) error {
	r := f.r
	if err := f.found.Add(t, body, r.pooling.login.format.Version); err != nil {
		return err
	}
	hidden := false
	switch t {
	case tds.TokenSessionState: // the server's session is not the client's alone
		if err := r.pooling.session().report(t, body); err != nil {
			return err
		}
		f.omitted.sessionState(len(body), at)
		return nil
	case tds.TokenEnvChange:
		if isResetAck(t, body) {
			hidden = f.resetAcknowledged(len(body), at)
		}
		f.translator.EnvChange(body, at, f.held)
	}
	if r.next.wanted && !hidden {
		return r.next.collect(t, body)
	}
	if r.judged.handles && !f.lost {
		return f.planToken(t, body, at)
	}
	return nil
}

// resetAcknowledged handles ENVCHANGE 18, and reports whether the client does not get it.
func (f *relayedResponse) resetAcknowledged(size, at int) (hidden bool) {
	const head = 3 // token and length
	r := f.r
	r.pooling.session().resetReported()
	if !r.keepsTransaction() && !r.ourReset() { // no transaction is open at a handoff
		f.found.Transaction.End()
	}
	if hidden = r.ourReset() || f.prefixed; hidden && at >= head {
		f.omitted.cuts = append(f.omitted.cuts, cut{at - head, at + size})
	}
	return hidden
}

// Received implements relay.Follower. At the end of the response it decides what becomes of the
// backend.
func (f *relayedResponse) Received(c relay.Chunk, m *relay.Message) (relay.Chunk, error) {
	r, p := f.r, f.r.pooling
	if err := f.checkReset(p.server.Buffered()[c.From:c.To]); err != nil {
		return c, err
	}
	if c.Hold = c.Hold && !c.EOM; c.Hold {
		f.held = append(f.held, p.server.Hold(c.From, c.To))
	}
	if f.after, f.over = (txstate.Decision{}), false; !c.EOM {
		return c, nil
	}
	last, ok := m.FinalDone(p.conn.Version())
	var cancelled bool
	cancelled, f.over, p.core = p.control.messageRead(ok && last.Status&tds.DoneAttention != 0)
	if f.found.Cancelled = f.found.Cancelled || cancelled; !f.over {
		return c, nil
	}
	e := p.conclude(r)
	e.OutOfSync = e.OutOfSync || len(p.server.Buffered()) > c.To
	if questions := p.openQuestions(r, &e); questions != 0 {
		f.held = append(f.held, p.server.Hold(c.From, c.To))
		c.From, c.To = 0, 0
		p.askBackend(r, questions, &e)
		f.ended = p.conn.Now()
	}
	if f.after = p.decide(r, e); f.after.Release && f.after.Act == txstate.ActNone {
		p.release(f.after.How, f.ended) // before the client is written to, which may be slow
	}
	return c, nil
}

// Send implements relay.Follower.
func (f *relayedResponse) Send(c relay.Chunk) bool {
	if p := f.r.pooling; f.write(p.server.Buffered()[c.From:c.To], c.EOM) != nil {
		p.ClientLost(nil, true)
	}
	return true
}

// write sends the client the packets that were held, and those that were read now.
func (f *relayedResponse) write(packets []byte, eom bool) error {
	r, p, conn := f.r, f.r.pooling, f.r.pooling.conn
	var prefix []byte
	if f.prefixed && (eom || !r.next.wanted) {
		prefix = p.resets.beginningOf(r)
	}
	if r.run.refusal != nil {
		prefix, r.run.refusal = append(prefix, r.run.refusal...), nil
	}
	if r.next.wanted {
		if f.held.take(); !eom {
			return nil
		}
		return conn.Wire.Forward(conn.Wire.Packets(p.withRecoveryState(r, r.next.appendMessage(prefix))), true)
	}
	if len(f.held) > 0 {
		packets = append(f.held.take(), packets...)
	}
	if eom && f.over && !conn.Wire.TimedOut() && p.recoveryOutdated(r) {
		packets = p.repackWithRecoveryState(r, packets)
	}
	if prefix != nil {
		prefix = conn.Wire.Packets(prefix)
		notLast(prefix)
		packets = append(prefix, packets...)
	}
	return conn.Wire.Forward(packets, eom)
}

// Sent implements relay.Follower.
func (f *relayedResponse) Sent() (done, again bool) {
	p := f.r.pooling
	if f.over && f.after.Act != txstate.ActEnd {
		f.passed = p.conn.Now()
		p.conn.Bucket().Metrics.QuerySeconds.Update(f.passed.Sub(f.start).Seconds())
		f.after = p.on(txstate.EvWritten)
	}
	return f.over, true
}

// Broken implements relay.Follower.
func (f *relayedResponse) Broken(started bool, err error) (again bool) {
	p := f.r.pooling
	if errors.Is(err, errNotRun) {
		f.after = p.notRun(f.r, errNotReset)
		return true
	}
	p.conn.BackendFailed(p.conn.Loss(p.lease, err), !started)
	return false
}
