package sessionpool

import (
	"encoding/binary"
	"slices"
	"sync"

	"sluice.internal/sluice.git/actors/session/internal/onlookers"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// maxWatchedBytes limits the copy of a request. A longer request is judged by its words.
const maxWatchedBytes = 128 << 10

var watchBuffers = sync.Pool{New: func() any { return new([]byte) }}

// identityWatch finds out what a request does with the identity of server sessions. Only requests that contain
// a word such as @@SPID or sysprocesses are analyzed.
type identityWatch struct {
	payload *[]byte // the payload so far, if the request has several packets
}

// identityUse is what an identityWatch has found.
type identityUse struct {
	// storesSPID means that the request stores its @@SPID, for example in a lock table. Other clients may then
	// wait for that server session to end, so the backend must be closed when the client disconnects.
	storesSPID     bool
	defines        bool            // the request may change stored code
	assumed        bool            // the request could not be analyzed
	called, viewed onlookers.Reads // what it reads through HOST_ID(), and through system views
}

// scanPackets takes whole packets of the request, which words has already scanned. It has a result after the last.
func (w *identityWatch) scanPackets(packets []byte, words *stateWordScanner, v tds.Version) (u identityUse, found bool) {
	for len(packets) >= tds.HeaderSize {
		n := int(binary.BigEndian.Uint16(packets[2:]))
		payload := packets[tds.HeaderSize:n]
		last := tds.Status(packets[1])&tds.StatusEOM != 0
		if !last || w.payload != nil {
			payload = w.collect(payload)
		}
		if last && (words.has(foundIdentityWords) || words.has(foundSPID) && !words.has(foundStoredSPID)) {
			u = identityUseOf(tds.PacketType(packets[0]), payload, words, v)
			u.assumed = u.assumed || tds.Status(packets[1])&tds.StatusIgnore != 0
			return u, true
		}
		packets = packets[n:]
	}
	return u, false
}

func (w *identityWatch) collect(part []byte) []byte {
	if w.payload == nil {
		w.payload = watchBuffers.Get().(*[]byte)
	}
	if len(*w.payload) <= maxWatchedBytes {
		*w.payload = append(*w.payload, part...)
	}
	return *w.payload
}

func (w *identityWatch) close() {
	if w.payload == nil {
		return
	}
	*w.payload = (*w.payload)[:0]
	watchBuffers.Put(w.payload)
	w.payload = nil
}

// identityUseOf analyzes a request, as transaction pooling would. A statement that the request only prepares counts as run.
func identityUseOf(typ tds.PacketType, payload []byte, words *stateWordScanner, version tds.Version) (u identityUse) {
	headers, err := tds.DecodeAllHeaders(payload, version)
	if err != nil || len(payload) > maxWatchedBytes {
		return assumedUse(words)
	}
	j := statement.Judge{Code: statement.Unread{}, Version: version}
	if typ == tds.PacketSQLBatch {
		u.add(j.Batch(payload[headers.Size:], true, statement.Settings{}))
		return u
	}
	calls, err := prepared.Inspect(payload, true, version)
	if err != nil {
		return assumedUse(words)
	}
	for i := range calls.Len() {
		if c := calls.At(i); c.HasText() {
			u.add(j.Text(c.Stmt.UTF16, true, statement.Settings{}))
		}
	}
	u.add(j.RPC(payload[headers.Size:], true, statement.Settings{}))
	return u
}

func (u *identityUse) add(v statement.Verdict) {
	u.storesSPID = u.storesSPID || slices.Contains(v.Reasons(), statement.SPID)
	u.defines = u.defines || len(v.ChangedDatabases()) > 0
	u.called |= onlookers.Of(v.LoginValues(), 0)
	u.viewed |= onlookers.Of(v.SessionColumns(), v.OtherSessions())
}

func assumedUse(words *stateWordScanner) identityUse {
	u := identityUse{storesSPID: words.has(foundSPID), defines: true, assumed: true}
	if words.has(foundHostID) {
		u.called = onlookers.ProcessID
	}
	if words.has(foundSessionView) {
		u.viewed = onlookers.OtherSessions
	}
	return u
}
