package mars

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// turn tracks the requests and responses of one stream, to detect when its lane can
// serve the next stream.
type turn struct {
	unanswered packets.Unanswered
	tail       [tds.MaxDone]byte // the last ntail bytes of the response so far
	ntail      uint8
	reading    bool // a client message has been read only in part
	// awaitsBulkRows means that the request was an INSERT BULK. Its rows follow in the next
	// message, and the server must receive nothing in between.
	awaitsBulkRows bool
}

// recordRequest records a client packet that is about to be forwarded.
func (t *turn) recordRequest(packet []byte) {
	typ, eom := tds.PacketType(packet[0]), tds.Status(packet[1])&tds.StatusEOM != 0
	switch {
	case typ == tds.PacketAttention:
		t.awaitsBulkRows = false
		if !t.unanswered.Attended() {
			t.unanswered.Add(true)
		}
	case !t.reading:
		t.unanswered.Add(false)
		payload := packet[tds.HeaderSize:]
		setSingleRequest(typ, payload)
		t.awaitsBulkRows = typ == tds.PacketSQLBatch && isInsertBulk(payload)
	}
	t.reading = !eom
}

// recordResponse records a response packet.
func (t *turn) recordResponse(packet []byte, v tds.Version) {
	t.ntail = uint8(packets.KeepLast(t.tail[:], int(t.ntail), packet[tds.HeaderSize:]))
	if tds.Status(packet[1])&tds.StatusEOM == 0 {
		return
	}
	d, ok := tds.FinalDone(t.tail[:t.ntail], v)
	t.unanswered.Answered(ok && d.Status&tds.DoneAttention != 0 && t.unanswered.Attention())
	t.awaitsBulkRows = t.awaitsBulkRows && ok && d.Status&(tds.DoneError|tds.DoneServerError) == 0
	t.ntail = 0
}

// isOver reports whether the stream no longer needs the server connection.
func (t *turn) isOver() bool { return t.unanswered.None() && !t.reading && !t.awaitsBulkRows }

// setSingleRequest sets OutstandingRequestCount to 1 in a request's transaction descriptor
// header (MS-TDS 2.2.5.3.2), because the server sees one request at a time.
func setSingleRequest(typ tds.PacketType, payload []byte) {
	const transaction = 2
	if typ == tds.PacketBulkLoad || len(payload) < 4 {
		return
	}
	headers := payload[4:min(len(payload), max(4, int(min(binary.LittleEndian.Uint32(payload), 1<<16))))]
	for len(headers) >= 6 {
		n := int(min(binary.LittleEndian.Uint32(headers), 1<<16))
		if n < 6 || n > len(headers) {
			return
		}
		if binary.LittleEndian.Uint16(headers[4:]) == transaction && n == 18 {
			binary.LittleEndian.PutUint32(headers[14:], 1)
		}
		headers = headers[n:]
	}
}

// isInsertBulk reports whether a batch begins with INSERT BULK.
func isInsertBulk(payload []byte) bool {
	if len(payload) < 4 {
		return false
	}
	text := payload[min(len(payload), int(min(binary.LittleEndian.Uint32(payload), 1<<16))):]
	s := statement.NewScanner(text)
	return s.Next() && s.IsWord("INSERT") && s.Next() && s.IsWord("BULK")
}
