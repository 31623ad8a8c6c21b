package tds

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// RPCStep is the kind of element that an RPCWalker has reached.
type RPCStep byte

// Steps of an RPCWalker. A step's slices are valid until the next step.
const (
	// RPCCall is the header of a call, which is in RPCWalker.Call.
	RPCCall RPCStep = iota + 1
	// RPCParam means that the walker has read a parameter into its Param field. The offsets in Param
	// are relative to the walker's At field. The Value field holds the encoded value, including its
	// length prefix.
	//
	// If Param.Size is 0, the value has not been read yet. It follows in RPCPart steps.
	RPCParam
	// RPCPart is a possibly empty part of a streamed value. RPCWalker.Value holds it without
	// length fields. The rows of a table-valued parameter are skipped: it has one empty part.
	RPCPart
	// RPCSeparator follows a call, and precedes the next call or the end of the message.
	RPCSeparator
	// RPCEnd is the end of a message, after a call or a separator.
	RPCEnd
	// RPCCut means that the message ended prematurely.
	RPCCut
	// RPCLost means that the rest of the message cannot be parsed; Err says why.
	RPCLost
)

// maxRPCBuffered is the most bytes that an RPCWalker buffers for a call header or a parameter that
// spans packets. Values of long types, such as varchar(max), are reported in RPCPart steps instead.
const maxRPCBuffered = 68 << 10

// RPCWalker reads the calls of an RPC message as its bytes arrive, split anywhere:
//
//	w.Feed(payload, last)
//	for w.Next() {
//		switch w.Step { ... }
//	}
//
// It stops with RPCLost at an encrypted parameter. An element that lies within one
// payload is parsed in place, without a copy.
type RPCWalker struct {
	Step  RPCStep
	At    int // offset of the step in the latest payload; negative if it began in an earlier one
	Index int // position of a parameter in its call, from 0
	Call  RPCScan
	Param ParamScan
	Value []byte
	Last  bool // for RPCPart: the value ends here
	Null  bool // for RPCPart: the value is NULL

	version     Version
	state       rpcState
	inChunks    bool // the total length of a streamed PLP value has been read
	last        bool // the latest payload ends the message
	endReported bool // Next has reported the final step
	calls       int
	err         error
	payloadSize int          // size of the latest payload
	rest        []byte       // unparsed part of the latest payload
	buffered    []byte       // buffered bytes of an incomplete element
	skip        uint64       // remaining bytes of ALL_HEADERS, or of a part of a value
	table       *tableWalker // set within a streamed table-valued parameter
}

type rpcState byte

const (
	rpcCall        rpcState = iota // at the header of a call
	rpcParam                       // at a parameter or a separator
	rpcLength                      // at a length field of a streamed value
	rpcValueData                   // in the data of a streamed value
	rpcHeaders                     // at ALL_HEADERS
	rpcHeadersData                 // inside ALL_HEADERS
	rpcTable                       // at a field of a streamed table
	rpcTableData                   // in the data after such a field
)

// Reset prepares the walker for a new message in TDS version v. Set headers if the input will be
// the whole message, including ALL_HEADERS. Otherwise, the input must start at the first call.
func (w *RPCWalker) Reset(v Version, headers bool) {
	*w = RPCWalker{version: v, buffered: w.buffered[:0]}
	if headers && v.AtLeast(V72) {
		w.state = rpcHeaders
	}
}

// Feed supplies the next payload; last means that it ends the message. The payload
// must not change until Next has returned false.
func (w *RPCWalker) Feed(payload []byte, last bool) {
	w.rest = payload
	w.payloadSize = len(payload)
	w.last = last
}

// Err returns the error that stopped the walker. It wraps ErrLostSync.
func (w *RPCWalker) Err() error { return w.err }

// Pending returns the number of buffered bytes if the input so far ends inside a call's
// header, and otherwise 0.
func (w *RPCWalker) Pending() int {
	if w.err != nil || w.state != rpcCall {
		return 0
	}
	return len(w.buffered)
}

// Next advances to the next step. It returns false when the input so far is consumed.
func (w *RPCWalker) Next() bool {
	w.Step = 0
	for w.err == nil && len(w.rest) > 0 {
		w.At = w.payloadSize - len(w.rest)
		switch {
		case w.state == rpcValueData || w.state == rpcHeadersData || w.state == rpcTableData:
			w.consumeBytes()
		case w.state == rpcParam && len(w.buffered) == 0 && IsRPCSeparator(w.rest[0], w.version):
			w.rest = w.rest[1:]
			w.state = rpcCall
			w.Step = RPCSeparator
		default:
			w.read()
		}
		if w.Step != 0 {
			return true
		}
	}
	switch {
	case w.endReported || w.err == nil && !w.last:
		return false
	case w.err != nil:
		w.Step = RPCLost
	case len(w.buffered) > 0 || w.calls == 0 || w.state > rpcParam:
		w.Step = RPCCut
	default:
		w.Step = RPCEnd
	}
	w.endReported = true
	return true
}

