package sessionpool

import (
	"bytes"
	"encoding/binary"
	"time"

	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readiness"
	"sluice.internal/sluice.git/tds"
)

// observedRequest is the request whose response has not ended yet.
type observedRequest struct {
	typ      tds.PacketType
	wasOpen  bool            // a transaction was open before the request
	scan     *statement.Scan // set while a request of several packets is being read
	skip     int             // bytes of ALL_HEADERS that are still to be skipped
	verdict  statement.Verdict
	analyzed bool
	manager  *tds.TransMgr
	commits  bool
	began    time.Time
	cost     readiness.Cost

	digest        string // digest of the request's first statement
	namesSPID     bool
	proc          tds.ProcID                // procedure of the request's first call
	runs          []*statement.PreparedText // the prepared statement that each call runs
	prepares      *statement.PreparedText
	outputHandles []int32 // the first output parameters, which are the handles
}

// Runs implements statement.Statements.
func (r *observedRequest) Runs(i int) *statement.PreparedText {
	if i < len(r.runs) {
		return r.runs[i]
	}
	return nil
}

// beginRequest analyzes the first packet of a request. The analysis of a longer request continues later.
func (w *observer) beginRequest(h tds.Header, packet []byte, v tds.Version) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unpooled != "" {
		w.record.Request(false)
		return
	}
	w.finishRequest(statement.Outcome{}) // this request was pipelined after another
	w.state.CodeRead(time.Now())
	if h.Status&resetBits != 0 {
		w.state.Reset()
		w.code.hasUnreadCall, w.prepared, w.counted = false, observedStatements{}, 0
	}
	r := &w.current
	payload := packet[tds.HeaderSize:]
	m, controls := w.transactionRequest(h, payload, v)
	// The node itself would answer a request that only begins or ends a transaction, unless a
	// transaction already holds a connection.
	w.record.Request(!controls)
	r.typ, r.wasOpen, w.running = h.Type, w.conn.Transaction() == client.OpenTransaction, true
	r.began, r.cost = time.Now(), w.checkoutCost(controls)
	r.commits = controls && m.Type == tds.TMCommit && w.inTransaction()
	w.emptyTransaction = controls && (m.BeginNext || m.Type == tds.TMBegin && !r.wasOpen) && !v.AtLeast(tds.V72)
	if controls && h.Type == tds.PacketTransMgr {
		r.manager = &m
	}
	if h.Type != tds.PacketSQLBatch && h.Type != tds.PacketRPC {
		return
	}
	w.config.Requests(w.app).Inc()
	headers, err := tds.DecodeAllHeaders(payload, v)
	if err != nil {
		w.config.Pins(w.app, statement.NotUnderstood).Inc()
		return
	}
	body, judge, kind := payload[headers.Size:], w.judge(v), statement.BatchText
	if h.Type == tds.PacketRPC {
		kind, judge.Prepared = statement.RPCBody, r
		w.readCalls(payload, body, h.EOM(), v)
	} else {
		r.describe(body)
	}
	switch {
	case !h.EOM():
		r.scan, r.skip = judge.NewScan(kind, w.state.Settings()), headers.Size
	case kind == statement.RPCBody:
		w.setVerdict(judge.RPC(body, true, w.state.Settings()))
	default:
		w.setVerdict(judge.Batch(body, true, w.state.Settings()))
	}
}

// checkoutCost returns the work that transaction pooling would do before a request. It assumes a
// busy pool, in which another client has used the connection meanwhile.
func (w *observer) checkoutCost(controls bool) readiness.Cost {
	deferredBegin := w.emptyTransaction || w.conn.Transaction() == client.EmptyTransaction
	return readiness.Cost{
		Checkout: !controls && !w.inTransaction() && w.counted == 0,
		Setup:    deferredBegin || w.state.Settings() != statement.Settings{},
	}
}

// transactionRequest reports whether a request does nothing but begin or end a transaction.
func (w *observer) transactionRequest(h tds.Header, payload []byte, v tds.Version) (m tds.TransMgr, ok bool) {
	switch {
	case h.Type == tds.PacketTransMgr:
		m, err := tds.DecodeTransMgr(bytes.Clone(payload), v)
		return m, err == nil
	case h.Type == tds.PacketSQLBatch && h.EOM() && w.conn.Quirks().BeginsByText:
		if headers, err := tds.DecodeAllHeaders(payload, v); err == nil {
			text, ok := statement.ReadTransactionText(payload[headers.Size:])
			return text.TransMgr, ok
		}
	}
	return m, false
}

