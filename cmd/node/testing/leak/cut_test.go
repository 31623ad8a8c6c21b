package leak

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// pause waits for a random time, often zero.
func (p *player) pause() {
	if n := p.r.IntN(4); n > 0 {
		testwait.Pause(context.Background(), time.Duration(p.r.IntN(n*n*500))*time.Microsecond)
	}
}

// cancel cancels a request at a random moment: while it waits for a backend, during backend setup,
// during execution or during the response. A request that was not cancelled must get its complete
// response.
func (p *player) cancel() error {
	const endless = "WAITFOR DELAY '00:00:30'"
	text := pickRandom(p.r, endless, endless, "WAITFOR DELAY '00:00:00.003' SELECT 1", "SELECT 1", manyRows(500, p.r.IntN(100)), manyRows(3000, p.r.IntN(100)),
		fmt.Sprintf("INSERT app1.dbo.%s (v) VALUES (5) SELECT 1", p.table()))
	p.note("cancel " + text)
	long := p.maybePad(text)
	s := &p.sides[0]
	s.recorded.b = s.recorded.b[:0]
	if err := s.client.Batch(long, 0); err != nil {
		return p.connectionLostError(text, err)
	}
	p.pause()
	if err := s.client.Attention(); err != nil {
		return p.connectionLostError(text, err)
	}
	whole, err := readAttentionAck(s.client, text == endless)
	if err != nil {
		return p.connectionLostError("cancel "+text, err)
	}
	if whole == nil || text == endless {
		p.run.exceptions.add(exceptCancelled)
	}
	if text == endless {
		p.countResponse()
		return p.renewAfterCancel()
	}
	a := comparedRequest{what: text, send: func(c *tdstest.Client, _ int) error { return c.Batch(text, 0) }}
	alone, err := p.sides[1].send(&a, 1)
	if err != nil {
		return err
	}
	p.countResponse()
	if whole == nil {
		return p.renewAfterCancel()
	}
	if err := p.compare(&a, &[2]tdstest.Response{*whole, alone}); err != nil {
		return err
	}
	return p.renewAfterCancel()
}

// renewAfterCancel restores a known state: the cancelled request may or may not have run, and may
// have ended a transaction.
func (p *player) renewAfterCancel() error { return p.renew() }

// readAttentionAck reads until the server acknowledges an attention. If the request finished before
// the attention took effect, readAttentionAck returns the request's response, and otherwise nil.
// Set the "must" flag for a request that cannot have finished: a successful response is then an
// error.
func readAttentionAck(c *tdstest.Client, must bool) (*tdstest.Response, error) {
	var whole *tdstest.Response
	for range 2 {
		r, err := c.Read()
		if err != nil {
			return nil, err
		}
		d, ok := r.Done()
		switch {
		case !ok:
			return nil, fmt.Errorf("no DONE in %x", r.Message.Payload)
		case d.Status&tds.DoneAttention != 0:
			return whole, nil
		case endsWithAbort(&r, &comparedRequest{}):
			return nil, r.Err()
		case wasInterrupted(&r):
		case must && len(r.Errors()) == 0: // not every server has WAITFOR
			return nil, fmt.Errorf("an answer to what cannot have ended: %x", r.Message.Payload)
		default:
			whole = &r
		}
	}
	return nil, errors.New("no acknowledgement")
}

// wasInterrupted reports whether an attention interrupted a response. The last DONE of such a
// response has the error flag, although no ERROR token has arrived since the previous DONE. Errors
// of earlier statements do not matter.
func wasInterrupted(r *tdstest.Response) bool {
	if d, ok := r.Done(); !ok || d.Status&tds.DoneError == 0 {
		return false
	}
	for _, t := range slices.Backward(r.Tokens[:len(r.Tokens)-1]) {
		switch t.Kind {
		case tds.TokenError:
			return false
		case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
			return true
		}
	}
	return true
}

// disconnectAbruptly disconnects at a random point of a login, request or response, and starts over.
func (p *player) disconnectAbruptly() error {
	c, raw := p.sides[0].client, p.sides[0].recorded
	texts := []string{
		"WAITFOR DELAY '00:00:00.050' SELECT 1", "SELECT 1", "BEGIN TRAN CREATE TABLE #mine (a int) WAITFOR DELAY '00:00:30'", "SET LOCK_TIMEOUT 77",
		"USE app2", "SET CONTEXT_INFO 0x77", "BEGIN TRAN INSERT app1.dbo." + p.table() + " (v) VALUES (1)", "SELECT * INTO #other FROM app1.dbo." + p.table(),
		"EXEC sp_getapplock @Resource = 'r0', @LockMode = 'Shared', @LockOwner = 'Session'", "INSERT app1.dbo." + p.table() + " (v) VALUES (1)",
		manyRows(3000, 7), manyRows(300, 7), "SELECT 1/0", "EXEC sp_set_session_context N'k0', N'left'", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE BEGIN TRAN",
		"INSERT BULK app1.dbo." + p.table() + " (v int)",
	}
	text := pickRandom(p.r, texts...)
	p.note("vanish: " + text)
	var err error
	switch p.r.IntN(5) {
	case 0, 1: // while the request is queued, running or being answered
		err = c.Batch(text, 0)
		p.pause()
	case 2: // in the middle of the request
		b := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: c.Transaction}, Text: text + fmt.Sprintf(" -- %9000d", 1)}
		msg := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, tds.DefaultPacketSize, b.Append(nil, c.Version))
		_, err = raw.Write(msg[:1+p.r.IntN(len(msg)-1)])
		p.pause()
	case 3: // in the middle of the response
		if err = c.Batch(text, 0); err == nil && strings.HasPrefix(text, "WITH") {
			_, _ = raw.Read(make([]byte, 1+p.r.IntN(3000))) // any result will do
		}
	case 4: // in the middle of a cancellation
		if err = c.Batch(text, 0); err == nil {
			p.pause()
			err = c.Attention()
		}
	}
	if err != nil {
		return p.connectionLostError(text, err)
	}
	if t, ok := raw.Conn.(*net.TCPConn); ok && p.r.IntN(3) == 0 {
		_ = t.SetLinger(0)
	}
	_ = c.Close()
	if p.r.IntN(3) == 0 {
		p.disconnectDuringLogin()
	}
	return p.begin()
}

// disconnectDuringLogin disconnects in the middle of a login.
func (p *player) disconnectDuringLogin() {
	raw, err := net.Dial("tcp", p.sides[0].addr)
	if err != nil {
		return
	}
	defer raw.Close()
	pre := tds.PreLogin{Version: tds.ProductVersion{Major: 1}, Encryption: tds.EncryptNotSupported, Instance: []byte{0}}
	pre.Set(tds.OptVersion, tds.OptEncryption, tds.OptInstance, tds.OptThreadID, tds.OptMARS)
	c := tdstest.NewClient(raw)
	_ = raw.SetDeadline(time.Now().Add(responseTimeout))
	if p.r.IntN(3) == 0 {
		return
	}
	if _, err := c.PreLogin(pre); err != nil || p.r.IntN(2) == 0 {
		return
	}
	b := tds.AppendMessage(nil, tds.PacketLogin7, 0, 0, tds.DefaultPacketSize, p.login.Append(nil))
	if _, err := raw.Write(b[:pickRandom(p.r, len(b), 1+p.r.IntN(len(b)-1))]); err != nil {
		return
	}
	p.pause()
}
