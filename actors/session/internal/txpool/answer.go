package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/tds"
)

// answer sends the client the node's own response to a request.
func (p *Pool) answer(r *request, tokens []byte) {
	p.skipRest(r)
	p.replied(p.conn.Wire.Reply(p.withRecoveryState(r, tokens)))
}

// acknowledge answers an attention that no server has got. Any goroutine may call it while the
// client is idle.
func (p *Pool) acknowledge() {
	p.replied(p.conn.Wire.Reply(tds.Done{Status: tds.DoneAttention, CurCmd: tds.CurCmdNone}.Append(nil, p.conn.Version())))
}

// refuse answers a request with an error instead of running it. It returns false if that has ended
// the session.
func (p *Pool) refuse(r *request, err error) bool {
	if why, ok := errors.AsType[*refusal.Error](err); ok {
		if fatal := r.fatalIfGuard(why, r.effects()); fatal != why {
			err = fatal
		}
	}
	p.values.Refused()
	if p.answerError(r, err) {
		p.conn.Close(bucket.Broken, err)
		return false
	}
	return true
}

// answerError answers a request with an error. fatal means that drivers disconnect after it.
func (p *Pool) answerError(r *request, err error) (fatal bool) {
	p.skipRest(r)
	tokens, fatal := p.conn.Wire.ReportError(err)
	if done := client.FailedDone(r.msg.typ); fatal {
		if own, ok := errors.AsType[*refusal.Error](err); ok && own.Fatal && p.recovery != nil {
			// The driver must not resume the session on a new connection.
			tokens = append(p.recovery.AppendUpdate(nil, true, &p.state.Settings, &p.login.base), tokens...)
		}
		p.replied(p.conn.Wire.ReplyFatal(tokens, done.Kind))
	} else {
		p.answer(r, done.Append(tokens, p.conn.Version()))
	}
	return fatal
}

func (p *Pool) replied(err error) {
	if err != nil {
		p.conn.Disconnect() // the goroutine that reads the client ends the session
	}
}

// skipRest reads the rest of a request that will not be served.
func (p *Pool) skipRest(r *request) {
	if !r.msg.complete {
		r.msg.owesAck, r.msg.complete = p.conn.Wire.SkipMessage(), true
	}
}
