package storedcode

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// Functions and views change no session state, so they are not read by name. But a few depend on the
// backend, through @@SPID or a value that is fixed at login. Only a search of all definitions finds those.
// It runs after each change, concurrently with the lookups. Databases with identical code share one search.

const (
	// maxUseQueries limits the queries of one search. The first query finds the objects that depend
	// on the backend directly. Each later query finds the users of objects found so far.
	maxUseQueries = 16
	// maxQuickSearchTime is the longest that a search can take and still count as quick. When a
	// search is repeated, requests wait for it only if the previous run was quick.
	maxQuickSearchTime = 250 * time.Millisecond
	// searchPauseFactor sets the pause before a slow search is repeated, as a multiple of
	// its duration. Without it, frequent DDL would keep one of the server's cores busy with searches.
	searchPauseFactor = 10
)

// backendWords returns the words, such as @@spid, that can make a definition depend on the backend.
// SQL Server only finds the definitions that contain them. The analyzer then decides whether the
// dependency is real.
func backendWords() []string {
	return slices.Concat([]string{"@@identity", "scope_identity", "@@fetch_status", "@@spid"}, statement.LoginValueCalls, statement.SessionViews)
}

// findings are the result of searching a database's definitions for
// dependencies on the backend. They are immutable once the search has ended.
type findings struct {
	uses        map[string]statement.BackendUse  // backend dependencies, by name of function, view, synonym or table
	loginValues statement.LoginValues            // the login values that any definition reads by a function such as HOST_NAME()
	callers     map[statement.LoginValues]string // one such definition for each value
	spidUser    spidUser
	unreadable  []UnreadableModule
	partial     bool // the login may not see all code, or there is too much unreadable code to list
}

// sameValues reports whether two findings give transactions the same login values, for the same reasons.
func (f findings) sameValues(o findings) bool {
	sameCallers := f.loginValues == o.loginValues && maps.Equal(f.callers, o.callers) && f.spidUser == o.spidUser
	return sameCallers && f.partial == o.partial && slices.Equal(f.unreadable, o.unreadable)
}

func (f findings) addTo(names *statement.Names) *statement.Names {
	if len(f.uses) > 0 {
		names = names.WithBackendUses(f.uses)
	}
	return names.WithLoginValues(f.loginValues)
}

func (f findings) size() int { return 80*(len(f.uses)+len(f.callers)) + 160*len(f.unreadable) }

// hiding says how much of a database's code may be hidden from a login.
type hiding uint8

const (
	hidesNothing hiding = iota
	hidesSome           // a DENY applies to single objects
	hidesAny            // the login lacks VIEW DEFINITION
)

// searchResult is what a searcher has learned of a database.
type searchResult struct {
	findings
	mentioned    statement.LoginValues // the login values whose functions appear in any definition, even in a comment
	mentionsSPID bool
	hiding       hiding
	// ownRowReaders has the modules, other than triggers, that read login values from their session's row.
	ownRowReaders map[string]statement.LoginValues
	digest        string    // digest of the database's manifest; "" if there is none
	manifest      *manifest // set if the findings are those of a code set
}

// searchText runs the first query of a search, then looks for objects that use the ones found, and repeats.
func (r *searchResult) searchText(ask queryFunc, database string, policies bool, first Query) error {
	var pending []string
	names := statement.NewNames(nil, nil)
	for n, query := 0, first; ; n++ {
		if n == maxUseQueries {
			r.readAllByName()
			break
		}
		rows, err := ask(query)
		if n > 0 && errors.Is(err, ErrTooLong) { // a short name is part of many definitions
			r.readAllByName()
			break
		}
		if err != nil {
			return err
		}
		found := r.recordRows(rows, names)
		names = names.WithBackendUses(found)
		if pending = append(pending, slices.Sorted(maps.Keys(found))...); len(pending) == 0 {
			break
		}
		words := pending[:min(len(pending), maxBatch)]
		query, pending = dependentsQuery(database, words, policies), pending[len(words):]
	}
	r.loginValues |= r.mentioned & statement.LoginDatabase
	r.partial = r.partial || r.hiding != hidesNothing
	if err := r.findCallers(ask, callerSearch{database: database}, r.mentioned); err != nil {
		return err
	}
	if err := r.findSPIDUser(ask, database); err != nil {
		return err
	}
	if err := r.findAuditTriggers(ask, database); err != nil {
		return err
	}
	return r.findOwnRowReaders(ask, database)
}

