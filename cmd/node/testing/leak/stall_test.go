package leak

import (
	"sync/atomic"
	"testing"
	"time"
)

// stallWatch notices when the test's process, which also runs the nodes, gets no CPU time. Its limits are more
// sensitive than those of a node's own detector.
type stallWatch struct {
	lastTick, lastStall atomic.Int64 // Unix time in nanoseconds
}

const (
	stallTick   = 50 * time.Millisecond
	stallGap    = 250 * time.Millisecond
	stallMemory = 2 * time.Second
)

// start watches until the test ends.
func (w *stallWatch) start(t *testing.T) {
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	w.lastTick.Store(time.Now().UnixNano())
	go func() {
		defer close(done)
		ticker := time.NewTicker(stallTick)
		defer ticker.Stop()
		for t.Context().Err() == nil {
			<-ticker.C
			now := time.Now().UnixNano()
			if now-w.lastTick.Load() > int64(stallGap) {
				w.lastStall.Store(now)
			}
			w.lastTick.Store(now)
		}
	}()
}

// mayHaveDelayed reports whether a node may blame a stall for a request that was sent at the given time.
func (w *stallWatch) mayHaveDelayed(sent time.Time) bool {
	isStalling := time.Now().UnixNano()-w.lastTick.Load() > int64(stallGap)
	return isStalling || w.lastStall.Load() > sent.Add(-stallMemory).UnixNano()
}
