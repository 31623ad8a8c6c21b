package txpool

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/relay"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// request is the state of one request while it is served. It is recycled afterwards.
type request struct {
	client *Client
	err    error // why the request cannot be served

	msg      message
	needs    clientstate.Needs
	analysis analysis
	run      backendRun
	trace    requestTrace

	calls    tds.RPCWalker    // reads the calls of an RPC request
	rpc      prepared.Request // how the RPC calls use prepared statements
	manager  tds.TransMgr     // the decoded transaction-manager request
	plan     prepared.Plan
	next     nextTransaction
	response relayedResponse
	queries  serversession.Link // runs the node's own queries; see request.link

	scan *statement.Scan // allocated only for an RPC or a long request, because a Scan is large
}

// analysis is the predicted effect of a request on its session.
type analysis struct {
	verdict          statement.Verdict
	hasVerdict       bool               // the request was analyzed, so verdict is valid
	want             statement.Settings // the settings that the backend must have
	pin              prepared.Pin       // the pin that prepared statements require, if any
	needsHandlePlan  bool               // the request is an RPC that was parsed into rpc, and needs a prepared.Plan
	handlesInText    bool               // the batch text refers to prepared statement handles
	streamed         bool               // the request is too long to buffer, so scan analyzes it while it is sent
	unresolvedHandle bool               // request.Runs has found no statement for a call
	aliased          bool               // the client's alias takes the place of the @@SPID that the request fetches
	named            bool               // the client's names take the place of HOST_NAME() and APP_NAME()
	commitsInHold    bool               // the request is a COMMIT during an identity hold, as after an INSERT
}

// backendRun is the state of a request's execution on a backend.
type backendRun struct {
	fresh              bool         // the backend was acquired for this request
	handedOver         bool         // the backend was released while other requests waited
	lookedUp           bool         // the request has waited for stored code to be read
	delayed            bool         // the node has delayed the request before it was sent, and it has no response yet
	queuedForCPU       bool         // the request has waited in the admission queue
	expiredInOutage    bool         // see bucket.Request.ExpiredInOutage
	needsLivenessCheck bool         // the backend's liveness check is still due
	resetsFirst        bool         // the backend needs a reset, which the request carries
	resetAhead         bool         // the client's reset was sent before the request; see finishReset
	outsideDatabase    bool         // the request is a USE that runs although the client's database is unavailable
	long               bool         // the request was longer than the buffer when it was sent
	canceledAtEnd      bool         // a long request was discarded, because an attention followed its last packet
	needsTables        bool         // the request may use its client's #tables; see tablerestore.go
	beganDeferred      bool         // the client's transaction was begun for this request, so nothing earlier has run in it
	hasRowCount        bool         // the backend has the @@ROWCOUNT of the client's last request
	rolledBack         bool         // the server has announced a rollback during a query of the node
	queryCanceled      bool         // a query of the node was canceled
	fatal              bool         // a long request was refused with an error that ends the session
	clientText         []byte       // the batch with the client's handles, for a retry on another backend
	otherPayload       []byte       // the payload to send instead of the batch; see substitute.go
	refusal            []byte       // error tokens that precede the response
	sent               time.Time    // when the request was completely sent
	prober             query.Prober // storage for the result of request.prober

	marked        *unserved.Action            // nil unless the client has a mark
	codeInDoubt   bool                        // the mark admits the request only if its procedures only read
	substituted   statement.Effects           // the value whose saved number is in the text
	savedIfMarked bool                        // the text turns statement.ErrorMarker into the saved @@ERROR
	raisedError   bool                        // a query has failed on purpose, to restore @@ERROR
	aliasSearch   spidalias.Search            // looks for the client's alias in the request
	identityDoubt lastvalues.PlaceholderWatch // what would show that the request has read a wrong identity value
	wrongValue    error                       // the client's error if the response has confirmed identityDoubt
	admissionErr  error                       // why the request may not get a backend; see awaitAdmission
	extension     wait.Extension              // see request.extension
	failed        *failedSetups               // nil unless the setup of a backend has failed
	queryFailure  roundtrip.Failure           // the server's last error in the current setup

	tableLookup    *storedcode.Lookup    // may show that needsTables is not true after all; usually nil
	analysisGaps   storedcode.Doubt      // gaps in the analysis when the request got its backend
	tablesInDoubt  bool                  // the server has not shown whether a rollback has removed the client's #tables
	seesOnlyItself bool                  // a list of users has only the client's row, as on a direct connection
	assumed        statement.LoginValues // login values that the request is assumed to use; see clientstate.Assumed
	risk           declaredRisk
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
	r.plan.End()
	r.freeScan()
	if r.msg.typ != tds.PacketSQLBatch {
		r.rpc, r.manager = prepared.Request{}, tds.TransMgr{}
		r.calls = tds.RPCWalker{} // the walker may reference a part of a long request
	}
	r.msg.free()
	r.needs = 0
	r.analysis = analysis{}
	r.run = backendRun{}
	r.queries = serversession.Link{}
	r.client = nil
	r.err = nil
	r.next = nextTransaction{}
	r.trace = requestTrace{}
	f := &r.response
	f.summary = response.Summary{}
	f.held = nil
	f.refill = relay.Refill{}
	f.tail = relay.Tail{}
	f.translator = deferred.Translator{}
	f.omitted = omissions{cuts: f.omitted.cuts[:0]}
	f.writtenAt = time.Time{}
	f.needsPrefix = false
	f.unparsable = false
	f.hasTrailingData = false
	requests.Put(r)
}

// carriesNodeReset reports whether the request carries a reset that the client did not ask for.
func (r *request) carriesNodeReset() bool { return r.run.resetsFirst && !r.msg.reset }
