package prepared

// cacheReferences lists the statements that one Cache keeps in its Store. Store.mu guards it, so any
// goroutine can release the references, even while the connection's holder uses the rest of the Cache.
type cacheReferences struct {
	first  *reference
	closed bool // all references are released, and no new one is counted
}

// reference is an element of cacheReferences. It is part of a cache entry, and so needs no allocation.
type reference struct {
	stmt       *Statement
	prev, next *reference
}

func (l *cacheReferences) add(r *reference) {
	r.next = l.first
	if r.next != nil {
		r.next.prev = r
	}
	l.first = r
}

func (l *cacheReferences) remove(r *reference) {
	if r.next != nil {
		r.next.prev = r.prev
	}
	if r.prev != nil {
		r.prev.next = r.next
	} else {
		l.first = r.next
	}
}

// retain adds a connection's reference to a statement that already has one.
func (s *Store) retain(l *cacheReferences, r *reference) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.closed {
		l.add(r)
		r.stmt.refs++
	}
}

// releaseCached drops a reference that retain has added.
func (s *Store) releaseCached(l *cacheReferences, r *reference) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.closed {
		l.remove(r)
		s.unref(r.stmt)
	}
}

// closeReferences drops all references of a connection, and ignores its later ones.
func (s *Store) closeReferences(l *cacheReferences) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := l.first; r != nil; r = r.next {
		s.unref(r.stmt)
	}
	*l = cacheReferences{closed: true}
}
