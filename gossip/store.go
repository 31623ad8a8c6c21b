package gossip

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// entry is a published value. It is immutable, so its value may be read without the
// lock.
type entry struct {
	version uint64
	value   []byte
	at      time.Time // publication time, estimated from the reported age
}

// origin holds the values that one member has published.
type origin struct {
	id      string
	entries map[string]entry
	unread  map[string]struct{} // keys that were merged since takeUnread
	// since is when the first entry arrived. Values may arrive before their writer is
	// known as a member, and are then kept for a limited time.
	since time.Time
}

// maxNonMembers limits the store: once it has values from this many writers, it
// accepts a new writer only if that is a known member.
const maxNonMembers = 256

// store holds the values of all members. Its lock is held for only one member's values
// at a time, so that a large snapshot does not stall the goroutine that receives
// packets.
type store struct {
	mu      sync.Mutex
	origins map[string]*origin
}

func newStore() *store { return &store{origins: map[string]*origin{}} }

// put stores one of this member's values under the next version.
func (s *store) put(id, key string, value []byte, now time.Time) (entry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.origin(id, now)
	old, known := o.entries[key]
	if !known && len(o.entries) >= maxKeys {
		return entry{}, errTooMany
	}
	e := entry{version: old.version + 1, value: value, at: now}
	o.entries[key] = e
	return e, nil
}

// merge stores a copy of another member's value if it is newer than the local one.
// isMember is consulted only for a writer that has no values yet.
func (s *store) merge(id, key []byte, version uint64, age time.Duration, value []byte, now time.Time, isMember func(string) bool) (*origin, string, entry, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.origins[string(id)]
	if o == nil {
		if len(s.origins) >= maxNonMembers && !isMember(string(id)) {
			return nil, "", entry{}, false
		}
		o = s.origin(string(id), now)
	}
	old, known := o.entries[string(key)]
	if known && version <= old.version || !known && len(o.entries) >= maxKeys {
		return nil, "", entry{}, false
	}
	e := entry{version: version, value: append([]byte(nil), value...), at: now.Add(-age)}
	k := string(key)
	o.entries[k], o.unread[k] = e, struct{}{}
	return o, k, e, true
}

func (s *store) origin(id string, now time.Time) *origin {
	o := s.origins[id]
	if o == nil {
		o = &origin{id: id, entries: map[string]entry{}, unread: map[string]struct{}{}, since: now}
		s.origins[id] = o
	}
	return o
}

// drop removes the values that a member published.
func (s *store) drop(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.origins, id)
}

// dropNonMembers removes the values of writers that have not become members in time.
func (s *store) dropNonMembers(before time.Time, isMember func(string) bool) (dropped []string) {
	for _, o := range s.list() {
		if o.since.Before(before) && !isMember(o.id) {
			s.drop(o.id)
			dropped = append(dropped, o.id)
		}
	}
	return dropped
}

func (s *store) list() []*origin {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.origins))
}

// keyedEntry is an entry with its key.
type keyedEntry struct {
	key string
	entry
}

// appendEntries appends the values of one member to buf.
func (s *store) appendEntries(o *origin, buf []keyedEntry) []keyedEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, e := range o.entries {
		buf = append(buf, keyedEntry{k, e})
	}
	return buf
}

// takeUnread is like appendEntries, for the values that have arrived since its last call.
func (s *store) takeUnread(o *origin, buf []keyedEntry) []keyedEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range o.unread {
		buf = append(buf, keyedEntry{k, o.entries[k]})
	}
	clear(o.unread)
	return buf
}

func (s *store) get(id string) *origin {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.origins[id]
}
