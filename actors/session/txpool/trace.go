package txpool

import (
	"errors"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/trace"
)

// maxTracedBatches limits the batches in a trace line, because a request may run any number of
// catalog queries.
const maxTracedBatches = 16

// requestTrace holds the data that a request collects for its trace line.
type requestTrace struct {
	batches   []string
	fate      string
	statement string
}

// addTraceDetails adds the parts of a trace line that only transaction pooling has. It omits the names of
// pins, which may be literals.
func (r *request) addTraceDetails(result *client.Result) {
	c := r.client
	result.Statement = r.trace.statement
	result.Batches = strings.Join(r.trace.batches, ", ")
	result.Error = r.response.summary.Number()
	result.WaitReason = r.waits.reason
	if e, ok := errors.AsType[*refusal.Error](r.err); ok && e != nil {
		result.Error = int32(e.Cause)
	}
	switch {
	case c.lease != nil:
		result.Reason = "kept: " + string(c.state.Reason())
	case r.trace.fate != "":
		result.Reason = "released: " + r.trace.fate
	default:
		result.Reason = "no connection was used"
	}
	if r.response.summary.Cancelled {
		result.Reason = "cancelled; " + result.Reason
	}
	var pins []string
	for _, p := range c.conn.Pins.Snapshot().Pins() {
		pins = append(pins, p.Reason)
	}
	if len(pins) > 0 {
		slices.Sort(pins)
		result.Reason += " (" + strings.Join(slices.Compact(pins), ", ") + ")"
	}
}

// traceAnswered records a request that the node answers itself, and that statistics omit.
func (r *request) traceAnswered() {
	if !r.client.conn.Tracing() {
		return
	}
	if s := r.describe().Shape; s != nil {
		r.trace.statement = s.Text
	}
}

func (r *request) traceBatch(name string) {
	if r.client.conn.Tracing() && len(r.trace.batches) < maxTracedBatches {
		r.trace.batches = append(r.trace.batches, name)
	}
}

func (c *Client) traceRelease(why idlepolicy.Reason) {
	if conn := c.conn; conn.Tracing() {
		conn.Trace(trace.Line{Event: "release", SPID: c.lease.Conn.SPID, Reason: string(why)})
	}
}
