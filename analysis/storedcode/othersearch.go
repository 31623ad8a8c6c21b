package storedcode

import (
	"context"
	"maps"
	"slices"
)

// An otherSearch is the search of one database on behalf of the catalogs whose code calls into that
// database. Those catalogs are its users, and it exists as long as it has any. The library's lock guards it.
type otherSearch struct {
	key   searchKey
	task  task
	users map[*catalog]struct{}
	next  *catalog // the catalog whose logins the next attempt uses

	findings findings  // the latest findings that may be shared with all users
	state    *database // the database's state when it was searched; nil if the findings must not be reused
	proven   bool      // the state's stamp did not change during the search
	begun    uint64    // a number from Cache.lastVersion, taken before the search
}

// searchKey identifies an otherSearch. A private catalog's login may see less than any other, so it
// shares no search.
type searchKey struct {
	database string
	private  catalogKey
}

func (c *catalog) searchKey(database string) searchKey {
	if c.key.private() {
		return searchKey{database, c.key}
	}
	return searchKey{database: database}
}

// addOther adds the state of another database to the catalog, and starts its search unless the findings are
// known. Until the search ends, the previous findings apply. The caller holds the library's lock.
func (c *catalog) addOther(name string, d database) {
	c.databases[name] = &d
	if d.status != readable {
		return
	}
	l, key := c.lib, c.searchKey(name)
	s := l.otherSearches[key]
	if s == nil {
		s = &otherSearch{key: key, users: map[*catalog]struct{}{}}
		s.task.job = s.run
		s.task.slow = true
		l.otherSearches[key] = s
	}
	if !slices.Contains(c.otherSearches, s) {
		s.users[c], c.otherSearches = struct{}{}, append(c.otherSearches, s)
	}
	d.uses, d.unsearchedSince = s.findings.uses, l.cache().lastVersion.Add(1)
	c.othersUnsearched.Store(true)
	s.serve(c)
}

// countUnsearched updates c.othersUnsearched. The caller holds the library's lock.
func (c *catalog) countUnsearched() {
	c.othersUnsearched.Store(slices.ContainsFunc(c.otherSearches, func(s *otherSearch) bool { return s.awaitedBy(c) != nil }))
}

// leaveOtherSearches is called when a catalog is evicted.
func (c *catalog) leaveOtherSearches() {
	for _, s := range c.otherSearches {
		delete(s.users, c)
		if len(s.users) == 0 {
			delete(c.lib.otherSearches, s.key)
			c.lib.scheduler.cancel(&s.task)
		}
		if s.next == c {
			s.next = nil
		}
	}
	c.otherSearches = nil
}

// awaitedBy returns c's state of the searched database if c still lacks the findings for it, and otherwise nil.
func (s *otherSearch) awaitedBy(c *catalog) *database {
	if d := c.databases[s.key.database]; d != nil && d.unsearchedSince != 0 {
		return d
	}
	return nil
}

// covers reports whether the findings apply to a state of the database. That state must have the stamp
// of the searched state, or have been read before the search began. If the code has changed since, the
// calling catalog's next check notices that.
func (s *otherSearch) covers(d *database) bool {
	if s.state == nil || d.canViewDefinitions != s.state.canViewDefinitions {
		return false
	}
	return s.proven && d.same(s.state) || d.unsearchedSince != 0 && d.unsearchedSince < s.begun
}

// serve gives c the findings that it lacks, or submits the search if the known findings do not apply to
// c's state of the database.
func (s *otherSearch) serve(c *catalog) {
	switch d := s.awaitedBy(c); {
	case d == nil:
	case s.covers(d):
		s.deliver(c, s.findings)
	default:
		s.next = c
		c.lib.submit(&s.task, routine)
	}
}

func (s *otherSearch) deliver(c *catalog, found findings) {
	d := *s.awaitedBy(c)
	if !maps.Equal(d.uses, found.uses) { // summaries depend on the findings
		c.clear(everything)
		c.preload.reset()
	}
	d.uses, d.unsearchedSince = found.uses, 0
	c.databases[s.key.database] = &d
	c.countUnsearched()
}

// forget invalidates the findings, so that the next catalog that needs them starts a new search.
func (s *otherSearch) forget() {
	s.state = nil
	s.task.overran = false
	s.task.retryNow()
}

// progress returns the attempt that a request in c should wait for, if there is one.
func (s *otherSearch) progress(c *catalog) progress {
	if s.task.overran || s.task.failures > 0 || s.awaitedBy(c) == nil {
		return progress{}
	}
	return s.task.searchProgress()
}

// waitingUser returns a catalog that lacks the findings, preferably s.next. It returns nil if there is none.
func (s *otherSearch) waitingUser() *catalog {
	if s.next != nil && s.awaitedBy(s.next) != nil {
		return s.next
	}
	for c := range s.users {
		if s.awaitedBy(c) != nil && c.used.Load() {
			return c
		}
	}
	return nil
}

func (s *otherSearch) run(ctx context.Context, w *worker) error {
	unlock := w.lib.lockOnce()
	defer unlock()
	c, begun := s.waitingUser(), w.lib.cache().lastVersion.Add(1)
	search := searcher{worker: w, database: s.key.database, tolerates: hidesAny}
	if c != nil {
		search.state = s.awaitedBy(c)
	}
	unlock()
	if search.state == nil {
		return nil
	}
	if search.state.canViewDefinitions {
		search.tolerates = hidesSome
	}
	defer search.close()
	proven := false
	err := search.run(ctx, c, func(from source) { proven = search.unchanged(from.ask) })

	defer w.lib.lock()()
	search.finish(c, &s.task, err)
	if !search.succeeded {
		return err
	}
	if s.awaitedBy(c) == search.state {
		s.deliver(c, search.findings)
	}
	if search.hiding != hidesSome || c.key.private() { // a DENY may apply to this login alone
		s.findings = search.findings
		s.state = search.state
		s.proven = proven
		s.begun = begun
	}
	for user := range s.users {
		if d := s.awaitedBy(user); d != nil && (s.covers(d) || user.used.Load()) {
			s.serve(user)
		}
	}
	return nil
}
