package testwait

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// recorder notes a failure instead of failing the real test.
type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Fatalf(string, ...any) {
	r.failed = true
	runtime.Goexit()
}

func TestWaits(t *testing.T) {
	for name, tt := range map[string]struct {
		wait   func(testing.TB)
		took   time.Duration
		failed bool
	}{
		"condition becomes true": {func(t testing.TB) {
			end := time.Now().Add(time.Second)
			Until(t, "", func() bool { return time.Now().After(end) })
		}, time.Second, false},
		"condition stays false": {func(t testing.TB) { Until(t, "", func() bool { return false }) }, Timeout, true},
		"function returns":      {func(t testing.TB) { Returns(t, "", func() { Pause(t.Context(), time.Second) }) }, time.Second, false},
		"function hangs":        {func(t testing.TB) { Returns(t, "", func() { <-t.Context().Done() }) }, Timeout, true},
		"pause is cancelled": {func(t testing.TB) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			Pause(ctx, time.Hour)
		}, time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, start, done := &recorder{TB: t}, time.Now(), make(chan struct{})
			go func() {
				defer close(done)
				tt.wait(r)
			}()
			<-done
			if took := time.Since(start).Round(time.Second); took != tt.took || r.failed != tt.failed {
				t.Errorf("%s: took %v, failed: %v", name, took, r.failed)
			}
		})
	}
}
