package idlepolicy

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

const (
	// minIdleAfterPauses replaces MinIdle for a client that usually goes idle after a read in a transaction.
	// A read takes a fraction of MinIdle, so in a small pool the connections would otherwise spend most of
	// their time held by idle clients.
	minIdleAfterPauses = time.Millisecond
	// pauseThreshold is how many consecutive reads must each be followed by a pause before minIdleAfterPauses
	// applies. One would not be enough, because every burst of reads ends with a pause.
	pauseThreshold = 2
	// graceFactor is how many times its usual gap between statements a client may take before it counts as idle.
	graceFactor = 3
)

// ReadPauses records whether a client sends its next statement at once after a read in a transaction.
type ReadPauses struct {
	// reads has the bit afterRead, and counts the consecutive reads that were followed by a pause, up to
	// pauseThreshold. Every client has this struct, so both share a byte.
	reads uint8
	grace uint8 // see Grace; in milliseconds
}

// afterRead is set while the client is idle after a read.
const afterRead = 1 << 7

// BeginIdle records whether the client's transaction has only read so far. d is the first decision after a
// request that leaves the client with a backend.
func (r *ReadPauses) BeginIdle(d Decision) {
	r.reads &^= afterRead
	if d.Reason == InTransaction && (d.Obstacle == readonly.None || d.Obstacle == readonly.NotIdleLongEnough) {
		r.reads |= afterRead
	}
}

// FoundRead records that the client's last request has turned out to be a read.
func (r *ReadPauses) FoundRead() { r.reads |= afterRead }

// EndIdle records the time that the client was idle before a request.
func (r *ReadPauses) EndIdle(idle time.Duration) {
	switch {
	case r.reads&afterRead == 0:
	case idle < MinIdle:
		r.reads = 0
		needed := min(graceFactor*idle+time.Millisecond, MinIdle)
		r.grace = max(uint8(needed.Milliseconds()), r.grace-r.grace/4) // one quick statement does not undo a slow one
	case !r.Usual():
		r.reads++
	}
	r.reads &^= afterRead
}

// Usual reports whether the client usually pauses after a read.
func (r ReadPauses) Usual() bool { return r.reads&^afterRead == pauseThreshold }

// Grace returns how long the client may be idle after a read while others wait for its backend. It is 0 unless the
// client sends bursts of statements, which would each cost a release, a reset and another wait in the queue.
func (r ReadPauses) Grace() time.Duration {
	if r.Usual() {
		return 0
	}
	return time.Duration(r.grace) * time.Millisecond
}

// MinIdle returns how long the client must be idle after a read before its transaction is released, while
// nothing waits for a connection.
func (r ReadPauses) MinIdle() time.Duration {
	if r.Usual() {
		return minIdleAfterPauses
	}
	return MinIdle
}
