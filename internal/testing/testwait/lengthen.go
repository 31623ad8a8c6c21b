package testwait

import (
	"testing"
	"time"
)

// Lengthen helps to test a real timeout that must not expire during the test's setup. The
// attempt function returns an error if its setup did not finish. If the attempt took at least as
// long as the timeout, which may thus be the cause, it is repeated with twice the timeout.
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
