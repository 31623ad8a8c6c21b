// Package admission lets new work start only as fast as the node finishes the work that it has begun.
//
// Go's scheduler has no priorities. If every login and request of an overloaded node became runnable
// at once, responses, health checks and heartbeats would wait behind all of them. The excess
// therefore waits in a Queue, where it uses no CPU.
//
// The Queue's clock is the pass: one round in which the scheduler has run every goroutine that was
// runnable, or whose socket was ready, when the round began. Each pass admits a bounded amount of new
// work, so the next one is short too. A node that keeps up completes passes faster than it uses their
// quota, and nothing waits.
package admission

import (
	"errors"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Kind is a class of work. Each has its own line in the Queue.
type Kind uint8

// The kinds of work, in order of priority. A client that uses TLS is admitted twice: first as a Connection, so that a
// client that is never served costs little, and then as a Login, which limits the rate of the expensive handshakes.
const (
	Request    Kind = iota // a request whose client has no server connection
	Login                  // a TLS handshake, or an unencrypted login
	Connection             // the step that leads to a TLS handshake
	kinds
)

// Kinds lists all kinds of work.
var Kinds = [kinds]Kind{Request, Login, Connection}

// String returns the kind's label in metrics.
func (k Kind) String() string { return [...]string{"request", "login", "connection"}[k] }

// The errors of Wait.
var (
	ErrTimeout   = errors.New("admission: timed out waiting for CPU time")
	ErrWithdrawn = errors.New("admission: the wait was interrupted")
)

// Queue is a node's admission queue. A nil Queue admits everything.
type Queue struct {
	memory memory
	bypass [kinds]bypass
	wake   chan struct{} // asks for a pass
	stop   chan struct{}
	loop   sync.WaitGroup

	mu     sync.Mutex
	lines  [kinds]line
	totals [kinds]Totals
	cpu    shortage
	closed bool
}

// bypass counts how much work may still start without waiting, until the next pass.
type bypass struct {
	left     atomic.Int64
	refillAt atomic.Int64 // the value of left at which a pass is requested
}

func (b *bypass) set(n int64) {
	b.refillAt.Store(n / 2)
	b.left.Store(n)
}

// Options are the inputs of a Queue.
type Options struct {
	// MemoryLimit is Go's memory limit in bytes; 0 or math.MaxInt64 means none.
	MemoryLimit int64
	// Changed is called when a shortage of a resource begins or ends. It may be nil, and must not block.
	Changed func(r Resource, short bool)

	// Pass replaces the wait for the scheduler, and MemoryInUse the reading of the runtime's memory
	// statistics. Both may be nil.
	Pass        func()
	MemoryInUse func() int64
}

// New starts a Queue. Close stops it.
func New(o Options) (*Queue, error) {
	p, err := newPasses()
	if err != nil {
		return nil, err
	}
	if o.Pass == nil {
		o.Pass = p.await
	}
	if o.MemoryInUse == nil {
		o.MemoryInUse = NewMemoryReader()
	}
	if o.Changed == nil {
		o.Changed = func(Resource, bool) {}
	}
	q := &Queue{wake: make(chan struct{}, 1), stop: make(chan struct{})}
	q.memory.limit = o.MemoryLimit
	q.admit(&quota{cores: runtime.GOMAXPROCS(0)}, pass{}, time.Now())
	q.loop.Go(func() {
		defer p.close()
		q.run(&o)
	})
	return q, nil
}

// Close stops the Queue, and admits all present and future work. It may be called more than once.
func (q *Queue) Close() {
	if q == nil {
		return
	}
	q.mu.Lock()
	if !q.closed {
		q.closed = true
		close(q.stop)
	}
	q.mu.Unlock()
	q.loop.Wait()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, k := range Kinds {
		q.release(k, math.MaxInt, time.Now())
	}
}

// Enter reports whether work may start at once. If not, the caller must call Wait.
func (q *Queue) Enter(k Kind) bool {
	if q == nil {
		return true
	}
	b := &q.bypass[k]
	left := b.left.Add(-1)
	if left == b.refillAt.Load() {
		q.requestPass()
	}
	return left >= 0
}

// Wait blocks until the work may start. It returns ErrTimeout at the deadline, and ErrWithdrawn
// if stop is signaled first.
func (q *Queue) Wait(w *Waiter, stop <-chan struct{}) (err error) {
	turn := make(chan struct{})
	admitted := q.WaitIn(w, func() {
		timeout := time.NewTimer(time.Until(w.Deadline))
		defer timeout.Stop()
		select {
		case <-turn:
		case <-stop:
			err = ErrWithdrawn
		case <-timeout.C:
		}
	}, func() { close(turn) })
	if err == nil && !admitted {
		return ErrTimeout
	}
	return err
}

// WaitIn waits in line for as long as block runs, and reports whether the work was admitted by then.
// Admission calls unblock, which must not block or use the Queue. It is not called after WaitIn returns.
func (q *Queue) WaitIn(w *Waiter, block, unblock func()) (admitted bool) {
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return true
	}
	w.admit = unblock
	q.lines[w.Kind].join(w, time.Now())
	q.mu.Unlock()
	q.requestPass()
	block()
	return !q.abandon(w)
}

