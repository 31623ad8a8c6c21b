package storedcode

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// runRead is the job of the read task. It brings the catalog up to date: it checks the databases if that
// is due, and then fetches the definitions that clients want.
func (c *catalog) runRead(ctx context.Context, w *worker) error {
	unlock := c.lib.lockOnce()
	defer unlock()
	wanted, checkDue := c.wanted, c.takeCheckDue()
	c.wanted = nil
	preloads := c.preload.due
	hasWork := len(wanted) > 0 || checkDue || preloads
	idle := c.evicted || c.readers.lastView == nil || !hasWork && c.validAt(c.lib.events.Load())
	unlock()
	if idle {
		return nil
	}
	var hidden string
	var partial bool
	asked := w.queryCount
	err := c.withReader(ctx, w, func(r reader, ask queryFunc) (err error) {
		w.problem, partial = nil, r.partial
		s := source{c, r, ask, w}
		hidden, err = s.update(wanted, checkDue)
		if !checkDue && isQueryRefused(err) && isDatabaseUnavailable(err) { // the database has become unavailable since its last check
			hidden, err = s.update(wanted, true)
		}
		return err
	})
	c.recordPreloadOutcome(preloads, err)
	if err == nil && w.queryCount == asked && w.problem == nil {
		return nil // no query ran (all lookups are cached or backing off), so an earlier failure stays recorded
	}
	if c.recordOutcome(w.problem, err, partial) {
		w.followUp = c.startSearch
	}
	for want := range wanted {
		if hidden != "" {
			want.view.reportUnreadable(hidden)
		}
	}
	return err
}

// update checks the catalog for changes if that is due or necessary, and reads the
// code that clients have requested.
func (s source) update(wanted map[wantedRef]struct{}, checkDue bool) (hidden string, err error) {
	c := s.catalog
	if checkDue || !c.validAt(c.lib.events.Load()) {
		if err := s.refresh(len(wanted) > 0); err != nil {
			return "", err
		}
	}
	unlock := c.lib.lock()
	changed := c.prefetch == prefetchDue
	unlock()
	var summaries []wantedRef
	var footprints []lookup
	for w := range wanted {
		if !w.footprints.wantsFootprints() {
			summaries = append(summaries, w)
		} else if !slices.Contains(footprints, w.footprints) {
			footprints = append(footprints, w.footprints)
		}
	}
	if hidden, err = s.read(c.lookupsFor(summaries)); err != nil {
		return hidden, err
	}
	if _, err = s.read(footprints, nil); err != nil { // last, because the lookups for summaries also yield most footprints
		return hidden, err
	}
	if len(wanted) == 0 && !s.worker.awaited {
		if err := s.retryFailed(); err != nil {
			return hidden, err
		}
	}
	return hidden, s.preloadIfDue(changed)
}

// lookupsFor converts the references that clients want into lookups. The first result has those
// that are not cached yet. The second has names recently read in other databases, which the same
// query may prefetch. If a reference needs other work before it can be resolved, lookupsFor
// schedules that work.
func (c *catalog) lookupsFor(wanted []wantedRef) (needed, optional []lookup) {
	defer c.lib.lock()()
	now := time.Now()
	for _, w := range wanted {
		l, lacks, first := w.view.resolve(c, w.ref, now)
		if first != nil {
			c.lib.submit(first, c.read.priority)
		}
		if lacks && !slices.Contains(needed, l) {
			needed = append(needed, l)
		}
	}
	if len(needed) > 0 {
		c.preload.missedAt.Store(&now)
	}
	if n := c.names.Load(); n != nil && (c.prefetch == prefetchDue || c.prefetch == prefetchWithLookups && len(needed) > 0) {
		expectsShared := c.prefetch == prefetchDue && !c.key.private() && c.lib.commonCodeKey != codeKey{}
		c.prefetch = prefetchWithLookups
		if expectsShared { // the search will probably find the popular names in a shared code set
			return needed, nil
		}
		optional = slices.DeleteFunc(slices.Clone(c.lib.popular), func(l lookup) bool {
			return !c.needsLookup(l, now) || slices.Contains(needed, l) || l.indirect() && !n.current.Has(utf16Of(l.name))
		})
	}
	return needed, optional
}

