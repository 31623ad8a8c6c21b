package prepared

import (
	"encoding/binary"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// errNotUnderstood means that a request's calls could not be parsed. The session must
// be pinned and the request relayed unchanged.
var errNotUnderstood = errors.New("prepared: cannot parse RPC request")

// maxCalls bounds the calls of one message; a call takes five bytes at least.
const maxCalls = 16 << 10

// Inspect parses the calls of an RPC message for Decide and Prepare. The whole
// flag means that payload is the entire message, not just its beginning. It does
// not allocate for a single call, unless a text is sent in chunks.
//
// A message with enclave packages or encrypted parameters yields errNotUnderstood.
func Inspect(payload []byte, whole bool, v tds.Version) (Request, error) {
	var (
		r Request
		w tds.RPCWalker
	)
	h, err := tds.DecodeAllHeaders(payload, v)
	if err != nil {
		return r, fmt.Errorf("%w: %w", errNotUnderstood, err)
	}
	r.Begin(h, whole, v)
	w.Reset(v, true)
	for w.Feed(payload, whole); w.Next(); {
		r.Take(&w)
	}
	return r, r.Err()
}

// Begin resets r for a new message. Begin, Take and Err replace Inspect for callers
// that run their own tds.RPCWalker.
func (r *Request) Begin(h tds.AllHeaders, whole bool, v tds.Version) {
	*r = Request{Whole: whole, Headers: h, version: v}
}

// Take records the element of the RPC message that w has just parsed.
func (r *Request) Take(w *tds.RPCWalker) {
	if r.err != nil {
		return
	}
	c := r.At(len(r.More))
	switch w.Step {
	case tds.RPCCall:
		switch {
		case r.First.OptionsAt == 0:
		case r.Len() == maxCalls:
			r.err = fmt.Errorf("%w: more than %d calls", errNotUnderstood, maxCalls)
			return
		default:
			r.More = append(r.More, Call{})
			c = r.At(len(r.More))
		}
		c.begin(&w.Call, w.At)
		c.Cut = !r.Whole // until a separator is seen, the call may have more parameters
	case tds.RPCParam:
		if w.Param.Size > 0 {
			c.recordParam(w)
		} else {
			c.beginStreamedParam(w)
		}
	case tds.RPCPart:
		c.collectText(w)
	case tds.RPCSeparator: // a separator may also end the message
		c.Cut = false
	case tds.RPCCut:
		r.err = fmt.Errorf("call %d: %w: %w", r.Len(), errNotUnderstood, tds.ErrShort)
	case tds.RPCLost:
		r.err = fmt.Errorf("call %d: %w: %w", r.Len(), errNotUnderstood, w.Err())
	}
}

// Err returns why the message could not be parsed. Call it after the last Take.
func (r *Request) Err() error {
	if r.err == nil && r.First.OptionsAt == 0 {
		return fmt.Errorf("%w: no call", errNotUnderstood)
	}
	return r.err
}

// begin initializes a call whose header is at the given offset in the payload.
func (c *Call) begin(h *tds.RPCScan, at int) {
	c.Proc = h.ProcID
	c.Name = h.Name
	c.Options = h.Options
	c.OptionsAt = at + h.OptionsAt
	if c.Proc == 0 {
		c.Proc = procOf(h.Name)
	}
	c.End = at + h.Size
	c.ValuesAt = c.End
}

// recordParam records a parameter according to its position.
func (c *Call) recordParam(w *tds.RPCWalker) {
	c.End = w.At + w.Param.Size
	if roles := rolesOf(c.Proc); w.Index < len(roles) {
		c.recordRole(roles[w.Index], &w.Param, w.Value, w.At+w.Param.ValueAt)
		c.ValuesAt = c.End
	}
}

// recordRole records parameter p, whose value is at the given offset in the payload.
func (c *Call) recordRole(r paramRole, p *tds.ParamScan, value []byte, at int) {
	if !r.acceptsName(p.Name) {
		c.hasUnusualParam = true
		return
	}
	switch r {
	case roleHandle:
		c.Handle, c.handleOut = parseHandleParam(p, value, at), p.Status&tds.ParamByRef != 0
		c.hasUnusualParam = c.hasUnusualParam || c.Handle.Kind == HandleOther
	case roleParams, roleStmt:
		text, null, ok := tds.TextParam(p.Type, value)
		t := Text{UTF16: text, Null: null, Present: ok}
		c.hasUnusualParam = c.hasUnusualParam || !ok
		if r == roleStmt {
			c.Stmt = t
		} else {
			c.Params = t
		}
	case roleScroll, roleConcur:
		h := parseHandleParam(p, value, at)
		c.hasUnusualParam = c.hasUnusualParam || h.Kind == HandleOther
		if r == roleScroll {
			c.Scroll = h.Value
		} else {
			c.Concur = h.Value
		}
	}
}

// parseHandleParam reads a handle, whose value begins at the given offset in the payload.
func parseHandleParam(p *tds.ParamScan, value []byte, at int) Handle {
	switch {
	case p.Status&tds.ParamDefault != 0:
		return Handle{Kind: HandleNull}
	case p.Type.ID == tds.TypeInt4 && len(value) == 4:
		return Handle{HandleInt, int32(binary.LittleEndian.Uint32(value)), at}
	case p.Type.ID == tds.TypeIntN && len(value) == 1:
		return Handle{Kind: HandleNull}
	}
	if n, off, ok := tds.IntParam(p.Type, value); ok {
		return Handle{HandleInt, n, at + off}
	}
	return Handle{Kind: HandleOther}
}
