package workload

import (
	"sync/atomic"
	"time"
)

// Traffic is the total cost of a bucket's requests since the node started.
type Traffic struct {
	Requests, Rows, Errors atomic.Uint64
	Served, Waited         atomic.Int64  // nanoseconds
	Slow                   atomic.Uint64 // requests that were served in SlowRequest or more
}

// SlowRequest is the time at the server from which a request counts as slow.
const SlowRequest = time.Second

// Add counts a request.
func (t *Traffic) Add(c Cost) {
	t.Requests.Add(1)
	t.Served.Add(int64(c.Served))
	if c.Served >= SlowRequest {
		t.Slow.Add(1)
	}
	if c.Rows > 0 {
		t.Rows.Add(c.Rows)
	}
	if c.Waited > 0 {
		t.Waited.Add(int64(c.Waited))
	}
	if c.Failed {
		t.Errors.Add(1)
	}
}

// Mean returns the average duration per request, or 0 if there were none.
func Mean(sum time.Duration, requests uint64) time.Duration {
	if requests == 0 {
		return 0
	}
	return sum / time.Duration(requests)
}
