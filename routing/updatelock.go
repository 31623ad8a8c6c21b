package routing

import (
	"context"
	"sync"
)

// updateLock serializes changes of the routing table. An operator's command goes before background work and cancels it,
// so that the command never waits for a hung query other than an operator's.
type updateLock struct {
	mu        sync.Mutex
	released  sync.Cond
	held      bool
	operators int                // how many operators wait
	cancel    context.CancelFunc // cancels the holder's work; nil unless that is background work
}

func newUpdateLock() *updateLock {
	l := new(updateLock)
	l.released.L = &l.mu
	return l
}

func (l *updateLock) lockForOperator() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelBackground()
	l.operators++
	for l.held {
		l.released.Wait()
	}
	l.operators--
	l.held = true
}

// lockInBackground returns a context that ends when an operator needs the lock, or at unlock.
func (l *updateLock) lockInBackground(ctx context.Context) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.held || l.operators > 0 {
		l.released.Wait()
	}
	l.held = true
	ctx, l.cancel = context.WithCancel(ctx)
	return ctx
}

func (l *updateLock) unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelBackground()
	l.held = false
	l.released.Broadcast()
}

func (l *updateLock) cancelBackground() {
	if l.cancel != nil {
		l.cancel()
		l.cancel = nil
	}
}
