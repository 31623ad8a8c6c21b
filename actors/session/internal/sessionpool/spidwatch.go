package sessionpool

import (
	"encoding/binary"
	"slices"
	"sync"

	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// maxWatchedBytes limits the copy of a request. A longer request that names @@SPID is assumed to store it.
const maxWatchedBytes = 128 << 10

var watchBuffers = sync.Pool{New: func() any { return new([]byte) }}

// spidWatch detects a request that stores its @@SPID, for example in a lock table. Other clients may then
// wait for that server session to end, so the backend must be closed when the client disconnects. Only
// requests that contain @@SPID are analyzed.
type spidWatch struct {
	payload *[]byte // the payload so far, if the request has several packets
}

// scanPackets takes whole packets of the request, which words has already scanned. It may set foundStoredSPID.
func (w *spidWatch) scanPackets(packets []byte, words *stateWordScanner, v tds.Version) {
	for len(packets) >= tds.HeaderSize {
		n := int(binary.BigEndian.Uint16(packets[2:]))
		payload := packets[tds.HeaderSize:n]
		last := tds.Status(packets[1])&tds.StatusEOM != 0
		if !last || w.payload != nil {
			payload = w.collect(payload)
		}
		undecided := last && words.has(foundSPID) && !words.has(foundStoredSPID)
		if undecided && (len(payload) > maxWatchedBytes || storesSPID(tds.PacketType(packets[0]), payload, v)) {
			words.found.Or(foundStoredSPID)
		}
		packets = packets[n:]
	}
}

func (w *spidWatch) collect(part []byte) []byte {
	if w.payload == nil {
		w.payload = watchBuffers.Get().(*[]byte)
	}
	if len(*w.payload) <= maxWatchedBytes {
		*w.payload = append(*w.payload, part...)
	}
	return *w.payload
}

func (w *spidWatch) close() {
	if w.payload == nil {
		return
	}
	*w.payload = (*w.payload)[:0]
	watchBuffers.Put(w.payload)
	w.payload = nil
}

// storesSPID reports whether transaction pooling would pin a request for its use of @@SPID. A statement
// that the request only prepares counts as run.
func storesSPID(typ tds.PacketType, payload []byte, version tds.Version) bool {
	headers, err := tds.DecodeAllHeaders(payload, version)
	if err != nil {
		return true
	}
	pins := func(v statement.Verdict) bool { return slices.Contains(v.Reasons(), statement.SPID) }
	j := statement.Judge{Code: statement.Unread{}, Version: version}
	if typ == tds.PacketSQLBatch {
		return pins(j.Batch(payload[headers.Size:], true, statement.Settings{}))
	}
	calls, err := prepared.Inspect(payload, true, version)
	if err != nil {
		return true
	}
	for i := range calls.Len() {
		if c := calls.At(i); c.HasText() && pins(j.Text(c.Stmt.UTF16, true, statement.Settings{})) {
			return true
		}
	}
	return pins(j.RPC(payload[headers.Size:], true, statement.Settings{}))
}
