package sessionpool

import (
	"errors"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/internal/upload"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// While a request waits at the pause gate (see package client), the watcher goroutine must be able
// to read from the client. So the request is moved out of the input buffer. If the watcher sees an
// attention or a disconnect, it wakes the request. It handles the event only after the request has
// been sent or dropped.

const resetBits = tds.StatusReset | tds.StatusResetSkipTran

// checkGate checks whether a pause or a tenant's move stops a request. It returns a verdict if the
// request may not run now, an error if the session must end, and neither if the request may run.
//
// It also records which databases the request uses, and adds to m the reset bits of any earlier
// request that was dropped.
func (p *Pool) checkGate(m *client.Message) (*client.Verdict, *refusal.Error) {
	h, v := &m.Header, p.format.Version
	if p.pendingReset != 0 && h.Type != tds.PacketBulkLoad {
		h.Status |= p.pendingReset
		m.Packet[1], p.pendingReset = byte(h.Status), 0
	}
	if !m.Begins { // a pipelined request gets here only while the pause gate is open
		return nil, nil
	}
	payload, open := m.Packet[tds.HeaderSize:h.Length], p.conn.Transaction() == client.OpenTransaction
	current, next := p.conn.Pass.Database(), []string(nil)
	if h.Status&resetBits != 0 {
		current = ""
	}
	var headers tds.AllHeaders
	if h.Type == tds.PacketSQLBatch || open && h.Type != tds.PacketBulkLoad {
		var err error
		if headers, err = tds.DecodeAllHeaders(payload, v); err == nil && h.Type == tds.PacketSQLBatch {
			next = statement.UsedDatabases(payload[headers.Size:], h.EOM())
		}
	}
	if !open {
		p.conn.Pass.Locate(current, next, false)
		return p.conn.Pass.Check(), nil
	}
	if e := p.conn.Pass.LocateInTransaction(current, next); e != nil {
		return nil, e
	}
	if h.Type == tds.PacketBulkLoad { // bulk load data has no transaction header
		return nil, nil
	}
	return nil, p.conn.Pass.CheckTransaction(p.transactionID(&headers), h.Status&tds.StatusReset != 0)
}

// pausedRequest is the client.Input of a request that has waited at the pause gate.
type pausedRequest struct {
	*upload.Request
	// The effects of a cancel that is found only when the request has nearly been sent.
	skipIfCanceled *unserved.Skip
	reset          tds.Status

	source *unserved.Source // see Pool.source

	completes bool // the request is sent despite its cancel, and the attention only after its response

	cancelled atomic.Bool
	wake      chan struct{} // closed when cancelled is set
	done      chan struct{} // closed when the request was sent or dropped
}

// freePausedBytes is how much of a pausedRequest is read even without memory from the upload.Budget.
const freePausedBytes = 64 << 10

// input returns the packets of the request that is being forwarded.
func (p *Pool) input() client.Input {
	if r := p.paused.Load(); r != nil {
		return r
	}
	return p.conn.Wire.Input()
}

// pausedRequestIsWhole reports whether a paused request has been read to its end, although its packets may not all
// have been forwarded. Only the watcher goroutine may read the client then.
func (p *Pool) pausedRequestIsWhole() bool {
	r := p.paused.Load()
	return r != nil && r.Whole()
}

// awaitPausedRequest blocks the watcher goroutine until the request at the pause gate has been sent or dropped.
// If cancel is set, that request is canceled.
func (p *Pool) awaitPausedRequest(cancel bool) {
	r := p.paused.Load()
	if r == nil {
		return
	}
	if cancel && !r.cancelled.Swap(true) {
		close(r.wake)
	}
	<-r.done
}

// holdsAttention reports whether the watcher goroutine must stay blocked until the end of the response.
func (p *Pool) holdsAttention() bool {
	r := p.paused.Load()
	return r != nil && r.completes
}

func (p *Pool) releasePausedRequest() {
	if r := p.paused.Load(); r != nil && p.paused.CompareAndSwap(r, nil) {
		close(r.done)
	}
}

// stopAtGate delays or refuses a request that the pause gate has stopped. If v and why are nil, the request follows a
// stall of the node or its client has a mark, and it is only checked for a cancel and against the mark. It returns true if this goroutine must resume reading from
// the client.
func (p *Pool) stopAtGate(m client.Message, v *client.Verdict, why *refusal.Error) (again bool) {
	r := &pausedRequest{Request: p.conn.Upload(m.Header.Type), wake: make(chan struct{}), done: make(chan struct{})}
	defer r.Close()
	p.mu.Lock()
	p.recordMessage(m)
	p.mu.Unlock()
	p.paused.Store(r)
	defer func() {
		if p.paused.Load() == r { // otherwise the watcher goroutine may already be serving another request
			p.releasePausedRequest()
		}
	}()
	waits, stalled := why == nil && v != nil && v.Pause != "", why == nil && v == nil
	p.conn.SetReceiving(waits && m.Header.Type != tds.PacketBulkLoad) // AwaitResume checks the gate again
	err := r.ReadAhead(freePausedBytes)
	p.conn.SetReceiving(false)
	if err != nil {
		p.conn.Close(bucket.Used, client.ClientLost(err))
		return false
	}
	m.Packet = r.Buffered()
	if !m.Header.EOM() { // the time of the upload is no part of the wait
		m.At = p.conn.Now()
	}
	if p.conn.Mark() != nil && (waits || stalled) && !r.Abandoned() && !r.Ignored() {
		switch commit, refused := p.admit(p.source(m, r)); {
		case commit != nil: // a rollback uses no data, so it can run during a pause
			return p.rollBackInstead(m, r, commit)
		case refused != nil:
			return p.refuse(m, r, refused)
		}
	}
	if waits {
		switch {
		case r.Whole():
			p.conn.Watch(m.At)
		case r.Abandoned() && m.Header.Type != tds.PacketBulkLoad:
			return p.dropPausedRequest(m, r, nil)
		}
		if v, err = p.conn.AwaitResume(v, m.At, p.trackExtension(m.At), r.wake); err != nil && !errors.As(err, &why) {
			return p.answerCanceled(m, r)
		}
	}
	if stalled && (r.Abandoned() || r.Ignored() || r.Whole() && p.conn.HasCanceled()) {
		return p.answerCanceled(m, r)
	}
	if why == nil && v != nil {
		why = p.conn.Pass.CannotFollow(v, "the client keeps its server connection for the whole session")
	}
	if why != nil {
		return p.refuse(m, r, why)
	}
	if p.delayed(m) {
		r.completes = p.appliesOptions(p.source(m, r))
		p.expectTimeout(m, r)
	}
	if (waits || stalled) && !r.Whole() {
		r.CheckForCancel()
		r.reset = m.Header.Status & resetBits
	}
	return p.forwardRequest(m)
}

// source returns the analysis of a paused request. Call it before the request is forwarded.
func (p *Pool) source(m client.Message, r *pausedRequest) *unserved.Source {
	if r.source == nil {
		r.source = p.sourceOf(m, r)
	}
	return r.source
}

// expectTimeout prepares the mark for a delayed request that is about to be sent, in case its client cancels it.
func (p *Pool) expectTimeout(m client.Message, r *pausedRequest) {
	if r.completes {
		return
	}
	r.skipIfCanceled = p.skipOf(p.source(m, r), nil)
	if p.conn.Now().Sub(m.At) <= unserved.BlameAfter { // the request may have arrived after the stall
		return
	}
	sent := *r.skipIfCanceled
	sent.StaysOpen, sent.RanInPart = false, sent.Writes
	expected := &sentRequest{timeout: &sent}
	if earlier := p.sentRequest.Load(); earlier != nil {
		expected.admitted = earlier.admitted
	}
	p.sentRequest.Store(expected)
}

// refuse answers a paused request with an error. A batch that only sets options uses no data, so it runs during a
// pause instead.
func (p *Pool) refuse(m client.Message, r *pausedRequest, why *refusal.Error) (again bool) {
	switch cause := unserved.CauseOf(why, false); {
	case unserved.AfterWait(cause, p.conn.UnanalyzedRequest()) == unserved.Close:
		return p.dropPausedRequest(m, r, why)
	case cause == unserved.Busy && p.appliesOptions(p.source(m, r)):
		return p.forwardRequest(m)
	}
	return p.dropPausedRequest(m, r, p.conn.RecordSkip(*p.skipOf(p.source(m, r), why)).Marking(why))
}

// answerCanceled ends a request whose client has canceled it or disconnected before it was sent, unless it only sets
// options.
func (p *Pool) answerCanceled(m client.Message, r *pausedRequest) (again bool) {
	if p.delayed(m) && !p.conn.Closed() && !p.conn.Left() && p.appliesOptions(p.source(m, r)) {
		r.completes = true
		return p.forwardRequest(m)
	}
	return p.dropPausedRequest(m, r, nil)
}

// recordCancelAtEnd is called before the last packet of a message is sent. If that ends a paused request with an
// attention behind it, the server discards the request, and then acknowledges the attention.
func (p *Pool) recordCancelAtEnd() {
	if r := p.paused.Load(); r != nil && r.Canceled() {
		p.pendingReset = r.reset
		p.sentRequest.Store(nil)
		if r.skipIfCanceled != nil {
			p.conn.RecordSkip(*r.skipIfCanceled)
		}
	}
}

// trackExtension returns a function that returns the current state of a paused request's extended wait.
func (p *Pool) trackExtension(arrived time.Time) func() *wait.Extension {
	e := &wait.Extension{Since: arrived, Client: p.conn}
	return func() *wait.Extension {
		r := p.conn.UnanalyzedRequest()
		r.Extended = e.Active()
		e.Scope = unserved.Scope(r)
		return e
	}
}

// dropPausedRequest ends a paused request without sending it to the server. The client gets an error, unless it
// has cancelled the request or disconnected.
func (p *Pool) dropPausedRequest(m client.Message, r *pausedRequest, why error) (again bool) {
	typ, c := m.Header.Type, p.conn
	if why == nil && (c.Closed() || c.Left()) {
		c.Close(bucket.Used, nil)
		return false
	}
	if why == nil && p.delayed(m) { // otherwise the client could have canceled just as early on a direct connection
		c.RecordSkip(*p.skipOf(p.source(m, r), nil))
	}
	p.sentRequest.Store(nil)
	attention := false
	if !r.Whole() {
		attention = c.Wire.SkipMessage()
	}
	tokens, fatal := []byte(nil), false
	if why != nil {
		tokens, fatal = c.Wire.ReportError(why)
	}
	if c.Mark() != nil {
		tokens = append(p.appendUnrecoverable(nil), tokens...)
	}
	switch {
	case typ == tds.PacketBulkLoad: // the server waits for rows that will not come
		_ = c.Wire.ReplyFatal(tokens, tds.TokenDone)
		c.Close(bucket.Broken, c.Error(refusal.ClientPaused, nil, "during a bulk load"))
		return false
	case fatal:
		_ = c.Wire.ReplyFatal(tokens, client.FailedDone(typ).Kind)
		c.Close(bucket.Used, why)
		return false
	}
	p.pendingReset = m.Header.Status & resetBits
	err := c.Wire.Reply(client.FailedDone(typ).Append(tokens, c.Version()))
	if err == nil && attention {
		err = c.Wire.Reply(tds.Done{Status: tds.DoneAttention, CurCmd: tds.CurCmdNone}.Append(nil, c.Version()))
	}
	if err != nil {
		c.Close(bucket.Used, client.ClientLost(err))
		return false
	}
	p.mu.Lock()
	p.busy = false
	dead := p.dead
	p.mu.Unlock()
	if dead {
		c.BackendFailed(c.Loss(p.lease, nil), false)
		return false
	}
	p.releasePausedRequest()
	next := c.EndRequest(client.Result{At: c.Now(), Failed: true, Stateful: p.isStateful()})
	if next == client.NextResponse { // the server acknowledges the attention
		return p.relay()
	}
	return next == client.NextRead
}
