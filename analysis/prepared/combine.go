package prepared

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// A connection that was reset has no prepared statements. To save the round trip of an
// sp_prepare, an sp_execute whose statement is missing is sent as sp_prepexec. The
// response is then translated back: the handle is removed, and the ordinals of the
// output parameters are restored.

// prepExecShift restores the ordinal of an output parameter. Unlike sp_execute,
// sp_prepexec has the declaration and the text before the values.
const prepExecShift = -2

// combinedCall is a sp_execute that is sent as sp_prepexec.
type combinedCall struct {
	key  key
	call int
}

// PrepareCombined is like Prepare, but tries to save the round trip of the Before message by
// rewriting sp_execute as sp_prepexec. If it succeeds, Combined returns the rewritten request and
// Before returns nil. The caller must then remove the extra handles from the response; see Omit.
func (p *Plan) PrepareCombined(payload []byte, r *Request, h *Handles, c *Cache, scope Scope, transaction uint64) {
	p.plan(payload, r, h, c, scope)
	// While a client keeps its connection, only the Before message frees evicted
	// handles. So send one if enough of them are waiting.
	if transaction == 0 && len(c.handlesToFree) >= maxFreedPerBefore || !p.combine(payload, r) {
		p.finish(payload, r, transaction)
	}
}

// Combined returns the payload to send instead of the client's, or nil. The client's
// payload remains valid input to Prepare for another connection.
func (p *Plan) Combined() []byte { return p.combined }

// combine builds p.combined, in which each sp_execute of a missing statement becomes an
// sp_prepexec. It returns false if it cannot, for example if the request is too long or runs a
// missing statement twice. The second call could not use a handle that the same message creates.
func (p *Plan) combine(payload []byte, r *Request) bool {
	if len(p.missing) == 0 || len(p.namedCalls) > 0 || !r.Whole {
		return false
	}
	calls := make([]combinedCall, 0, len(p.missing))
	size := len(payload)
	for i := range r.Len() {
		c := r.At(i)
		if c.act != actRun || c.stmt.call && !isUnprepare(c.Proc) {
			continue
		}
		k := p.keyOf(c)
		if _, ok := p.cache.use(k); ok && !isUnprepare(c.Proc) {
			continue
		}
		size += c.stmt.size()
		if c.Proc != tds.ProcExecute || c.handleOut || len(calls) == len(p.missing) || size > maxCombinedBytes {
			return false
		}
		calls = append(calls, combinedCall{k, i})
	}
	p.writeHandles(payload, r)
	b, done := make([]byte, 0, size), 0
	for _, x := range calls {
		c := r.At(x.call)
		b = append(b, payload[done:c.start()]...)
		b = appendPrepareHead(b, tds.RPCHeader{ProcID: tds.ProcPrepExec, Options: c.sentOptions()}, c.stmt, p.version)
		done = c.ValuesAt
		p.setShift(x.call, prepExecShift)
		if x.call+1 < r.Len() {
			p.setShift(x.call+1, 0)
		}
	}
	p.combined = append(b, payload[done:]...)
	p.pendingCombinedCalls = calls
	p.missing = nil
	return true
}

// maxCombinedBytes limits the bytes of a request whose sp_execute calls are rewritten as sp_prepexec.
const maxCombinedBytes = 256 << 10

// hideHandle reports whether a RETURNVALUE is the handle from an sp_prepexec that the client sent
// as sp_execute. The client does not expect that token, so hideHandle marks it for Omit, and caches
// the handle. If the statement failed to compile, the handle is NULL and is not cached.
func (p *Plan) hideHandle(body []byte, at int) (bool, error) {
	i := slices.IndexFunc(p.pendingCombinedCalls, func(x combinedCall) bool { return x.call == p.call || p.isSingleCall })
	if i < 0 {
		return false, nil
	}
	// Before TDS 7.2 all ordinals decode as 0, but the handle comes first (MS-TDS
	// 2.2.7.19).
	rv, err := tds.DecodeReturnValue(body, p.version, p.encrypted)
	if err != nil || rv.Ordinal != 0 {
		return false, err
	}
	if real, ok := rv.Int(); ok && real > 0 {
		p.keepHandle(p.pendingCombinedCalls[i].key, real)
	}
	p.pendingCombinedCalls = slices.Delete(p.pendingCombinedCalls, i, i+1)
	if at < 0 {
		at = -p.gathered
	}
	p.omitFrom, p.omitTo = at-1, at+len(body) // the range includes the token's type byte
	return true, nil
}

// Omit reports whether the caller must remove the last token from the response. After
// PrepareCombined, call Omit once after each call of Token. The bytes to remove are
// payload[from:to] of the current packet. If from < 0, the token began that many bytes earlier, in
// the packets that Walk told the caller to keep.
func (p *Plan) Omit() (from, to int, ok bool) {
	from, to = p.omitFrom, p.omitTo
	p.omitFrom, p.omitTo = 0, 0
	return from, to, from < to
}
