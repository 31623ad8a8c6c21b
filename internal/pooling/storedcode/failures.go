package storedcode

import (
	"slices"
	"time"
)

// maxFailedLookups bounds the failed lookups that a catalog repeats without being asked.
const maxFailedLookups = maxBatch

// failures tracks a catalog's lookups whose result is codeUnknown. Unlike their cache entries, it survives
// changes and evictions, so the problem is reported continuously. The library's lock guards it.
type failures struct {
	lookups []lookup // the least recently attempted first
	problem *Problem // the latest cause; nil if there are no lookups
	retryAt time.Time

	answeredKinds lookupKind // the kinds of lookups that the server has ever answered
	conceded      bool       // Client.Concede has put an entry.assumedSummary into effect
}

// record notes the result of a lookup. cause may be nil.
func (f *failures) record(l lookup, k knowledge, cause *Problem, now time.Time) {
	f.lookups = slices.DeleteFunc(f.lookups, func(o lookup) bool { return o == l })
	if k == codeUnknown && cause != nil {
		f.problem = cause
	}
	if k == codeUnknown && f.problem != nil && len(f.lookups) < maxFailedLookups {
		f.lookups = append(f.lookups, l)
		f.retryAt = now.Add(maxRetryDelay)
	}
	if len(f.lookups) == 0 {
		f.lookups = nil
		f.problem = nil
		f.conceded = false
	}
}

// markTriggerUnknown gives a hidden trigger the result codeUnknown, if a client's login has looked it up
// because the server rejects the bucket's login. The bucket's login might be able to read the trigger.
func (g *graphRead) markTriggerUnknown(n *node) {
	c := g.source.catalog
	b := c.lib.login.Load()
	if n.kind == querySummary || g.databases[n.database].canViewDefinitions || b == nil || !b.rejected() || b.conceded.Load() {
		return
	}
	n.knowledge = codeUnknown
	n.assumed = true
	g.permissionProblem = &Problem{Database: c.key.Database, User: c.key.User, Err: ErrPermission, At: time.Now()}
}

// retryFailed repeats failed lookups until one fails again, so that a problem ends even if no client
// needs the code.
func (s source) retryFailed() error {
	for range maxFailedLookups {
		due := s.catalog.nextFailed(time.Now())
		if due == nil {
			break
		}
		if _, err := s.read(due, nil); err != nil {
			return err
		}
	}
	return nil
}

// nextFailed returns the failed lookup to repeat now, if any. It takes the library's lock.
func (c *catalog) nextFailed(now time.Time) []lookup {
	defer c.lib.lock()()
	f := &c.failures
	if len(f.lookups) == 0 || now.Before(f.retryAt) || len(c.wanted) > 0 {
		return nil
	}
	return []lookup{f.lookups[0]}
}

// withholdAssumption sets the summary of n aside if that summary assumes that code whose lookup failed
// leaves no session state. Requests get such a summary only after Client.Concede. The result reports
// whether the summary was set aside. The caller holds the library's lock.
func (c *catalog) withholdAssumption(e *entry, n *node) bool {
	e.assumedSummary = nil
	if !n.assumed || n.module == nil || c.failures.conceded {
		return false
	}
	e.assumedSummary = n.module
	c.lib.catalogsWithAssumptions[c] = struct{}{}
	return true
}

// Concede is called when unread-code pins make other clients wait. On a server that always rejects the
// lookups, those pins would never end. So triggers, functions and views that have never been readable
// are treated as hidden code, which pins no client, until they are read.
func (k *Client) Concede() {
	if k.view != nil && k.view.lib.concede() {
		k.view.lib.holders.wakeAll()
	}
}

func (l *Library) concede() (changed bool) {
	defer l.lock()()
	for c := range l.catalogsWithAssumptions {
		for _, e := range c.entries {
			if e.assumedSummary != nil {
				e.module = e.assumedSummary
				e.assumedSummary = nil
				c.failures.conceded = true
				changed = true
			}
		}
	}
	clear(l.catalogsWithAssumptions)
	if b := l.login.Load(); changed && b != nil && b.rejected() {
		b.conceded.Store(true) // each login has its own catalog, and must not cause the same wait again
	}
	return changed
}

// Retry discards the cached refusals, because an operator may have corrected their cause.
func (l *Library) Retry() {
	defer l.lock()()
	now := time.Now()
	for _, c := range l.catalogs {
		c.retryNow()
		if list := c.sources.current(); list != nil && list.refused {
			c.discardSourceList()
		}
		if c.lacksAccess() {
			c.recheckAt = now
		}
	}
}

// lacksAccess reports whether a login with more permissions might read more of the catalog's code. The
// caller holds the library's lock.
func (c *catalog) lacksAccess() bool {
	for _, d := range c.databases {
		if !d.gone() && !d.canViewDefinitions {
			return true
		}
	}
	return c.failures.problem != nil
}
