// Package stall detects stalls of the node's own process, as when it is stopped or gets no CPU time. A request that is
// read after a stall may have waited in its socket for as long, and its client may have timed out meanwhile.
package stall

import (
	"sync/atomic"
	"time"
)

const (
	// Interval is the time between two calls of Detector.Tick.
	Interval = 200 * time.Millisecond
	// minGap is the time between two ticks above which the node has stalled.
	minGap = 500 * time.Millisecond
	// catchUp is how long the node may need to read what has arrived during a stall.
	catchUp = time.Second
)

// Detector finds stalls from the gaps between ticks. The zero value reports none until its first tick. It is safe for
// concurrent use, if only one goroutine ticks.
type Detector struct {
	lastTick atomic.Pointer[time.Time]
	resumed  atomic.Pointer[time.Time] // the end of the last stall
}

// Tick records that the node is running.
func (d *Detector) Tick(now time.Time) {
	if d.overdue(now) {
		d.resumed.Store(&now)
	}
	d.lastTick.Store(&now)
}

// Stop records that no tick is due.
func (d *Detector) Stop() { d.lastTick.Store(nil) }

func (d *Detector) overdue(now time.Time) bool {
	last := d.lastTick.Load()
	return last != nil && now.Sub(*last) > minGap
}

// Delayed reports whether a stall may have delayed a request that was read at the given time. d may be nil.
func (d *Detector) Delayed(read time.Time) bool {
	if d == nil {
		return false
	}
	if d.overdue(read) { // the request has been read before the first tick after the stall
		return true
	}
	resumed := d.resumed.Load()
	return resumed != nil && read.Sub(*resumed) < catchUp
}
