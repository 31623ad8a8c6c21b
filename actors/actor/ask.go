package actor

// Ask delivers m and waits until the actor has handled it. The actor stores its reply
// in memory that m points to. An idle actor handles m on the caller's goroutine. A
// busy one handles it after its current message, before any that are queued.
//
// An error means that m was not handled completely. A panic in the handler restarts or stops the
// actor, even if the handler runs on the caller's goroutine.
//
// Inside Receive, an actor may ask only an actor that is quick and never waits for the caller.
// For example, a governor asks its queue.
func (r Ref[M]) Ask(m M) error {
	if r.cell == nil {
		return ErrStopped
	}
	return r.cell.ask(m)
}

func (c *cell[M]) ask(m M) error {
	c.mu.Lock()
	if c.stopping {
		c.mu.Unlock()
		return ErrStopped
	}
	if c.needsStart || !c.wake() {
		return c.askBusy(m)
	}
	c.messagesTaken++
	c.mu.Unlock()
	err := ErrStopped
	c.callRecovering(func() {
		c.actor.Receive(&c.ctx, m)
		err = nil
	})
	c.kind.handled.Add(1)
	if !c.tryIdle() && c.runBurst(inlineBurst) {
		go c.run()
	}
	return err
}

// askBusy passes m to the goroutine that is running the actor. It is called with mu held, and releases
// it.
func (c *cell[M]) askBusy(m M) error {
	wait := elem[waiter]{value: make(waiter, 1)}
	c.waiters.push(&wait)
	c.enqueue(func() {
		end := inspection{err: ErrStopped}
		defer func() { wait.value.deliver(end) }() // releases the caller even if the handler panics
		c.actor.Receive(&c.ctx, m)
		end.err = nil
	})
	c.unlock(c.wake())
	got := <-wait.value
	c.mu.Lock()
	c.waiters.remove(&wait)
	c.mu.Unlock()
	return got.err
}

// tryIdle makes the actor idle if there is nothing to do.
func (c *cell[M]) tryIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping || c.needsStart || c.control != nil || c.mail.len() > 0 {
		return false
	}
	c.running = false
	return true
}
