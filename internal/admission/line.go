package admission

import (
	"container/list"
	"time"
)

// turnsPerLoss is how many of the newest waiters are admitted for each waiter that has given up.
//
// In a lasting overload, arrival order would admit each waiter just before its client gives up, and
// nothing would finish. With this ratio, an excess load of 6% keeps a line in newest-first order. A
// burst in which no waiter gives up is served in arrival order, and one impatient client delays the
// others by at most this many turns.
const turnsPerLoss = 16

// maxNewestTurns bounds the turns that a line saves up, so that it soon returns to arrival order.
const maxNewestTurns = 64 * turnsPerLoss

// longWait is the wait from which a line is the likely cause of a cancel.
const longWait = 2 * time.Second

type waiter struct {
	since time.Time
	admit func()
	place *list.Element // nil once the waiter has left its line
}

// line orders the waiters of one kind.
type line struct {
	waiters     list.List // oldest first
	newestTurns int       // how many of the next turns go to the newest waiter
}

func (l *line) len() int { return l.waiters.Len() }

func (l *line) join(w *waiter) { w.place = l.waiters.PushBack(w) }

// next removes the waiter whose turn it is. The line must not be empty.
func (l *line) next() *waiter {
	e := l.waiters.Front()
	if l.newestTurns > 0 {
		l.newestTurns--
		e = l.waiters.Back()
	}
	w := e.Value.(*waiter)
	l.remove(w)
	return w
}

// abandon removes a waiter that has given up. It returns false if the waiter had left the line already.
func (l *line) abandon(w *waiter) bool {
	if w.place == nil {
		return false
	}
	l.addLoss()
	l.remove(w)
	return true
}

// canceled notes that a client has given up on work that may have been admitted from this line. That is
// a loss if the line is long. Otherwise a line could stay just too short for its waiters to give up in it.
func (l *line) canceled(now time.Time) {
	if l.oldest(now) >= longWait {
		l.addLoss()
	}
}

func (l *line) addLoss() { l.newestTurns = min(l.newestTurns+turnsPerLoss, maxNewestTurns) }

func (l *line) remove(w *waiter) {
	l.waiters.Remove(w.place)
	w.place = nil
	if l.len() == 0 {
		l.newestTurns = 0
	}
}

// oldest returns how long the oldest waiter has waited, or 0 if the line is empty.
func (l *line) oldest(now time.Time) time.Duration {
	if e := l.waiters.Front(); e != nil {
		return now.Sub(e.Value.(*waiter).since)
	}
	return 0
}
