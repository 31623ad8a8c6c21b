// Package sleep has pauses that a context or another goroutine can end.
package sleep

import (
	"context"
	"time"
)

// For waits for d. It returns false if ctx ends first.
func For(ctx context.Context, d time.Duration) bool { return Until(ctx, time.After(d)) }

// Until waits for a timer's or ticker's channel. It returns false if ctx ends first.
func Until(ctx context.Context, due <-chan time.Time) bool {
	select {
	case <-ctx.Done():
		return false
	case <-due:
		return true
	}
}

// Wake signals the goroutine that waits on c, without blocking. c must have a capacity of 1, so that a signal stays
// pending while that goroutine is busy.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
