package txpool

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/serverstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// maxJudged is how much of a request is read before it gets a backend, in
// bytes of payload. Longer ones are judged to their end while they are passed on.
const maxJudged = 64 << 10

// request is what one request needs while it is served. It is recycled afterwards.
type request struct {
	pooling *Pool
	err     error // why it cannot be served

	msg    requestMessage
	judged judgement
	run    backendRun

	calls    tds.RPCWalker    // reads the calls of an RPC request
	rpc      prepared.Request // what they ask of prepared statements
	manager  tds.TransMgr     // of a transaction-manager request
	plan     prepared.Plan
	next     nextTransaction
	response relayedResponse

	// These are large, so a request has them only while it needs them: many requests may be queued.
	scan  *statement.Scan // during the analysis of an RPC request, and for a long request
	large *largeBuffer    // for a request that does not fit in small

	small [tds.HeaderSize + smallPayload]byte // room for a header, then payload
}

// smallPayload is how many bytes of payload fit in a request itself.
const smallPayload = 2 << 10

type largeBuffer [tds.HeaderSize + maxJudged]byte

// requestMessage is what the client sent, as far as it was read.
type requestMessage struct {
	typ      tds.PacketType
	status   tds.Status // of the first packet
	spid     uint16
	headers  tds.AllHeaders
	packets  int           // in the buffer
	n        int           // bytes of payload there
	complete bool          // all of it is there
	ignored  bool          // the client ended it with the IGNORE bit
	givenUp  bool          // an attention came before its end
	owesAck  bool          // that attention must be acknowledged after the node's answer
	reset    bool          // it asks for a reset
	named    bool          // it names its transaction by a descriptor that the node has made up
	start    time.Time     // when it came
	pause    time.Duration // how long the client was idle before it
}

// judgement is what the request does to its session.
type judgement struct {
	verdict statement.Verdict
	known   bool               // verdict is set
	want    statement.Settings // that the backend must have
	pin     prepared.Pin       // asked for by prepared statements
	handles bool               // rpc is inspected, and plan has to see it
	inText  bool               // the text of the batch names handles
	scans   bool               // it is too long to buffer, so scan analyzes it while it is sent
	commits bool               // it ends a transaction whose last request was an INSERT
}

// backendRun is how the request runs on a backend.
type backendRun struct {
	fresh           bool               // the backend was acquired for it
	lookedUp        bool               // it has waited for stored code
	unchecked       bool               // it was not checked yet whether the backend is alive
	resetsFirst     bool               // the backend needs a reset before it, and the request carries that
	resetAhead      bool               // the client's reset was sent before it, see finishReset
	testedLevel     uint8              // the isolation level before a reset whose effect is read back; 0: none
	outsideDatabase bool               // it runs outside of the client's database, which is closed
	long            bool               // it was longer than the buffer when it was sent
	hasRowCount     bool               // the backend has the @@ROWCOUNT of the client's last request
	fatal           bool               // a long request was refused with an error that ends the session
	refusal         []byte             // error tokens for a long request that the server was told to ignore
	sent            time.Time          // when the server had all of it
	diverged        statement.Options  // in which the backend may differ from the client afterwards
	lesson          serverstate.Lesson // what to remember of the options that are read back
	prober          query.Prober       // see valueServer
}

var (
	requests     = sync.Pool{New: func() any { return new(request) }}
	largeBuffers = sync.Pool{New: func() any { return new(largeBuffer) }}
	scans        = sync.Pool{New: func() any { return new(statement.Scan) }}
)

// packet returns room for a header, followed by the payload.
func (r *request) packet() []byte {
	if r.large != nil {
		return r.large[:tds.HeaderSize+r.msg.n]
	}
	return r.small[:tds.HeaderSize+r.msg.n]
}

func (r *request) payload() []byte { return r.packet()[tds.HeaderSize:] }

// setPayload replaces the payload from offset at on with b. The result is cut at maxJudged.
func (r *request) setPayload(at int, b []byte) {
	if r.large == nil && at+len(b) > smallPayload {
		r.large = largeBuffers.Get().(*largeBuffer)
		copy(r.large[:], r.small[:tds.HeaderSize+at])
	}
	r.msg.n = min(at+len(b), maxJudged)
	copy(r.payload()[at:], b)
}

// beginScan starts an analysis that gets the request in parts.
func (r *request) beginScan(j statement.Judge, k statement.Kind) {
	if r.scan == nil {
		r.scan = scans.Get().(*statement.Scan)
	}
	r.scan.Begin(j, k, r.judged.want)
}

func (r *request) freeScan() {
	if r.scan != nil {
		scans.Put(r.scan)
		r.scan = nil
	}
}

// newRequest returns an empty request of p that began at some time.
func newRequest(p *Pool, start time.Time) *request {
	r := requests.Get().(*request)
	r.pooling, r.msg.start, r.response.r = p, start, r
	return r
}

// free recycles r. Its large parts are overwritten by their next use.
func (r *request) free() {
	r.plan.End()
	r.freeScan()
	if r.large != nil {
		largeBuffers.Put(r.large)
		r.large = nil
	}
	if r.msg.typ != tds.PacketSQLBatch {
		r.rpc, r.manager = prepared.Request{}, tds.TransMgr{}
		r.calls = tds.RPCWalker{} // which may hold a part of a long request
	}
	r.msg, r.judged, r.run = requestMessage{}, judgement{}, backendRun{}
	r.pooling, r.err, r.next = nil, nil, nextTransaction{}
	f := &r.response
	f.found, f.held, f.translator, f.omitted = response.Summary{}, nil, deferred.Translator{}, omissions{cuts: f.omitted.cuts[:0]}
	f.passed, f.prefixed, f.lost = time.Time{}, false, false
	requests.Put(r)
}

// answerable reports whether the request may be answered without a server: one
// that asks for a reset, or names another transaction than the open one, is checked first.
func (r *request) answerable(open uint64) bool {
	return !r.msg.reset && (r.msg.headers.Transaction == 0 || r.msg.headers.Transaction == open)
}

// ourReset reports whether the request carries a reset that the client did not ask for.
func (r *request) ourReset() bool { return r.run.resetsFirst && !r.msg.reset }

// keepsTransaction reports whether the reset that the client asks for leaves its
// transaction open (RESETCONNECTIONSKIPTRAN, MS-TDS 2.2.3.1.2). RESETCONNECTION wins if both
// bits are set.
func (r *request) keepsTransaction() bool {
	return r.msg.reset && r.msg.status&(tds.StatusReset|tds.StatusResetSkipTran) == tds.StatusResetSkipTran
}

// replaceText puts another, shorter text in the place of the batch's.
func (r *request) replaceText(utf16 []byte) {
	r.setPayload(r.msg.headers.Size, utf16)
	r.msg.packets = min(r.msg.packets, 1)
}
