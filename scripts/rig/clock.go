package rig

import (
	"context"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// Sleep waits for d, or until ctx ends, and reports whether it waited to the end.
func Sleep(ctx context.Context, d time.Duration) bool { return loop.Sleep(ctx, d) }

// Look is the polling interval for conditions.
const Look = 20 * time.Millisecond

// Eventually waits until cond holds and reports whether it did within d.
func Eventually(ctx context.Context, d time.Duration, cond func() bool) bool {
	for deadline := time.Now().Add(d); !cond(); {
		if time.Now().After(deadline) || !Sleep(ctx, Look) {
			return false
		}
	}
	return true
}
