package console

import (
	"context"
	"fmt"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// maxRequest is the longest request that the console reads, in bytes of
// payload; drivers send a few kilobytes at login.
const maxRequest = 64 << 10

// maxStatements bounds the statements that a console client prepares.
const maxStatements = 100

// maxCallResults is the size of a response, in bytes, beyond which the further calls of its request are not run.
const maxCallResults = 16 << 20

// Receive implements client.Service.
func (p *service) Receive(m client.Message) bool {
	if !m.Begins {
		return p.receiveAttention()
	}
	typ, status, in := m.Header.Type, m.Header.Status, p.conn.Wire.Input()
	p.requestBuf = p.requestBuf[:0]
	p.tooLong = false
	for {
		next, packet, err := in.Next()
		switch {
		case err != nil:
			p.conn.Close(bucket.Unused, client.ClientLost(err))
			return false
		case next.Type == tds.PacketAttention: // an attention in the middle of a message cancels that message
			typ = next.Type
			status = 0
			p.tooLong = false
			p.requestBuf = p.requestBuf[:0]
		case next.Type != typ:
			p.conn.Close(bucket.Unused, tds.ErrMixedMessage)
			return false
		case len(p.requestBuf)+len(packet) > maxRequest:
			p.tooLong = true
		}
		if !p.tooLong {
			p.requestBuf = append(p.requestBuf, packet[tds.HeaderSize:]...)
		}
		status |= next.Status
		in.Take(next.Length)
		if next.EOM() {
			break
		}
	}
	r := &request{ended: make(chan struct{})}
	r.ctx, r.interrupt = context.WithCancel(context.Background())
	defer close(r.ended)
	defer r.interrupt()
	p.request.Store(r)
	if typ.IsRequest() {
		p.conn.Watch(m.At)
	}
	body, after := p.buildResponse(typ, status)
	if cap(p.requestBuf) > packets.BufferSize {
		p.requestBuf = nil
	}
	err := p.conn.Wire.Reply(body)
	if after != nil {
		after()
	}
	if err != nil {
		p.conn.Close(bucket.Unused, client.ClientLost(err))
		return false
	}
	return p.conn.EndRequest(client.Result{At: p.conn.Now()}) == client.NextRead
}

// receiveAttention interrupts the running request, on the goroutine that watches the client. It
// acknowledges the attention after that request's response.
func (p *service) receiveAttention() bool {
	p.conn.Wire.SkipMessage()
	r := p.request.Load()
	r.interrupt()
	<-r.ended
	body, _ := p.buildResponse(tds.PacketAttention, 0)
	err := p.conn.Wire.Reply(body)
	if err != nil {
		p.conn.Close(bucket.Unused, client.ClientLost(err))
	}
	return err == nil
}

// buildResponse returns the response tokens for the request in p.requestBuf.
func (p *service) buildResponse(typ tds.PacketType, status tds.Status) (body []byte, after func()) {
	v := p.conn.Version()
	failed := func(err *refusal.Error) []byte {
		return tds.Done{Status: tds.DoneError}.Append(p.conn.Wire.AppendRefusal(body, err), v)
	}
	switch {
	case typ == tds.PacketAttention: // the request to cancel has already been answered
		return tds.Done{Status: tds.DoneAttention, CurCmd: tds.CurCmdNone}.Append(nil, v), nil
	case status&tds.StatusIgnore != 0:
		return tds.Done{Status: tds.DoneError}.Append(nil, v), nil
	}
	p.conn.Wire.CountRequest(typ)
	if status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 {
		body = tds.EnvChange{Type: tds.EnvResetConnection}.Append(body)
		p.operator.Reset()
	}
	if p.tooLong {
		const detail = "the console runs requests of at most %d KiB, or about %d characters, so no command was run; send fewer commands or names at a time"
		return failed(p.badRequest(fmt.Sprintf(detail, maxRequest>>10, maxRequest/2))), nil
	}
	switch typ {
	case tds.PacketSQLBatch:
		b, err := tds.DecodeSQLBatch(p.requestBuf, v)
		if err != nil {
			return failed(p.badRequest(err.Error())), nil
		}
		return p.runBatch(body, b.Text, tds.TokenDone)
	case tds.PacketRPC:
		return p.runCalls(body)
	case tds.PacketTransMgr:
		m, err := tds.DecodeTransMgr(p.requestBuf, v)
		if err != nil {
			return failed(p.badRequest(err.Error())), nil
		}
		return p.handleTransMgr(body, m), nil
	}
	return failed(p.badRequest(typ.String() + " requests are not supported by the console")), nil
}

func (p *service) badRequest(detail string) *refusal.Error {
	return &refusal.Error{Cause: refusal.BadCommand, Node: p.conn.Host().Node, Detail: detail}
}

// runBatch runs commands. done is the kind of token that ends each result. If it is DONE, the last
// result also ends the response.
func (p *service) runBatch(dst []byte, text string, done tds.Token) ([]byte, func()) {
	v := p.conn.Version()
	a := p.operator.Run(p.request.Load().ctx, text)
	end := func(d tds.Done, more bool) {
		d.Kind = done
		if more || done != tds.TokenDone {
			d.Status |= tds.DoneMore
		}
		dst = d.Append(dst, v)
	}
	inform := func(text string) {
		if text != "" {
			m := tds.ServerError{State: 1, Text: text, Server: p.conn.Host().Node, Line: 1}
			dst = m.Append(dst, v)
		}
	}
	result := func(r Result) tds.Done {
		if len(r.Columns) == 0 {
			inform(r.Message)
			return tds.Done{CurCmd: tds.CurCmdNone}
		}
		dst = tds.AppendResultColumns(dst, tds.FitColumns(r.Columns, r.Rows), v)
		for _, row := range r.Rows {
			var err error
			if dst, err = tds.AppendResultRow(dst, r.Columns, row); err != nil {
				a.Err = p.badRequest(err.Error()) // an internal error; the rows that fit have been appended
			}
		}
		inform(r.Message)
		return tds.Done{Status: tds.DoneCount, CurCmd: tds.CurCmdSelect, Count: uint64(len(r.Rows))}
	}
	for i, r := range a.Results {
		d := result(r)
		end(d, i < len(a.Results)-1 || a.Err != nil)
	}
	if a.Err != nil {
		dst = p.conn.Wire.AppendRefusal(dst, a.Err)
		end(tds.Done{Status: tds.DoneError, CurCmd: tds.CurCmdNone}, a.Outcomes != nil)
		if a.Outcomes != nil {
			end(result(*a.Outcomes), false)
		}
	} else if len(a.Results) == 0 && done == tds.TokenDone {
		end(tds.Done{CurCmd: tds.CurCmdNone}, false)
	}
	return dst, a.After
}

// runCalls runs the commands that a driver sends as calls of sp_executesql or of prepared
// statements. Their parameters are ignored.
func (p *service) runCalls(dst []byte) ([]byte, func()) {
	v := p.conn.Version()
	r, err := prepared.Inspect(p.requestBuf, true, v)
	if err != nil {
		dst = p.conn.Wire.AppendRefusal(dst, p.badRequest("the RPC request could not be parsed"))
		return tds.Done{Kind: tds.TokenDoneProc, Status: tds.DoneError}.Append(dst, v), nil
	}
	var after func()
	for i := range r.Len() {
		if len(dst) > maxCallResults {
			const detail = "the results of this request exceed %d MiB, so its last %d calls were not run; send fewer calls at a time"
			dst = p.conn.Wire.AppendRefusal(dst, p.badRequest(fmt.Sprintf(detail, maxCallResults>>20, r.Len()-i)))
			return tds.Done{Kind: tds.TokenDoneProc, Status: tds.DoneError}.Append(dst, v), after
		}
		call := r.At(i)
		text, known := p.statement(call)
		status := tds.DoneFinal
		if known && text != "" {
			var then func()
			if dst, then = p.runBatch(dst, text, tds.TokenDoneInProc); then != nil {
				after = then
			}
		} else if !known {
			dst = p.conn.Wire.AppendRefusal(dst, p.badRequest("unknown prepared statement handle"))
			status = tds.DoneError
		}
		dst = append(dst, byte(tds.TokenReturnStatus), 0, 0, 0, 0)
		if call.Proc == tds.ProcPrepare || call.Proc == tds.ProcPrepExec {
			dst = tds.ReturnValue{Name: "@handle", Status: 1, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}, Value: handleValue(p.lastHandle)}.Append(dst, v)
		}
		if i < r.Len()-1 {
			status |= tds.DoneMore
		}
		dst = tds.Done{Kind: tds.TokenDoneProc, Status: status, CurCmd: tds.CurCmdExecute}.Append(dst, v)
	}
	return dst, after
}

