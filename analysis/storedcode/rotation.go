package storedcode

import (
	"container/list"
	"time"
)

// Routine checks find code changes that did not go through Sluice. The databases in use take turns. The
// library aims to check each database once per targetDelay. It raises the total rate to at least one
// check per second, and then caps it at Library.Budget. Slow checks skip turns, as far as targetDelay allows (share.go).
// In a bucket with few databases, polls fill the gaps (watch.go).

const (
	// DefaultBudget is the number of routine checks per second if Library.Budget is nil.
	DefaultBudget = 10
	minInterval   = time.Second // minimum time between two checks of one database
	targetDelay   = 30 * time.Second
	// useGrace is the time allowed for the request that caused a check to finish; see discountUse.
	useGrace = 500 * time.Millisecond
	// checkPauseFactor spaces out slow checks, which would load the server.
	// After a check that took d, the next routine check
	// starts at least checkPauseFactor*d after that one started. This pause is capped at
	// targetDelay.
	checkPauseFactor = 20
	// schemaIntervalFactor is how many times a catalog is checked for each check of a default
	// schema.
	schemaIntervalFactor = 60
)

// turn is the position of a catalog or a view in the round-robin queue of
// routine checks. The library's lock guards it.
type turn struct {
	list      *list.List // the queue that contains it; nil if it gets no routine checks
	element   *list.Element
	last      time.Time // when the latest check was submitted or began
	confirmed time.Time // when the last successful check began
	notBefore time.Time
	took      time.Duration // query time of the last successful check
}

func (t *turn) inRotation() bool { return t.list != nil }

// recordCheck records a successful check, routine or not, and moves t to the back of its queue.
func (t *turn) recordCheck(begun time.Time, took time.Duration) {
	t.last, t.confirmed = begun, begun
	t.took = took
	t.notBefore = begun.Add(min(checkPauseFactor*took, targetDelay))
	if t.inRotation() {
		t.list.MoveToBack(t.element)
	}
}

// rotation lists the catalogs and views that get routine checks, least recently checked
// first. The library's lock guards it.
type rotation struct {
	catalogs, views list.List
	pausedUntil     time.Time   // when the time that checks have taken is within the share again
	credit          float64     // how many checks and polls the budget allows until the next turn
	timer           *time.Timer // nil while both lists are empty
}

func (r *rotation) remove(t *turn) {
	if t.inRotation() {
		t.list.Remove(t.element)
		t.list, t.element = nil, nil
	}
}

func (r *rotation) stop() {
	if r.timer != nil {
		r.timer.Stop()
	}
}

// checkRate returns the number of routine checks per second.
func (l *Library) checkRate() float64 {
	return l.rateFor(l.rotation.catalogs.Len() + l.rotation.views.Len()/schemaIntervalFactor)
}

func (l *Library) rateFor(members int) float64 {
	return min(max(float64(members)/targetDelay.Seconds(), 1/minInterval.Seconds()), l.budget())
}

func (l *Library) budget() float64 {
	if l.Budget == nil {
		return DefaultBudget
	}
	return l.Budget()
}

// checkDelay returns how long a code change may go unnoticed. That is normally the duration of one
// round of checks. If checks lag behind, it is the time since the first catalog in the queue was
// last checked successfully.
func (l *Library) checkDelay() time.Duration {
	first, rate := l.rotation.catalogs.Front(), l.checkRate()
	if first == nil || rate <= 0 {
		return 0
	}
	if delay, ok := l.polledDelay(time.Duration(float64(time.Second) / rate)); ok {
		return delay
	}
	round := time.Duration(float64(l.rotation.catalogs.Len()) / rate * float64(time.Second))
	if round < targetDelay {
		round = max(round, l.sharedRound())
	}
	if c := first.Value.(*catalog); !l.paused(c.key.Database) {
		return max(round, time.Since(c.turn.confirmed))
	}
	return round
}

// scheduleChecks adds c to the queue of routine checks, unless c is already there or has not been
// read yet.
//
// A catalog that returns to the queue may be stale. If its last successful check is older than one
// round, c is marked overdue, so that requests wait for a new check. If that check is also older
// than targetDelay, c is marked expired. So is a watched catalog that can be checked immediately, but only for as long as
// requests wait for a check: a slow check must not cost an idle node more than a busy one. The caller holds the library's lock.
func (l *Library) scheduleChecks(c *catalog) {
	t := &c.turn
	if t.inRotation() || c.names.Load() == nil {
		return
	}
	firstTurn := minInterval
	if !time.Now().Before(c.read.retryAt) {
		age, turns, watched := time.Since(t.confirmed), len(l.catalogs), l.watched()
		if watched {
			turns = 1
		}
		overdue := age.Seconds()*l.rateFor(turns) > float64(turns)
		c.overdue.Store(overdue)
		switch {
		case overdue && age > targetDelay:
			c.expired.set()
		case overdue && watched && c.canCheckNow():
			c.expired.setFor(MaxWait)
		default:
			c.expired.clear()
		}
		if watched && age < minInterval {
			firstTurn -= age
		}
	}
	t.list = &l.rotation.catalogs
	if first := t.list.Front(); first != nil && t.last.Before(first.Value.(*catalog).turn.last) {
		t.element = t.list.PushFront(c)
	} else {
		t.element = t.list.PushBack(c)
	}
	l.startRotation(firstTurn)
}

