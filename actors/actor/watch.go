package actor

import "sync/atomic"

// Down means that a watched actor has stopped: its Stopped hook has returned.
type Down struct {
	ID     ID     // 0 if the zero Ref was watched
	Kind   string // empty if the zero Ref was watched
	Reason error  // nil for a normal stop; a *PanicError carries the stack
}

// Watch delivers wrap(Down) to the calling actor when r stops, or immediately if r
// has already stopped. For the zero Ref the reason is ErrStopped. The Down is a
// control event, so it is never rejected and overtakes queued messages. Each call
// yields exactly one Down, unless it is canceled or the watcher stops first. Watches
// survive a restart of the watcher. wrap runs in the turn that receives the Down.
//
// Any goroutine may call cancel, more than once. After a call inside Receive, the Down is never
// received. A watch ends automatically when either actor stops.
func Watch[M, N any](c *Context[M], r Ref[N], wrap func(Down) M) (cancel func()) {
	w := &watch[M]{watcher: c.cell, wrap: wrap}
	w.inTarget.value, w.inWatcher.value = w, w

	c.cell.mu.Lock()
	c.cell.watching.push(&w.inWatcher)
	c.cell.mu.Unlock()

	if r.cell == nil {
		w.down(Down{Reason: ErrStopped})
		return w.cancel
	}
	target := &r.cell.cellBase
	w.target = target
	target.mu.Lock()
	if !target.dead {
		target.watchers.push(&w.inTarget)
		target.mu.Unlock()
		return w.cancel
	}
	target.mu.Unlock()
	w.down(Down{ID: target.id, Kind: target.kind.name, Reason: target.reason})
	return w.cancel
}

// watcher lets one list hold watch[M] values with different message types M.
type watcher interface {
	down(Down) // called when the watched actor has stopped
	detach()   // called when the watcher has canceled the watch or stopped
}

// watch records that one actor (the watcher) wants a Down when another (the target) stops. Both
// actors keep the watch in a list. The target uses its list to find the actors to notify. The
// watcher's list settles races: a Down is queued only if w.down removes the watch from that list
// before a cancellation does.
type watch[M any] struct {
	watcher   *cell[M]
	target    *cellBase // nil if the zero Ref is watched
	wrap      func(Down) M
	canceled  atomic.Bool   // set by cancel; also suppresses a Down that is already queued
	inTarget  elem[watcher] // guarded by target.mu
	inWatcher elem[watcher] // guarded by watcher.mu
}

func (w *watch[M]) down(d Down) {
	c := w.watcher
	c.mu.Lock()
	if !c.watching.remove(&w.inWatcher) {
		c.mu.Unlock()
		return
	}
	c.enqueue(func() {
		if !w.canceled.Load() {
			c.actor.Receive(&c.ctx, w.wrap(d))
		}
	})
	c.unlock(c.wake())
}

func (w *watch[M]) cancel() {
	w.canceled.Store(true)
	w.watcher.mu.Lock()
	w.watcher.watching.remove(&w.inWatcher)
	w.watcher.mu.Unlock()
	w.detach()
}

func (w *watch[M]) detach() {
	if w.target == nil {
		return
	}
	w.target.mu.Lock()
	w.target.watchers.remove(&w.inTarget)
	w.target.mu.Unlock()
}
