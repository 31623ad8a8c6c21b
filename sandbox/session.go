package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

var (
	errAttention = errors.New("sandbox: cancelled by the client")
	errGone      = errors.New("sandbox: client is gone")
)

// killGrace is how long a killed session may take to send its last message.
const killGrace = 2 * time.Second

// session serves the requests of one login, one at a time.
type session struct {
	conn             *conn
	in               *packetReader
	out              *responseWriter
	sink             sink
	engine           EngineSession
	version          tds.Version
	packetSize       int
	spid             int
	encryption       byte   // negotiated version of column encryption; 0: none
	resetTransaction uint64 // the transaction that this request's reset has rolled back
	bulk             string // the INSERT BULK whose data must come next
	rpc              rpcDecoder
	recovery         recovery
	streams          *streams // nil unless the login uses MARS

	mu     sync.Mutex
	ctx    context.Context // shared by successive requests, until one is cancelled
	cancel context.CancelCauseFunc
	busy   bool // a request is running
	killed bool
}

func newSession(c *conn, r *packetReader, v tds.Version) *session {
	s := &session{conn: c, in: r, version: v}
	if c.mars {
		s.streams = newStreams()
	}
	s.ctx, s.cancel = context.WithCancelCause(c.srv.ctx)
	r.watch = newWatch(r, &c.srv.watchdog, s.handleInput)
	return s
}

// close ends the session after run has returned.
func (s *session) close() {
	// A client that has seen the connection close must not find the session in a system view.
	if listed, ok := s.engine.(interface{ Unlist() }); ok {
		listed.Unlist()
	}
	s.conn.abort()
	s.conn.srv.counter.closed(s.conn.record) // update the counts now, because closing the engine session may be slow
	s.in.watch.disarm()
	s.in.watch.collect()
	s.cancel(errGone)
	s.engine.Close()
	s.conn.srv.removeSession(s.spid) // free the ID last, or two engine sessions could share it
}

// handleInput handles input that arrives while a request runs.
func (s *session) handleInput(p watchResult) {
	switch {
	case p.err != nil:
		s.interrupt(errGone)
	case p.header.Type == tds.PacketAttention:
		if hook := s.conn.srv.opts.OnAttention; hook != nil && s.isBusy() {
			hook(s.spid)
		}
		if _, drop := s.conn.fault(DropAttention); !drop {
			s.interrupt(errAttention)
		}
	}
}

func (s *session) isBusy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.busy
}

func (s *session) interrupt(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel(cause)
}

