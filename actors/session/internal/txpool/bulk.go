package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// After INSERT BULK the server waits for rows although no request is running. A driver whose
// source fails sends an attention instead, and the server must get it.

// answerAttention answers an attention that arrived while no request was running.
func (p *Pool) answerAttention() {
	if p.lease == nil || !pinnedBy(&p.state, statement.BulkLoad) {
		p.acknowledge()
		return
	}
	// An attention creates no state, so what the server reports after it must not pin.
	p.state.Release(statement.BulkLoad, "")
	p.mustKeep("", p.core.Unannounced(), time.Now())
	ended, err := p.cancelLoad()
	if err != nil {
		p.conn.Close(bucket.Broken, p.conn.Loss(p.lease, err))
		return
	}
	done := tds.Done{Status: tds.DoneAttention | tds.DoneError, CurCmd: tds.CurCmdNone}
	p.conn.Pins.Set(p.state.Pins(), p.settings.Pins)
	p.replied(p.conn.Wire.Reply(done.Append(ended, p.conn.Version())))
	p.owner.submit(func() {
		if p.state.Pinned() {
			return
		}
		if d := p.on(txstate.EvUnpinned); d.Release {
			p.releaseIdle(bucket.Used)
		} else {
			p.hold.start(p)
		}
	})
}

// cancelLoad sends the server an attention and reads its acknowledgement. If that has ended the
// client's transaction, as under XACT_ABORT, it returns the token that tells the client.
func (p *Pool) cancelLoad() (ended []byte, err error) {
	socket := p.lease.Conn.Net
	_ = socket.SetReadDeadline(time.Now().Add(p.conn.Host().Grace))
	in := &queryResponse{session: p.session(), version: p.conn.Version()}
	err = p.server.Send(tds.AppendAttention(nil))
	for err == nil && !in.Cancelled {
		err = p.readMessage(in)
	}
	if err == nil && (in.Fatal || len(p.server.Buffered()) > 0) {
		err = errEnded
	}
	if err = errors.Join(err, socket.SetReadDeadline(time.Time{})); err != nil {
		return nil, err
	}
	p.learned.tranUnknown = p.learned.tranUnknown || p.core.Unannounced()
	if id := p.core.Transaction(); id != 0 && in.Transaction.Changed && !in.Transaction.Opened() {
		if ours, servers := p.tran.Descriptors(); id == servers {
			id = ours
		}
		ended = tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: tds.TransactionBytes(id)}.Append(nil)
		p.state.TransactionDone(true, false)
		p.on(txstate.EvEnded)
	}
	return ended, nil
}

// readMessage reads one message of the server.
func (p *Pool) readMessage(in *queryResponse) error {
	var w tds.Walker
	p.login.format.Begin(&w, in)
	for {
		h, packet, err := p.server.Next()
		if err == nil {
			err = in.packet(&w, h, packet)
		}
		if err != nil {
			return err
		}
		if p.server.Take(h.Length); h.EOM() {
			return nil
		}
	}
}