// consumeBytes takes up to w.skip bytes from the current payload. Bytes of ALL_HEADERS and of
// tables are discarded. Bytes of a streamed value are reported as an RPCPart step.
func (w *RPCWalker) consumeBytes() {
	n := int(min(w.skip, uint64(len(w.rest))))
	part := w.rest[:n]
	w.rest, w.skip = w.rest[n:], w.skip-uint64(n)
	switch {
	case w.state == rpcHeadersData:
		if w.skip == 0 {
			w.state = rpcCall
		}
		return
	case w.state == rpcTableData:
		if w.skip == 0 {
			w.state = rpcTable
		}
		return
	case w.skip > 0:
	case w.Param.Type.PLP():
		w.state = rpcLength
	default:
		w.state = rpcParam
	}
	w.Step = RPCPart
	w.Value = part
	w.Last = w.state == rpcParam
	w.Null = false
}

// read parses the next element, or buffers it if it is incomplete.
func (w *RPCWalker) read() {
	view, before := w.rest, len(w.buffered)
	if before > 0 {
		w.buffered = append(w.buffered, w.rest[:min(len(w.rest), maxRPCBuffered-before)]...)
		view = w.buffered
	}
	size, err := w.parseElement(view)
	switch {
	case err == nil:
		w.At -= before
		w.buffered = w.buffered[:0]
		w.rest = w.rest[size-before:]
		return
	case !errors.Is(err, ErrShort) || len(view) >= maxRPCBuffered:
		w.err = fmt.Errorf("%w of an RPC request: %w", ErrLostSync, err)
	case before == 0:
		w.buffered = append(w.buffered, view...)
	}
	w.rest = nil
}

// parseElement parses the element at the start of view and returns its size, or ErrShort.
func (w *RPCWalker) parseElement(view []byte) (size int, err error) {
	switch w.state {
	case rpcCall:
		if w.Call, err = ScanRPC(view); err != nil {
			return 0, err
		}
		w.state = rpcParam
		w.Step = RPCCall
		w.Index = -1
		w.calls++
		return w.Call.Size, nil
	case rpcParam:
		return w.parseParam(view)
	case rpcTable:
		return w.parseTable(view)
	case rpcHeaders:
		if len(view) < 4 {
			return 0, ErrShort
		}
		n := binary.LittleEndian.Uint32(view)
		if n < 4 {
			return 0, fmt.Errorf("ALL_HEADERS of %d bytes", n)
		}
		w.state = rpcHeadersData
		if n == 4 {
			w.state = rpcCall
		}
		w.skip = uint64(n - 4)
		return 4, nil
	}
	return w.parseLength(view)
}

// parseParam parses a parameter, or only its header if the value will be streamed.
func (w *RPCWalker) parseParam(view []byte) (size int, err error) {
	p := &w.Param
	err = p.scan(view)
	switch {
	case p.ValueAt == 0:
		return 0, err
	case p.Status&ParamEncrypted != 0:
		return 0, fmt.Errorf("%w: encrypted parameter", ErrUnknownType) // cipher information follows the value
	case err == nil:
		size, w.Value = p.Size, view[p.ValueAt:p.Size]
	case errors.Is(err, ErrShort) && p.Type.ID == TypeTVP:
		size = p.ValueAt
		w.state = rpcTable
		w.table = new(tableWalker)
	case errors.Is(err, ErrShort) && p.Type.streamable():
		size = p.ValueAt
		w.state = rpcLength
		w.inChunks = false
	default:
		return 0, err
	}
	w.Step = RPCParam
	w.Index++
	return size, nil
}

// streamable reports whether values of this type may be too long to buffer, and so can be
// streamed.
func (t TypeInfo) streamable() bool {
	f := t.form(true)
	return f == valuePLP || f == valueTextRPC
}

// endValue reports the end of a streamed value as an empty part.
func (w *RPCWalker) endValue(null bool) {
	w.state = rpcParam
	w.Step = RPCPart
	w.Value = nil
	w.Last = true
	w.Null = null
}

// parseLength parses a length field of a streamed value.
func (w *RPCWalker) parseLength(view []byte) (size int, err error) {
	c := cursor{b: view}
	null, done := false, false
	w.skip = 0
	switch {
	case !w.Param.Type.PLP():
		n := c.u32()
		null, done = n == 0xFFFFFFFF, n == 0
		w.skip = uint64(n)
	case !w.inChunks:
		null = c.u64() == plpNull
		w.inChunks = c.err == nil
	default:
		n := c.u32()
		w.skip, done = uint64(n), n == 0
	}
	switch {
	case c.err != nil:
		return 0, c.err
	case null || done:
		w.endValue(null)
	case w.skip > 0:
		w.state = rpcValueData
	}
	return len(view) - len(c.b), nil
}
