package blockers

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/sleep"
)

// pauseFactor is the pause after a slow query, as a multiple of its duration.
const pauseFactor = 2

// Watch is what a process knows about one bucket's blockers. It lasts across reloads. The zero value is ready to use.
type Watch struct {
	timeout   atomic.Int64 // idle_blocker_timeout
	timeouts  atomic.Uint64
	report    atomic.Pointer[blocking.Report]
	peerWaits atomic.Bool // another process has reported a lasting queue since the last round

	// Only the Monitor's goroutine uses these.
	clock        blocking.Clock
	stallLog     stallLog
	queuedRounds int

	mu        sync.Mutex
	own       *blocking.Answer
	adopted   *blocking.Answer // the newest answer of another process
	err       error            // of the last query
	querying  bool
	nextQuery time.Time
}

// SetTimeout sets idle_blocker_timeout.
func (w *Watch) SetTimeout(d time.Duration) { w.timeout.Store(int64(d)) }

// Timeout returns idle_blocker_timeout.
func (w *Watch) Timeout() time.Duration { return time.Duration(w.timeout.Load()) }

// Timeouts returns how many clients idle_blocker_timeout has ended.
func (w *Watch) Timeouts() uint64 { return w.timeouts.Load() }

// Report returns the current report, or nil if nobody waits or the bucket is not inspected. w may be nil.
func (w *Watch) Report() *blocking.Report {
	if w == nil {
		return nil
	}
	if r := w.report.Load(); r != nil && time.Since(r.At) <= blocking.MaxAge {
		return r
	}
	return nil
}

// newReport returns nil if nobody waits.
func (w *Watch) newReport(a *blocking.Answer, c blocking.Occupancy) *blocking.Report {
	if c.Waiting+c.SetAside == 0 {
		return nil
	}
	r := blocking.NewReport(a, c, time.Now())
	w.mu.Lock()
	defer w.mu.Unlock()
	if !a.ValidAt(r.At) && w.err != nil {
		r.Problem += "; " + w.err.Error()
	}
	return r
}

func (w *Watch) ownAnswer() *blocking.Answer {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.own
}

// Record takes an answer that this process has got for another purpose, in place of the next query.
func (w *Watch) Record(a *blocking.Answer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.own, w.err = a, nil
	w.nextQuery = a.AskedAt.Add(interval)
}

func (w *Watch) adopt(a *blocking.Answer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.adopted = newer(w.adopted, a)
}

// latestAnswer may return a stale answer, or nil.
func (w *Watch) latestAnswer() *blocking.Answer {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.own.ValidAt(time.Now()) && !w.peerAsksSameServer() {
		return w.own
	}
	return newer(w.own, w.adopted)
}

// peerAsksSameServer is false until this process has asked once, because nodes can reach different servers. mu is held.
func (w *Watch) peerAsksSameServer() bool {
	return w.own != nil && w.adopted != nil && w.own.Scope == w.adopted.Scope
}

func newer(x, y *blocking.Answer) *blocking.Answer {
	if x == nil || y != nil && y.AskedAt.After(x.AskedAt) {
		return y
	}
	return x
}

// beginQuery reports whether this process must ask the server. A peer's recent answer makes that needless, so that the
// server's cost does not grow with the fleet.
func (w *Watch) beginQuery(now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.querying || now.Before(w.nextQuery) || w.peerAsksSameServer() && now.Sub(w.adopted.AskedAt) < interval {
		return false
	}
	w.querying = true
	return true
}

// query asks the server. A periodic check of stored code uses the same connection, and could stay in step with the
// rounds, so it tries twice to get that connection.
func (b Bucket) query(ctx context.Context) {
	began := time.Now()
	a, err := b.Ask(ctx)
	if errors.Is(err, inspect.ErrNotAsked) && sleep.For(ctx, queryWait/2) {
		a, err = b.Ask(ctx)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.own = a
		began = a.AskedAt // without the wait for the connection
	}
	b.err = err
	b.querying = false
	b.nextQuery = time.Now().Add(max(interval, pauseFactor*time.Since(began)))
}
