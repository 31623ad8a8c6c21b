package txpool

import "time"

// signal wakes a goroutine. Notifications that it has not seen yet count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// await returns after a notification, after the timeout, or when stop is signaled. stop may be nil.
func (s signal) await(timeout time.Duration, stop <-chan struct{}) {
	select {
	case <-s:
	case <-time.After(timeout):
	case <-stop:
	}
}
