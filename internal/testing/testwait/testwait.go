// Package testwait provides waits for tests that cannot use testing/synctest because
// they involve real sockets or processes.
//
// Tests do not sleep in the hope that something has happened, and do not assert
// how fast it happened: both fail on a busy machine. They wait for a condition, with
// a timeout that only turns a hang into a failure. Speed belongs in benchmarks.
package testwait

import (
	"context"
	"testing"
	"time"
)

// Timeout is far longer than anything that a passing test waits for.
const Timeout = time.Minute

// Until polls cond until it is true, and fails the test after Timeout.
func Until(t testing.TB, what string, cond func() bool) {
	t.Helper()
	Within(t, Timeout, what, cond)
}

// Within is Until with another timeout, and returns how long it waited. Outside a
// synctest bubble, the timeout must be several times the expected wait.
func Within(t testing.TB, timeout time.Duration, what string, cond func() bool) time.Duration {
	t.Helper()
	start := time.Now()
	for interval := time.Millisecond; !cond(); interval = min(2*interval, 10*time.Millisecond) {
		if time.Since(start) > timeout {
			t.Fatalf("not within %v: %s", timeout, what)
		}
		time.Sleep(interval)
	}
	return time.Since(start)
}

// Returns calls f in another goroutine, and fails the test if f has not returned after
// Timeout. To show that f does not wait for an operation, make the operation take an hour.
func Returns(t testing.TB, what string, f func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
	case <-time.After(Timeout):
		t.Fatalf("still running after %v: %s", Timeout, what)
	}
}

// Pause lets d pass, or returns early when ctx ends. Use it only where the pause
// is the test's input: a client that idles, a paced load, a slow server, the length
// of an outage. A test must still pass if the pause takes much longer.
func Pause(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return // expired timers in a synctest bubble can crash the race detector
	}
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