func (r *observedRequest) describe(text []byte) {
	r.digest, r.namesSPID = statement.Digest(text), statement.NamesSPID(text)
}

// analyzePackets analyzes whole packets of the request that is being read.
func (w *observer) analyzePackets(packets []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for r := &w.current; r.scan != nil && len(packets) >= tds.HeaderSize; {
		n := int(binary.BigEndian.Uint16(packets[2:]))
		r.scan.Add(packets[tds.HeaderSize+r.skip : n])
		if r.skip = 0; tds.Status(packets[1])&tds.StatusEOM != 0 {
			w.setVerdict(r.scan.End())
			r.scan = nil
		}
		packets = packets[n:]
	}
}

func (w *observer) setVerdict(v statement.Verdict) {
	r := &w.current
	if r.digest != "" {
		v.Digest = r.digest
	}
	r.verdict, r.analyzed = v, true
	if r.namesSPID && !w.config.Silenced.Has(statement.SPID) && !pinsFor(&v, statement.SPID) {
		w.record.Note(readiness.Cause{Reason: readiness.ReasonSPIDReturned, Statement: v.Digest})
	}
}

func pinsFor(v *statement.Verdict, reason statement.Reason) bool {
	return statement.SetOf(v.Reasons()...).Has(reason)
}

// observedStatements are the texts that a client has prepared, keyed by server handle.
type observedStatements struct {
	byHandle map[int32]*statement.PreparedText
	bytes    int
}

// maxPreparedBytes limits the prepared texts per client. Executions of other statements are not analyzed.
const maxPreparedBytes = 256 << 10

func preparedSize(t *statement.PreparedText) int {
	const overhead = 200
	return overhead + len(t.Params) + len(t.Text)
}

func (s *observedStatements) add(handle int32, t *statement.PreparedText) {
	s.remove(handle)
	if s.byHandle == nil || s.bytes+preparedSize(t) > maxPreparedBytes {
		*s = observedStatements{byHandle: map[int32]*statement.PreparedText{}}
	}
	s.byHandle[handle], s.bytes = t, s.bytes+preparedSize(t)
}

func (s *observedStatements) remove(handle int32) {
	if t := s.byHandle[handle]; t != nil {
		s.bytes -= preparedSize(t)
		delete(s.byHandle, handle)
	}
}

// readCalls finds which statements the first packet of an RPC request prepares, runs and drops.
func (w *observer) readCalls(payload, body []byte, whole bool, v tds.Version) {
	r := &w.current
	first, err := prepared.Peek(body, v)
	if err != nil {
		return
	}
	if r.proc = first.Proc; first.HasText() {
		r.describe(first.Stmt.UTF16)
	} else if first.Proc == 0 {
		r.digest = statement.Digest(append(tds.AppendUTF16(nil, "EXEC "), first.Name...))
	}
	if first.Proc == 0 || first.Proc == tds.ProcExecuteSQL {
		return
	}
	calls, err := prepared.Inspect(payload, whole, v)
	if err != nil {
		return
	}
	r.runs = make([]*statement.PreparedText, calls.Len())
	for i := range calls.Len() {
		switch c := calls.At(i); c.Proc {
		case tds.ProcExecute, tds.ProcCursorExecute:
			if r.runs[i] = w.prepared.byHandle[c.Handle.Value]; r.runs[i] != nil && r.digest == "" {
				r.describe(r.runs[i].Text)
			}
		case tds.ProcUnprepare, tds.ProcCursorUnprepare:
			w.prepared.remove(c.Handle.Value)
		case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcCursorPrepare, tds.ProcCursorPrepExec:
			if r.prepares == nil && c.HasText() {
				r.prepares = &statement.PreparedText{Params: bytes.Clone(c.Params.UTF16), Text: bytes.Clone(c.Stmt.UTF16)}
			}
		}
	}
}

// recordOutputParam records an output parameter of the response.
func (w *observer) recordOutputParam(n int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := &w.current; w.running && len(r.outputHandles) < 2 {
		r.outputHandles = append(r.outputHandles, n)
	}
}

// recordHandles stores a prepared statement under the handle that the server returned. It returns
// the handle of a cursor that the request opened, if any.
func (w *observer) recordHandles() (cursor int32) {
	r := &w.current
	var handles [2]int32
	copy(handles[:], r.outputHandles)
	if r.prepares != nil && handles[0] != 0 {
		w.prepared.add(handles[0], r.prepares)
	}
	if r.proc == tds.ProcCursorPrepExec {
		return handles[1]
	}
	return handles[0]
}