// canCheckNow reports whether a check would get a connection without waiting for a client.
func (c *catalog) canCheckNow() bool {
	size, inUse := c.lib.pool()
	return inUse < size && !c.lib.paused(c.key.Database)
}

// discountUse avoids two checks for one use of a database. The requests that cause the first check of a
// catalog, or that of an overdue one, also mark it as used. So discountUse clears that mark after
// useGrace, and postpones the next check by the same time.
func (c *catalog) discountUse() {
	c.turn.notBefore = c.turn.notBefore.Add(useGrace)
	time.AfterFunc(useGrace, func() { c.used.Store(false) })
}

// scheduleSchemaChecks schedules routine checks of a view's default schema. The caller holds
// the library's lock.
func (l *Library) scheduleSchemaChecks(v *View) {
	l.rotation.remove(&v.turn)
	v.turn.last, v.turn.list = time.Now(), &l.rotation.views
	v.turn.element = v.turn.list.PushBack(v)
	l.startRotation(minInterval)
}

func (l *Library) startRotation(firstTurn time.Duration) {
	if l.rotation.timer == nil && !l.closed() {
		l.rotation.timer = time.AfterFunc(firstTurn, l.rotate)
	}
}

// rotate starts the routine check of the next catalog or view, and any polls.
func (l *Library) rotate() {
	defer l.lock()()
	r, rate := &l.rotation, l.checkRate()
	if rate > 0 {
		r.credit = min(r.credit, 0) + max(l.budget()/rate, 1)
		for skips := r.catalogs.Len() + r.views.Len(); skips > 0 && r.credit >= 1 && !l.takeTurn(time.Now(), rate); skips-- {
		}
		l.startPolls(time.Now())
	}
	switch {
	case l.closed() || r.catalogs.Len()+r.views.Len() == 0:
		r.timer = nil
	case rate > 0:
		r.timer.Reset(time.Duration(float64(time.Second) / rate))
	default:
		r.timer.Reset(minInterval)
	}
}

// takeTurn tries to start a routine check of the first catalog in the queue. A view goes first if
// it has waited schemaIntervalFactor times as long. The result is false if the candidate was
// skipped, and the caller should try the next one.
func (l *Library) takeTurn(now time.Time, rate float64) bool {
	var c *catalog
	var waited time.Duration
	if first := l.rotation.catalogs.Front(); first != nil {
		c = first.Value.(*catalog)
		waited = now.Sub(c.turn.last)
	}
	if first := l.rotation.views.Front(); first != nil {
		if v := first.Value.(*View); now.Sub(v.turn.last) > schemaIntervalFactor*max(waited, minInterval) {
			return l.runViewTurn(v, now)
		}
	}
	return c == nil || l.exceedsShare(now, rate) || l.runCatalogTurn(c, now)
}

// runCatalogTurn moves c to the back of the queue, tries to submit a check, and reports whether it
// submitted one. If no request has used c since its last turn, c leaves the queue instead, even if
// idle clients remain.
func (l *Library) runCatalogTurn(c *catalog, now time.Time) bool {
	t := &c.turn
	t.list.MoveToBack(t.element)
	busy := c.read.done != nil || c.side.pending() || c.search.running() && !c.used.Load()
	if busy || now.Before(t.notBefore) || l.paused(c.key.Database) {
		return false
	}
	if !c.used.Swap(false) {
		l.rotation.remove(t)
		return false
	}
	t.last = now
	return l.rotation.spend(c.submitRoutineCheck())
}

// spend reports whether a check was submitted, and if so charges it to the budget.
func (r *rotation) spend(check progress) bool {
	if check.done != nil {
		r.credit--
	}
	return check.done != nil
}

// hasClients reports whether the View that last used the catalog still has clients. The
// caller holds the library's lock.
func (c *catalog) hasClients() bool {
	user := c.readers.lastView
	return user != nil && user.clients.Load() > 0 && user.current.Load() == c
}

// runViewTurn tries to submit a query for v's default schema, and reports whether it submitted one.
// An unused view instead leaves the queue and forgets its schema. The next request that needs the
// schema asks for it again.
func (l *Library) runViewTurn(v *View, now time.Time) bool {
	if v.clients.Load() == 0 || !v.current.Load().turn.inRotation() {
		l.rotation.remove(&v.turn)
		v.schema.Store(nil)
		return false
	}
	v.turn.last = now
	v.turn.list.MoveToBack(v.turn.element)
	return !l.paused(v.place.Database) && l.rotation.spend(l.submit(&v.schemaTask, routine))
}

func (l *Library) paused(database string) bool { return l.Paused != nil && l.Paused(database) }
