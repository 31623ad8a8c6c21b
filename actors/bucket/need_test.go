package bucket

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestConnectionIsNeededOnlyOnceARequestWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 2}, QueueSettings{Timeout: time.Minute})
		idle, second, third := r.session(16), r.session(16), r.session(16)
		var woken atomic.Int32
		expect := func(when string, needed bool, wakes int32) {
			t.Helper()
			synctest.Wait()
			if got := woken.Load(); got != wakes {
				t.Fatalf("%s: %d wakes, want %d", when, got, wakes)
			}
			if got := idle.lease.Needed(time.Now(), func() { woken.Add(1) }); got != needed {
				t.Fatalf("%s: needed is %v, want %v", when, got, needed)
			}
		}
		idle.login(t)
		second.login(t)
		expect("in a full pool", false, 0)
		third.ask("ann", "p")
		expect("while a request waits", true, 1)
		second.release(Known)
		third.wait()
	})
}
