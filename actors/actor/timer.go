package actor

import "time"

// Timer is a message an actor will send to itself; see [Context.After].
type Timer struct {
	owner        *cellBase
	runtimeTimer *time.Timer  // guarded by owner.mu; nil if the timer has no delay
	elem         elem[*Timer] // in owner.timers while armed
}

// Stop disarms the timer. It returns true if its message will not be received, false
// if the message is in the mailbox already, was received, or the timer was stopped
// before.
func (t *Timer) Stop() bool {
	t.owner.mu.Lock()
	defer t.owner.mu.Unlock()
	t.stopRuntimeTimer()
	return t.owner.timers.remove(&t.elem)
}

func (t *Timer) stopRuntimeTimer() {
	if t.runtimeTimer != nil {
		t.runtimeTimer.Stop()
	}
}

// startTimer starts a timer. When d has passed, the timer locks mu, calls fire and wakes the actor.
// The caller must hold mu.
//
// Removing the timer from c.timers cancels it. Stopping the runtime timer is not enough, because
// its callback may already have started.
func (c *cellBase) startTimer(d time.Duration, fire func()) *Timer {
	t := &Timer{owner: c}
	t.elem.value = t
	if !c.dead {
		c.timers.push(&t.elem)
	}
	expire := func() {
		c.mu.Lock()
		wake := false
		if c.timers.remove(&t.elem) {
			fire()
			wake = c.wake()
		}
		c.unlock(wake)
	}
	if d <= 0 {
		// In a synctest bubble, runtime timers that are already due run concurrently in one race
		// context, which crashes the race detector of Go 1.26.
		go expire()
		return t
	}
	t.runtimeTimer = time.AfterFunc(d, expire)
	return t
}

// stopRuntimeTimers stops the runtime timers of Timers that have been removed from their list.
func stopRuntimeTimers(timers []*Timer) {
	for _, t := range timers {
		t.stopRuntimeTimer()
	}
}
