package client

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/wait"
)

// pausedWaits lists the requests and logins of a bucket that wait for the end of a pause, outside its queue.
type pausedWaits struct {
	mu    sync.Mutex
	since list.List // holds a time.Time for each wait, oldest first
}

// CountPausedWait counts a wait for the end of a pause, until the caller calls the returned function.
func (m *BucketMetrics) CountPausedWait() (end func()) {
	w := &m.paused
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.since.PushBack(time.Now())
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.since.Remove(e)
	}
}

// PausedWaits returns the number of requests and logins that wait for the end of a pause, outside the bucket's queue.
func (m *BucketMetrics) PausedWaits() int64 {
	m.paused.mu.Lock()
	defer m.paused.mu.Unlock()
	return int64(m.paused.since.Len())
}

// BeginDelay counts a request that waits outside the bucket's queue, and reports whether EndDelay must follow. Waits for CPU
// time and for a pause have their own counts. A request that has its backend counts only while the server fails it.
func (m *BucketMetrics) BeginDelay(why wait.Reason, hasBackend bool) bool {
	if why == wait.Lock {
		m.lockWaits.current.Add(1)
		m.lockWaits.total.Add(1)
		return true
	}
	if why == wait.CPU || why == wait.ClientPaused || hasBackend && why != wait.ServerError {
		return false
	}
	m.delayed.Add(1)
	return true
}

// EndDelay ends a wait that BeginDelay has counted.
func (m *BucketMetrics) EndDelay(why wait.Reason, begun time.Time) {
	if why == wait.Lock {
		m.lockWaits.current.Add(-1)
		return
	}
	m.delayed.Add(-1)
	if why == wait.Lookup && m.CodeWait != nil {
		m.CodeWait.Update(time.Since(begun).Seconds())
	}
}

// lockWaits counts the requests that are set aside. They are not waiting clients, because more connections would not
// help them.
type lockWaits struct{ current, total atomic.Int64 }

// SetAside returns the number of requests that are set aside until a lock is free.
func (m *BucketMetrics) SetAside() int64 { return m.lockWaits.current.Load() }

// SetAsideTotal returns how often a request has been set aside.
func (m *BucketMetrics) SetAsideTotal() int64 { return m.lockWaits.total.Load() }

// WaitingOutsideQueue returns the number of waiting requests that the bucket's governor does not count.
func (m *BucketMetrics) WaitingOutsideQueue() int64 { return m.delayed.Load() + m.PausedWaits() }

// Waiting returns the number of the bucket's waiting clients. Pool must be set.
func (m *BucketMetrics) Waiting() int64 { return m.Pool.Waiting.Load() + m.WaitingOutsideQueue() }

// LongestWait returns how long the oldest queued or paused client has waited. Pool must be set.
func (m *BucketMetrics) LongestWait(now time.Time) (longest time.Duration) {
	if at := m.Pool.Oldest.Load(); at != 0 {
		longest = max(now.Sub(time.Unix(0, at)), 0)
	}
	m.paused.mu.Lock()
	defer m.paused.mu.Unlock()
	if first := m.paused.since.Front(); first != nil {
		since, _ := first.Value.(time.Time)
		longest = max(longest, now.Sub(since))
	}
	return longest
}
