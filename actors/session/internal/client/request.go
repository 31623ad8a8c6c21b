package client

import (
	"errors"
	"io"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/drain"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Usually one goroutine serves a connection: it waits for a request, and the service forwards
// the request and relays the response on it. If a response is slow, a second goroutine reads the
// client to notice an attention or a disconnect (watch.go). When that response ends, the second
// goroutine carries on and the first one exits, so no read has to be interrupted. A client that
// has been idle for a while has no goroutine at all (parking.go).

// Run reads the client and passes its messages to the service, until the connection is closed or
// parked or another goroutine takes over.
func (c *Conn) Run() {
	defer c.recoverPanic()
	for {
		h, packet, err := c.Wire.stream.Next()
		switch {
		case err == nil:
			if !c.dispatch(h, packet) {
				return
			}
		case !c.interruptedByPark(err):
			c.handleReadError(err)
			return
		case c.park():
			return
		}
	}
}

// StartReading calls Run on another goroutine.
func (c *Conn) StartReading() {
	c.host.Serving.Add(1)
	c.host.Parker.wake(c, (*reader)(c))
}

func (c *Conn) runCounted() {
	defer c.host.Serving.Done()
	c.Run()
}

// verdict is how dispatch treats a message.
type verdict uint8

const (
	deliver     verdict = iota
	stopReading         // another goroutine reads the message, or the session is ending
	disconnect
	unexpected
)

// dispatch handles the first packet of a message. It returns false if this goroutine must stop
// reading the client.
func (c *Conn) dispatch(h tds.Header, packet []byte) bool {
	// During a drain, a validation query gets a disconnect instead of a response. The driver's pool then
	// takes another connection.
	hello := c.loadHandshake()
	validates := hello.quirks.Drain == driver.DrainLate && driver.IsValidationQuery(h, packet, hello.version) && !hello.lane.Busy()
	step := drain.StepOf(h, packet, hello.version, hello.quirks.BeginsByText)
	m := Message{Header: h, Packet: packet}
	c.mu.Lock()
	c.Wire.endStall()
	woken := c.parking.cancel(c.socket)
	was, service := c.phase, c.service
	v := c.admit(&m, validates)
	if h.Type.IsRequest() {
		c.drain.NoteRequest(step, hello.quirks.BeginsByText)
	}
	c.mu.Unlock()
	if woken {
		hello.lane.StayAwake()
	}
	switch v {
	case deliver:
		return service.Receive(m)
	case disconnect:
		c.handleReadError(nil)
	case unexpected:
		c.protocolError(h, was)
	}
	return false
}

// admit decides whether to pass a message to the service. If the message begins an exchange, admit
// marks the connection busy and sets m.Begins. validates is true if the message is the validation
// query of a driver's pool. The caller must hold mu.
func (c *Conn) admit(m *Message, validates bool) verdict {
	request, attention := m.Header.Type.IsRequest(), m.Header.Type == tds.PacketAttention
	switch c.phase {
	case phase.Done:
		return stopReading
	case phase.Login:
		if attention { // the client's login timeout has expired
			return disconnect
		}
		return unexpected
	case phase.LoginRelay:
		if m.Header.Type == tds.PacketSSPI || m.Header.Type == tds.PacketFedAuthToken {
			return deliver
		}
		return unexpected
	case phase.Busy:
		switch {
		case c.Wire.TimedOut(): // a timeout ends the session after the current response
			return stopReading
		case !request && !attention:
			return unexpected
		// The goroutine that serves the previous request will read this request afterwards.
		case request && (!c.traits.Pipelining || !c.Pass.isUpToDate()):
			c.watch.Stop()
			return stopReading
		}
		if attention { // count the cancel before the service can acknowledge it
			c.countInterrupted()
		}
		c.Wire.served = c.Wire.served && attention
		c.messagesDelivered++
		m.At = c.acceptedAt.Add(c.phaseStart)
		return deliver
	}
	switch {
	case validates && c.drain.Active() && !c.tran.open() && !c.drain.Stateful(c.sessionState()):
		c.cause = &refusal.Error{Cause: c.drain.Cause(), Node: c.host.Node}
		return disconnect
	case attention && c.traits.AnswersAttentions:
		return deliver
	case !request && !attention && !c.traits.AnyMessage:
		return unexpected
	}
	now := c.Age()
	m.Begins = true
	m.At = c.acceptedAt.Add(now)
	m.Pause = now - c.phaseStart
	c.messagesDelivered = 0
	c.pendingOutcome = pendingOutcomeOf(m.Header.Type)
	c.parking.noteRequest(m.Pause, c.host.Parker.delay())
	c.drain.BeginExchange(c.Wire.bytesOut.Load())
	c.Wire.served = false
	c.setPhase(phase.Busy, now)
	c.watchLink()
	return deliver
}

// Served records that the request has ended on the server, so that a pause need not wait until the client has
// read the response. The service must have recorded the state of the transaction. seen is as in Result.
func (c *Conn) Served(seen uint8) {
	c.mu.Lock()
	c.Wire.served = !c.traits.Pipelining || c.messagesDelivered == seen
	c.mu.Unlock()
	c.Lane().Served()
}

// Unexpected closes the connection because the client sent a message that the protocol does
// not allow during an exchange.
func (c *Conn) Unexpected(h tds.Header) { c.protocolError(h, phase.Busy) }

func (c *Conn) protocolError(h tds.Header, during phase.Phase) {
	e := &refusal.Error{Cause: refusal.Protocol, Node: c.host.Node, Detail: "unexpected packet of type " + h.Type.String() + " while " + during.String()}
	how := bucket.Broken
	switch during {
	case phase.Login:
		how = bucket.Unused
	case phase.Idle:
		how = bucket.Used
		c.Wire.Fatal(e)
	}
	c.Close(how, e)
}

// handleReadError is called when the client cannot be read any more.
func (c *Conn) handleReadError(err error) {
	if errors.Is(err, io.EOF) {
		err = nil // a normal disconnect
	}
	c.mu.Lock()
	was, service := c.phase, c.service
	c.gone = true
	c.countInterrupted()
	c.watch.Stop()
	c.mu.Unlock()
	switch was {
	case phase.Done: // the goroutine that set this phase closes the connection
	case phase.Login:
		c.Close(bucket.Unused, ClientLost(err))
	case phase.LoginRelay:
		c.Close(bucket.Broken, ClientLost(err))
	default:
		service.ClientLost(err, was == phase.Busy)
	}
}

// Result describes how an exchange (a request and its response) has ended.
type Result struct {
	At     time.Time // when the client had the whole response
	Rows   uint64
	Failed bool
	// Seen counts the messages that the service has received in this exchange after the first,
	// modulo 256. With Traits.Pipelining, EndRequest compares it with the number delivered, to
	// detect a message that is still on its way.
	Seen uint8
	// Last means that the service is about to close the connection: no request may begin.
	Last bool
	// Hold is the length of the identity hold. A drain also waits that long for the next request.
	Hold time.Duration
	// Stateful means that the session has state, other than its pins, that a reconnect would lose.
	Stateful bool
	// AwaitsRows means that the server waits for the rows of a bulk load.
	AwaitsRows bool

	// The remaining fields are copied to the trace.Line. A request without a Reason is not traced.
	Error           int32
	Batches, Reason string
	WaitReason      string
	Statement       string // set for a request that the node has answered itself
}

// Next tells the goroutine that called EndRequest what to do next.
type Next uint8

const (
	// NextRead means to read the client again.
	NextRead Next = iota
	// NextExit means to stop: another goroutine reads the client, or the connection is closed.
	NextExit
	// NextResponse means that the exchange goes on, because a pipelined message is on its way
	// to the service. Its response must be relayed.
	NextResponse
)

// EndRequest ends the exchange and makes the client idle, unless a pipelined message is pending. It
// closes the connection if a timeout has cancelled the request, or if a drain cannot wait any
// longer.
func (c *Conn) EndRequest(r Result) Next {
	lane := c.Lane()
	now, otherStreams := r.At.Sub(c.acceptedAt), lane.Busy()
	c.mu.Lock()
	if c.traits.Pipelining && c.messagesDelivered != r.Seen && !r.Last {
		c.mu.Unlock()
		return NextResponse
	}
	c.host.changes.end(c)
	c.countRequestEnd(&r)
	c.endBacklog(now)
	watched := c.watch.End()
	update := c.Usage.EndStatement(now, r.Rows, r.Failed, c.Pins.Any())
	c.drain.EndExchange(now+r.Hold, r.Stateful)
	draining := c.drain.Active()
	leaves := c.Wire.TimedOut() || draining && c.drain.Overdue(c.sessionState(), now) && !c.tran.open() && !otherStreams
	if r.AwaitsRows {
		c.Wire.beginStall()
	}
	next := phase.Idle
	if leaves || r.Last {
		next = phase.Done
	}
	c.setPhase(next, now)
	// Park a mostly idle client at once. Otherwise it would keep its goroutine until a later sweep of the Parker.
	if c.parking.earlyParkingsLeft > 0 && next == phase.Idle && c.traits.LeasesPerRequest && lane == nil && !c.tran.open() && !r.AwaitsRows {
		c.parking.request(c.socket)
	}
	if c.parking.departure == stopRequested && !otherStreams && c.mayStop() {
		c.parking.request(c.socket)
	}
	c.mu.Unlock()
	c.Usage.Publish(&update)
	if r.Reason != "" && c.Tracing() {
		c.Trace(requestLine(&r, &update))
	}
	switch {
	case r.Last:
	case leaves:
		c.Close(bucket.Used, nil)
	case draining:
		c.ResumeDrain()
	}
	if watched || next == phase.Done {
		return NextExit
	}
	return NextRead
}
