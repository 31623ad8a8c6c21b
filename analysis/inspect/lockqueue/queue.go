// Package lockqueue sets aside requests that wait for locks while their pool is short of connections, and lets them
// return. It does the I/O for package policy. A session shows its request in a Run, and waits on a Ticket. See DESIGN.md.
package lockqueue

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue/policy"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// interval is the time between the server's queries.
	interval = 100 * time.Millisecond
	// shortageMemory is how long a pool counts as short after a wait for a connection. A nearly full pool has brief
	// waits that a sample would miss.
	shortageMemory = time.Second
)

// Conn is a server connection that a client uses.
type Conn struct {
	SPID              blocking.SPID
	Address, Database string // as for blocking.Scope.Covers
	Run               *Run
}

// Options connect a Queue to its bucket.
type Options struct {
	// Enabled reports whether requests may be set aside now. It must not block.
	Enabled func() bool
	// List returns the connections that clients use.
	List func(context.Context) ([]Conn, error)
	// Ask is like inspect.Inspector.AskBlockers.
	Ask func(context.Context) (*blocking.Answer, error)
}

// Queue holds the requests that one process has set aside for one bucket. It has goroutines only while the pool is short
// of connections or a request is aside. It is safe for concurrent use.
type Queue struct {
	options Options
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	workers sync.WaitGroup
	total   atomic.Uint64

	mu         sync.Mutex
	policy     policy.Policy[*Ticket]
	waiting    bool      // the argument of SetWaiting
	shortUntil time.Time // the pool also counts as short until then
	watching   bool      // the goroutine of watch exists
	polling    bool
	nextPoll   time.Time
	answeredAt time.Time
}

// New returns an empty Queue.
func New(o Options) *Queue {
	ctx, cancel := context.WithCancel(context.Background())
	return &Queue{options: o, ctx: ctx, cancel: cancel}
}

// Close lets all requests return, and waits for the Queue's goroutines.
func (q *Queue) Close() {
	q.mu.Lock()
	q.cancel()
	q.mu.Unlock()
	q.workers.Wait()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range q.policy.Clear() {
		t.Return()
	}
}

// SetWaiting reports whether a client of this process, or the fleet, waits for a connection.
func (q *Queue) SetWaiting(waiting bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if waiting || q.waiting {
		q.noteShortage()
	}
	q.waiting = waiting
}

// NoteShortage reports that a client of another process waits for a connection.
func (q *Queue) NoteShortage() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.noteShortage()
}

// noteShortage starts the watch. mu is held.
func (q *Queue) noteShortage() {
	if !q.options.Enabled() || q.ctx.Err() != nil {
		return
	}
	q.shortUntil = time.Now().Add(shortageMemory)
	if !q.watching {
		q.watching = true
		q.workers.Go(q.watch)
	}
}

// isShort reports whether the pool is short of connections. mu is held.
func (q *Queue) isShort(now time.Time) bool { return q.waiting || now.Before(q.shortUntil) }

func (q *Queue) watch() {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for q.step(time.Now()) && sleep.Until(q.ctx, tick.C) {
	}
}

// step reports whether the watch continues. A poll has its own goroutine, so that requests return while the server hangs.
func (q *Queue) step(now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now.Sub(q.answeredAt) > blocking.MaxAge {
		q.policy.EndLines()
	}
	q.release(now)
	if q.watching = q.isShort(now) || q.policy.Len() > 0 || q.polling; q.watching && !q.polling && !now.Before(q.nextPoll) {
		q.polling = q.policy.Len() > 0 || q.isShort(now) && q.options.Enabled()
		if q.polling {
			q.workers.Go(q.poll)
		}
	}
	return q.watching
}

// release wakes the requests that may return. mu is held.
func (q *Queue) release(now time.Time) {
	for _, t := range q.policy.Release(now) {
		t.Return()
	}
}

func (q *Queue) remove(t *Ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.policy.Remove(t)
	t.Return() // nothing else would wake a request that still waits on the ticket
	q.release(time.Now())
}

func (q *Queue) isBlocked(t *Ticket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.policy.Blocked(t)
}

// Len returns the number of requests that are aside. q may be nil.
func (q *Queue) Len() int {
	if q == nil {
		return 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.policy.Len()
}

// Behind returns how many requests are aside for each waiter that remains on the server. q may be nil.
func (q *Queue) Behind() map[blocking.SPID]int {
	if q == nil {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.policy.Behind()
}

// Total returns how often a request has been set aside.
func (q *Queue) Total() uint64 { return q.total.Load() }
