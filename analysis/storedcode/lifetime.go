package storedcode

import (
	"math"
	"sync/atomic"
	"time"
)

// A change event invalidates what the library has read. Checks find the changes that were not
// announced, but they do not see permissions, computed columns or security policies. Results that
// depend on those also expire: the source list, a login's access, and provisional entries.

// uncheckedLifetime is how long a result is used if checks cannot confirm it.
const uncheckedLifetime = time.Minute

// moment is a time, and the number of the last change event then.
type moment struct {
	event uint64
	at    time.Time
}

func (l *Library) now() moment { return moment{l.events.Load(), time.Now()} }

// coversChanges reports whether a query's result reflects all the catalog's changes that a request must see.
// read is the last change event before the query, and use the last one before the request. Later changes are
// concurrent with the request and are ignored; otherwise frequent DDL would keep a request waiting.
func (c *catalog) coversChanges(read, use uint64) bool { return read >= min(c.changedAt.Load(), use) }

// isFresh reports whether a result that checks cannot confirm may be used at the given moment.
func (c *catalog) isFresh(read, use moment, maxAge time.Duration) bool {
	return c.coversChanges(read.event, use.event) && use.at.Sub(read.at) < maxAge
}

// expiry marks a catalog as unusable. The zero value is not set.
type expiry struct {
	until atomic.Int64 // since clockStart; 0 if not set
}

func (e *expiry) set()                   { e.until.Store(math.MaxInt64) }
func (e *expiry) setFor(d time.Duration) { e.until.Store(int64(time.Since(clockStart) + d)) }
func (e *expiry) clear()                 { e.until.Store(0) }

func (e *expiry) holds() bool {
	until := e.until.Load()
	return until != 0 && int64(time.Since(clockStart)) < until
}
