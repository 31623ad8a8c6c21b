package sleep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestContextEndsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		start := time.Now()
		if !For(ctx, 2*time.Second) || time.Since(start) != 2*time.Second {
			t.Errorf("the first pause ended after %v, or was cut short", time.Since(start))
		}
		if For(ctx, 2*time.Second) || time.Since(start) != 3*time.Second {
			t.Errorf("the second pause ended after %v, or was not cut short", time.Since(start))
		}
	})
}
