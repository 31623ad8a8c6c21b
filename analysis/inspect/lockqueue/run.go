package lockqueue

import (
	"sync"
	"time"
)

// Runner is a request that the server is running.
type Runner interface {
	// GoAside asks the request to cancel itself, free its connection, and wait until the ticket lets it return. If it
	// returns false, it may be called again. It is called between Run.Begin and Run.End, with the lock that those take,
	// and must not block.
	GoAside(*Ticket) bool
}

// Run shows the request that is running on a leased connection, if it might be set aside. The zero value shows none.
type Run struct {
	mu sync.Mutex
	runState
}

type runState struct {
	runner        Runner  // nil between requests, and after the request has accepted a ticket
	ticket        *Ticket // nil unless the request has accepted one
	arrived, sent time.Time
}

// Begin records that a request was sent. ticket is nil unless the request has been set aside before.
func (r *Run) Begin(runner Runner, ticket *Ticket, arrived, sent time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runState = runState{runner, ticket, arrived, sent}
}

// End must be called before the connection carries another message, or is released. It may be called again.
func (r *Run) End() { r.Begin(nil, nil, time.Time{}, time.Time{}) }

// Offer asks the running request, if any, to go aside.
func (r *Run) Offer(t *Ticket) bool { return r.offerSentAt(r.state().sent, t) }

// offerSentAt makes the offer only to the request that was sent at the given time.
func (r *Run) offerSentAt(sent time.Time, t *Ticket) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.runner == nil || !r.sent.Equal(sent) || !r.runner.GoAside(t) {
		return false
	}
	r.runner, r.ticket = nil, t
	return true
}

func (r *Run) state() runState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.runState
}
