package prepared

import (
	"encoding/binary"
	"errors"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Plan translates one RPC request for one connection, and translates the response back.
// The zero Plan is ready to use, and a Plan can be reused.
type Plan struct {
	handles *Handles
	cache   *Cache
	scope   Scope
	version tds.Version
	pin     Pin

	missing            []missingStatement // statements to prepare before the request
	before             []byte
	freed              []int32 // handles whose sp_unprepare is in the Before message
	beforeCallsDone    int     // number of completed calls in the Before message
	beforeTokens       []byte  // errors and transaction changes from the response to the Before message
	transactionChanged bool    // the response to the Before message began or ended a transaction
	expectedHandles    []expectedHandle
	pending            int // number of expected handles that have not arrived
	used               key // the statement that a single-call request executes
	moreUsed           []key
	handlesToFree      []int32 // client handles to free when the request ends, sorted
	replaced           replacedHandle
	isSingleCall       bool // the request is complete and has exactly one call
	responseBegan      bool // the response has begun
	handleRejected     bool // the server rejected a handle with error 8179 or 586
	call               int  // index of the call whose response is being read
	encrypted          bool
	long               *streamedRequest
	namedCalls         []namedCall // sp_execute calls that are rewritten to call the procedure by name; see odbccall.go
	shifts             []shift     // corrections to the ordinals of output parameters, sorted by call

	tracked           []trackedCall // calls that use a cursor, or may create or free a server handle; in request order
	trackedCallsDone  int           // number of tracked calls whose response has ended
	changes           []Change
	afterCursorCall   int  // index of the call that follows the latest sp_cursor call
	ambiguousDoneProc bool // a DONEPROC had DoneMore without DoneRPCInBatch, so it may not have ended a call
	maybeMissedCall   int  // index of a call whose handle may have been missed, unless the response reaches that call
	expectedBytes     int  // size of the statements in expectedHandles
	trackedTextBytes  int  // size of the texts in tracked
	walker            *tds.Walker

	combined             []byte         // the rewritten request to send instead of the client's, or nil; see Combined
	pendingCombinedCalls []combinedCall // calls rewritten as sp_prepexec whose handles have not arrived yet
	omitFrom, omitTo     int
	runsOtherText        bool // see PrepareReplaced

	// current is the payload being walked, and held is the previous one if it was held back.
	// gathered is how many bytes of the current token arrived before the current payload.
	current, held []byte
	gathered      int
}

// missingStatement is a statement that the connection lacks.
type missingStatement struct {
	key          key
	serverHandle int32
	hasHandle    bool
	// once means that the statement is prepared only so that an sp_unprepare in a multi-call
	// request has a handle to free. That handle is not cached. BeforeEnd writes it to payload[at:].
	once bool
	at   int
}

// expectedHandle is a call whose response returns a new handle. The plan owns a reference to the
// statement until done is set.
type expectedHandle struct {
	key  key
	call int
	done bool
}

// replacedHandle is a server handle that an sp_prepexec asks the server to free in exchange
// for the new one.
type replacedHandle struct {
	key          key
	serverHandle int32
}

// Prepare adapts a request to a connection. It replaces the handles in payload with
// server handles, in place, and clears the options that suppress metadata. Decide must
// have been called. If Before then returns a message, the payload is not ready until
// BeforeEnd. scope describes the connection's settings when the request runs, and
// transaction is the session's transaction descriptor.
//
// If the request was not sent, Prepare may be called again with another connection's
// cache. It does not allocate for an sp_execute whose statement the connection has.
func (p *Plan) Prepare(payload []byte, r *Request, h *Handles, c *Cache, scope Scope, transaction uint64) {
	p.plan(payload, r, h, c, scope)
	p.finish(payload, r, transaction)
}

// plan is the common first step of Prepare and PrepareCombined. It ends the previous request, lists
// the statements that the connection lacks, and makes room for them in the cache. It also modifies
// payload: it turns metadata back on, and overwrites handles that must not reach the server.
func (p *Plan) plan(payload []byte, r *Request, h *Handles, c *Cache, scope Scope) {
	p.End()
	p.handles = h
	p.cache = c
	p.scope = scope
	p.version = r.version
	p.isSingleCall = r.Whole && r.Len() == 1
	c.request++
	for i := range r.Len() {
		call := r.At(i)
		clearOptions(payload, call)
		if !call.Cut { // streamedRequest.end tracks a truncated call
			p.track(call, i)
		}
		switch call.act {
		case actRun:
			p.planHandleCall(payload, call, i)
		case actUnknown:
			if call.Handle.Value <= firstHandle {
				// The client's number may identify another statement on this connection. Send
				// firstHandle instead, which is never issued.
				setHandle(payload, call.Handle, firstHandle)
			}
		}
		switch call.Proc {
		case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcPrepExecRPC:
			p.translateOldHandle(payload, call)
		case tds.ProcCursorPrepExec:
			if call.act == actRecordHandle || h.statement(call.Handle.Value) != nil {
				p.translateOldHandle(payload, call)
			}
		}
	}
	if len(p.expectedHandles)+len(p.missing) > 0 {
		c.trim(len(p.expectedHandles) + len(p.missing))
	}
	if !r.Whole {
		p.long = newStreamedRequest(p, r)
	}
}

// finish builds the Before message or, if no statement is missing, writes the server
// handles.
func (p *Plan) finish(payload []byte, r *Request, transaction uint64) {
	if len(p.missing) > 0 {
		p.buildBefore(transaction)
		return
	}
	p.writeHandles(payload, r)
	p.finishNamedCalls(payload)
}

// Pin returns a reason to pin the session that was found after Decide. It is final once the
// response has been read.
func (p *Plan) Pin() Pin {
	if p.maybeMissedCall > p.call {
		return PinUntracked
	}
	return p.pin
}

// maxExpectedHandles limits the handles that the node issues for one request.
const maxExpectedHandles = 4096

// expectHandle stores the statement that call i prepares, so that the handle in the response can be
// translated. If it cannot, it returns the reason.
func (p *Plan) expectHandle(c *Call, i int) Pin {
	if len(p.expectedHandles) == maxExpectedHandles {
		return PinTooMany
	}
	f := prepareForm{call: c.Proc == tds.ProcPrepExecRPC}
	if isCursor(c.Proc) {
		f = prepareForm{cursor: true, scroll: c.Scroll, concur: c.Concur}
	}
	h := p.handles
	st := h.store.intern(c.Params, c.Stmt, f, h.bytes()+p.expectedBytes)
	if st == nil {
		return PinStoreFull
	}
	if !h.hasRoom(st, p.pending) {
		h.store.release(st)
		return PinTooMany
	}
	p.expectedBytes += st.size()
	p.expectedHandles = append(p.expectedHandles, expectedHandle{key: key{st, p.scope, f.cursor}, call: i})
	p.pending++
	return ""
}

// drop schedules a client handle to be freed when the request ends.
func (p *Plan) drop(handle int32) {
	if i, found := slices.BinarySearch(p.handlesToFree, handle); !found {
		p.handlesToFree = slices.Insert(p.handlesToFree, i, handle)
	}
}

// keyOf returns the cache key of a call's statement. A prepared cursor can have two keys. If its
// text is not a query, a driver may run it with sp_execute, and that procedure needs a statement
// handle instead of a cursor handle.
func (p *Plan) keyOf(c *Call) key { return key{c.stmt, p.scope, c.stmt.cursor && isCursor(c.Proc)} }

// planHandleCall plans a call that uses a handle that the node issued.
func (p *Plan) planHandleCall(payload []byte, c *Call, i int) {
	k := p.keyOf(c)
	if isUnprepare(c.Proc) {
		// Other calls may still use the cached server handle, so prepare a separate one for
		// this call to free.
		p.drop(c.Handle.Value)
		if k.stmt.call {
			k.stmt = noOp
		}
		p.missing = append(p.missing, missingStatement{key: k, once: true, at: c.Handle.At})
		return
	}
	if p.isSingleCall {
		p.used = k
	} else {
		p.moreUsed = append(p.moreUsed, k)
	}
	if _, ok := p.cache.use(k); ok {
		p.cache.store.hits.Add(1)
		return
	}
	if k.stmt.call {
		setHandle(payload, c.Handle, firstHandle) // a never-issued handle, in case the payload is sent without the rewrite
		p.planNamedCall(c, i)
		return
	}
	for _, m := range p.missing {
		if m.key == k && !m.once {
			return
		}
	}
	p.cache.store.misses.Add(1)
	p.missing = append(p.missing, missingStatement{key: k})
}

// writeHandles writes the server handles into the calls that execute, and reports
// whether the connection has them all.
func (p *Plan) writeHandles(payload []byte, r *Request) bool {
	all := true
	for i := range r.Len() {
		c := r.At(i)
		if c.act != actRun || isUnprepare(c.Proc) {
			continue
		}
		real, ok := p.cache.use(p.keyOf(c))
		if c.stmt.call && !ok {
			continue // the procedure is called by name
		}
		if all = all && ok; ok {
			setHandle(payload, c.Handle, real)
		}
	}
	return all
}

// translateOldHandle rewrites the input handle of a call such as sp_prepexec, with which a driver
// frees its previous statement. The server frees whatever handle it receives. So the node frees its
// own handle locally, and normally sends 0. If the connection has already prepared the new
// statement, the node sends that server handle, which the call is about to replace.
func (p *Plan) translateOldHandle(payload []byte, c *Call) {
	if c.Handle.Kind != HandleInt {
		return
	}
	old := c.Handle.Value
	if c.Proc != tds.ProcPrepare && p.handles.statement(old) != nil {
		p.drop(old)
	}
	// A server handle needs no translation.
	if c.mayBeServerHandle || isCursor(c.Proc) && old > firstHandle && p.handles.statement(old) == nil {
		return
	}
	now := int32(0)
	if p.isSingleCall && c.act == actRecordHandle && len(p.expectedHandles) == 1 && c.Proc == tds.ProcPrepExec {
		k := p.expectedHandles[0].key
		if real, ok := p.cache.remove(k); ok {
			p.replaced, now = replacedHandle{k, real}, real
		}
	}
	if old < 0 && now == 0 {
		now = old
	}
	setHandle(payload, c.Handle, now) // even if unchanged: an earlier attempt may have written another connection's handle
}

// clearOptions clears the flags with which a call asks the server to omit column metadata. The
// client may know the columns from another connection, but the node needs the metadata to parse the
// rows.
func clearOptions(payload []byte, c *Call) {
	if isCursor(c.Proc) {
		return // a cursor call's client expects no metadata; the node uses the columns that it kept (cursor.go)
	}
	if o := c.sentOptions(); o != c.Options {
		binary.LittleEndian.PutUint16(payload[c.OptionsAt:], o)
	}
}

func setHandle(payload []byte, h Handle, value int32) {
	binary.LittleEndian.PutUint32(payload[h.At:], uint32(value))
}

// End finishes the request, whether or not its response was read. Handles that the
// request frees are freed only if the response has begun.
func (p *Plan) End() {
	if p.handles == nil {
		return
	}
	switch {
	case p.replaced.serverHandle == 0 || p.expectedHandles[0].done:
	case p.responseBegan:
		// The call failed, and may or may not have freed the old handle.
		p.cache.handlesToFree = append(p.cache.handlesToFree, p.replaced.serverHandle)
	default:
		p.cache.put(p.replaced.key, p.replaced.serverHandle)
	}
	for _, l := range p.expectedHandles {
		if !l.done {
			p.cache.store.release(l.key.stmt)
		}
	}
	if p.handleRejected {
		p.invalidate(p.used)
		for _, k := range p.moreUsed {
			p.invalidate(k)
		}
	}
	if p.responseBegan {
		for _, n := range p.handlesToFree {
			p.handles.drop(n)
		}
	}
	p.cache.trimBytes()
	*p = Plan{}
}

// invalidate removes a statement from the cache after the server has rejected a handle. The cached
// handle is still queued to be freed, because it may be valid: the error may have come from an
// sp_execute inside the statement.
func (p *Plan) invalidate(k key) {
	if real, ok := p.cache.remove(k); ok {
		p.cache.discard(k, real)
	}
}

// These errors mean that the server's response was unexpected. The connection must be
// closed.
var (
	// ErrNoHandle means that sp_prepare neither failed nor returned a handle.
	ErrNoHandle = errors.New("prepared: no handle in the response to sp_prepare")
	// errTransaction means that sp_prepare began or ended a transaction.
	errTransaction = errors.New("prepared: sp_prepare changed the transaction")
	// errHeldTooLate means that a handle cannot be translated, because the packet
	// with its first bytes was already sent.
	errHeldTooLate = errors.New("prepared: handle spread over packets that were not held")
)
