package watch

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyASlowResponseIsWatched(t *testing.T) {
	var s State
	s.Await(0)
	if !s.Schedule() || s.Schedule() {
		t.Error("the client is not added to the timer exactly once")
	}
	if s.End() {
		t.Error("a watcher takes over after a fast response")
	}
	s.Await(After / 2)
	if s.Expire(After) {
		t.Error("the second request is timed from the first")
	}
	if !s.Expire(2*After) || !s.Start() || s.Start() {
		t.Error("the watcher is not started exactly once")
	}
	if !s.End() || s.Running() {
		t.Error("the watcher does not take over")
	}
}

// threeCheckClient is a Client that asks to be checked three times.
type threeCheckClient struct{ checks atomic.Int32 }

func (c *threeCheckClient) CheckWatch() bool { return c.checks.Add(1) < 3 }

func TestTimerChecksUntilDeclined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var timer Timer
		for range 2 { // the timer stops between the two rounds
			c := new(threeCheckClient)
			timer.Add(c)
			<-time.After(10 * After)
			if n := c.checks.Load(); n != 3 {
				t.Errorf("%d checks", n)
			}
		}
	})
}
