package client

import (
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/tds"
)

// A client is stalled while the node waits for the rest of its request and nothing arrives. Any
// data restarts the clock. Time in the queue, and time in which the server does not read, are not
// the client's and do not count.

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
// and has a request in progress, so the timeouts for both apply.
func (t *Timeouts) stalled(e elapsed) refusal.Cause {
	cause, limit := refusal.Cause(0), time.Duration(0)
	consider := func(c refusal.Cause, d time.Duration) {
		if d > 0 && (limit == 0 || d < limit) {
			cause, limit = c, d
		}
	}
	consider(refusal.QueryTimeout, t.Query)
	consider(refusal.IdleTransactionTimeout, t.IdleTransaction) // a statement is a transaction
	if e.transaction == 0 {
		consider(refusal.ClientIdleTimeout, t.ClientIdle)
	}
	if e.stalled <= limit {
		return 0
	}
	return cause
}