// recordRows records the rows of a search or digest query, and returns the newly found
// dependencies on the backend.
func (r *searchResult) recordRows(rows []string, names *statement.Names) map[string]statement.BackendUse {
	found := map[string]statement.BackendUse{}
	for _, row := range rows {
		if row == "" {
			continue
		}
		switch row[0] {
		case rowLogin:
			if row[1:] != "1" {
				r.hiding = max(r.hiding, hidesSome)
			}
		case rowDigest:
			r.digest = strings.Clone(row[1:])
		case rowNoPermission:
			r.hiding = hidesAny
		case rowLoginValues:
			for _, call := range strings.Fields(row[1:]) {
				r.mentioned |= statement.LoginValueOf(call)
				r.mentionsSPID = r.mentionsSPID || call == spidWord
			}
		case rowOwnRow:
			r.recordOwnRow(row[1:])
		case rowBackendUse:
			name, text, _ := strings.Cut(row[1:], "\x01")
			r.addCaller(name, loginValuesCalledIn(text))
			if use := names.BackendUseOf(text); use&^r.uses[name] != 0 {
				name = strings.Clone(name)
				r.addUse(name, use)
				found[name] = r.uses[name]
			}
		}
	}
	r.recordByLookup(rows, found)
	return found
}

// A searcher gets the findings for one state of a database, with as few queries as it can. The caller
// must call close once it has published them.
type searcher struct {
	worker   *worker
	database string
	state    *database
	// tolerates is how much code may be hidden from a login, unless reader.partial is set. Beyond that,
	// search returns ErrPermission.
	tolerates hiding
	known     *findings // the findings, if another search of this state has them already

	searchResult
	succeeded bool
	took      time.Duration // the query time of the last search
	endClaim  func()        // wakes the searches of identical code that wait for this one; may be nil
}

// search asks for the digest, and reads all text only if no code set has the findings for that digest.
func (s *searcher) search(ctx context.Context, r reader, ask queryFunc) error {
	before, tolerates := s.worker.queryTime, s.tolerates
	defer func() { s.took = s.worker.queryTime - before }()
	if r.partial {
		tolerates = hidesAny
	}
	s.close()
	s.searchResult = searchResult{}
	denials := r.bucket == nil
	if tolerates != hidesAny && !s.state.staleDates && !s.state.hasPolicies { // a manifest cannot list policies
		rows, err := ask(digestQuery(s.database, digestSalt, denials))
		if err != nil && (transient(err) || isDatabaseUnavailable(err)) { // any other refusal only prevents sharing the code
			return err
		}
		s.recordRows(rows, statement.NewNames(nil, nil))
		if s.hiding > tolerates {
			return ErrPermission
		}
	}
	if s.reuse(ctx) {
		return nil
	}
	if err := s.searchText(ask, s.database, s.state.hasPolicies, searchQuery(s.database, denials, s.state.hasPolicies)); err != nil {
		return err
	}
	if s.hiding > tolerates {
		return ErrPermission
	}
	return nil
}

// reuse takes the findings from an earlier search of the same code, and reports whether there is no
// need to search. It waits for a concurrent search of that code, but only once, because that search may
// end without findings that can be shared.
func (s *searcher) reuse(ctx context.Context) bool {
	switch {
	case s.digest == "":
		return false
	case definitionCount(s.digest) == 0:
		return true
	}
	cache := s.worker.lib.cache()
	set, other, end := cache.claim(s.digest)
	if other.done != nil && s.known == nil {
		s.worker.release()
		select {
		case <-other.done:
		case <-time.After(time.Until(other.since.Add(maxClaimTime))):
		case <-ctx.Done():
		}
		set, _, end = cache.claim(s.digest)
	}
	switch s.endClaim = end; {
	case set != nil:
		s.findings, s.manifest = set.findings, set.manifest
	case s.known != nil:
		s.findings = *s.known
	}
	return set != nil || s.known != nil
}

