package storedcode

import (
	"maps"
	"slices"
	"time"
	"unsafe"

	"sluice.internal/sluice.git/analysis/statement"
)

// An analysis is a summary together with the inputs that it was computed from. It is
// immutable once stored.
type analysis struct {
	lookup
	module  *statement.Module
	content uint64 // hash of its definitions, from contentOf
	callees []*analysis

	dependencies dependencies
}

// result returns the zero value if a is nil.
func (a *analysis) result() result {
	if a == nil {
		return result{}
	}
	return result{module: a.module, analysis: a, dependencies: a.dependencies, knowledge: codeRead}
}

// size estimates the memory of an analysis, which may be nil.
func (a *analysis) size() int {
	if a == nil {
		return 0
	}
	return int(unsafe.Sizeof(*a)) + len(a.schema) + len(a.name) + 8*len(a.callees) + a.module.Size() + a.dependencies.size()
}

// A codeSet holds the summaries shared by all databases with identical code, in any bucket. It accepts
// only analyses of the definitions in its manifest, so a database that changes while it is read cannot
// affect the others. It stays cached as long as any catalog uses it. Cache.mu guards it.
type codeSet struct {
	key      codeKey
	manifest *manifest
	tables   *statement.Names     // objects for which a write may run code; equal in all of the set's databases
	findings findings             // the result of searching the code; set only if Cache.searched lists the set
	analyses map[string]*analysis // by lookup.key
	users    int                  // number of catalogs that use the set
	bytes    int

	wasShared bool // the set has had several users
}

type codeKey struct {
	digest string
	names  uint64 // identifies the statement.Names with which the definitions are analyzed
}

func newCodeKey(digest string, d *database, found findings) codeKey {
	k := codeKey{digest, d.namesHash}
	for name, use := range found.uses {
		k.names += hashOf([2]uint64{hashOf(name), uint64(use)})
	}
	return k
}

// validAnalyses returns the analyses that the set can use, out of roots and all the code that they
// call. An analysis qualifies if its definitions match the set's manifest, and all of its callees
// qualify too.
func (s *codeSet) validAnalyses(roots []*analysis) map[*analysis]bool {
	valid, callers := map[*analysis]bool{}, map[*analysis][]*analysis{}
	var differing []*analysis
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		a := queue[0]
		if a == nil || valid[a] {
			continue
		}
		valid[a] = true
		if s.analyses[a.key()] == a {
			continue
		}
		if s.manifest.content(a.lookup) != a.content {
			differing = append(differing, a)
		}
		for _, callee := range a.callees {
			callers[callee], queue = append(callers[callee], a), append(queue, callee)
		}
	}
	for ; len(differing) > 0; differing = differing[1:] {
		if a := differing[0]; valid[a] {
			delete(valid, a)
			differing = append(differing, callers[a]...)
		}
	}
	return valid
}

// Code sets are not evicted individually, so two limits keep them from crowding out the catalogs.
// Once all sets together take 1/newSetsDivisor of the cache, no new set is created. At
// 1/allSetsDivisor, the existing sets stop growing.
const (
	newSetsDivisor = 4
	allSetsDivisor = 2
)

// adopt adds the offered analyses and their callees to s, if they match its manifest and there is
// room. It returns the analyses that it has added or that s already had. The caller must hold c.mu,
// as for growSet and newSet.
func (c *Cache) adopt(s *codeSet, offered []*analysis) map[*analysis]bool {
	valid := s.validAnalyses(offered)
	for a := range valid {
		switch key := a.key(); {
		case s.analyses[key] != nil:
		case c.setBytes >= c.Limit()/allSetsDivisor:
			delete(valid, a)
		default:
			s.analyses[key] = a
			c.growSet(s, slotBytes/2+len(key)+a.size())
		}
	}
	return valid
}

func (c *Cache) growSet(s *codeSet, bytes int) {
	s.bytes += bytes
	c.setBytes += bytes
	c.bytes.Add(int64(bytes))
}

// newSet caches a new code set. From similar sets, it copies the analyses that are not affected by the
// differences in code.
func (c *Cache) newSet(key codeKey, m *manifest, tables *statement.Names, similar ...*codeSet) *codeSet {
	s := &codeSet{key: key, manifest: m, tables: tables, analyses: map[string]*analysis{}}
	if c.sets == nil {
		c.sets, c.searched = map[codeKey]*codeSet{}, map[string]*codeSet{}
	}
	c.sets[key] = s
	c.growSet(s, 4*slotBytes+tables.Size()+len(m.objects)*int(unsafe.Sizeof(manifestEntry{})))
	for _, o := range slices.Compact(similar) {
		if o != nil && o.key.names == key.names && o.manifest.nameMatchingHash == m.nameMatchingHash {
			c.adopt(s, slices.Collect(maps.Values(o.analyses)))
		}
	}
	return s
}

