package idle

import (
	"time"

	"sluice.internal/sluice.git/internal/pooling/readonly"
)

const (
	// minIdleAfterPauses replaces MinIdle for a reader that pauses after its reads. MinIdle is several times as
	// long as a read, so a node with few connections would otherwise spend most of their time on idle readers.
	minIdleAfterPauses = time.Millisecond
	// pauseThreshold is more than one, because every burst of reads ends with a pause.
	pauseThreshold = 2
)

// ReadPauses records whether a client sends its next statement at once after a read in a transaction.
type ReadPauses struct {
	afterRead bool
	pauses    uint8 // consecutive reads that were followed by a pause, up to pauseThreshold
}

// BeginIdle records the first decision after a request that leaves the client with a backend.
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

// MinIdle returns how long the client's reads keep their backend in a scarce pool.
func (r ReadPauses) MinIdle() time.Duration {
	if r.pauses == pauseThreshold {
		return minIdleAfterPauses
	}
	return MinIdle
}
