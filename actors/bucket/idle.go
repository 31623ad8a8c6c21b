package bucket

import (
	"maps"
	"slices"

	"sluice.internal/sluice.git/backend"
)

// idleSet holds idle connections in a LIFO stack per pool key, ordered by idle
// time. Keys are large, so they are passed by reference and looked up as
// rarely as possible.
type idleSet struct {
	byKey        map[backend.Key]*idleStack
	n            int
	last         *idleStack // cached result of the latest lookup, which was for the key below
	key          backend.Key
	reservations map[*backend.Conn]reservation // connections kept for a tenant's next request; some may no longer be idle

	catalogConn     *backend.Conn // the connection with the bucket's login that became idle last; nil if it has been taken
	protectsCatalog bool          // catalogConn must not be replaced; see updateCatalogProtection
}

// idleStack holds the idle connections of one key. An empty stack is kept until
// idleSet.purge runs, because a connection is likely to return soon.
type idleStack struct{ conns []*backend.Conn }

func newIdleSet() idleSet {
	return idleSet{byKey: map[backend.Key]*idleStack{}, reservations: map[*backend.Conn]reservation{}}
}

func (i *idleSet) len() int { return i.n }

// stack returns the stack of a key, nil if there is none.
func (i *idleSet) stack(k *backend.Key) *idleStack {
	if i.last != nil && i.key == *k {
		return i.last
	}
	s := i.byKey[*k]
	if s != nil {
		i.last, i.key = s, *k
	}
	return s
}

func (i *idleSet) has(k *backend.Key) bool {
	s := i.stack(k)
	return s != nil && len(s.conns) > 0
}

// put adds a connection and keeps its stack sorted by IdleSince, so a connection returns from a health
// check to its old position.
func (i *idleSet) put(c *backend.Conn) {
	s := i.stack(&c.Key)
	if s == nil {
		s = &idleStack{}
		i.byKey[c.Key] = s
	}
	at := len(s.conns)
	for at > 0 && s.conns[at-1].IdleSince.After(c.IdleSince) {
		at--
	}
	s.conns = slices.Insert(s.conns, at, c)
	i.n++
	if c.Key.Catalog {
		i.catalogConn = c
	}
}

func (i *idleSet) takeAt(s *idleStack, at int) *backend.Conn {
	c := s.conns[at]
	s.conns = slices.Delete(s.conns, at, at+1)
	i.n--
	if c == i.catalogConn {
		i.catalogConn = nil
	}
	return c
}

// takeFor takes the idle connection with r's pool key that fits r best.
func (i *idleSet) takeFor(r *Request) *backend.Conn {
	return i.takeFrom(i.stack(&r.Key), r)
}

func (i *idleSet) takeFrom(s *idleStack, r *Request) *backend.Conn {
	switch {
	case r.Background:
		return i.takeAt(s, s.forBackground())
	case !r.Trusted:
		return i.takeAt(s, len(s.conns)-1)
	}
	return i.takeAt(s, s.bestFor(r).at)
}

// takeOldest takes the connection that has been idle longest. Each stack has
// its oldest at the bottom, so only the bottoms are compared.
func (i *idleSet) takeOldest() *backend.Conn {
	var in *idleStack
	for _, s := range i.byKey {
		if len(s.conns) > 0 && (in == nil || s.conns[0].IdleSince.Before(in.conns[0].IdleSince)) {
			in = s
		}
	}
	return i.takeAt(in, 0)
}

func (i *idleSet) remove(c *backend.Conn) bool {
	s := i.stack(&c.Key)
	if s == nil {
		return false
	}
	at := slices.Index(s.conns, c)
	if at < 0 {
		return false
	}
	i.takeAt(s, at)
	return true
}

// contains reports whether c is in the set.
func (i *idleSet) contains(c *backend.Conn) bool {
	s := i.stack(&c.Key)
	return s != nil && slices.Contains(s.conns, c)
}

// purge drops the stacks that are empty.
func (i *idleSet) purge() {
	i.last = nil
	maps.DeleteFunc(i.byKey, func(_ backend.Key, s *idleStack) bool { return len(s.conns) == 0 })
}

func (i *idleSet) oldestFirst() []*backend.Conn {
	all := make([]*backend.Conn, 0, i.n)
	for _, s := range i.byKey {
		all = append(all, s.conns...)
	}
	slices.SortFunc(all, func(a, b *backend.Conn) int { return a.IdleSince.Compare(b.IdleSince) })
	return all
}
