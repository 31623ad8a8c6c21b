package storedcode

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

const (
	// A database gets an index if its bucket has at most fewDatabases in use, or if it has manyModules.
	// Other databases probably have one tenant each, and code sets make their migrations cheaper than an index would.
	fewDatabases = 16
	manyModules  = 5000
	// indexCacheDivisor limits all indexes to a fraction of the cache.
	indexCacheDivisor = 3
	// maxDiffObjects is how many old and new versions of objects one check handles individually.
	maxDiffObjects = 2 * maxBatch * maxQueries
)

// wantsIndex reports whether the next check should read an index. The caller holds the library's lock.
func (c *catalog) wantsIndex() bool {
	own := c.databases[""]
	if c.key.private() || own != nil && own.staleDates {
		return false
	}
	return len(c.lib.affected) <= fewDatabases || own != nil && own.moduleCount >= manyModules
}

// setIndex replaces the catalog's index; x may be nil. The caller holds the library's lock.
func (c *catalog) setIndex(x *objectIndex) {
	c.lib.cache().indexBytes.Add(int64(x.size() - c.objects.index.size()))
	c.objects.index = x
}

// objectDiff is the difference between two states of a catalog's own database.
type objectDiff struct {
	from, to *objectIndex // either may be nil
	complete bool         // the changed field lists every difference between the states
	exact    bool         // complete, and no new search is needed, so only dependents of changed are outdated
	changed  []indexedObject
}

// diff compares own, the new state of the catalog's database, with old, which may be nil. It modifies
// own, so no other goroutine may see own yet. After any failure, objectDiff.exact is false.
func (s source) diff(old, own *database) objectDiff {
	c, cache, listing := s.catalog, s.catalog.lib.cache(), own.listing
	own.listing = nil
	unlock := c.lib.lockOnce()
	defer unlock()
	d := objectDiff{from: c.objects.index}
	found, searched, sharesCode := c.searchFindings, !c.searchDue.Load(), c.hasSharedCode()
	unlock()
	room := cache.Limit()/indexCacheDivisor - int(cache.indexBytes.Load()) + d.from.size()
	if listing == nil || listing.count() > maxIndexed || indexBytes(listing.count()) > room {
		return d
	}
	var known []indexedObject
	if d.from != nil {
		known = d.from.objects
	}
	objects, err := listing.fetchAll(s.ask, c.key.Database, known)
	if err != nil {
		return d
	}
	index, changed, stable := listing.buildIndex(objects, known)
	d.to = index
	if !stable && own.hasReliableStamp() {
		own.stamp += recentMark
	}
	if d.from == nil || sharesCode || len(changed) > maxDiffObjects || !own.sameAnalysisInputs(old) {
		return d
	}
	d.changed = changed
	d.complete = true
	d.exact = searched && s.findingsStillApply(found, changed)
	return d
}

// searchOverlap lists the objects that have changed since a search began.
type searchOverlap struct{ changed []indexedObject }

// recordDiff is called for each new state of the catalog's own database, under the library's lock.
func (c *catalog) recordDiff(d objectDiff) {
	if o := c.objects.overlap; o != nil && d.complete && d.from == c.objects.index && len(o.changed) <= maxDiffObjects {
		c.objects.overlap = &searchOverlap{slices.Concat(o.changed, d.changed)}
	} else {
		c.objects.overlap = nil
	}
	c.setIndex(d.to)
}

// latestCoveredState returns the database's current state if the findings for the state "searched"
// still apply to it. Otherwise it returns searched. Without this, a search that takes longer than the
// interval between changes would never be accepted.
func (s source) latestCoveredState(searched *database, found findings) *database {
	c := s.catalog
	unlock := c.lib.lock()
	own, overlap, indexed := c.databases[""], c.objects.overlap, c.objects.index != nil
	unlock()
	if own != searched && indexed && overlap != nil && s.findingsStillApply(found, overlap.changed) {
		return own
	}
	return searched
}

// hasSharedCode reports whether the catalog is one of several databases with equal code.
func (c *catalog) hasSharedCode() bool {
	if c.shared.set == nil || len(c.lib.affected) == 1 {
		return false
	}
	cache := c.lib.cache()
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return c.shared.set.wasShared
}

// sameAnalysisInputs reports whether an unchanged definition has the same summary and cache key in the
// states d and o. o may be nil.
func (d *database) sameAnalysisInputs(o *database) bool {
	return d.sameContext(o) && d.severalSchemas == o.severalSchemas && d.unlistedCascades == o.unlistedCascades && d.defaults.sameExpressions(o.defaults)
}

