package storedcode

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

// Functions and views change no session state, so they are not read by name. But a few depend on
// the backend, through @@SPID or a value that is fixed at login. Only a search of all definitions
// finds those. It runs once after each change, concurrently with the lookups.

const (
	// maxUseQueries limits the queries of one search. The first query finds the objects that depend
	// on the backend directly. Each later query finds the users of objects found so far.
	maxUseQueries = 16
	// maxQuickSearchTime is the longest that a search can take and still count as quick. When a
	// search is repeated, requests wait for it only if the previous run was quick.
	maxQuickSearchTime = 250 * time.Millisecond
	// searchPauseFactor sets the pause before a slow search is repeated, as a multiple of
	// its duration.
	searchPauseFactor = 10
)

// backendWords returns the words, such as @@spid, that can make a definition depend on the backend.
// SQL Server only finds the definitions that contain them. The analyzer then decides whether the
// dependency is real.
func backendWords() []string { return append([]string{"@@spid"}, statement.LoginValueCalls...) }

// findings are the result of searching a database's definitions for
// dependencies on the backend.
type findings struct {
	uses  map[string]statement.BackendUse // backend dependencies, by name of function, view, synonym or table
	login statement.LoginValues           // the login values that any definition mentions
	// denied means that definitions may be hidden from the login.
	denied bool
	digest string // digest of the database's manifest, if it was requested
}

func (f findings) addTo(names *statement.Names) *statement.Names {
	if len(f.uses) > 0 {
		names = names.WithBackendUses(f.uses)
	}
	return names.WithLoginValues(f.login)
}

func (f findings) size() int { return 80 * len(f.uses) }

// search finds the objects whose results depend on the backend. It runs the given query, then looks
// for objects that use the ones found, and repeats. After an error it returns the findings so far.
func search(ask queryFunc, database string, first request) (f findings, err error) {
	var pending []string
	names := statement.NewNames(nil, nil)
	for n, query := 0, first; n < maxUseQueries; n++ {
		rows, err := ask(query)
		if err != nil {
			return f, err
		}
		found := f.recordRows(rows, names)
		names = names.WithBackendUses(found)
		if pending = append(pending, slices.Sorted(maps.Keys(found))...); len(pending) == 0 {
			break
		}
		words := pending[:min(len(pending), maxBatch)]
		query, pending = backendUseQuery(database, words), pending[len(words):]
	}
	return f, nil
}

// searchWithDigest is like search, but its first query also asks for the digest of the database's
// manifest. If the server refuses that query, it searches again without the digest.
func searchWithDigest(ask queryFunc, database string, first request, salt string) (findings, error) {
	f, err := search(ask, database, request{first.kind, first.text + unionAll + digestSelect(database, salt)})
	if err != nil && !transient(err) && !isDatabaseUnavailable(err) {
		return search(ask, database, first)
	}
	return f, err
}

// recordRows records the rows of a search query, and returns the newly found
// dependencies on the backend.
func (f *findings) recordRows(rows []string, names *statement.Names) map[string]statement.BackendUse {
	found := map[string]statement.BackendUse{}
	for _, row := range rows {
		if row == "" {
			continue
		}
		switch row[0] {
		case rowLogin:
			f.denied = row[1:] != "1"
		case rowDigest:
			f.digest = strings.Clone(row[1:])
		case rowNoPermission:
			f.denied = true
		case rowLoginValues:
			for _, call := range strings.Fields(row[1:]) {
				f.login |= statement.LoginValueOf(call)
			}
		case rowBackendUse:
			name, text, _ := strings.Cut(row[1:], "\x01")
			if use := names.BackendUseOf(text); use&^f.uses[name] != 0 {
				if name = strings.Clone(name); f.uses == nil {
					f.uses = map[string]statement.BackendUse{}
				}
				f.uses[name] |= use
				found[name] = f.uses[name]
			}
		}
	}
	return found
}

// startSearch submits the search if it is due. The caller holds the library's lock.
func (c *catalog) startSearch() {
	if !c.searchDue.Load() || c.lib.submit(&c.search, routine).done == nil {
		c.searching.Store(false)
	}
}

// searchJob searches a catalog's own database. Until it succeeds, the previous findings apply.
type searchJob catalog

func (j *searchJob) run(ctx context.Context, w *worker) error {
	c := (*catalog)(j)
	unlock := c.lib.lock()
	own, due := c.databases[""], c.searchDue.Load()
	if c.search.slow {
		w.timeout = searchTimeout
	}
	unlock()
	if own == nil || !due {
		return nil
	}
	var found findings
	var listing *manifest
	var took time.Duration
	read := false
	err := c.withReader(ctx, w, func(r reader, ask queryFunc) (err error) {
		shared := r.bucket == nil && !r.partial
		before := w.queryTime
		query, cache := searchQuery(c.key.Database, shared), c.lib.cache()
		if r.partial || own.staleDates {
			found, err = search(ask, c.key.Database, query)
		} else {
			found, err = searchWithDigest(ask, c.key.Database, query, cache.salt())
		}
		if took = w.queryTime - before; err == nil && !r.partial && found.denied {
			return ErrPermission
		}
		read = err == nil
		if read {
			listing = cache.manifestFor(newCodeKey(found.digest, own, found), ask, c.key.Database)
		}
		return err
	})

	defer c.lib.lock()()
	if c.slowSearch = took > maxQuickSearchTime; c.slowSearch {
		c.search.retryAt = time.Now().Add(searchPauseFactor * took)
	}
	c.search.slow = c.slowSearch || c.search.slow && !read // searches count as slow until one has finished quickly
	current := c.databases[""] == own
	if current || err != nil || c.slowSearch {
		defer c.searching.Store(false)
	}
	if err != nil && w.problem != nil {
		c.problem = w.problem
	}
	if !read || c.evicted {
		return err
	}
	if current {
		defer c.searchDue.Store(false) // deferred, so that the findings are published first
	}
	if differs := !maps.Equal(found.uses, c.searchFindings.uses); differs || found.login != c.searchFindings.login {
		c.searchFindings = found
		c.publish()
		if differs { // summaries depend on the findings
			c.clear(everything)
			c.preload.reset()
		} else {
			c.version.Store(c.lib.cache().versions.Add(1))
		}
	}
	if current {
		c.share(listing)
	}
	c.updateSize()
	return nil
}
