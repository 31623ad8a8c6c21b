package client

import (
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/tds"
)

// A client is stalled while the node waits for the rest of its request and nothing arrives. Any
// data restarts the clock. Time in the queue, and time in which the server does not read, are not
// the client's and do not count.

// defaultStallTimeout applies in transaction pooling outside a transaction, if no configured
// timeout does. It is long because the source of a bulk load may pause.
const defaultStallTimeout = 10 * time.Minute

// input is the Input of a Conn. It times the waits of its reader.
type input struct{ c *Conn }

func (in input) Buffered() []byte { return in.c.stream.Buffered() }

func (in input) Take(n int) { in.c.stream.Take(n) }

func (in input) Next() (tds.Header, []byte, error) {
	defer in.c.endStall()
	return in.c.stream.Await(in.c.beginStall)
}

func (c *Conn) beginStall() { c.timeouts.stalledAt.Store(int64(max(c.Age(), 1))) }

func (c *Conn) endStall() { c.timeouts.stalledAt.Store(0) }

// stalled returns the timeout that a stalled client has exceeded, 0 if none. The client is idle
// and has a request in progress, so the timeouts for both apply. shares means transaction pooling.
func (t *Timeouts) stalled(e elapsed, shares bool) refusal.Cause {
	cause, limit := refusal.Cause(0), time.Duration(0)
	consider := func(c refusal.Cause, d time.Duration) {
		if d > 0 && (limit == 0 || d < limit) {
			cause, limit = c, d
		}
	}
	consider(refusal.QueryTimeout, t.Query)
	consider(refusal.IdleTransactionTimeout, t.IdleTransaction) // a statement is a transaction
	if e.transaction == 0 {
		if consider(refusal.ClientIdleTimeout, t.ClientIdle); limit == 0 && shares {
			consider(refusal.QueryTimeout, defaultStallTimeout)
		}
	}
	if e.stalled <= limit {
		return 0
	}
	return cause
}
