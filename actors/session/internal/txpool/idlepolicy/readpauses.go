package idlepolicy

import (
	"time"

	"sluice.internal/sluice.git/internal/pooling/readonly"
)

const (
	// minIdleAfterPauses replaces MinIdle for a client that usually goes idle after a read in a transaction.
	// A read takes a fraction of MinIdle, so in a small pool the connections would otherwise spend most of
	// their time held by idle clients.
	minIdleAfterPauses = time.Millisecond
	// pauseThreshold is how many consecutive reads must each be followed by a pause before minIdleAfterPauses
	// applies. One would not be enough, because every burst of reads ends with a pause.
	pauseThreshold = 2
)

// ReadPauses records whether a client sends its next statement at once after a read in a transaction.
type ReadPauses struct {
	afterRead bool
	pauses    uint8 // consecutive reads that were followed by a pause, up to pauseThreshold
}

// BeginIdle records whether the client's transaction has only read so far. d is the first decision after a
// request that leaves the client with a backend.
func (r *ReadPauses) BeginIdle(d Decision) {
	r.afterRead = d.Reason == InTransaction && (d.Obstacle == readonly.None || d.Obstacle == readonly.NotIdleLongEnough)
}

// EndIdle records the time that the client was idle before a request.
func (r *ReadPauses) EndIdle(idle time.Duration) {
	switch {
	case !r.afterRead:
	case idle < MinIdle:
		r.pauses = 0
	case r.pauses < pauseThreshold:
		r.pauses++
	}
	r.afterRead = false
}

// MinIdle returns how long the client must be idle after a read before its transaction is released, when few
// connections are free.
func (r ReadPauses) MinIdle() time.Duration {
	if r.pauses == pauseThreshold {
		return minIdleAfterPauses
	}
	return MinIdle
}