// kill ends the session: at once if it is idle, else by cancelling its request.
func (s *session) kill() {
	if s.streams != nil {
		s.streams.kill(s.conn)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.killed = true
	s.cancel(errKilled)
	if !s.busy {
		s.conn.abort()
		return
	}
	_ = s.conn.raw.SetDeadline(time.Now().Add(killGrace))
}

// start returns the context of a request that is about to run.
func (s *session) start() (context.Context, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.killed {
		return nil, errKilled
	}
	if s.ctx.Err() != nil {
		s.cancel(nil)
		s.ctx, s.cancel = context.WithCancelCause(s.conn.srv.ctx)
	}
	s.busy = true
	return s.ctx, nil
}

func (s *session) stop() error {
	s.in.watch.disarm()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = false
	if s.killed {
		return errKilled
	}
	return nil
}

// run serves requests until the connection or the session ends.
func (s *session) run() error {
	for {
		err := s.serveMessage()
		if err == nil {
			continue
		}
		if errors.Is(err, errProtocol) {
			s.sendFatalError(4014, 20, "A fatal error occurred while reading the input stream from the network. The session will be terminated (input error: 0, output error: 0).")
		}
		return err
	}
}

// sendFatalError sends an error before the connection is closed.
func (s *session) sendFatalError(number int32, class byte, text string) {
	s.out.begin()
	s.sink.begin(s.ctx, false)
	s.sink.Message(tsql.Message{Number: number, State: 1, Class: class, Text: text})
	s.sink.endBatch()
	_ = s.out.finish()
}

func (s *session) serveMessage() error {
	h, p, err := s.in.next()
	if err != nil {
		return err
	}
	switch h.Type {
	case tds.PacketBulkLoad:
		return s.bulkLoad(h, p)
	case tds.PacketAttention, tds.PacketSQLBatch, tds.PacketRPC, tds.PacketTransMgr:
	default:
		return fmt.Errorf("%w: %v packet in a session", errProtocol, h.Type)
	}
	m, err := s.in.readRest(h, p, maxRequest)
	if err != nil {
		return err
	}
	switch {
	case m.typ == tds.PacketAttention:
		return s.acknowledge()
	case m.status&tds.StatusIgnore != 0:
		return s.respondToWithdrawn()
	}
	return s.serveRequest(m)
}

// acknowledge sends the acknowledgement of an attention, in a separate message.
func (s *session) acknowledge() error {
	s.conn.srv.attentions.Add(1)
	status := tds.DoneAttention
	if s.bulk != "" { // the attention ends a bulk load whose rows never arrived
		status |= tds.DoneError
	}
	s.bulk = ""
	if _, drop := s.conn.fault(DropAttention); drop {
		return nil
	}
	s.out.begin()
	s.out.buf = tds.Done{Status: status, CurCmd: tds.CurCmdNone}.Append(s.out.buf, s.version)
	return s.out.finish()
}

// respondToWithdrawn responds to a request that the client withdrew before sending all of it.
func (s *session) respondToWithdrawn() error {
	s.out.begin()
	s.out.buf = tds.Done{Status: tds.DoneError, CurCmd: tds.CurCmdNone}.Append(s.out.buf, s.version)
	return s.out.finish()
}

// serveRequest serves one SQLBatch, RPC or transaction-manager request.
func (s *session) serveRequest(m message) error {
	s.conn.srv.requests.Add(1)
	if err := s.applyFaults(m); err != nil {
		return err
	}
	ctx, err := s.start()
	if err != nil {
		return err
	}
	s.out.begin()
	s.sink.begin(ctx, m.typ == tds.PacketRPC)
	if err = s.enter(ctx); err == nil {
		err = s.execute(ctx, m)
		s.abortIfInterrupted(ctx, err)
		s.leave()
	}
	stopped := s.stop()
	return errors.Join(s.finishResponse(ctx, err), stopped)
}

// abortIfInterrupted notifies the engine if an attention ended the request that returned err.
func (s *session) abortIfInterrupted(ctx context.Context, err error) {
	engine, ok := s.engine.(interface{ Abort(tsql.Sink) })
	if ok && err != nil && errors.Is(context.Cause(ctx), errAttention) {
		engine.Abort(&s.sink)
	}
}

// applyFaults applies the faults that affect a request before it runs.
func (s *session) applyFaults(m message) error {
	if _, ok := s.conn.fault(StallResponse); ok {
		return s.conn.stall(s.in)
	}
	if _, ok := s.conn.fault(CloseOnReset); ok && m.status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 {
		return io.EOF
	}
	if _, ok := s.conn.fault(Garbage); ok {
		_, _ = s.conn.stream.Write([]byte("\xDE\xAD\xBE\xEF\x00\x00\x00\x00 this is no packet"))
		return io.EOF
	}
	if _, ok := s.conn.fault(GarbageTokens); ok {
		s.out.begin()
		s.out.buf = append(s.out.buf, "\x01\x02\x03\x04 these are no tokens"...)
		_ = s.out.finish()
		return io.EOF
	}
	return nil
}

// delayResponse waits for the delay of a LateAnswer fault.
func (s *session) delayResponse(ctx context.Context) error {
	f, ok := s.conn.fault(LateAnswer)
	if !ok {
		return nil
	}
	t := time.NewTimer(f.Delay)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// finishResponse ends the response to a request that returned err.
func (s *session) finishResponse(ctx context.Context, err error) error {
	k := &s.sink
	if s.out.err != nil {
		return s.out.err
	}
	cause := context.Cause(ctx)
	switch {
	case errors.Is(err, errProtocol):
		return err
	case errors.Is(cause, errKilled):
		s.sendFatalError(596, 21, killStateText)
		return errKilled
	case err != nil && errors.Is(cause, errAttention):
		k.endCancelled()
		return s.out.finish()
	case err != nil && cause != nil:
		return cause
	case err != nil:
		k.Message(messageOf(err))
		k.endBatch()
	}
	if err := s.out.finish(); err != nil {
		return err
	}
	if k.fatal {
		return fmt.Errorf("sandbox: session ended by an error of class 20 or above")
	}
	return nil
}
