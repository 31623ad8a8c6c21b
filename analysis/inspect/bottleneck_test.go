package inspect

import (
	"context"
	"testing"
	"time"
)

func TestDurationThatLimitsThePoolIsReported(t *testing.T) {
	const slow, empty, written = 250 * time.Millisecond, 51, 52
	for name, c := range map[string]struct {
		delay      time.Duration
		spid       uint16
		othersWait bool
		rounds     int
		want       time.Duration
	}{
		"slow":         {slow, empty, true, 2, slow},
		"fast":         {SlowQuery / 2, empty, true, 2, 0},
		"slow once":    {slow, empty, true, 1, 0},
		"nobody waits": {slow, empty, false, 9, 0},
		"open edits":   {slow, written, true, 2, 0},
	} {
		inBubble(t, func(t *testing.T, f *fakeServer) {
			f.with(func() { f.script.delay = c.delay })
			for range c.rounds {
				f.SetOthersWait(false)
				f.Ask(c.spid, false, 0, nil)
				f.Ask(c.spid, false, 0, nil)
				f.SetOthersWait(c.othersWait)
				advance(3 * time.Second)
			}
			if got := f.Status().Limiting; got != c.want {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
			advance(bottleneckMemory)
			if f.Status().Limiting != 0 {
				t.Errorf("%s: the warning stays", name)
			}
		})
	}
}

func TestOnlyAnswerableQuestionsAreAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*script)
		awaited bool
	}{
		"answered":      {func(*script) {}, false},
		"one slot":      {func(s *script) { s.pool = 1 }, true},
		"no connection": {func(s *script) { s.connectErr = context.DeadlineExceeded }, true},
		"no login":      {func(s *script) { s.connectErr = ErrNoLogin }, false},
		"no permission": {func(s *script) { s.err = ErrPermission }, false},
		"never listed":  {func(s *script) { s.rows = []string{".a"} }, false},
	} {
		inBubble(t, func(t *testing.T, f *fakeServer) {
			f.with(func() { c.change(&f.script) })
			f.Ask(51, false, 0, nil)
			atFirst := f.Awaited()
			advance(2 * time.Minute)
			if !atFirst || f.Awaited() != c.awaited {
				t.Errorf("%s: awaited at first: %t, later: %t", name, atFirst, f.Awaited())
			}
		})
	}
}
