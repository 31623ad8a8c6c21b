// Package actor is a small actor runtime for one process. It provides typed references, bounded
// mailboxes that reject senders instead of blocking them, typed requests and replies, death watches,
// restarts and inspection.
//
// An actor is a value whose Receive method is called by one goroutine at a time. An idle actor uses no
// goroutine and a few hundred bytes. A message starts a goroutine that handles a burst of messages and
// then exits.
//
// Receive must never block. Blocking work, such as reading a socket or dialing, runs on other
// goroutines, which report through [Ref.Tell] or [Ref.Send]. DESIGN.md states the invariants and the
// races that they prevent.
package actor

import (
	"context"
	"time"
)

// ID identifies an actor within its System. IDs start at 1 and are never reused;
// 0 is the ID of the zero Ref.
type ID uint64

// Actor handles messages of type M, usually a sealed interface of its package.
type Actor[M any] interface {
	// Receive handles one message. Calls never overlap and see each other's writes.
	// The Context is valid until the call returns. Receive must not block. A panic
	// ends this instance of the actor: see [Restart].
	Receive(c *Context[M], m M)
}

// Starter is implemented by actors that need setup before their first message, such as arming timers.
// Each instance, including one created by a restart, is started once, unless it is stopped first.
type Starter[M any] interface {
	Started(c *Context[M])
}

// Stopper is implemented by actors that hold resources. Stopped is the last call that
// an instance gets. After a panic, reason is the *PanicError. It must not block.
type Stopper interface {
	Stopped(reason error)
}

// Inspector is implemented by actors that can show their state. Inspect runs
// between two messages, before any that are queued. Its result is read by other
// goroutines and must not share memory that the actor still changes.
type Inspector interface {
	Inspect() any
}

// Discarder is implemented by messages that own a resource, such as a connection.
// Discarded is called instead of delivery if the mailbox had accepted the message and
// the actor stopped without reading it. It must not block.
type Discarder interface {
	Discarded()
}

// Ref addresses an actor. It may be copied, compared and used by any goroutine, and stays valid after
// the actor has stopped. The zero Ref addresses no actor and behaves like a stopped actor.
type Ref[M any] struct{ cell *cell[M] }

// System returns the system that the actor belongs to. r must not be the zero Ref.
func (r Ref[M]) System() *System { return r.cell.sys }

// ID returns the actor's ID, 0 for the zero Ref.
func (r Ref[M]) ID() ID {
	if r.cell == nil {
		return 0
	}
	return r.cell.id
}

// Tell puts m into the actor's mailbox without blocking. On an error, m still belongs to the caller:
// ErrFull means that the mailbox is full, and ErrStopped that the actor is stopping or has stopped.
// Messages from one sender are received in order.
//
// A nil error means accepted, not handled: the actor may stop before it reads m. A sender that needs
// confirmation must ask for a [Reply] or watch the actor.
func (r Ref[M]) Tell(m M) error {
	if r.cell == nil {
		return ErrStopped
	}
	return r.cell.post(m, false)
}

// TellHere is like Tell, but an idle actor handles m on the caller's goroutine, which saves waking
// another one. It may also handle a few messages that arrive meanwhile. If the actor is busy, TellHere
// does not wait for it.
//
// Use it when the caller would only wait for the reply. The caller must not hold a lock that the
// actor may need. Inside Receive it delays the calling actor, so the other actor's handlers must be
// quick. Two actors may call each other this way, because the one that called first counts as busy.
func (r Ref[M]) TellHere(m M) error {
	if r.cell == nil {
		return ErrStopped
	}
	return r.cell.post(m, true)
}

// Send is like Tell, for goroutines whose message must not be lost. While the mailbox is full, senders
// wait in FIFO order until ctx ends. Send tries once even if ctx has already ended. On an error
// (ErrStopped or the context's error), m was not accepted. It must not be called inside Receive,
// because two actors that wait for each other's mailboxes deadlock.
func (r Ref[M]) Send(ctx context.Context, m M) error {
	if r.cell == nil {
		return ErrStopped
	}
	return r.cell.send(ctx, m)
}

// Stop stops the actor as soon as its current message is handled, ahead of all queued messages. A nil
// reason means a normal stop. The first reason wins, and stopping a stopped actor does nothing.
func (r Ref[M]) Stop(reason error) {
	if r.cell != nil {
		r.cell.stop(reason)
	}
}

// Done returns a channel that is closed once the actor has stopped: after its Stopped
// hook, when every Inspect call has returned and every watcher has been sent its Down.
func (r Ref[M]) Done() <-chan struct{} {
	if r.cell == nil {
		closed := make(chan struct{})
		close(closed)
		return closed
	}
	return r.cell.doneChannel()
}

// Context lets an actor act on itself while it handles a message. It must not be used after Receive or
// Started has returned, or by other goroutines.
type Context[M any] struct{ cell *cell[M] }

// Self returns the actor's own Ref.
func (c *Context[M]) Self() Ref[M] { return Ref[M]{c.cell} }

// Stop makes the actor stop once the current message is done; see [Ref.Stop].
func (c *Context[M]) Stop(reason error) { c.cell.stop(reason) }

// After puts m into the actor's own mailbox once d has passed, even if the mailbox is full. A stop or
// restart cancels the timer. If the timer has already fired by then, m stays in the mailbox as an
// ordinary message.
func (c *Context[M]) After(d time.Duration, m M) *Timer {
	cell := c.cell
	cell.mu.Lock()
	defer cell.mu.Unlock()
	return cell.startTimer(d, func() { cell.mail.push(m) })
}
