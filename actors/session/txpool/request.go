package txpool

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// request is the state of one request while it is served. It is recycled afterwards.
type request struct {
	requestState
	msg      message
	attempt  attempt
	response relayedResponse

	calls   tds.RPCWalker    // reads the calls of an RPC request
	rpc     prepared.Request // how the RPC calls use prepared statements
	manager tds.TransMgr     // the decoded transaction-manager request
	plan    prepared.Plan
	scan    *statement.Scan // allocated only for an RPC or a long request, because a Scan is large
}

// requestState is what lasts through all attempts of a request.
type requestState struct {
	client   *Client
	err      error // why the request cannot be served
	analysis analysis
	needs    clientstate.Needs
	waits    waits
	next     nextTransaction
	trace    requestTrace
	rollback rollbackRisk

	marked           *unserved.Action // nil unless the client has a mark
	codeInDoubt      bool             // the mark admits the request only if its procedures only read
	accepted         bool             // see request.accept
	commitsInHold    bool             // the request is a COMMIT during an identity hold, as after an INSERT
	callsUnconfirmed bool             // the server has not confirmed the procedures from which the request's #tables were derived
	fallbacksChecked bool             // the server has shown whether a rollback has removed #tables of the client
	resetAhead       bool             // the client's reset was sent before the request; see finishReset
	needsPrefix      bool             // the response must start with the tokens of resets.responsePrefix
}

// attempt is the state of one try to get a backend, prepare it and run the request there. Whatever describes a
// backend, or the bytes for it, belongs here, so that the next attempt cannot see it.
type attempt struct {
	risk            coderisk.Use          // the risk of running unread code, as declared to the bucket
	assumed         statement.LoginValues // login values that such code may use
	expiredInOutage bool                  // see bucket.Request.ExpiredInOutage

	fresh              bool // the backend was acquired for this request
	needsLivenessCheck bool // the backend's liveness check is still due
	settingsFixed      bool // the backend gets or has analysis.want, which therefore must not change
	resetsFirst        bool // the backend needs a reset, which the request carries
	outsideDatabase    bool // the request is a USE that runs although the client's database is unavailable
	beganDeferred      bool // the client's transaction was begun for this request, so nothing earlier has run in it
	hasRowCount        bool // the backend has the @@ROWCOUNT of the client's last request
	seesOnlyItself     bool // a list of users has only the client's row, as on a direct connection

	analysisGaps storedcode.Doubt // what the analysis may have missed when the request got its backend
	aliasSearch  spidalias.Search // looks for the client's alias in the request

	queries       serversession.Link // runs the node's own queries; see request.link
	prober        query.Prober       // storage for the result of request.prober
	queryFailure  roundtrip.Failure  // the server's last error in the setup
	queryCanceled bool               // a query of the node was canceled
	rolledBack    bool               // the server has announced a rollback during a query of the node
	raisedError   bool               // a query has failed on purpose, to restore @@ERROR

	handleText    []byte                      // the batch with the backend's handles; usually nil
	otherPayload  []byte                      // the payload to send instead of the batch; see request.sendInstead
	substituted   statement.Effects           // the value whose saved number is in the text
	savedIfMarked bool                        // the text turns statement.ErrorMarker into the saved @@ERROR
	identityDoubt lastvalues.PlaceholderWatch // what would show that the request has read a wrong identity value
	wrongValue    error                       // the client's error if the response has confirmed identityDoubt

	sent          time.Time // when the request was completely sent
	delayed       bool      // the node has delayed the request before it was sent, and it has no response yet
	long          bool      // the request was longer than the buffer when it was sent
	canceledAtEnd bool      // a long request was discarded, because an attention followed its last packet
	fatal         bool      // a long request was refused with an error that ends the session
	refusal       []byte    // error tokens that precede the response
	handedOver    bool      // the backend was released while other requests waited
}

// newAttempt forgets the previous attempt, and any response to it. Call it before that attempt's backend is released,
// because the plan refers to the backend's statements.
func (r *request) newAttempt() {
	r.plan.NotRun()
	r.response.held.take()
	r.response.clear()
	// If the setup is repeated on the same backend, the transaction that it has begun is still open.
	r.attempt = attempt{beganDeferred: r.client.machine.Begun()}
}

var (
	requests = sync.Pool{New: func() any { return new(request) }}
	scans    = sync.Pool{New: func() any { return new(statement.Scan) }}
)

// beginScan starts an analysis that gets the request in parts.
func (r *request) beginScan(j statement.Judge, k statement.Kind) {
	if r.scan == nil {
		r.scan = scans.Get().(*statement.Scan)
	}
	r.scan.Begin(j, k, r.analysis.want)
	r.analysis.streamed = !r.msg.complete
}

func (r *request) freeScan() {
	if r.scan != nil {
		scans.Put(r.scan)
		r.scan = nil
	}
}

// newRequest returns an empty request of c that arrived at start.
func newRequest(c *Client, start time.Time) *request {
	r := requests.Get().(*request)
	r.client = c
	r.msg.start = start
	r.response.r = r
	return r
}

// free recycles r. Its large parts are overwritten by their next use.
func (r *request) free() {
	aside{r}.endOffers()
	aside{r}.leave()
	r.plan.End()
	r.freeScan()
	if r.msg.typ != tds.PacketSQLBatch {
		r.rpc, r.manager = prepared.Request{}, tds.TransMgr{}
		r.calls = tds.RPCWalker{} // the walker may reference a part of a long request
	}
	r.msg.free()
	r.response.clear()
	r.requestState, r.attempt = requestState{}, attempt{}
	requests.Put(r)
}

// carriesNodeReset reports whether the request carries a reset that the client did not ask for.
func (r *request) carriesNodeReset() bool { return r.attempt.resetsFirst && !r.msg.reset }
