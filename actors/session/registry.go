package session

import (
	"sync"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/client"
)

// registry lists the sessions of a node. It is sharded, so that a sweep over 300,000 sessions
// does not block logins and disconnects.
type registry struct{ shards [64]registryShard }

type registryShard struct {
	mu   sync.Mutex
	refs map[actor.ID]member
}

func (g *registry) shard(id actor.ID) *registryShard {
	return &g.shards[uint64(id)%uint64(len(g.shards))]
}

type member struct {
	ref  Ref
	conn *client.Conn
}

func (g *registry) add(s Ref, p *client.Conn) {
	r := g.shard(s.ID())
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refs == nil {
		r.refs = map[actor.ID]member{}
	}
	r.refs[s.ID()] = member{s, p}
}

func (g *registry) remove(id actor.ID) {
	r := g.shard(id)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.refs, id)
}

func (g *registry) get(id actor.ID) (m member, ok bool) {
	r := g.shard(id)
	r.mu.Lock()
	defer r.mu.Unlock()
	m, ok = r.refs[id]
	return m, ok
}

// each calls f with every session. No lock is held during the call.
func (g *registry) each(f func(member)) {
	var some []member
	for i := range g.shards {
		r := &g.shards[i]
		r.mu.Lock()
		for _, m := range r.refs {
			some = append(some, m)
		}
		r.mu.Unlock()
		for _, m := range some {
			f(m)
		}
		some = some[:0]
	}
}
