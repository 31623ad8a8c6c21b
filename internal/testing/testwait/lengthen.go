package testwait

import (
	"testing"
	"time"
)

// Lengthen is for tests of a real timeout, which may expire during the test's setup on a busy
// machine. It calls attempt, which must return an error if its setup did not finish.
//
// If a failed attempt lasted as long as the timeout, Lengthen doubles the timeout and tries again.
// The test fails if an attempt fails sooner, or with a timeout above a quarter of [Timeout].
func Lengthen(t testing.TB, timeout time.Duration, attempt func(timeout time.Duration) error) {
	t.Helper()
	for ; ; timeout *= 2 {
		start := time.Now()
		err := attempt(timeout)
		if err == nil {
			return
		}
		if time.Since(start) < timeout || timeout > Timeout/4 {
			t.Fatalf("with a timeout of %v: %v", timeout, err)
		}
	}
}
