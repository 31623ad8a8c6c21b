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
	}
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
