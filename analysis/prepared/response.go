package prepared

import (
	"encoding/binary"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// errInvalidHandle is SQL Server's error number for a handle that was prepared under
// another database or other settings.
const errInvalidHandle = 586

// msgRanWithoutCursor is the number of the message that a statement ran without a cursor.
const msgRanWithoutCursor = 16954

// Walk feeds the payload of the next response packet to the walker. It returns true
// if this packet starts a RETURNVALUE that Token may change or omit. The caller
// must then keep the packet, unsent and unmodified, until it has fed the next one.
func (p *Plan) Walk(w *tds.Walker, payload []byte) (hold bool, err error) {
	if !p.responseBegan {
		p.responseBegan, p.encrypted = true, w.ColumnEncryption
		p.walker = w
		p.expectColumns()
	}
	if !p.mayRewrite() {
		return false, w.Walk(payload)
	}
	p.gathered = 0
	if t, n, ok := w.Gathering(); ok && t == tds.TokenReturnValue {
		p.gathered = n
	}
	p.current = payload
	err = w.Walk(payload)
	p.current, p.held = nil, nil
	if !p.mayRewrite() || err != nil {
		return false, err
	}
	if t, n, ok := w.Gathering(); ok && t == tds.TokenReturnValue && (n > 0 || len(p.pendingCombinedCalls) > 0) {
		p.held = payload
		return true, nil
	}
	return false, nil
}

// Token handles a response token, as a tds.Handler receives it from the walker passed
// to Walk. It caches a new server handle and replaces it with the client's handle.
func (p *Plan) Token(t tds.Token, body []byte, at int) error {
	if c := p.currentCall(); c != nil {
		c.recordToken(t, body)
	}
	switch t {
	case tds.TokenReturnValue:
		if p.ambiguousDoneProc && p.maybeMissedCall == 0 {
			p.noteAmbiguousOutput()
		}
		if p.mayRewrite() || p.currentCall() != nil {
			return p.translateReturnValue(body, at)
		}
	case tds.TokenDoneProc:
		if len(body) >= 2 {
			p.endCall(tds.DoneStatus(binary.LittleEndian.Uint16(body)))
		}
	case tds.TokenError:
		if len(body) >= 4 {
			n := binary.LittleEndian.Uint32(body)
			p.handleRejected = p.handleRejected || n == errUnknownHandle || n == errInvalidHandle
		}
	}
	return nil
}

// mayRewrite reports whether the rest of the response may need rewriting.
func (p *Plan) mayRewrite() bool { return p.pending > 0 || len(p.shifts) > 0 }

// translateReturnValue translates a RETURNVALUE. A call's handle is the output parameter with
// ordinal 0, which need not arrive first.
func (p *Plan) translateReturnValue(body []byte, at int) error {
	if hidden, err := p.hideHandle(body, at); hidden || err != nil {
		return err
	}
	if by := p.shiftOf(p.call); by != 0 {
		return p.shiftOrdinal(body, at, by)
	}
	rv, err := tds.DecodeReturnValue(body, p.version, p.encrypted)
	if err != nil {
		return err
	}
	c := p.currentCall()
	number := p.issueHandle(rv, c != nil && c.ranWithoutCursor)
	if c != nil {
		p.trackOutput(c, rv, number)
	}
	if number == 0 {
		return nil
	}
	return p.overwrite(body, rv.ValueAt+1, at, binary.LittleEndian.AppendUint32(nil, uint32(number)))
}

// issueHandle caches a server handle that the plan expects, and returns the client's handle for it.
// It returns 0 for any other output parameter.
func (p *Plan) issueHandle(rv tds.ReturnValue, ranWithoutCursor bool) int32 {
	real, ok := rv.Int()
	if !ok || rv.Ordinal != 0 || real <= 0 {
		return 0
	}
	for i := range p.expectedHandles {
		l := &p.expectedHandles[i]
		if l.done || l.call != p.call && !p.isSingleCall {
			continue
		}
		// A statement that ran without a cursor may have got an ordinary statement handle.
		l.key.cursor = l.key.cursor && (!ranWithoutCursor || real >= firstCursor)
		p.keepHandle(l.key, real)
		l.done = true
		p.pending--
		return p.handles.issue(l.key.stmt, real)
	}
	return 0
}

// overwrite writes b into a token's body, starting at body[off]. The body may span
// the previous (unsent) and current packets.
func (p *Plan) overwrite(body []byte, off, at int, b []byte) error {
	if at >= 0 {
		copy(body[off:], b)
		return nil
	}
	for i, v := range b {
		// A negative n is an offset from the end of the previous packet, which is still unsent.
		n := off + i - p.gathered
		switch {
		case n >= 0 && n < len(p.current):
			p.current[n] = v
		case n < 0 && -n <= len(p.held):
			p.held[len(p.held)+n] = v
		default:
			return fmt.Errorf("%w: byte %d", errHeldTooLate, n)
		}
	}
	return nil
}