// recordOutcome records the outcome of runRead, and reports whether a search is due.
func (c *catalog) recordOutcome(problem *Problem, err error, partial bool) (search bool) {
	defer c.lib.lock()()
	c.expired.clear() // after a failure, the last good analysis applies again
	c.overdue.Store(false)
	own := c.databases[""]
	switch {
	case problem != nil:
		c.problem = problem
	case errors.Is(err, errNoLogin) && c.problem != nil: // keep the problem that explains why the bucket's login is backing off
		c.problem.At = time.Now()
	case errors.Is(err, ErrLoginGone):
	case err != nil:
		c.problem = &Problem{Database: c.key.Database, Err: err, At: time.Now()}
	case partial && own != nil && own.status == readable && !own.canViewDefinitions:
		c.problem = &Problem{Database: c.key.Database, User: c.key.User, Err: ErrPermission, At: time.Now()}
	case !c.searchFails():
		c.problem = nil
	}
	searchesOwn := c.searchDue.Load() && (err == nil || c.searchAwaited.Load())
	return !c.evicted && (searchesOwn || c.othersUnsearched.Load() && err == nil)
}

// searchFails reports whether the last attempt of a search that is due has failed.
func (c *catalog) searchFails() bool {
	return c.searchDue.Load() && c.search.failures > 0 ||
		slices.ContainsFunc(c.otherSearches, func(s *otherSearch) bool { return s.task.failures > 0 && s.awaitedBy(c) != nil })
}

// source pairs a catalog with the login (reader) that reads its code during one
// attempt.
type source struct {
	catalog *catalog
	reader  reader
	ask     queryFunc
	worker  *worker
}

// needsPermission reports whether the read must fail if the login lacks VIEW DEFINITION on a
// database; "" is the catalog's own database.
//
// The bucket's login needs the permission only on the catalog's own database. A client's login
// needs it on every database, because a shared catalog must not depend on which client read it. A
// partial reader never needs it.
func (s source) needsPermission(database string) bool {
	return !s.reader.partial && (database == "" || s.reader.bucket == nil)
}

// check returns the state of a database that the catalog uses; "" is the catalog's own. Unlike
// checkDatabase, it rejects a result that another login or a later attempt could improve on.
// It then returns errUnavailable, or ErrPermission if the login lacks a required VIEW DEFINITION.
func (s source) check(name string, old *database, o checkOptions) (*database, error) {
	earlier := s.worker.problem
	d, err := checkDatabase(s.ask, cmp.Or(name, s.catalog.key.Database), old, o)
	if errors.Is(err, errDefaultsLocked) {
		s.worker.problem = earlier
	}
	if err != nil {
		return nil, err
	}
	if d.status == readable { // if the first query hit a lock, the fallback query has succeeded
		s.worker.problem = earlier
		s.updateLogon(d.logonTriggers)
	}
	unlock := s.catalog.lib.lockOnce()
	defer unlock()
	inUse := s.catalog.hasClients()
	unlock()
	wasOpen, byBucket := old != nil && old.status == readable, s.reader.bucket != nil
	switch {
	case name == "" && d.status == nonexistent && byBucket && old == nil: // a client's login may see the database
		return nil, errUnavailable
	case name == "" && d.singleUser && inUse: // a client may have the only session
		return nil, errUnavailable
	case d.gone():
	case name == "" && d.status == inaccessible && (byBucket || s.reader.view.opensDatabase()),
		d.status == inaccessible && wasOpen && !s.worker.awaited:
		return nil, errUnavailable
	case !d.canViewDefinitions && s.needsPermission(name):
		return nil, ErrPermission
	}
	return d, nil
}