// manifestFor returns the manifest of a database. It normally queries the server, because findings are shared only
// with a manifest that was read after the search. It reuses the manifest of a cached set with the same key only if
// that manifest is unhashed, since such findings are never shared. It returns nil if the database's code will not
// be shared: there is no room for another set, the database has no code or too much, or the query failed.
func (c *Cache) manifestFor(key codeKey, ask queryFunc, database string) *manifest {
	c.mu.Lock()
	known, full := c.sets[key], c.setBytes >= c.Limit()/newSetsDivisor
	c.mu.Unlock()
	if known != nil && known.manifest.unhashed {
		return known.manifest
	}
	if known == nil && full || !worthListing(key.digest) {
		return nil
	}
	m, _ := readManifest(ask, database, digestSalt) // the worker reports any error; the code is then not shared
	return m
}

// maxClaimTime is how long a search waits for a concurrent search of identical code, whose server may hang.
const maxClaimTime = time.Second

// claim prevents duplicate searches of the code with a digest. It returns one of three results: the set
// that already has the findings, another search that began less than maxClaimTime ago, or, if the
// caller must search, the function to call when it has finished.
func (c *Cache) claim(digest string) (s *codeSet, other progress, end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s = c.searched[digest]; s != nil {
		return s, other, nil
	}
	if other = c.claims[digest]; other.done != nil && time.Since(other.since) < maxClaimTime {
		return nil, other, nil
	}
	if c.claims == nil {
		c.claims = map[string]progress{}
	}
	done := make(chan struct{})
	c.claims[digest] = progress{done, time.Now()}
	return nil, progress{}, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		close(done)
		if c.claims[digest].done == done {
			delete(c.claims, digest)
		}
	}
}

// codeSetRef is a catalog's reference to a codeSet. The library's lock guards it.
type codeSetRef struct {
	set *codeSet // nil if the catalog shares no code
	// current is false after a code change, until the next search of the definitions. That
	// search reuses the set's analyses of unchanged code.
	current bool
}

// get returns the shared analysis that applies to the catalog now, or nil.
func (m *codeSetRef) get(c *Cache, key []byte) *analysis {
	if !m.current {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return m.set.analyses[string(key)]
}

func (m *codeSetRef) leave(c *Cache) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m.move(c, nil)
}

// move switches to another set, which may be nil. Cache.mu is held.
func (m *codeSetRef) move(c *Cache, to *codeSet) {
	if to != nil {
		to.users++
	}
	if from := m.set; from != nil {
		from.users--
		if from.users == 0 {
			c.growSet(from, -from.bytes)
			delete(c.sets, from.key)
			if c.searched[from.key.digest] == from {
				delete(c.searched, from.key.digest)
			}
		}
	}
	*m = codeSetRef{to, to != nil}
}

// share is called after a search of the catalog's definitions. It attaches the catalog to the code
// set for manifest m, and creates that set if necessary. Entries that the catalog has already read
// move into the set. If m is nil, the catalog leaves its set instead. The proven flag means that the search
// has read exactly the definitions in m. The caller holds the library's lock.
func (c *catalog) share(m *manifest, proven bool) {
	cache, own := c.lib.cache(), *c.databases[""]
	if m == nil {
		c.shared.leave(cache)
		c.releaseEntries(nil)
		return
	}
	key := newCodeKey(m.digest, &own, c.searchFindings)
	var offered []*analysis
	for _, e := range c.entries {
		offered = append(offered, e.analysis)
	}
	var adopted map[*analysis]bool
	cache.withLock(func() {
		s := cache.sets[key]
		if s == nil {
			s = cache.newSet(key, m, own.names, c.shared.set, cache.sets[c.lib.commonCodeKey])
		}
		if proven && cache.searched[m.digest] == nil {
			s.findings, cache.searched[m.digest] = c.searchFindings, s
			cache.growSet(s, s.findings.size())
		}
		c.shared.move(cache, s)
		if s.users > 1 {
			s.wasShared = true
			c.lib.commonCodeKey = key
		}
		adopted = cache.adopt(s, offered)
		own.names = s.tables
	})
	c.databases[""] = &own
	c.publish()
	c.releaseEntries(adopted)
}

// releaseEntries drops the catalog's entries that have moved to a code set. The remaining
// entries lose only their analysis field.
func (c *catalog) releaseEntries(adopted map[*analysis]bool) {
	for _, e := range c.entries {
		if adopted[e.analysis] {
			e.evict()
		} else if e.analysis != nil {
			c.lib.part.put(&e.slot, e, e.slot.size-slotBytes-e.analysis.size())
			e.analysis = nil
		}
	}
}
