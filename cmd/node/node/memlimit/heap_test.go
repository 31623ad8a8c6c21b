package memlimit

import (
	"context"
	"log/slog"
	"runtime/metrics"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

const mib = 1 << 20

func TestSmallHeapsMayGrowMore(t *testing.T) {
	for _, tt := range []struct {
		live       uint64
		shortOfCPU bool
		want       int
	}{
		{0, false, 400},
		{2 * mib, false, 400},
		{8 * mib, false, 200},
		{1000 * mib, false, 100},
		{8 * mib, true, 400},
		{48 * mib, true, 200},
		{1000 * mib, true, 100},
	} {
		if got := gcPercent(tt.live, tt.shortOfCPU); got != tt.want {
			t.Errorf("%+v: got %d%%", tt, got)
		}
	}
}

func TestMemoryIsReleasedAfterABusyPeriod(t *testing.T) {
	const quiet, moderate, busy = mib, 6 * mib, 20 * mib
	for _, tt := range []struct {
		name string
		load func(second int) (allocated uint64, shortOfCPU bool)
		want []int // the seconds with a release
	}{
		{"after the start", func(int) (uint64, bool) { return quiet, false }, []int{0}},
		{"steady load", func(int) (uint64, bool) { return moderate, false }, nil},
		{"one burst", func(s int) (uint64, bool) { return map[bool]uint64{true: busy, false: quiet}[s/10 == 10], false }, []int{0, 110}},
		{"an overload", func(s int) (uint64, bool) { return quiet, s < 100 }, []int{100}},
		{"frequent bursts", func(s int) (uint64, bool) { return map[bool]uint64{true: busy, false: quiet}[s%5 == 0], false }, []int{1, 61, 121, 181}},
	} {
		var timer releaseTimer
		var got []int
		for second := range 200 {
			if timer.due(tt.load(second)) {
				got = append(got, second)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: released in seconds %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestGOGCOverridesTheTuning(t *testing.T) {
	current := func() uint64 {
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	t.Setenv("GOMEMLIMIT", "off") // keeps New from setting a limit for the other tests
	for _, gogc := range []string{"50", ""} {
		t.Setenv("GOGC", gogc)
		synctest.Test(t, func(t *testing.T) {
			want := current()
			if gogc == "" {
				want = maxGCPercent
			}
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { New(slog.New(slog.DiscardHandler)).Run(ctx, func() bool { return true }) })
			testwait.Pause(ctx, tuneInterval+time.Millisecond)
			if got := current(); got != want {
				t.Errorf("GOGC=%s: the percentage is %d, want %d", gogc, got, want)
			}
			cancel()
			running.Wait()
		})
	}
}
