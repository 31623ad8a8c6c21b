package actor

import (
	"sync"
	"sync/atomic"
	"time"
)

// cellBase is the part of an actor that does not depend on its message type. No code holds
// the locks of two actors, or of an actor and a registry shard, at the same time.
type cellBase struct {
	id        ID
	sys       *System
	kind      *kind
	opts      *Options
	self      runner
	spawnedAt time.Duration // the value of System.now when the actor was spawned
	// busySince is 1 plus the value of System.now when the current burst of messages
	// began. It is 0 while the actor is idle.
	busySince atomic.Int64

	mu            sync.Mutex // guards the fields below
	running       bool       // a goroutine is running the actor, or is about to
	needsStart    bool       // the instance has to be created or started before its next turn
	backingOff    bool       // the actor is waiting to be restarted
	stopping      bool       // the actor accepts no more messages, and its stop reason is final
	dead          bool       // the Stopped hook of the last instance has been called
	stopAnnounced bool       // all waiters and watchers have been notified of the stop
	restarts      uint32
	messagesTaken uint64 // messages taken out of the mailbox
	dropped       uint64 // messages rejected by a full mailbox, or still queued when the actor stopped
	reason        error
	control       *ring[func()] // control events, which run before queued messages; nil while empty
	waiters       list[waiter]  // calls of Inspect and Ask that wait for their turn
	watchers      list[watcher] // other actors' watches on this one; each gets a Down when this one stops
	watching      list[watcher] // this actor's watches on others
	timers        list[*Timer]
	history       *restartHistory // nil before the first restart
	done          chan struct{}   // created by the first call of Done
}

// runner is the part of an actor that depends on its message type.
type runner interface {
	run()                   // handles messages and control events until none is left
	queued() int            // returns the number of messages in the mailbox; mu is held
	inspection() inspection // calls the actor's Inspect method between two messages
}

// wake marks an idle actor as running, and reports whether it did. If so, the caller must run the
// actor after releasing mu. Call wake with mu held, after adding work.
func (c *cellBase) wake() bool {
	if c.running || c.dead || c.backingOff && !c.stopping {
		return false
	}
	c.running = true
	return true
}

// unlock releases mu. Pass it the result of c.wake: if that is true, unlock starts a goroutine for
// the actor.
func (c *cellBase) unlock(wake bool) {
	c.mu.Unlock()
	if wake {
		go c.self.run()
	}
}

func (c *cellBase) stop(reason error) {
	c.mu.Lock()
	if c.stopping {
		c.mu.Unlock()
		return
	}
	c.stopping, c.reason = true, reason
	c.unlock(c.wake())
}

// enqueue adds a control event, which runs before queued messages. mu is held.
func (c *cellBase) enqueue(turn func()) {
	if c.control == nil {
		c.control = new(ring[func()])
	}
	c.control.push(turn)
}

// dequeue removes and returns the next control event. There must be one. mu is held.
func (c *cellBase) dequeue() func() {
	turn := c.control.pop()
	if c.control.len() == 0 {
		c.control = nil
	}
	return turn
}

func (c *cellBase) doneChannel() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done == nil {
		c.done = make(chan struct{})
		if c.stopAnnounced {
			close(c.done)
		}
	}
	return c.done
}

// info describes the actor. mu is held.
func (c *cellBase) info() Info {
	now := c.sys.now()
	info := Info{
		ID:       c.id,
		Kind:     c.kind.name,
		Queued:   c.self.queued(),
		Handled:  c.messagesTaken,
		Dropped:  c.dropped,
		Restarts: int(c.restarts),
		Age:      now - c.spawnedAt,
	}
	if busy := c.busySince.Load(); busy != 0 {
		info.BusyFor = max(0, now-time.Duration(busy-1))
	}
	return info
}