// unchanged reports whether the stamp proves that the code has stayed the same since s.state was read, and
// so during the search. Unlike a digest, the stamp also shows a change that was undone.
func (s *searcher) unchanged(ask queryFunc) bool {
	if !s.state.hasReliableStamp() {
		return false
	}
	now, err := readStamp(ask, s.database, noTables)
	return err == nil && now.readActiveDefaults(ask, s.database, s.state) == nil && now.same(s.state)
}

func (s *searcher) close() {
	if s.endClaim != nil {
		s.endClaim()
		s.endClaim = nil
	}
}

// run searches with the logins of c, and then calls the function "after" with the login that has succeeded.
func (s *searcher) run(ctx context.Context, c *catalog, after func(source)) error {
	return c.withReader(ctx, s.worker, func(r reader, ask queryFunc) error {
		err := s.search(ctx, r, ask)
		if err == nil {
			s.succeeded = true
			after(source{c, r, ask, s.worker})
		}
		return err
	})
}

// finish records the error of run, and sets the pause and queue for the next attempt of t. The caller holds the
// library's lock.
func (s *searcher) finish(c *catalog, t *task, err error) {
	if err != nil && s.worker.problem != nil {
		c.problem = s.worker.problem
	}
	t.overran = s.took > maxQuickSearchTime
	if t.overran {
		t.retryAt = time.Now().Add(searchPauseFactor * s.took)
	}
	t.slow = t.overran || t.slow && !s.succeeded // searches count as slow until one has finished quickly
}

// startSearch submits the searches that are due. The caller holds the library's lock.
func (c *catalog) startSearch() {
	if !c.searchDue.Load() || c.lib.submit(&c.search, routine).done == nil {
		c.searchAwaited.Store(false)
	}
	for _, s := range c.otherSearches {
		s.serve(c)
	}
}

// resumeDefinitionSearch submits a search that became due during its pause after a slow or failed attempt.
// Normally a check submits the search, but there may be no further check.
func (c *catalog) resumeDefinitionSearch() {
	if !c.searchDue.Load() && !c.othersUnsearched.Load() {
		return
	}
	defer c.lib.lock()()
	if c.evicted || c.read.done != nil || !c.validAt(c.lib.events.Load()) { // the search follows the check
		return
	}
	if c.searchDue.Load() && c.search.done == nil {
		c.lib.submit(&c.search, routine)
	}
	for _, s := range c.otherSearches {
		if s.task.done == nil {
			s.serve(c)
		}
	}
}

// runSearch searches the catalog's own database. Until it succeeds, the previous findings apply.
func (c *catalog) runSearch(ctx context.Context, w *worker) error {
	cache := c.lib.cache()
	unlock := c.lib.lockOnce()
	defer unlock()
	own, due := c.databases[""], c.searchDue.Load()
	s := searcher{worker: w, database: c.key.Database, state: own}
	if other := c.lib.otherSearches[c.searchKey(c.key.Database)]; other != nil && own != nil && other.covers(own) {
		s.known = new(other.findings)
	}
	c.objects.overlap = new(searchOverlap)
	unlock()
	if own == nil || !due {
		return nil
	}
	defer s.close()
	proven := false
	err := s.run(ctx, c, func(from source) {
		if s.manifest == nil {
			s.manifest = cache.manifestFor(newCodeKey(s.digest, own, s.findings), from.ask, c.key.Database)
			proven = s.manifest != nil && s.manifest.digest == s.digest && !s.manifest.unhashed && s.unchanged(from.ask)
		}
		own = from.latestCoveredState(s.state, s.findings)
		if own != s.state {
			s.manifest = nil // it may describe the earlier state
		}
	})

	defer c.lib.lock()()
	s.finish(c, &c.search, err)
	current := c.databases[""] == own
	if current || err != nil || c.search.overran {
		defer c.searchAwaited.Store(false)
	}
	if !s.succeeded || c.evicted {
		return err
	}
	if current {
		defer c.endSearch() // deferred, so that the findings are published first
	}
	if differs := !maps.Equal(s.uses, c.searchFindings.uses); differs || !s.sameValues(c.searchFindings) {
		c.searchFindings = s.findings
		c.publish()
		if differs { // summaries depend on the findings
			c.clear(everything)
			c.preload.reset()
		} else {
			c.advanceVersion()
		}
	}
	if current {
		c.share(s.manifest, proven)
	}
	c.updateSize()
	return nil
}
