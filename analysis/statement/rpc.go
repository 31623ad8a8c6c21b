package statement

import (
	"bytes"

	"sluice.internal/sluice.git/tds"
)

// Limits on the data that is examined in RPC requests.
const (
	maxArgs        = 16      // maximum parameters whose values are kept for a call
	maxValue       = 1 << 10 // maximum bytes kept of a long argument of a system procedure
	rpcDigestBytes = 256     // maximum bytes of SQL text used for the digest
	// maxDeclarationBytes is how much of a declaration of parameters is kept, in bytes.
	maxDeclarationBytes = 4 << 10
)

// rpc analyzes the calls of an RPC message from the steps of a tds.RPCWalker.
type rpc struct {
	outer     reader     // accumulates the verdict of the whole message
	inner     reader     // reads the current SQL text
	textParts partReader // passes streamed SQL text to the inner reader
	text      []byte     // the current SQL text, if it may be analyzed again with its parameter values
	call      rpcCall
	param     parameter
	calls     int // calls started so far

	afterSeparator bool // the last element was the separator between calls, which may also end a message
	messageEnded   bool // the message has ended
	truncated      bool // the message ended in the middle of an element
	unparsable     bool // the rest of the message could not be parsed

	head      [rpcDigestBytes]byte // the beginning of the SQL texts, for the digest
	headLen   int
	textStart int // offset in head where the current text begins
}

func (c *rpc) begin(j Judge, s Settings) {
	c.outer.begin(j, s, false, 0)
	c.call.name = ""
	c.call.proc = procUser
	c.call.beforeText = nil
	c.param.awaitsParts, c.textParts.carry = false, c.textParts.carry[:0]
	c.afterSeparator = false
	c.messageEnded = false
	c.truncated = false
	c.unparsable = false
	c.headLen = 0
	c.textStart = 0
	c.calls = 0
}

// RPC analyzes the requests of an RPC message (after ALL_HEADERS). If the body is
// not complete, the missing part pins the client.
func (j Judge) RPC(body []byte, complete bool, s Settings) Verdict {
	if j.Blind {
		return j.Batch(nil, true, s)
	}
	var (
		c rpc
		w tds.RPCWalker
	)
	c.begin(j, s)
	w.Reset(j.Version, false)
	for w.Feed(body, complete); w.Next(); {
		c.analyzeStep(&w)
	}
	c.end(complete)
	return c.outer.v
}

// analyzeStep analyzes the walker's current step.
func (c *rpc) analyzeStep(w *tds.RPCWalker) {
	if len(c.outer.dynamic.awaitedText) > 0 {
		c.collectArgument(w)
	}
	switch w.Step {
	case tds.RPCCall:
		c.afterSeparator = false
		c.beginCall(&w.Call)
	case tds.RPCParam:
		c.beginParam(&w.Param)
		switch {
		case w.Param.Size == 0:
			c.param.awaitsParts = true
		case c.param.isLong():
			c.handleWholeValue(tds.LongValue(w.Param.Type, w.Value))
		default:
			c.handleValue(w.Value)
		}
	case tds.RPCPart:
		c.handleValuePart(w.Value)
		if w.Last {
			c.endLongValue(w.Null)
		}
	case tds.RPCSeparator:
		c.endCall()
		c.afterSeparator = true
	case tds.RPCEnd:
		c.messageEnded = true
	case tds.RPCCut:
		c.messageEnded, c.truncated = true, true
	case tds.RPCLost:
		c.messageEnded, c.unparsable = true, true
		c.outer.addEvent(event{kind: pinMade, reason: NotUnderstood, name: "RPC"})
	}
}

func (c *rpc) keepHead(b []byte) { c.headLen += copy(c.head[c.headLen:], b) }

// end completes the verdict in outer.v.
func (c *rpc) end(complete bool) {
	r := &c.outer
	if c.param.awaitsParts && c.param.text {
		c.textParts.finish(&c.inner, false)
		r.applyInnerScope(&c.inner, r.j.Lasting)
	}
	if !c.unparsable && !c.afterSeparator {
		c.endCall()
	}
	switch {
	case c.unparsable:
	case !complete:
		r.noteTruncated()
	case c.truncated:
		r.addEvent(event{kind: pinMade, reason: NotUnderstood})
	}
	r.end()
	r.v.mayCall = c.mayCall()
	if r.v.Pins() || r.v.varied != 0 {
		r.v.Digest = truncateDigest(c.call.name)
		if c.headLen > 0 {
			r.v.Digest = Digest(bytes.Clone(c.head[:c.headLen]))
		}
	}
}
