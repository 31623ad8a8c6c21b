package statement

import "sluice.internal/sluice.git/tds"

// Kind is the type of input that a Scan reads.
type Kind uint8

// Kinds of input. The input never includes ALL_HEADERS.
const (
	BatchText  Kind = iota // the text of a SQL batch
	ScopedText             // a text that runs in a scope of its own, see Judge.Text
	RPCBody                // RPC requests
)

// headSize is how much of a long text is kept for its digest, in bytes.
const headSize = 1 << 10

// Scan analyzes a streamed request of any length. It holds about 10 KB. A text that
// spans parts adds up to maxBoundText and twice maxPartialTokenBytes, so keep it no longer than the
// request. It is not safe for concurrent use.
type Scan struct {
	j         Judge
	kind      Kind
	r         reader
	textParts partReader
	rpc       rpc
	walk      tds.RPCWalker // used by Add; callers of Take supply their own walker
	head      []byte
	done      bool
}

// Begin resets the Scan for a request with another Judge.
func (c *Scan) Begin(j Judge, k Kind, s Settings) {
	c.j = j
	c.Restart(k, s)
}

// Restart makes the Scan ready for another request.
func (c *Scan) Restart(k Kind, s Settings) {
	if c.j.Blind {
		k = BatchText
	}
	c.kind, c.done = k, false
	c.head, c.textParts.carry = c.head[:0], c.textParts.carry[:0]
	if k == RPCBody {
		c.rpc.outer.clear()
		c.rpc.begin(c.j, s)
		c.walk.Reset(c.j.Version, false)
		return
	}
	c.r.clear()
	c.r.begin(c.j, s, k == ScopedText, 0)
}

// Add analyzes the next part of the request, which may be split anywhere. It
// does not retain part.
func (c *Scan) Add(part []byte) {
	if c.done || c.j.Blind {
		return
	}
	if c.kind == RPCBody {
		c.feed(part, false)
		return
	}
	if room := headSize - len(c.head); room > 0 {
		c.head = append(c.head, part[:min(room, len(part))]...)
	}
	c.textParts.read(&c.r, part)
}

// feed analyzes the next part of RPC requests.
func (c *Scan) feed(part []byte, last bool) {
	for c.walk.Feed(part, last); c.walk.Next(); {
		c.rpc.analyzeStep(&c.walk)
	}
}

// Take analyzes the current step of w. A caller that walks the RPC request itself uses it
// instead of Add.
func (c *Scan) Take(w *tds.RPCWalker) {
	if !c.j.Blind {
		c.rpc.analyzeStep(w)
	}
}

// Peek returns the analysis so far. Its settings and pins are not final.
func (c *Scan) Peek() Verdict {
	if c.kind == RPCBody {
		return c.rpc.outer.v
	}
	return c.r.v
}

// End returns the analysis of a complete request.
func (c *Scan) End() Verdict { return *c.end(true) }

func (c *Scan) end(complete bool) *Verdict {
	v := &c.r.v
	if c.kind == RPCBody {
		v = &c.rpc.outer.v
	}
	switch {
	case c.done:
		return v
	case c.kind == RPCBody:
		if complete && !c.rpc.messageEnded {
			c.feed(nil, true)
		}
		c.rpc.end(complete)
	default:
		c.textParts.finish(&c.r, complete)
		c.r.leaveScope()
		v.setDigest(c.head)
	}
	c.done = true
	return v
}
