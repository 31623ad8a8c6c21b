// Package waittimer checks at intervals on the requests that wait for a backend.
package waittimer

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/reclaim"
)

const (
	// A waiting request reclaims a backend from an idle client at intervals that grow from
	// minReclaimInterval to maxReclaimInterval. The pause gives the last reclaimed backend time to be reset.
	minReclaimInterval, maxReclaimInterval = 5 * time.Millisecond, 200 * time.Millisecond
	// watchDelay is how long a request waits before a goroutine starts to watch its client for an attention
	// or disconnect. Most requests are served sooner, and so avoid the cost of that goroutine.
	watchDelay = 60 * time.Millisecond
	// checksBeforeWatch is the number of early checks that a waiting request skips if there is no
	// backend to reclaim. Its first check then comes after watchDelay. Otherwise a busy queue would
	// fire the timer every millisecond.
	checksBeforeWatch = 4
)

// Wait is what a request shares with the Timer. It can be used again after End.
type Wait struct {
	NeedsWatch atomic.Bool   // the wait is so long that the client must be watched for an attention or disconnect
	ended      atomic.Uint64 // number of completed waits
}

// End ends the checks.
func (w *Wait) End() { w.ended.Add(1) }

// Timer is one timer for all requests of a node that wait for a backend. At intervals, it reclaims
// backends from idle clients for them. After watchDelay, it tells a request to start watching its
// client for an attention or disconnect.
//
// Most requests wait only a few milliseconds. A timer or goroutine wakeup for each would cost more
// than the acquisition itself. The zero Timer is ready for use.
type Timer struct {
	mu     sync.Mutex
	timer  *time.Timer
	at     time.Time   // when the timer fires; zero if it is not set
	queues [7][]waiter // indexed by waiter.checks, capped at the last index; each is ordered by due time
}

// waiter is a queue entry for a request that waits, or has stopped waiting.
type waiter struct {
	wait    *Wait
	wake    chan<- struct{}
	waitSeq uint64 // value of wait.ended when this wait began; the wait is over once they differ
	request *bucket.Request
	idle    *reclaim.Clients // clients whose backends may be reclaimed; nil: none
	since   time.Time
	due     time.Time
	checks  int // number of checks so far
}

// Begin checks on a request until wait ends. After setting wait.NeedsWatch, the Timer sends on wake, unless
// that channel is full. idle has the clients whose backends may be reclaimed, and may be nil.
func (w *Timer) Begin(wait *Wait, wake chan<- struct{}, request *bucket.Request, idle *reclaim.Clients) {
	now := time.Now()
	r := waiter{wait: wait, wake: wake, waitSeq: wait.ended.Load(), request: request, idle: idle, since: now}
	if idle == nil || idle.Empty() {
		r.checks = checksBeforeWatch
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(r, now)
}

// add schedules a waiter's next check. The caller must hold mu.
func (w *Timer) add(r waiter, now time.Time) {
	r.due = now.Add(min(minReclaimInterval<<r.checks, maxReclaimInterval))
	queue := &w.queues[min(r.checks, len(w.queues)-1)]
	*queue = append(*queue, r)
	w.set(r.due, now)
}

// set sets the timer, unless it is set for an earlier time. mu must be held.
func (w *Timer) set(at, now time.Time) {
	if !w.at.IsZero() && !at.Before(w.at) {
		return
	}
	w.at = at
	after := max(at.Sub(now), time.Millisecond) // combine checks that are due within a millisecond
	if w.timer == nil {
		w.timer = time.AfterFunc(after, w.fire)
	} else {
		w.timer.Reset(after)
	}
}

// fire checks the waiters that are due.
func (w *Timer) fire() {
	now := time.Now()
	for idle, needed := range w.checkDue(now) {
		for needed > 0 && idle.Reclaim(now) {
			needed--
		}
	}
}

// checkDue checks the waiters that are due, and returns how many backends to reclaim from each set of
// idle clients: one for each waiter.
func (w *Timer) checkDue(now time.Time) (needed map[*reclaim.Clients]int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.at = time.Time{}
	for i := range w.queues {
		n := 0
		for ; n < len(w.queues[i]); n++ {
			r := w.queues[i][n]
			if r.wait.ended.Load() != r.waitSeq { // the request has stopped waiting
				continue
			}
			if r.due.After(now) {
				break
			}
			if now.Sub(r.since) >= watchDelay && !r.wait.NeedsWatch.Swap(true) {
				select {
				case r.wake <- struct{}{}:
				default:
				}
			}
			// A request that waits for a new connection's login needs no reclaimed backend.
			if r.idle != nil && r.request.Opening() == 0 {
				if needed == nil {
					needed = map[*reclaim.Clients]int{}
				}
				needed[r.idle]++
			}
			r.checks = min(r.checks+1, len(w.queues)-1)
			w.add(r, now)
		}
		w.queues[i] = slices.Delete(w.queues[i], 0, n)
	}
	for _, queue := range w.queues {
		if len(queue) > 0 {
			w.set(queue[0].due, now)
		}
	}
	return needed
}
