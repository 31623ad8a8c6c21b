package bucket

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/backend"
)

// dedicatedSocket is the governor's handle on the socket that a session opens
// itself under a dedicated lease.
type dedicatedSocket struct {
	admit         func() bool  // Config.Admit; nil allows all dials
	slotLostError func() error // builds the error that Begin returns once the slot is lost; nil in unit tests

	loginDeadline time.Time // deadline for the login response; see Lease.AnswerBy

	mu      sync.Mutex
	begun   bool // the session may have a socket open
	revoked bool // the slot is gone, so no socket may be opened
	stop    context.CancelCauseFunc
	abort   func()

	once  sync.Once
	freed chan struct{} // closed when the session has no socket open any more
}

func newDedicatedSocket(answerBy time.Time) *dedicatedSocket {
	return &dedicatedSocket{loginDeadline: answerBy, freed: make(chan struct{})}
}

func (o *dedicatedSocket) begin(parent context.Context) (context.Context, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.revoked || o.admit != nil && !o.admit() {
		o.revoked = true
		if o.slotLostError == nil {
			return nil, errSlotLost
		}
		return nil, o.slotLostError()
	}
	ctx, stop := context.WithCancelCause(parent)
	o.begun, o.stop = true, stop
	return ctx, nil
}

func (o *dedicatedSocket) registerAbort(abort func()) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.abort = abort
	return !o.revoked
}

func (o *dedicatedSocket) free() {
	o.once.Do(func() {
		o.mu.Lock()
		if o.stop != nil {
			o.stop(nil)
		}
		o.mu.Unlock()
		close(o.freed)
	})
}

// abandon forbids opening a socket under the lease of a session that has stopped. If a socket may
// still be open, it changes nothing and returns false.
func (o *dedicatedSocket) abandon() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.begun {
		select {
		case <-o.freed:
		default:
			return false
		}
	}
	o.revoked = true
	return true
}

// revoke aborts the socket, cancels its dial, or prevents it from being opened. It
// returns when no socket is open, or when the done channel is closed.
func (o *dedicatedSocket) revoke(done <-chan struct{}) {
	o.mu.Lock()
	o.revoked = true
	begun, stop, abort := o.begun, o.stop, o.abort
	o.mu.Unlock()
	if !begun {
		return
	}
	stop(backend.ErrCut)
	if abort != nil {
		abort()
		o.free()
	}
	select {
	case <-o.freed:
	case <-done:
	}
}
