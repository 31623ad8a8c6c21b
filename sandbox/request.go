package sandbox

import (
	"context"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// execute runs a request and appends its complete response to the output.
func (s *session) execute(ctx context.Context, m message) error {
	if m.status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 {
		if s.engine.Impersonates() {
			s.sink.Message(tsql.Message{Number: 18059, State: 1, Class: 20, Text: "The connection has been dropped because the principal that opened it subsequently assumed a new security context, and then tried to reset the connection under its impersonated security context."})
			s.sink.endBatch()
			return nil
		}
		s.reset(m.status)
	}
	s.bulk = ""
	switch m.typ {
	case tds.PacketSQLBatch:
		b, err := s.decodeBatch(m.payload)
		if err != nil {
			return fmt.Errorf("%w: %w", errProtocol, err)
		}
		if !s.checkTransaction(b.Headers) {
			s.sink.endBatch()
			return nil
		}
		return s.batch(ctx, b.Text)
	case tds.PacketRPC:
		return s.call(ctx, m.payload)
	}
	t, err := tds.DecodeTransMgr(m.payload, s.version)
	if err != nil {
		return fmt.Errorf("%w: %w", errProtocol, err)
	}
	if s.checkTransaction(t.Headers) {
		err = s.transMgr(t)
	}
	if err == nil {
		s.sink.endBatch()
	}
	return err
}

// reset resets the session if a request's RESETCONNECTION bits are set. The
// acknowledgement is the first token of the response.
func (s *session) reset(status tds.Status) {
	if f, ok := s.conn.fault(RejectReset); ok && (!f.Detectable || s.version.AtLeast(tds.V72)) {
		return
	}
	s.conn.srv.resets.Add(1)
	open := s.engine.Transaction()
	s.engine.Reset(status&tds.StatusResetSkipTran != 0)
	s.recovery.reset()
	if s.version.AtLeast(tds.V72) { // TDS 7.1 has no acknowledgement
		s.out.buf = tds.EnvChange{Type: tds.EnvResetConnection}.Append(s.out.buf)
		s.out.buf = s.conn.srv.appendPartner(s.out.buf)
	}
	if open != 0 && s.engine.Transaction() == 0 {
		s.resetTransaction = open
		s.sink.EnvChange(tsql.EnvChange{Kind: tsql.EnvRollback, Transaction: open})
	}
}

// checkTransaction reports whether a request carries the session's transaction descriptor (MS-TDS
// 2.2.5.3.2). If not, it sends the client error 3989 or 3971, and the request must not run.
func (s *session) checkTransaction(h tds.AllHeaders) bool {
	if !s.version.AtLeast(tds.V72) {
		return true
	}
	open, ended := s.engine.Transaction(), s.resetTransaction
	s.resetTransaction = 0
	switch {
	case h.Transaction == open:
		return true
	case ended != 0 && h.Transaction == ended:
		return true // SqlClient's pool sends the old descriptor in the request that resets the session
	case h.Transaction == 0:
		s.sink.Message(tsql.Message{Number: 3989, State: 1, Class: 16, Line: 1, Text: "New request is not allowed to start because it should come with valid transaction descriptor."})
	default:
		s.sink.Message(tsql.Message{Number: 3971, State: 1, Class: 16, Line: 1, Text: fmt.Sprintf("The server failed to resume the transaction. Desc:%x.", h.Transaction)})
	}
	return false
}

// batch runs the text of a SQLBatch.
func (s *session) batch(ctx context.Context, text string) error {
	s.in.watch.arm()
	if err := s.delayResponse(ctx); err != nil {
		return err
	}
	request, err := s.disturb(ctx, text, false)
	if err != nil {
		return err
	}
	text = request.text
	if isInsertBulk(text) {
		// The statement takes effect when its data comes, in the next message.
		s.bulk = text
		s.sink.endBatch()
		return nil
	}
	if spid, ok := parseKill(text); ok {
		s.killStatement(spid)
	} else if err := s.engine.Run(ctx, text, &s.sink); err != nil {
		return err
	}
	s.sink.endBatch()
	return nil
}

// isInsertBulk reports whether a batch announces a bulk load.
func isInsertBulk(text string) bool {
	rest, ok := cutWord(text, "insert")
	if ok {
		_, ok = cutWord(rest, "bulk")
	}
	return ok
}

// cutWord removes a leading word from text, ignoring case. ok is false if text does not start with
// it.
func cutWord(text, word string) (rest string, ok bool) {
	const blanks = " \t\r\n"
	text = strings.TrimLeft(text, blanks)
	if len(text) <= len(word) || !strings.EqualFold(text[:len(word)], word) || !strings.Contains(blanks, text[len(word):len(word)+1]) {
		return "", false
	}
	return text[len(word):], true
}

// transMgr runs a transaction-manager request.
func (s *session) transMgr(t tds.TransMgr) error {
	k := &s.sink
	var err error
	switch t.Type {
	case tds.TMBegin:
		return s.engine.Begin(t.Isolation, t.Name, k)
	case tds.TMSave:
		return s.engine.Save(t.Name, k)
	case tds.TMCommit:
		err = s.engine.Commit(t.Name, k)
	case tds.TMRollback:
		err = s.engine.Rollback(t.Name, k)
	case tds.TMGetDTCAddress, tds.TMPropagate, tds.TMPromote:
		k.Message(tsql.Message{Number: 8501, State: 1, Class: 16, Line: 1, Text: fmt.Sprintf("MSDTC on server '%s' is unavailable.", s.conn.srv.opts.ServerName)})
		return nil
	default:
		return fmt.Errorf("%w: transaction manager request %d", errProtocol, t.Type)
	}
	if err == nil && t.BeginNext && k.errors == 0 {
		err = s.engine.Begin(t.Isolation, t.NextName, k)
	}
	return err
}

// call runs the calls of an RPC request.
func (s *session) call(ctx context.Context, payload []byte) error {
	k := &s.sink
	h, err := tds.DecodeAllHeaders(payload, s.version)
	if err != nil {
		return fmt.Errorf("%w: %w", errProtocol, err)
	}
	if !s.checkTransaction(h) {
		k.endCall(false)
		return nil
	}
	calls, err := s.rpc.decode(payload[h.Size:], s.version, s.encryption >= enclaveVersion)
	if err != nil {
		k.Message(tsql.Message{Number: 8009, State: 1, Class: 16, Line: 1, Text: "The incoming tabular data stream (TDS) remote procedure call (RPC) protocol stream is incorrect: " + err.Error()})
		k.endCall(false)
		return nil
	}
	s.in.watch.arm()
	if err := s.delayResponse(ctx); err != nil {
		return err
	}
	for i := range calls {
		k.beginCall()
		if err := s.engine.Execute(ctx, calls[i].proc, calls[i].params, k); err != nil {
			return err
		}
		k.endCall(i < len(calls)-1)
	}
	return nil
}