// refresh checks each of the catalog's databases for code changes, and drops the cached entries that
// may be outdated. If refresh fails, the catalog keeps its contents. The "needed" flag means that a
// lookup follows.
//
// Entries from an offline or missing database are kept, because the database may return at any
// moment. The exception is the catalog's own database: if it no longer exists, its entries are
// dropped.
func (s source) refresh(needed bool) error {
	c := s.catalog
	unlock := c.lib.lockOnce()
	defer unlock()
	start, before := c.newCheckStart(), maps.Clone(c.databases)
	announced := c.checkedEvent.Load() < c.changedAt.Load()
	result := c.side.takeResult(start, s.reader)
	unlock()

	spent := s.worker.queryTime
	if result == nil {
		result = s.checkOwnDatabase(start)
	} else { // a sideCheck has already run the queries; count them as this task's
		s.worker.queryCount += result.queries
		s.worker.queryTime += result.queryTime
	}
	begun, event := result.begun, result.event
	own, err := result.own, result.err
	complete := !errors.Is(err, errDefaultsLocked)
	if !complete {
		own = before[""]
	} else if err != nil {
		return err
	}
	var diff objectDiff
	if own != before[""] {
		diff = s.diff(before[""], own)
	}
	changed, after := own != before[""], map[string]*database{"": own}
	if changed && own.gone() && before[""] != nil {
		if !needed && !announced {
			return errUnavailable
		}
		own.severalSchemas = before[""].severalSchemas // the entries' keys depend on this flag
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if name == "" {
			continue
		}
		d, err := s.check(name, before[name], checkOptions{routine: start.options.routine})
		complete = complete && !errors.Is(err, errDefaultsLocked)
		if errors.Is(err, ErrPermission) && !changed {
			return err
		}
		mayDiffer := err == nil && d != before[name] || err != nil && announced
		changed = changed || mayDiffer
		diff.exact = diff.exact && d == before[name]
		if err == nil && d.gone() {
			after[name] = d
		}
	}

	defer c.lib.lock()()
	if c.evicted {
		return nil
	}
	diff.exact = diff.exact && diff.from == c.objects.index // Reread drops the index
	if own != before[""] {
		c.recordDiff(diff)
	}
	if diff.exact {
		c.applyDiff(own, diff)
	}
	switch {
	case changed && !diff.exact:
		c.databases = after
		c.discardSourceList()
		c.preload.reset()
		c.shared.current = c.shared.current && own.status == offline
		c.searchDue.Store(own.status == readable)
		c.prefetch = prefetchWithLookups
		if own.status == readable {
			c.prefetch = prefetchDue
		}
		c.searchAwaited.Store(c.searchDue.Load() && !c.search.overran)
		c.publish()
		c.clear(func(e *entry) bool {
			d := after[databaseOfKey(e.key)]
			return !d.gone() || d == own && d.status == nonexistent
		})
		c.countUnsearched()
	case announced, c.recheckDue(begun):
		c.clear(provisionalOnly)
	}
	c.expectsDatabase.Store(slices.ContainsFunc(slices.Collect(maps.Values(c.databases)), (*database).mayReturn))
	if complete {
		c.objects.checkedAt = begun.Sub(clockStart)
		c.markObjectsChecked(event)
	}
	c.checkedEvent.Store(event)
	if own.gone() {
		c.used.Store(false)
	}
	c.turn.recordCheck(begun, s.worker.queryTime-spent)
	c.lib.chargeCheck(begun, c.turn.took)
	if before[""] == nil || c.overdue.Load() {
		c.discountUse()
	}
	c.lib.scheduleChecks(c)
	c.overdue.Store(false)
	c.expired.clear()
	c.updateSize()
	return nil
}

// maxDatabases is how many databases the code of one database may depend on, including itself.
// Every check covers all of them.
const maxDatabases = 32

// database returns the state of a database that the catalog's code uses, and includes that
// database in future checks for changes. It returns tooManyDatabases if the catalog already has
// maxDatabases.
func (s source) database(name string) (*database, error) {
	c := s.catalog
	unlock := c.lib.lockOnce()
	defer unlock()
	d, full := c.databases[name], len(c.databases) >= maxDatabases
	if d != nil && name == "" {
		with := *d
		with.names = c.names.Load().current
		d = &with
	} else if d == nil && !full && !c.evicted {
		c.subscribe(name) // subscribe before the check, so that no change is missed
	}
	unlock()
	switch {
	case d != nil:
		return d.withUses(), nil
	case name == "":
		return nil, errUnavailable // the catalog was evicted
	case full:
		return tooManyDatabases, nil
	}
	d, err := s.check(name, nil, checkOptions{})
	if err != nil {
		return nil, err
	}
	defer c.lib.lock()()
	if c.evicted {
		return d, nil
	}
	c.addOther(name, *d)
	d = c.databases[name]
	c.expectsDatabase.Store(c.expectsDatabase.Load() || d.mayReturn())
	c.updateSize()
	return d.withUses(), nil
}

// prefetchState says when a catalog prefetches the names recently read in other
// databases.
type prefetchState uint8

const (
	prefetchWithLookups prefetchState = iota // add popular names to queries that are needed anyway
	prefetchDue                              // fetch popular names in the next read, even if no name is needed
	// prefetchOff is set after a query with popular names has failed. One of those objects may be
	// locked, and would delay every later lookup too.
	prefetchOff
)

const maxPopular = maxBatch - 4 // leaves room in the query for the names that are needed

// addPopular records a name that has been read. Tenants tend to run the same application, so the latest
// names are fetched for a database before its clients use them. The caller holds the library's lock.
func (l *Library) addPopular(name lookup) {
	l.popular = slices.DeleteFunc(l.popular, func(o lookup) bool { return o == name })
	l.popular = append(l.popular, name)
	if len(l.popular) > maxPopular {
		l.popular = slices.Delete(l.popular, 0, 1)
	}
}
