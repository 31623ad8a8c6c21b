package actor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// shardCount is the number of locks in the registry. IDs are sequential, so consecutive actors fall
// into different shards.
const shardCount = 64

// System is a set of actors that are listed, inspected and shut down together.
type System struct {
	start    time.Time
	lastID   atomic.Uint64
	kinds    sync.Map // maps names to *kind; never shrinks, because kinds are few and fixed
	defaults *Options
	onPanic  func(Info, *PanicError)
	shards   [shardCount]shard
}

// shard is a part of the registry.
type shard struct {
	mu      sync.Mutex
	actors  map[ID]*cellBase
	drained chan struct{} // nil until Shutdown; closed once the shard has no actors
	reason  error         // the reason passed to Shutdown
	_       [64 - 40]byte // padding, so that shards share no cache line
}

// kind holds the counters of all actors of one kind, including those that have stopped.
type kind struct {
	name     string
	live     atomic.Int64
	handled  atomic.Uint64
	dropped  atomic.Uint64
	rejected atomic.Uint64 // how many of the dropped messages were rejected by a full mailbox
	restarts atomic.Uint64
}

// SystemOption sets up a System.
type SystemOption func(*System)

// OnPanic sets a function that is called once for every panic in an actor, whether the actor restarts,
// stops or was already stopping. f runs on the actor's goroutine. It must not block, and must be safe
// for concurrent use.
func OnPanic(f func(Info, *PanicError)) SystemOption {
	return func(s *System) { s.onPanic = f }
}

// LastID returns the highest ID that an actor has had so far.
func (s *System) LastID() ID { return ID(s.lastID.Load()) }

// IDsAbove makes the IDs of all actors greater than id.
func IDsAbove(id ID) SystemOption {
	return func(s *System) { s.lastID.Store(uint64(id)) }
}

// NewSystem returns an empty System. It owns no goroutine.
func NewSystem(o ...SystemOption) *System {
	s := &System{start: time.Now(), defaults: With()}
	for i := range s.shards {
		s.shards[i].actors = make(map[ID]*cellBase)
	}
	for _, set := range o {
		set(s)
	}
	return s
}

// Spawn starts an actor. mk creates the first instance immediately, on the caller's goroutine, and a
// new one after each restart, on the actor's goroutine. kind groups actors in listings and totals, and
// should be a constant. A nil o means the default options. An actor spawned after Shutdown has begun
// is stopped immediately, and gets its Stopped call.
func Spawn[M any](s *System, kind string, mk func() Actor[M], o *Options) Ref[M] {
	if o == nil {
		o = s.defaults
	}
	c := &cell[M]{actor: mk()}
	c.id = ID(s.lastID.Add(1))
	c.sys = s
	c.kind = s.kindOf(kind)
	c.opts = o
	c.self = c
	c.spawnedAt = s.now()
	c.ctx.cell = c
	if o.restarts > 0 {
		c.newActor = mk
	}
	_, starts := c.actor.(Starter[M])
	c.needsStart = starts
	c.kind.live.Add(1)
	closing, reason := s.add(&c.cellBase) // from here on, other goroutines may stop the actor
	if closing {
		c.stop(reason)
	} else if starts {
		c.mu.Lock()
		c.unlock(c.wake())
	}
	return Ref[M]{c}
}

// Shutdown stops all actors with the given reason and waits until the last of them
// has stopped, or ctx ends. In that case the error says how many are left. It must
// not be called by an actor, which would wait for itself.
func (s *System) Shutdown(ctx context.Context, reason error) error {
	for i := range s.shards {
		for _, c := range s.shards[i].close(reason) {
			c.stop(reason)
		}
	}
	for i := range s.shards {
		select {
		case <-s.shards[i].drained:
		case <-ctx.Done():
			return fmt.Errorf("actor: %d still running: %w", s.count(), ctx.Err())
		}
	}
	return nil
}

// now is the time since the system was made, by the monotonic clock.
func (s *System) now() time.Duration { return time.Since(s.start) }

func (s *System) kindOf(name string) *kind {
	if k, ok := s.kinds.Load(name); ok {
		return k.(*kind)
	}
	k, _ := s.kinds.LoadOrStore(name, &kind{name: name})
	return k.(*kind)
}

func (s *System) shardOf(id ID) *shard { return &s.shards[id%shardCount] }

// add registers c and reports whether the system is being shut down, and why.
func (s *System) add(c *cellBase) (closing bool, reason error) {
	sh := s.shardOf(c.id)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.actors[c.id] = c
	return sh.drained != nil, sh.reason
}

func (s *System) remove(id ID) {
	sh := s.shardOf(id)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	delete(sh.actors, id)
	sh.signalIfDrained()
}

// close marks the shard as closed and returns the actors to stop. Spawn stops any actor added later.
func (sh *shard) close(reason error) []*cellBase {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.drained == nil {
		sh.drained, sh.reason = make(chan struct{}), reason
	}
	sh.signalIfDrained()
	return sh.list()
}

// signalIfDrained closes the drained channel if the shard is closed and empty. mu is held.
func (sh *shard) signalIfDrained() {
	if sh.drained == nil || len(sh.actors) > 0 {
		return
	}
	select {
	case <-sh.drained: // already closed; the actor was spawned after the shutdown
	default:
		close(sh.drained)
	}
}

// list returns the actors of the shard. mu is held.
func (sh *shard) list() []*cellBase {
	return slices.AppendSeq(make([]*cellBase, 0, len(sh.actors)), maps.Values(sh.actors))
}

func (s *System) count() int {
	n := 0
	for i := range s.shards {
		s.shards[i].mu.Lock()
		n += len(s.shards[i].actors)
		s.shards[i].mu.Unlock()
	}
	return n
}

// reportPanic passes a panic to the OnPanic hook. A panic in the hook itself is ignored.
func (s *System) reportPanic(info Info, p *PanicError) {
	if s.onPanic != nil {
		_ = catchPanic(func() { s.onPanic(info, p) })
	}
}