// changedTextQuery asks for the definitions of up to maxBatch objects. A row is rowProcedure for code that
// lookups read, or else rowBackendUse, followed by the text. The rows of specialSelects follow.
func changedTextQuery(database string, ids []int32, denials bool) Query {
	q := Query{Kind: roundtrip.CatalogUsers}
	params := make([]string, maxBatch) // always as many, so that the server compiles one text
	for i := range params {
		params[i] = "CAST(" + q.param(strconv.Itoa(int(ids[min(i, len(ids)-1)]))) + " AS int)"
	}
	texts := func(text, view, lookedUp string) string {
		sys := sqlquote.Name(database) + ".sys."
		return "SELECT CONCAT(CASE WHEN " + lookedUp + " THEN N'p' ELSE N'b' END, k." + text + collateBinary + ") FROM " + sys + view + " k JOIN " + sys +
			"objects o ON o.object_id = k.object_id WHERE k.object_id IN (" + strings.Join(params, ", ") + ")" + unionAll
	}
	q.Text = texts("definition", "sql_modules", "o.type IN ('P', 'TR')") + texts("base_object_name", "synonyms", "o.type <> 'SN'") +
		texts("definition", "default_constraints", sessionDefault()) + "SELECT N'.'" +
		specialSelects(sqlquote.Name(database)+".sys.", " AND o.object_id IN ("+strings.Join(params, ", ")+")") + visibilitySelects(database, denials)
	return q
}

// findingsStillApply searches the changed definitions. It returns false if a full search might have other
// findings, or if an object that seems dropped may only be hidden.
func (s source) findingsStillApply(found findings, changed []indexedObject) bool {
	var ids []int32
	for _, o := range changed {
		if found.mayInclude(o.objectKey) {
			return false
		}
		ids = append(ids, o.id)
	}
	slices.Sort(ids)
	names := found.addTo(statement.NewNames(nil, nil))
	adds := func(row string) bool {
		if row == "" {
			return false
		}
		switch tag, text := row[0], row[1:]; tag {
		case rowProcedure, rowBackendUse:
			if !found.spidUser.found && pinsForSPID(text) {
				return true
			}
			return loginValuesCalledIn(text)&^found.loginValues != 0 || tag == rowBackendUse && names.BackendUseOf(text) != 0
		case rowUnreadable, rowThreeParts, rowOwnRow:
			return true
		case rowLogin:
			return text != "1"
		default:
			return tag == rowNoPermission
		}
	}
	for batch := range slices.Chunk(slices.Compact(ids), maxBatch) {
		rows, _, err := askForRow(s.ask, changedTextQuery(s.catalog.key.Database, batch, s.reader.bucket == nil), rowEnd)
		if err != nil || slices.ContainsFunc(rows, adds) {
			return false
		}
	}
	return true
}

// applyDiff stores own as the state of the catalog's database, and drops the summaries that depend on
// the changed objects. The caller holds the library's lock.
func (c *catalog) applyDiff(own *database, d objectDiff) {
	c.databases[""] = own
	c.leaveCodeSet()
	c.preload.reset()
	if size, _ := c.lib.pool(); size == 1 {
		c.preload.due = true
	}
	c.publish()
	event := c.lib.events.Add(1)
	var changed pendingChanges
	for _, o := range d.changed {
		changed.add(objectEvent{o.objectKey, event})
		c.sources.add(objectEvent{o.objectKey, event})
	}
	for _, e := range c.entries {
		if e.module == nil || changed.affect(e.dependencies, event) {
			e.evict()
		}
	}
	c.advanceVersion()
}

// leaveCodeSet leaves the catalog's code set, whose manifest is outdated, but keeps its summaries.
func (c *catalog) leaveCodeSet() {
	cache := c.lib.cache()
	var analyses map[string]*analysis
	if c.shared.current {
		cache.withLock(func() { analyses = maps.Clone(c.shared.set.analyses) })
	}
	c.shared.leave(cache)
	for key, a := range analyses {
		if c.entries[key] == nil {
			module, size := c.lib.part.intern(a.module)
			e := c.newEntry(key)
			e.result = result{module: module, dependencies: a.dependencies, knowledge: codeRead}
			e.updateSize(size)
		}
	}
}
