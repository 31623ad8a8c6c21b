package bucket

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestScarcityBeginsBeforeRequestsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 4}, QueueSettings{Timeout: time.Minute})
		idle, second, third := r.session(16), r.session(16), r.session(16)
		var woken atomic.Int32
		expect := func(when string, scarce bool, wakes int32) {
			t.Helper()
			synctest.Wait()
			if got := idle.lease.Scarce(time.Now(), func() { woken.Add(1) }); got != scarce || woken.Load() != wakes {
				t.Fatalf("%s: scarce is %v after %d wakes, want %v after %d", when, got, woken.Load(), scarce, wakes)
			}
		}
		idle.login(t)
		second.login(t)
		expect("with half of the pool in use", false, 0)
		third.login(t)
		expect("with more than half in use", true, 1)
		third.release(Known)
		expect("right after a release", true, 1)
		<-time.After(scarcityDuration + 2*tickInterval)
		expect("after a quiet period", false, 1)
	})
}
