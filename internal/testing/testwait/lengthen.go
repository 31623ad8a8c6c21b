package testwait

import (
	"testing"
	"time"
)

// Lengthen is for a test of a real timeout that must not expire before the test is ready for it.
// attempt returns an error if it did not reach that point. If the timeout may be the cause,
// because the attempt took at least as long, the attempt is repeated with twice the timeout.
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
