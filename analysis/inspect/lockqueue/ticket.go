package lockqueue

import (
	"sync/atomic"

	"sluice.internal/sluice.git/internal/sleep"
)

// Ticket is a request's place among those that are set aside. It lasts through all repeats of the request.
type Ticket struct {
	queue     *Queue // nil if the ticket's creator calls Return
	mayReturn atomic.Bool
	wake      chan struct{}
}

// NewTicket returns a ticket that belongs to no Queue. It is blocked until Return is called.
func NewTicket() *Ticket { return &Ticket{wake: make(chan struct{}, 1)} }

// MayReturn reports whether the request may be sent again.
func (t *Ticket) MayReturn() bool { return t.mayReturn.Load() }

// Wake returns a channel of capacity 1 that is signaled when MayReturn becomes true. A signal may be stale.
func (t *Ticket) Wake() chan struct{} { return t.wake }

// Return lets the request be sent again.
func (t *Ticket) Return() {
	t.mayReturn.Store(true)
	sleep.Wake(t.wake)
}

// Blocked reports whether the request still waits for a lock according to the server's recent answers, either aside or
// after its return. t may be nil.
func (t *Ticket) Blocked() bool {
	if t == nil || t.queue == nil {
		return t.isAside()
	}
	return t.queue.isBlocked(t)
}

func (t *Ticket) isAside() bool { return t != nil && !t.MayReturn() }

// Leave must be called when a request that has accepted the ticket is over, or stays on the server after all. It may be
// called again, and t may be nil.
func (t *Ticket) Leave() {
	if t != nil && t.queue != nil {
		t.queue.remove(t)
	}
}
