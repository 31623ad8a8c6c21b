package txpool

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// attention, ClientLost, Cancel and sendAttention may run concurrently with a request. They use
// only control.

// attention handles an attention of the client.
func (p *Pool) attention(size int) {
	d, cancel := p.control.interrupt(txstate.EvAttention, 0)
	p.takeAttention(size)
	if cancel != nil {
		p.sendAttention(cancel)
	} else if d.Act == txstate.ActAck {
		p.owner.submit(p.answerAttention)
	}
}

func (p *Pool) takeAttention(size int) {
	p.conn.Wire.CountPacket(tds.PacketAttention)
	client.Inc(p.conn.Bucket().Metrics.Cancels)
	p.conn.Wire.Input().Take(size)
}

// ClientLost implements client.Service.
func (p *Pool) ClientLost(err error, _ bool) {
	d, cancel := p.control.interrupt(txstate.EvLeft, p.conn.Host().Grace)
	if d.Act == txstate.ActEnd {
		p.conn.Close(d.How, client.ClientLost(err))
		return
	}
	p.conn.Disconnect() // a client that has stopped reading would block the writer
	if cancel != nil {
		client.Inc(p.conn.Bucket().Metrics.Abandoned)
		p.sendAttention(cancel)
	}
}

// Cancel implements client.Service.
func (p *Pool) Cancel() func() {
	if b := p.control.timeOut(p.conn.Host().Grace); b != nil {
		return func() { p.sendAttention(b) }
	}
	return nil
}

// markedByCancel reports whether only the server's report after a cancel would pin the client.
// SQL Server 2022 calls a session unrecoverable in a cancelled response, and withdraws that in
// the next one.
func (p *Pool) markedByCancel(r *request) bool {
	if !r.response.found.Cancelled || p.state.Pinned() {
		return false
	}
	recovery := &p.session().recovery
	return !recovery.Recoverable() && !recovery.Off()
}

// clearCancelMark runs an empty batch, so that the server can withdraw that report.
func (p *Pool) clearCancelMark(r *request) (err error) {
	if p.markedByCancel(r) {
		_, err = r.Run(query.Batch(roundtrip.Probe, resetAlone, p.conn.Version()))
	}
	return err
}

func (p *Pool) sendAttention(to *backend.Conn) {
	if _, err := to.Net.Write(tds.AppendAttention(nil)); err != nil {
		p.conn.Go(to.Abort) // which the response's reader notices
	}
}

// A client can give up a message that it has begun in two ways. It can end it with the IGNORE
// bit, which gets a response and no acknowledgement (MS-TDS 2.2.1.7). Or it can send an attention
// in the middle of it: the server drops what it has, and one acknowledgement answers both.

// cancelLong forwards an attention in the middle of a message of which the server has a part.
func (p *Pool) cancelLong(r *request) error {
	p.takeAttention(tds.HeaderSize)
	p.control.requestSent(true)
	r.discarded()
	return p.server.Send(tds.AppendAttention(nil))
}

// withIgnore sets the IGNORE bit on a message's last packet.
func withIgnore(msg []byte) []byte {
	lastPacket(msg)[1] |= byte(tds.StatusIgnore)
	return msg
}

// notLast clears the EOM bit of a message's last packet.
func notLast(msg []byte) { lastPacket(msg)[1] &^= byte(tds.StatusEOM) }

func lastPacket(msg []byte) []byte {
	for n := 0; n < len(msg); n = int(binary.BigEndian.Uint16(msg[2:])) {
		msg = msg[n:]
	}
	return msg
}
