package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/tds"
)

// A request is read before it owns its Client or asks for a backend, so a slow upload holds only a backend that an idle
// client would keep. What exceeds maxBuffered goes to package upload. The request then takes one of three ways:
//
//	                        can be canceled while it waits   is analyzed and sent
//	joined                  yes                              as a whole, like a small request
//	in memory, not joined   yes                              in parts (long.go)
//	not in memory           only at its last packet          in parts

// maxJoined is the largest payload that is analyzed as a whole. It bounds the CPU time of an analysis, which is
// repeated when stored code has been read, and the copies that are made of the payload.
const maxJoined = 4 << 20

// receive reads the request that begins with the packet h, as far as there is memory for it.
func (m *message) receive(conn *client.Conn, h tds.Header) error {
	m.typ = h.Type
	if !h.EOM() && m.typ != tds.PacketBulkLoad { // a bulk load has begun with its INSERT BULK
		conn.SetReceiving(true)
		defer conn.SetReceiving(false)
	}
	if err := m.read(conn); err != nil {
		return err
	}
	var err error
	if !m.complete {
		err = m.readAhead(conn)
	}
	if !h.EOM() { // the time of the upload is no part of any wait
		m.start = conn.Now()
	}
	return err
}

// readAhead reads the part of a request that exceeds maxBuffered.
func (m *message) readAhead(conn *client.Conn) error {
	m.rest = conn.Upload(m.typ)
	switch err := m.rest.ReadAhead(0); {
	case err != nil:
		return err
	case m.rest.Abandoned():
		m.abandoned = true
	case m.rest.Ignored():
		m.complete = true
		m.ignored = true
	case m.rest.Whole():
		m.join(conn)
	}
	return nil
}

// join appends the rest of the request to its buffered beginning, if it is a batch or one RPC call of up to maxJoined
// bytes. A message with many calls stays in parts, because package prepared keeps a record of each call that it has whole.
func (m *message) join(conn *client.Conn) {
	size := m.n
	for payload := range m.rest.Payloads() {
		size += len(payload)
	}
	if size > maxJoined || m.typ != tds.PacketSQLBatch && (m.typ != tds.PacketRPC || !m.hasOneCall(conn.Version())) {
		return
	}
	whole := append(make([]byte, 0, tds.HeaderSize+size), m.packet()...)
	for payload := range m.rest.Payloads() {
		whole = append(whole, payload...)
		conn.Wire.CountPacket(m.typ)
		m.packets++
	}
	m.rest.Moved()
	m.large.free()
	m.large = &largeBuffer{whole}
	m.n = size
	m.complete = true
}

// hasOneCall reports whether an RPC request that is in memory consists of a single call.
func (m *message) hasOneCall(v tds.Version) bool {
	var w tds.RPCWalker
	w.Reset(v, true)
	calls := 0
	count := func(payload []byte) {
		for w.Feed(payload, false); calls < 2 && w.Next(); {
			if w.Step == tds.RPCCall {
				calls++
			}
		}
	}
	count(m.payload())
	for payload := range m.rest.Payloads() {
		count(payload)
	}
	return calls == 1
}

// received reports whether the client has sent all of the request, so that another goroutine may read the client.
func (m *envelope) received() bool { return m.complete || m.rest.Whole() }

// givenUp reports whether the client has withdrawn the request before its end.
func (m *envelope) givenUp() bool { return m.ignored || m.abandoned }

// buffered reports whether the buffer has all of the request.
func (m *envelope) buffered() bool { return m.complete && (m.rest == nil || m.n > maxBuffered) }

// short reports whether the whole request has at most maxBuffered bytes. Only then may it be passed to a parser that
// keeps all tokens, or be rewritten in its buffer.
func (m *envelope) short() bool { return m.complete && m.n <= maxBuffered }

// beginning returns at most maxBuffered bytes of the payload.
func (m *message) beginning() []byte { return m.payload()[:min(m.n, maxBuffered)] }
