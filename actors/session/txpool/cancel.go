package txpool

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// The methods handleAttention, ClientLost, Cancel and sendAttention may run concurrently with a request.
// They access its state only through Client.control.

// handleAttention handles an attention (cancel) from the client. It forwards the attention if the server has
// the whole request, and acknowledges it if the client is idle. Otherwise the goroutine that serves
// the request acts on it.
func (c *Client) handleAttention(size int) {
	d, cancel := c.control.interrupt(txstate.EvAttention, 0)
	c.takeAttention(size)
	if cancel != nil {
		c.sendAttention(cancel)
	} else if d.Act == txstate.ActAck {
		c.submit(c.answerAttention)
	}
}

// takeAttention counts an attention, and removes it from the client's input buffer. It also removes
// repetitions that have arrived with it. python-tds repeats an attention whose acknowledgement is late,
// and would take a second acknowledgement for the response to its next request.
func (c *Client) takeAttention(size int) {
	c.conn.Wire.CountPacket(tds.PacketAttention)
	c.conn.CountCancel()
	c.conn.Host().Admission.GaveUp(c.control.admissionWait.Swap(nil))
	in := c.conn.Wire.Input()
	for in.Take(size); startsWithAttention(in.Buffered()); in.Take(tds.HeaderSize) {
		c.conn.Wire.CountPacket(tds.PacketAttention)
	}
}

func startsWithAttention(buffered []byte) bool {
	if len(buffered) < tds.HeaderSize {
		return false
	}
	h, err := tds.ParseHeader(buffered)
	return err == nil && h.Type == tds.PacketAttention && h.Length == tds.HeaderSize
}

// ClientLost implements client.Service.
func (c *Client) ClientLost(err error, _ bool) {
	d, cancel := c.control.interrupt(txstate.EvLeft, c.conn.Host().Grace)
	if d.Act == txstate.ActEnd {
		c.conn.Close(d.How, client.ClientLost(err))
		return
	}
	c.conn.Disconnect() // a client that has stopped reading would block the writer
	if cancel != nil {
		client.Inc(c.conn.Bucket().Metrics.Abandoned)
		c.conn.Host().Admission.GaveUp(c.control.admissionWait.Swap(nil))
		c.sendAttention(cancel)
	}
}

// Cancel implements client.Service.
func (c *Client) Cancel() func() {
	if b := c.control.timeOut(c.conn.Host().Grace); b != nil {
		return func() { c.sendAttention(b) }
	}
	return nil
}

func (c *Client) sendAttention(to *backend.Conn) {
	if _, err := to.Net.Write(tds.AppendAttention(nil)); err != nil {
		c.conn.Go(to.Abort) // the goroutine that reads the response then fails
	}
}

// A client can abandon a partly sent message in two ways. It can end the message with the IGNORE
// bit, which gets a response and no acknowledgement (MS-TDS 2.2.1.7). Or it can send an attention
// in the middle: the server discards the partial message, and one acknowledgement covers the
// message and the attention.

// cancelLong forwards an attention that interrupts a partly forwarded message.
func (c *Client) cancelLong(r *request) error {
	c.takeAttention(tds.HeaderSize)
	c.control.requestSent(true)
	r.markDiscarded()
	return c.serverWire().Send(tds.AppendAttention(nil))
}

// withIgnore sets the IGNORE bit on a message's last packet.
func withIgnore(msg []byte) []byte {
	lastPacket(msg)[1] |= byte(tds.StatusIgnore)
	return msg
}

// clearEOM clears the EOM bit of a message's last packet.
func clearEOM(msg []byte) { lastPacket(msg)[1] &^= byte(tds.StatusEOM) }

func lastPacket(msg []byte) []byte {
	for n := 0; n < len(msg); n = int(binary.BigEndian.Uint16(msg[2:])) {
		msg = msg[n:]
	}
	return msg
}
