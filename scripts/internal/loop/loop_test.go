package loop

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Each operation takes a second. The context ends after 9.5 s.
func TestLoad(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		config     Config
		wait       func(context.Context) bool
		err        error // result of client 0's operations
		operations int
		elapsed    time.Duration
	}{
		"context":    {Config{Clients: 2}, nil, nil, 20, 10 * s},
		"duration":   {Config{Clients: 2, Duration: 5 * s / 2}, nil, nil, 6, 3 * s},
		"count":      {Config{Clients: 2, Operations: 5}, nil, nil, 5, 3 * s},
		"ramp-up":    {Config{Clients: 3, RampUp: 18 * s}, nil, nil, 10 + 4 + 0, 10 * s},
		"think time": {Config{Clients: 1, Think: 2 * s}, nil, nil, 4, 10 * s},
		"paced":      {Config{Clients: 1}, func(ctx context.Context) bool { return Sleep(ctx, 2*s) }, nil, 3, 19 * s / 2},
		"error":      {Config{Clients: 2, RampUp: s}, nil, io.EOF, 1, 3 * s / 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 19*s/2)
			defer cancel()
			var closed atomic.Int64
			c.config.Timed = true
			r, err := Start(ctx, c.config, func(i int, _ time.Time) Client {
				return Client{Wait: c.wait, Close: func() { closed.Add(1) }, Do: func(context.Context) error {
					Sleep(t.Context(), s)
					return map[int]error{0: c.err}[i]
				}}
			}).Wait()
			if !errors.Is(err, c.err) || r.Operations != c.operations || r.Elapsed != c.elapsed || int(closed.Load()) != c.config.Clients ||
				!slices.Equal(r.Latencies, slices.Repeat([]time.Duration{s}, c.operations)) {
				t.Errorf("%s: %+v, %d clients closed, %v", name, r, closed.Load(), err)
			}
		})
	}
}

func TestOperationsDoNotAllocate(t *testing.T) {
	c := Config{Clients: 1, Operations: 10000, Timed: true}
	if n := testing.AllocsPerRun(3, func() { _, _ = Repeat(t.Context(), c, func(int) error { return nil }) }); n > 50 {
		t.Errorf("%v allocations for %d operations", n, c.Operations)
	}
}

func TestEachIsBoundedAndContinuesAfterErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		calls := make([]int, 8)
		err := Each(ctx, len(calls), 2, func(i int) error { calls[i]++; Sleep(t.Context(), time.Second); return io.EOF })
		if !errors.Is(err, io.EOF) || !slices.Equal(calls, []int{1, 1, 1, 1, 1, 1, 0, 0}) {
			t.Error(calls, err)
		}
	})
}
