package actor

import "time"

// restartHistory holds the times of the restarts that still count toward an actor's restart limit.
type restartHistory struct{ at []time.Duration }

// mayRestart reports whether the limit allows one more restart now, and counts it if
// so. mu is held.
func (c *cellBase) mayRestart(now time.Duration) bool {
	if c.opts.restarts <= 0 {
		return false
	}
	if c.history == nil {
		c.history = new(restartHistory)
	}
	h := c.history
	for c.opts.restartWindow > 0 && len(h.at) > 0 && now-h.at[0] >= c.opts.restartWindow {
		h.at = h.at[1:]
	}
	if len(h.at) >= c.opts.restarts {
		return false
	}
	h.at = append(h.at, now)
	c.restarts++
	return true
}

// handlePanic ends an instance whose code panicked and decides whether the actor restarts or stops.
func (c *cell[M]) handlePanic(p *PanicError) {
	var timers []*Timer
	c.mu.Lock()
	again := !c.stopping && c.mayRestart(c.sys.now())
	switch {
	case again:
		c.needsStart = true
		timers = c.timers.drain()
		if c.opts.backoff > 0 {
			c.backingOff = true
			c.startTimer(c.opts.backoff, func() { c.backingOff = false })
		}
	case !c.stopping:
		c.stopping, c.reason = true, p
	}
	info := c.info()
	c.mu.Unlock()

	c.sys.reportPanic(info, p)
	if !again {
		return // cell.finish runs next, and calls the Stopped hook
	}
	c.kind.restarts.Add(1)
	stopRuntimeTimers(timers)
	old := c.actor
	c.actor = nil
	c.callStoppedHook(old, p)
}

// callStoppedHook calls an instance's Stopped hook, if it has one.
func (c *cell[M]) callStoppedHook(a Actor[M], reason error) {
	if s, ok := a.(Stopper); ok {
		c.callHook(func() { s.Stopped(reason) })
	}
}

// finish stops the actor. It calls the Stopped hook first, which may still reply to pending requests.
func (c *cell[M]) finish() {
	defer c.announceStop() // runs even if the Stopped hook calls runtime.Goexit
	c.callStoppedHook(c.actor, c.reason)
}

// announceStop notifies all waiters and watchers that the actor has stopped, and frees its state.
func (c *cell[M]) announceStop() {
	c.mu.Lock()
	c.dead, c.running = true, false
	unread, senders := c.mail, c.senders.drain()
	lookers, timers := c.waiters.drain(), c.timers.drain()
	watchers, watching := c.watchers.drain(), c.watching.drain()
	left := uint64(unread.len())
	c.dropped += left
	c.mail = ring[M]{}
	c.control = nil
	c.history = nil
	c.actor, c.newActor = nil, nil
	c.busySince.Store(0)
	c.mu.Unlock()

	c.kind.live.Add(-1)
	c.kind.dropped.Add(left)
	stopRuntimeTimers(timers)
	for _, s := range senders {
		s.done <- ErrStopped
	}
	for _, l := range lookers {
		l.deliver(inspection{err: ErrStopped})
	}
	for unread.len() > 0 {
		if d, ok := any(unread.pop()).(Discarder); ok {
			c.callHook(d.Discarded)
		}
	}
	for _, w := range watching {
		w.detach()
	}
	down := Down{ID: c.id, Kind: c.kind.name, Reason: c.reason}
	for _, w := range watchers {
		w.down(down)
	}
	c.mu.Lock()
	if c.done != nil {
		close(c.done)
	}
	c.stopAnnounced = true
	c.mu.Unlock()
	c.sys.remove(c.id)
}

// callHook calls code that cleans up after an instance. A panic in it is reported and otherwise ignored.
func (c *cellBase) callHook(hook func()) {
	if p := catchPanic(hook); p != nil {
		c.mu.Lock()
		info := c.info()
		c.mu.Unlock()
		c.sys.reportPanic(info, p)
	}
}
