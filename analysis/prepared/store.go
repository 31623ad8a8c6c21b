package prepared

import (
	"bytes"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/analysis/statement"
)

// Limits restricts the resources of prepared statements. A zero field selects the
// default.
type Limits struct {
	// Handles is the largest number of handles of one session.
	Handles int
	// Cached is the number of statements that one connection keeps prepared. A request
	// may exceed it while it runs.
	Cached int
	// Bytes limits the total size of the distinct statements that sessions hold. Half of it is reserved
	// for sessions whose statements take little memory.
	Bytes int
}

// Defaults of Limits.
const (
	defaultHandles = 1 << 18
	defaultCached  = 512
	defaultBytes   = 128 << 20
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

// fillLimit returns the size up to which a session may fill the store, given the bytes that the session
// holds. Tenants may share a login and a database, so a session's own use is the only fair measure.
func (l Limits) fillLimit(holding int) int {
	switch {
	case holding <= l.Bytes/2048:
		return l.Bytes
	case holding <= l.Bytes/128:
		return l.Bytes / 4 * 3
	}
	return l.Bytes / 2
}

// maxStatementBytes is the size of the largest statement in a store.
const maxStatementBytes = 1 << 20

// statementOverhead approximates a statement's size in bytes, excluding its text.
const statementOverhead = 160

// Statement is the text of a prepared statement, stored once for all sessions and connections of a
// Store.
type Statement struct {
	statement.PreparedText // Params and Text share one allocation
	prepareForm

	hash        uint64
	refs        int        // references from sessions and connections; guarded by Store.mu
	sessionRefs int        // the references from sessions
	next        *Statement // the next statement with the same hash
}

// prepareForm holds the properties of a prepared statement other than its declaration and SQL text.
type prepareForm struct {
	noParams       bool  // the declaration was NULL, not empty
	call           bool  // Text is an ODBC call, prepared by sp_prepexecrpc
	cursor         bool  // prepared by a cursor procedure
	scroll, concur int32 // the cursor's scrollopt and ccopt
}

func newStatement(params, stmt Text, f prepareForm) *Statement {
	both := make([]byte, 0, len(params.UTF16)+len(stmt.UTF16))
	both = append(append(both, params.UTF16...), stmt.UTF16...)
	n := len(params.UTF16)
	return &Statement{PreparedText: statement.PreparedText{Params: both[:n:n], Text: both[n:]}, prepareForm: f}
}

func statementSize(params, stmt Text) int {
	return len(params.UTF16) + len(stmt.UTF16) + statementOverhead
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
	// chargedBytes is the memory that counts toward Limits.Bytes. It excludes statements that only
	// connections have, which maxCachedBytes limits.
	chargedBytes int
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

// intern returns the matching statement with a new reference, which the caller must release. holding is
// the size of the session's other statements. intern returns nil if the statement does not fit. A
// statement that another session holds always fits.
func (s *Store) intern(params, stmt Text, f prepareForm, holding int) *Statement {
	f.noParams = params.Null
	key := s.hash(params, stmt)
	size := statementSize(params, stmt)
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.byKey[key]
	for st != nil && !st.is(params, stmt, f) {
		st = st.next
	}
	if st == nil || st.sessionRefs == 0 {
		if s.chargedBytes+size > s.limits.fillLimit(holding+size) {
			return nil
		}
		s.chargedBytes += size
	}
	if st == nil {
		st = newStatement(params, stmt, f)
		st.hash = key
		st.next = s.byKey[key]
		s.byKey[key] = st
		s.count++
		s.bytes += size
	}
	st.refs++
	st.sessionRefs++
	return st
}

// chargeHandles accounts for n more handles beyond a session's unchargedHandles. n may be negative.
func (s *Store) chargeHandles(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.chargedBytes += n * handleBytes
}

// onlyReserveLeft reports whether only the reserved half of Limits.Bytes is left.
func (s *Store) onlyReserveLeft() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.chargedBytes >= s.limits.fillLimit(s.limits.Bytes)
}

func (s *Store) hash(params, stmt Text) uint64 {
	var h maphash.Hash
	h.SetSeed(s.seed)
	_, _ = h.Write(params.UTF16)
	_, _ = h.Write([]byte{1, 2, 3}) // a separator whose odd length cannot occur in UTF-16 text
	_, _ = h.Write(stmt.UTF16)
	return h.Sum64()
}

// release drops a reference that intern has returned.
func (s *Store) release(st *Statement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st.sessionRefs--
	if st.sessionRefs == 0 {
		s.chargedBytes -= st.size()
	}
	s.unref(st)
}

// unref removes a statement with its last reference. The caller holds s.mu.
func (s *Store) unref(st *Statement) {
	st.refs--
	if st.refs > 0 {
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
