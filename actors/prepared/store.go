package prepared

import (
	"bytes"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/statement"
)

// Limits restricts the resources of prepared statements. A zero field selects the
// default.
type Limits struct {
	// Handles is the largest number of handles of one session.
	Handles int
	// Cached is the number of statements that one connection keeps prepared. A request
	// may exceed it while it runs.
	Cached int
	// Bytes limits the total size of a Store's distinct statements.
	Bytes int
}

// Defaults of Limits.
const (
	defaultHandles = 4096
	defaultCached  = 512
	defaultBytes   = 64 << 20
)

func (l Limits) withDefaults() Limits {
	if l.Handles <= 0 {
		l.Handles = defaultHandles
	}
	if l.Cached <= 0 {
		l.Cached = defaultCached
	}
	if l.Bytes <= 0 {
		l.Bytes = defaultBytes
	}
	return l
}

// statementOverhead approximates a statement's size in bytes, excluding its text.
const statementOverhead = 160

// Statement is the text of a prepared statement, stored once for all sessions and connections of a
// Store.
type Statement struct {
	statement.PreparedText // Params and Text share one allocation
	prepareForm

	hash uint64
	refs int        // guarded by Store.mu
	next *Statement // the next statement with the same hash
}

// prepareForm holds the properties of a prepared statement other than its declaration and SQL text.
type prepareForm struct {
	noParams       bool  // the declaration was NULL, not empty
	call           bool  // Text is an ODBC call, prepared by sp_prepexecrpc
	cursor         bool  // prepared by a cursor procedure
	scroll, concur int32 // the cursor's scrollopt and ccopt
}

func (s *Statement) size() int { return len(s.Params) + len(s.Text) + statementOverhead }

func (s *Statement) is(params, stmt Text, f prepareForm) bool {
	return s.prepareForm == f && bytes.Equal(s.Params, params.UTF16) && bytes.Equal(s.Text, stmt.UTF16)
}

// Store holds the statements of a bucket's sessions and connections. It is safe for
// concurrent use.
type Store struct {
	limits Limits
	seed   maphash.Seed

	hits, misses, evicted atomic.Uint64 // totals over all caches

	mu    sync.Mutex
	byKey map[uint64]*Statement
	count int
	bytes int
}

// NewStore returns an empty store.
func NewStore(l Limits) *Store {
	return &Store{limits: l.withDefaults(), seed: maphash.MakeSeed(), byKey: map[uint64]*Statement{}}
}

// StoreStats describes the contents of a Store.
type StoreStats struct {
	Statements int `json:"statements"`
	Bytes      int `json:"bytes"`
}

// Stats returns the current number and size of the stored statements.
func (s *Store) Stats() StoreStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return StoreStats{s.count, s.bytes}
}

// Counts returns the total hits, misses and evictions of the connections' caches.
func (s *Store) Counts() (hits, misses, evicted uint64) {
	return s.hits.Load(), s.misses.Load(), s.evicted.Load()
}

// intern returns the matching statement with a new reference, which the caller must
// release. It returns nil if a new statement does not fit.
func (s *Store) intern(params, stmt Text, f prepareForm) *Statement {
	f.noParams = params.Null
	key := s.hash(params, stmt)
	s.mu.Lock()
	defer s.mu.Unlock()
	for st := s.byKey[key]; st != nil; st = st.next {
		if st.is(params, stmt, f) {
			st.refs++
			return st
		}
	}
	both := make([]byte, 0, len(params.UTF16)+len(stmt.UTF16))
	both = append(append(both, params.UTF16...), stmt.UTF16...)
	n := len(params.UTF16)
	st := &Statement{PreparedText: statement.PreparedText{Params: both[:n:n], Text: both[n:]}, prepareForm: f, hash: key, refs: 1, next: s.byKey[key]}
	if s.bytes+st.size() > s.limits.Bytes {
		return nil
	}
	s.byKey[key] = st
	s.count++
	s.bytes += st.size()
	return st
}

func (s *Store) hash(params, stmt Text) uint64 {
	var h maphash.Hash
	h.SetSeed(s.seed)
	_, _ = h.Write(params.UTF16)
	_, _ = h.Write([]byte{1, 2, 3}) // a separator whose odd length cannot occur in UTF-16 text
	_, _ = h.Write(stmt.UTF16)
	return h.Sum64()
}

// retain adds a reference to a statement that already has one.
func (s *Store) retain(st *Statement) *Statement {
	s.mu.Lock()
	st.refs++
	s.mu.Unlock()
	return st
}

// release drops a reference, and removes the statement when none is left. It
// ignores nil.
func (s *Store) release(st *Statement) {
	if st == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.refs--; st.refs > 0 {
		return
	}
	s.count--
	s.bytes -= st.size()
	for at := s.byKey[st.hash]; at != nil; at = at.next {
		if at.next == st {
			at.next = st.next
			return
		}
	}
	if st.next == nil {
		delete(s.byKey, st.hash)
		return
	}
	s.byKey[st.hash] = st.next
}
