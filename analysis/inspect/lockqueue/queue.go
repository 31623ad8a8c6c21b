// Package lockqueue sets aside requests that wait for locks while their pool is short of connections, and lets them
// return. It does the I/O for package policy. A session shows its request in a Run, and waits on a Ticket. See DESIGN.md.
package lockqueue

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue/policy"
	"sluice.internal/sluice.git/internal/sleep"
)

// interval is the time between the server's queries.
const interval = 100 * time.Millisecond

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
	// AtLimit reports whether the current wait for a connection, if any, is due to the node's slots. It must not block.
	AtLimit func() bool
	// NearlyFull reports whether the whole fleet has few free connections.
	NearlyFull func() bool
	// HasRoom reports whether the whole fleet would have room even with the requests that are set aside. aside is this
	// Queue's part of those.
	HasRoom func(aside int) bool
	// List returns the connections that clients use.
	List func(context.Context) ([]Conn, error)
	// Ask returns the server's lock waits. It returns nil without an error if it cannot ask now, as while another query has
	// the connection.
	Ask func(context.Context) (*blocking.Answer, error)
}

// Queue holds the requests that one process has set aside for one bucket. It has goroutines only while the pool is short
// of connections or a request is aside. It is safe for concurrent use.
type Queue struct {
	options Options
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu         sync.Mutex
	policy     policy.Policy[*Ticket]
	shortage   shortage
	watching   bool // the goroutine of watch exists
	polling    bool
	nextPoll   time.Time
	answeredAt time.Time
	scope      blocking.Scope // of the last answer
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
	q.shortage.setWaiting(waiting, q.options.AtLimit(), time.Now())
	if waiting {
		q.beginWatch()
	}
}

// NoteQueue reports that a client of any process waits for a connection. In a pool with room, only a lasting queue is a
// shortage, because a brief wait is usually for a login. q may be nil.
func (q *Queue) NoteQueue(lasting bool) {
	if q == nil || !lasting && q.hasRoom() {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.shortage.renew(time.Now())
	q.beginWatch()
}

// hasRoom is called without mu.
func (q *Queue) hasRoom() bool {
	q.mu.Lock()
	aside := q.policy.Aside()
	q.mu.Unlock()
	return q.options.HasRoom(aside)
}

// beginWatch is called with mu held.
func (q *Queue) beginWatch() {
	if !q.watching && q.options.Enabled() && q.ctx.Err() == nil {
		q.watching = true
		q.workers.Go(q.watch)
	}
}

// isShort reports whether further requests may be set aside. mu is held.
func (q *Queue) isShort(now time.Time) bool { return q.shortage.existsAt(now) && q.options.Enabled() }

func (q *Queue) watch() {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for q.step(q.options.NearlyFull()) && sleep.Until(q.ctx, tick.C) {
	}
}

// step reports whether the watch continues. A poll has its own goroutine, so that requests return while the server hangs.
func (q *Queue) step(nearlyFull bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	sampling := q.shortage.sample(q.options.AtLimit(), nearlyFull, now)
	if now.Sub(q.answeredAt) > blocking.MaxAge {
		q.policy.EndLines()
	}
	q.release(now)
	needed := q.policy.Active() || q.isShort(now)
	if needed && !q.polling && !now.Before(q.nextPoll) {
		q.polling = true
		q.workers.Go(q.poll)
	}
	q.watching = needed || q.polling || sampling
	return q.watching
}

// release wakes the requests that may return. mu is held.
func (q *Queue) release(now time.Time) {
	for _, t := range q.policy.Release(q.shortage.isWaiting(), now) {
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
	return q.policy.Blocked(t, time.Now())
}

func (q *Queue) isActive() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.policy.Active()
}

// Behind returns how many requests are aside for each blocker, and the scope of these session IDs. q may be nil.
func (q *Queue) Behind() (map[blocking.SPID]int, blocking.Scope) {
	if q == nil {
		return nil, blocking.Scope{}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.policy.Behind(), q.scope
}
