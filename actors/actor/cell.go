package actor

import (
	"context"
	"runtime"
)

// An actor handles one message or control event per turn. Its goroutine yields after a burst of 64
// turns. The caller of TellHere runs at most inlineBurst turns, and leaves the rest to a new
// goroutine.
const (
	burst       = 64
	inlineBurst = 4
)

// cell is an actor with its mailbox. Only the goroutine that is running the actor may use the
// fields that have no lock. The running flag, guarded by mu, ensures that there is one such
// goroutine at a time.
type cell[M any] struct {
	cellBase
	mail     ring[M]          // guarded by mu
	senders  list[*sender[M]] // blocked Send calls; guarded by mu; empty unless mail is full
	actor    Actor[M]         // nil during a restart and after the actor has stopped
	newActor func() Actor[M]  // nil if the actor is never restarted
	ctx      Context[M]
}

// sender is a Send that waits for room in the mailbox. done gets one value after
// the sender leaves cell.senders.
type sender[M any] struct {
	elem elem[*sender[M]]
	m    M
	done chan error
}

// post puts m into the mailbox, or fails immediately. If the here flag is set, an
// idle actor runs on the caller's goroutine.
func (c *cell[M]) post(m M, here bool) error {
	c.mu.Lock()
	if c.stopping {
		c.mu.Unlock()
		return ErrStopped
	}
	if c.mail.len() >= c.opts.mailbox {
		c.dropped++
		c.mu.Unlock()
		c.kind.dropped.Add(1)
		c.kind.rejected.Add(1)
		return ErrFull
	}
	c.mail.push(m)
	wake := c.wake()
	if !here {
		c.unlock(wake)
		return nil
	}
	c.mu.Unlock()
	if wake && c.runBurst(inlineBurst) {
		go c.run()
	}
	return nil
}

func (c *cell[M]) send(ctx context.Context, m M) error {
	c.mu.Lock()
	if c.stopping {
		c.mu.Unlock()
		return ErrStopped
	}
	if c.mail.len() < c.opts.mailbox {
		c.mail.push(m)
		c.unlock(c.wake())
		return nil
	}
	s := &sender[M]{m: m, done: make(chan error, 1)}
	s.elem.value = s
	c.senders.push(&s.elem)
	c.mu.Unlock()

	select {
	case err := <-s.done:
		return err
	case <-ctx.Done():
	}
	c.mu.Lock()
	left := c.senders.remove(&s.elem)
	c.mu.Unlock()
	if left {
		return ctx.Err()
	}
	return <-s.done // m was accepted, or the actor stopped, just as ctx ended
}

// admitBlockedSenders moves the messages of blocked senders into the mailbox while it has room,
// so that a later Tell cannot overtake them. mu is held.
func (c *cell[M]) admitBlockedSenders() {
	for !c.senders.empty() && c.mail.len() < c.opts.mailbox {
		s := c.senders.pop()
		c.mail.push(s.m)
		s.done <- nil
	}
}

func (c *cell[M]) queued() int { return c.mail.len() }

func (c *cell[M]) run() {
	for c.runBurst(burst) {
		runtime.Gosched() // moves to the end of the global run queue, so that no goroutine starves
	}
}

// runBurst runs at most the given number of turns, and reports whether more work may remain.
func (c *cell[M]) runBurst(most int) bool {
	handled := uint64(0)
	defer func() { c.kind.handled.Add(handled) }()
	c.busySince.Store(int64(c.sys.now()) + 1)
	for range most {
		n, more := c.runTurn()
		handled += n
		if !more {
			return false
		}
	}
	return true
}

// runTurn performs the most urgent work, in this order: a stop, a restart, a control event,
// a message. It returns how many messages it took from the mailbox. If the second result
// is false the goroutine must exit, because another one may already be running the actor.
func (c *cell[M]) runTurn() (handled uint64, more bool) {
	c.mu.Lock()
	switch {
	case c.stopping:
		c.mu.Unlock()
		c.finish()
		return 0, false
	case c.needsStart && !c.backingOff:
		c.needsStart = false
		c.mu.Unlock()
		c.callRecovering(c.start)
	case c.control != nil && !c.backingOff:
		turn := c.dequeue()
		c.mu.Unlock()
		c.callRecovering(turn)
	case c.mail.len() > 0 && !c.backingOff:
		m := c.mail.pop()
		c.messagesTaken++
		c.admitBlockedSenders()
		c.mu.Unlock()
		handled = 1
		c.callRecovering(func() { c.actor.Receive(&c.ctx, m) })
	default:
		c.busySince.Store(0)
		c.running = false
		c.mail.release(c.opts.slotsToKeep())
		c.mu.Unlock()
		return 0, false
	}
	return handled, true
}

// start creates the instance if there is none and calls its Started hook.
func (c *cell[M]) start() {
	if c.actor == nil {
		c.actor = c.newActor()
	}
	if s, ok := c.actor.(Starter[M]); ok {
		s.Started(&c.ctx)
	}
}

// callRecovering calls the actor's code, and turns a panic into a restart or a stop.
func (c *cell[M]) callRecovering(f func()) {
	returned := false
	defer func() {
		if returned {
			return
		}
		v := recover()
		// No panic value means runtime.Goexit, as in testing.T.FailNow. This goroutine keeps unwinding.
		if v == nil {
			defer func() { go c.run() }()
		}
		c.handlePanic(newPanicError(v))
	}()
	f()
	returned = true
}

func (c *cell[M]) inspection() inspection {
	i, ok := c.actor.(Inspector)
	if !ok {
		return inspection{err: ErrNotInspectable}
	}
	var out inspection
	// A panic during inspection must not stop the actor.
	if p := catchPanic(func() { out.value = i.Inspect() }); p != nil {
		return inspection{err: p}
	}
	return out
}