func handleValue(h int32) []byte {
	return []byte{4, byte(h), byte(h >> 8), byte(h >> 16), byte(h >> 24)}
}

func callName(c *prepared.Call) string {
	if c.Name != nil {
		return tds.DecodeUTF16(c.Name)
	}
	return c.Proc.String()
}

// statement returns the text that a call runs, "" if it runs none.
func (p *service) statement(call *prepared.Call) (text string, known bool) {
	switch call.Proc {
	case tds.ProcExecuteSQL:
		return tds.DecodeUTF16(call.Stmt.UTF16), true
	case tds.ProcPrepare, tds.ProcPrepExec:
		text = tds.DecodeUTF16(call.Stmt.UTF16)
		if p.statements == nil || len(p.statements) >= maxStatements {
			p.statements = map[int32]string{}
		}
		p.lastHandle++
		p.statements[p.lastHandle] = text
		if call.Proc == tds.ProcPrepare {
			text = ""
		}
		return text, true
	case tds.ProcExecute:
		text, known = p.statements[call.Handle.Value]
		return text, known
	case tds.ProcUnprepare:
		delete(p.statements, call.Handle.Value)
		return "", true
	}
	if text = callName(call); text == "sp_reset_connection" {
		text = ""
	}
	return text, true // drivers send a one-word batch as a procedure name
}

// handleTransMgr answers a request to the transaction manager as a server
// would. Nothing the console does is part of a transaction.
func (p *service) handleTransMgr(dst []byte, m tds.TransMgr) []byte {
	v := p.conn.Version()
	done := tds.Done{CurCmd: tds.CurCmdNone}
	begin := func() {
		p.lastDescriptor++
		dst = tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(p.lastDescriptor)}.Append(dst)
	}
	switch old := tds.TransactionBytes(p.lastDescriptor); m.Type {
	case tds.TMBegin:
		begin()
	case tds.TMCommit:
		dst = tds.EnvChange{Type: tds.EnvCommitTransaction, OldBytes: old}.Append(dst)
	case tds.TMRollback:
		dst = tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: old}.Append(dst)
	case tds.TMSave:
	default:
		dst = p.conn.Wire.AppendRefusal(dst, p.badRequest("distributed transactions are not supported by the console"))
		done.Status = tds.DoneError
	}
	if m.BeginNext {
		begin()
	}
	return done.Append(dst, v)
}
