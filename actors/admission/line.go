package admission

import (
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/actors/queue/patience"
)

// Waiter is a connection, login or request that waits to be admitted, which is called its turn. A
// Waiter that waits again after a timeout regains its position in the line.
type Waiter struct {
	Kind        Kind
	Source      patience.Source // empty before the login
	Since       time.Time       // when the client began to wait
	Deadline    time.Time
	Unencrypted bool // a Login without a TLS handshake

	// The remaining fields are guarded by Queue.mu.
	id         actor.ID
	admit      func()
	joinedAt   time.Time
	admittedAt time.Time // zero until its turn
	answered   bool
}

func (w *Waiter) patienceWait() patience.Wait { return patience.Wait{Source: w.Source, Since: w.Since} }

// line orders the waiters of one kind as a bucket's queue does: the oldest that can still finish is next.
type line struct {
	waiters  *queue.State[*Waiter] // nil until the first waiter joins
	lastID   uint64
	patience patience.Estimator
}

func (l *line) len() int {
	if l.waiters == nil {
		return 0
	}
	return l.waiters.Len()
}

func (l *line) join(w *Waiter, now time.Time) {
	if l.waiters == nil {
		l.waiters = queue.NewState[*Waiter](0)
	}
	if w.id == 0 {
		l.lastID++
		w.id = actor.ID(l.lastID)
	}
	w.joinedAt = now
	entry := queue.Waiter[*Waiter]{ID: w.id, Order: uint64(w.id), Deadline: now, Request: w, Yields: l.patience.Late(w.patienceWait(), now)}
	// Enqueue cannot fail: the ID is not queued yet, the queue has no size limit, and no deadline has
	// passed at the zero time. Each waiter enforces its own deadline.
	_ = l.waiters.Enqueue(entry, false, time.Time{})
}

// popNext removes the waiter whose turn it is. The line must not be empty.
func (l *line) popNext(now time.Time) *Waiter {
	if l.patience.Review(l.len(), now) {
		l.waiters.Reorder(func(w *Waiter) bool { return l.patience.Late(w.patienceWait(), now) })
	}
	w := l.waiters.Upcoming()
	w.admittedAt = now
	l.patience.Served(w.patienceWait())
	l.patience.TimeTurn(now)
	l.remove(w)
	return w
}

// abandon removes a waiter that has given up or expired. It returns false if the waiter had left already.
//
// A turn is wasted if its client gives up before the response. Short work often ends before the node notices
// that. So if the client of the next waiter gives up, the previous waiter's turn was probably wasted, and one
// wasted turn is recorded. That does not apply to an expired request, whose deadline limits only its wait.
func (l *line) abandon(w *Waiter, now time.Time) bool {
	wasNext := l.waiters.Upcoming() == w
	if !l.remove(w) {
		return false
	}
	expired := w.Kind == Request && !now.Before(w.Deadline)
	if expired {
		l.patience.Expired(w.patienceWait(), now)
	}
	if wasNext && !expired {
		l.recordWastedTurn(w, now, now)
	} else {
		l.patience.Left(w.patienceWait(), now)
	}
	return true
}

func (l *line) recordAnswer(w *Waiter, now time.Time) {
	if !w.admittedAt.IsZero() && !w.answered {
		w.answered = true
		l.patience.Answered(now.Sub(w.admittedAt))
	}
}

func (l *line) recordGiveUp(w *Waiter, now time.Time) {
	if !w.admittedAt.IsZero() {
		l.recordWastedTurn(w, w.admittedAt, now)
	}
}

// recordWastedTurn records a turn whose client has given up, unless no other waiter could have used that turn.
func (l *line) recordWastedTurn(w *Waiter, turn, now time.Time) {
	if l.len() > 0 {
		l.patience.Wasted(w.patienceWait(), turn, now)
	}
}

func (l *line) remove(w *Waiter) bool {
	found := l.waiters.Remove(w.id)
	if l.len() == 0 {
		l.patience.Emptied()
	}
	return found
}

// oldest returns how long the oldest waiter has been in the line, or 0 if the line is empty.
func (l *line) oldest(now time.Time) time.Duration {
	if l.len() == 0 {
		return 0
	}
	return now.Sub(l.waiters.Oldest().joinedAt)
}
