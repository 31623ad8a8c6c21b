// Package backlog holds the part of a response that a client has not read, so that its backend can
// serve other clients.
//
// A blocked write cannot be interrupted, because that would corrupt a TLS stream. So a write that may
// block runs on a goroutine of its own. The sender normally waits for that write, and stops waiting only if the
// client has stalled while its backend is needed.
package backlog

import (
	"bytes"
	"errors"
	"sync"
	"time"
)

const (
	// stallAfter is how long a write must have blocked before its client counts as stalled. It is also
	// the interval at which a waiting sender checks the demand and the budget.
	stallAfter = 100 * time.Millisecond
	// requestOverhead is charged for the buffers and goroutines of a request that waits without a backend. So
	// the budget also bounds the number of such requests.
	requestOverhead = 256 << 10
	// firstPartSize is the capacity of the pooled buffer for a queue's first part. It equals the relay's
	// largest read.
	firstPartSize = 128 << 10
)

// Budget is the node's memory for unread results.
type Budget interface {
	// Reserve takes n more bytes for a client that has reserved held bytes, or returns false.
	Reserve(held, n int) bool
	// Release returns reserved bytes.
	Release(n int)
}

// Client is the connection that a Queue writes to.
type Client interface {
	// Write blocks until the client has accepted b, or its connection has failed.
	Write(b []byte) error
	// Go runs f on another goroutine.
	Go(f func())
}

// Demand says whether other clients or a pause wait for the sender's backend.
type Demand uint8

// The values of Demand.
const (
	NoBackend Demand = iota // the sender has no backend, and gets none before the response ends
	Quiet
	Needed
)

// Sender is the source of a response. Only Queue.Send calls it, on the caller's goroutine.
type Sender interface {
	Demand() Demand
	// Stalled is called repeatedly while Send waits for a client that has stalled.
	Stalled()
}

// Queue writes the parts of one response in order. It needs no closing: once the client's connection
// is closed, its write fails, and the memory is freed.
type Queue struct {
	client Client
	sender Sender
	budget Budget
	poll   *time.Timer // used only by Send

	mu         sync.Mutex
	drained    chan struct{} // closed when the last part is written; nil while there is none
	parts      [][]byte      // the parts after the one that is being written
	size       int           // total capacity of all unwritten parts, in bytes
	reserved   int           // bytes taken from the budget
	refused    bool          // the budget has refused the last reservation, and Send waits
	writeStart time.Time     // when the current write began
	err        error         // why a write has failed
}

// New returns an empty Queue.
func New(c Client, s Sender, b Budget) *Queue { return &Queue{client: c, sender: s, budget: b} }

var firstParts = sync.Pool{New: func() any { return new(make([]byte, 0, firstPartSize)) }}

// Send writes a copy of b after the earlier parts. It returns when b is written, or earlier if the
// budget covers it and the client has stalled. Calls must not overlap.
func (q *Queue) Send(b []byte) error {
	drained := q.add(b)
	defer q.clearRefused()
	for drained != nil {
		demand := q.sender.Demand()
		if q.reserve(demand) {
			return nil
		}
		if demand == NoBackend {
			break
		}
		if q.poll == nil {
			q.poll = time.NewTimer(stallAfter)
		} else {
			q.poll.Reset(stallAfter)
		}
		select {
		case <-drained:
			q.poll.Stop()
			drained = nil
		case <-q.poll.C:
			q.sender.Stalled()
		}
	}
	return q.Wait()
}

// add queues a copy of b, and returns Queue.drained. It returns nil if an earlier write has failed.
func (q *Queue) add(b []byte) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.err != nil:
	case q.drained != nil:
		part := bytes.Clone(b)
		q.parts = append(q.parts, part)
		q.size += cap(part)
	default:
		first := firstParts.Get().(*[]byte)
		*first = append((*first)[:0], b...)
		q.size = cap(*first)
		q.writeStart = time.Now()
		q.drained = make(chan struct{})
		q.client.Go(func() { q.writeAll(first) })
	}
	return q.drained
}

// reserve reports whether the sender may continue without waiting for the queued parts. If so, it has charged
// them to the budget. Once buffering has begun, it continues even if no other client waits, because the
// backend is free only once the whole response is read.
func (q *Queue) reserve(d Demand) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.refused = false
	if q.drained == nil || d != Needed && q.reserved == 0 || time.Since(q.writeStart) < stallAfter {
		return false
	}
	n := q.size + requestOverhead - q.reserved
	if !q.budget.Reserve(q.reserved, n) {
		q.refused = true
		return false
	}
	q.reserved += n
	return true
}

func (q *Queue) clearRefused() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.refused = false
}

// LacksMemory reports whether Send waits only because the budget does not cover the queued parts.
func (q *Queue) LacksMemory() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.refused
}

var errPanicked = errors.New("session: a write to the client has panicked")

func (q *Queue) writeAll(first *[]byte) {
	part, more := *first, true
	defer func() {
		if more {
			q.finishPart(part, errPanicked)
		}
	}()
	part, more = q.finishPart(part, q.client.Write(part))
	firstParts.Put(first)
	for more {
		part, more = q.finishPart(part, q.client.Write(part))
	}
}

// finishPart frees a part, or all parts after an error. It returns the next one, if there is one.
func (q *Queue) finishPart(part []byte, err error) (next []byte, more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil || len(q.parts) == 0 {
		q.err = err
		q.parts = nil
		q.size = 0
		q.releaseAbove(0)
		close(q.drained)
		q.drained = nil
		return nil, false
	}
	next = q.parts[0]
	q.parts[0] = nil
	q.parts = q.parts[1:]
	q.size -= cap(part)
	q.releaseAbove(q.size + requestOverhead)
	q.writeStart = time.Now()
	return next, true
}

// releaseAbove reduces the reservation to at most limit. The caller must hold mu.
func (q *Queue) releaseAbove(limit int) {
	if q.reserved > limit {
		q.budget.Release(q.reserved - limit)
		q.reserved = limit
	}
}

// Wait returns when the parts that are queued now have been written, or a write has failed.
func (q *Queue) Wait() error {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		<-drained
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.err
}

// Pending reports whether a part is unwritten, or a write has failed. While that is so, all writes to the
// client must go through the Queue.
func (q *Queue) Pending() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.drained != nil || q.err != nil
}
