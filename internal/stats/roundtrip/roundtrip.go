// Package roundtrip counts the requests that a node sends to servers for its own
// purposes, and logs those that fail.
package roundtrip

import "sync/atomic"

// Purpose is why the node sends a request.
type Purpose uint8

// The purposes. String returns their metric labels.
const (
	Setup         Purpose = iota // a reset, USE and SET, perhaps with a deferred BEGIN
	Begin                        // a deferred BEGIN alone
	Prepare                      // prepares a statement that the connection lacks
	Unprepare                    // releases statements that no client needs
	Catalog                      // reads definitions of stored code, and polls for changes
	SaveValues                   // saves identity values and @@ROWCOUNT
	RestoreValues                // restores the saved values on another connection
	Probe                        // queries the session state that a request has left
	Release                      // ends an idle transaction that has only read
	Inspect                      // asks whether idle transactions have written or hold locks
	TablesSave                   // copies temporary tables and proves the copy, or runs the self-check
	TablesRestore                // restores saved tables
	purposes
)

var names = [purposes]string{"setup", "begin", "prepare", "unprepare", "catalog", "save_values", "restore_values", "probe", "release", "inspect", "save_tables", "restore_tables"}

func (p Purpose) String() string { return names[p] }

// Counter is one series of the metric.
type Counter interface{ Inc() }

// Counters are the series of one bucket. Each is created on first use, because most buckets
// need few of them.
type Counters struct {
	create func(p Purpose, waited bool) Counter
	series [purposes][2]atomic.Pointer[Counter]
}

// NewCounters returns Counters whose series come from the create function, which must return
// the same series for the same arguments.
func NewCounters(create func(p Purpose, waited bool) Counter) *Counters {
	return &Counters{create: create}
}

// Count counts one round trip. waited means that a client's request waits for it. c may be nil.
func (c *Counters) Count(p Purpose, waited bool) {
	if c == nil {
		return
	}
	slot := &c.series[p][0]
	if waited {
		slot = &c.series[p][1]
	}
	series := slot.Load()
	if series == nil {
		created := c.create(p, waited)
		series = &created
		slot.Store(series)
	}
	(*series).Inc()
}