// abandon removes a waiter. It returns false if the waiter has been admitted.
func (q *Queue) abandon(w *Waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if !q.lines[w.Kind].abandon(w, now) {
		return false
	}
	q.totals[w.Kind].Abandoned++
	q.totals[w.Kind].Waited += now.Sub(w.joinedAt)
	return true
}

// Answered records that w's client is getting a response. w is nil for work that did not wait.
func (q *Queue) Answered(w *Waiter) {
	if w == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lines[w.Kind].recordAnswer(w, time.Now())
}

// GaveUp records that w's client has given up after w was admitted. w is nil for work that did not wait.
func (q *Queue) GaveUp(w *Waiter) {
	if w == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lines[w.Kind].recordGiveUp(w, time.Now())
}

func (q *Queue) requestPass() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// admit admits the work that the quota allows after the pass p. It returns how long the oldest
// remaining waiter has waited, and whether there is one.
func (q *Queue) admit(quota *quota, p pass, now time.Time) (oldest time.Duration, waiting bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for k, share := range quota.next(p, q.waiting()) {
		q.release(Kind(k), share.waiters, now)
		q.bypass[k].set(int64(share.arrivals))
		oldest, waiting = max(oldest, q.lines[k].oldest(now)), waiting || q.lines[k].len() > 0
	}
	return oldest, waiting
}

// waiting returns the length of each line. mu must be held.
func (q *Queue) waiting() (n [kinds]int) {
	for k := range n {
		n[k] = q.lines[k].len()
	}
	return n
}

// release admits waiters until their costs add up to n. mu must be held.
func (q *Queue) release(k Kind, n int, now time.Time) {
	for left := float64(n); left > 0 && q.lines[k].len() > 0; {
		w := q.lines[k].popNext(now)
		left -= w.cost()
		q.totals[k].Admitted++
		q.totals[k].Waited += max(now.Sub(w.joinedAt), 0)
		w.admit()
	}
}

// Totals count the waits of one kind that have ended. Work that has bypassed the queue is not counted.
type Totals struct {
	Admitted  uint64
	Abandoned uint64 // timed out, canceled or disconnected
	Waited    time.Duration
}

// Status is the state of a Queue.
type Status struct {
	Waiting [kinds]int
	Totals  [kinds]Totals
	Short   [resources]bool
}

// Status returns the queue's state.
func (q *Queue) Status() (s Status) {
	if q == nil {
		return s
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s.Waiting, s.Totals = q.waiting(), q.totals
	s.Short[CPU], s.Short[Memory] = q.cpu.active, q.memory.short.Load()
	return s
}
