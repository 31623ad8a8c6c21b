// Package modules is the former interface to the analysis of stored procedures and triggers. It now
// adapts package storedcode, which reads definitions in the background.
//
// Deprecated: a node no longer uses it. It remains for programs that were written against it.
package modules

import (
	"errors"
	"sync"

	"sluice.internal/sluice.git/internal/pooling/storedcode"
)

// Ask runs a query that selects one column of text. An error means that the
// connection is unusable. The boolean result is false if the server has refused
// the query, or if its response was not a result set of at most MaxResponse bytes.
type Ask func(sql string) (rows []string, told bool, err error)

// MaxResponse is the longest response that an Ask has to keep, in bytes.
const MaxResponse = storedcode.MaxResponse

// Batch wraps the query of an Ask in a scope with its own SET options.
func Batch(query string) string { return storedcode.Batch(storedcode.Query{Text: query}) }

// Place identifies a database and the login that accesses it.
type Place struct {
	User, Home string // the login's name, and the database that it logs in to
	Database   string
}

// Cache holds the cached data of one or more libraries. The zero value is ready for concurrent use.
type Cache struct {
	// MaxBytes is the memory limit; 0 means the default. It must not change after first use.
	MaxBytes int

	once sync.Once
	core storedcode.Cache
}

func (c *Cache) get() *storedcode.Cache {
	c.once.Do(func() { c.core.MaxBytes = c.MaxBytes })
	return &c.core
}

// Bytes returns the estimated memory in use.
func (c *Cache) Bytes() int { return c.get().Bytes() }

// Library caches the stored code of a bucket. The zero value is ready for concurrent use.
type Library struct {
	// Hidden is called once for each database and login with a procedure that cannot
	// be read. It may be nil.
	Hidden func(p Place, procedure string)
	// ReaderQuery, if not nil, is called for each query. awaited is true if a request needs the
	// query's result.
	ReaderQuery func(awaited bool)
	// Cache is shared with other libraries; nil gives the library its own.
	Cache *Cache

	once sync.Once
	core storedcode.Library

	mu     sync.Mutex
	reader *Reader
}

// Core returns the storedcode.Library that l wraps, for sessions that are
// configured with l. It returns nil if l is nil.
func (l *Library) Core() *storedcode.Library {
	if l == nil {
		return nil
	}
	l.once.Do(func() {
		l.core.Queried, l.core.Failed = l.ReaderQuery, l.failed
		if l.Cache != nil {
			l.core.Cache = l.Cache.get()
		}
		if l.Hidden != nil {
			l.core.Hidden = func(p storedcode.Place, procedure string) { l.Hidden(Place(p), procedure) }
		}
	})
	return &l.core
}

func (l *Library) failed(p storedcode.Problem) {
	l.mu.Lock()
	r := l.reader
	l.mu.Unlock()
	switch {
	case r == nil || p.User != r.user:
	case errors.Is(p.Err, ErrCredentials):
		r.report("", p.Err)
	case errors.Is(p.Err, ErrDatabase), errors.Is(p.Err, storedcode.ErrPermission):
		r.report(p.Database, p.Err)
	}
}

// Shelf returns the stored code of a database, as one login sees it.
func (l *Library) Shelf(p Place) *Shelf {
	return &Shelf{lib: l.Core(), place: p, login: new(shelfLogin)}
}

// ReaderShelf returns a shelf that only the Reader fills. An unqualified name matches the
// objects of that name in every schema.
func (l *Library) ReaderShelf(database string) *Shelf { return l.Shelf(Place{Database: database}) }

// Changed notes that stored code may have changed in any database.
func (l *Library) Changed() { l.Core().Changed(storedcode.AnyDatabase) }

// SetStateless declares which unreadable procedures leave no session state. A pattern
// is name, schema.name or database.schema.name, in which * stands for any text.
func (l *Library) SetStateless(patterns []string) { l.Core().SetStateless(patterns) }

// SetReader sets the Reader that uses the bucket's login; nil means none. It returns the
// previous one, which the caller must close.
func (l *Library) SetReader(r *Reader) (previous *Reader) {
	l.mu.Lock()
	previous, l.reader = l.reader, r
	l.mu.Unlock()
	if r == nil {
		l.Core().SetLogin(nil)
	} else {
		l.Core().SetLogin((*readerLogin)(r))
	}
	return previous
}

// HasReader reports whether a reader is set.
func (l *Library) HasReader() bool { return l.Core().HasLogin() }

// Clear drops everything that the library has cached.
func (l *Library) Clear() { l.Core().Clear() }

// Len returns the number of cached analyses of procedures and triggers.
func (l *Library) Len() (n int) { return l.Core().Len() }

// Moment formerly marked when a request began to inspect stored code. It is now
// empty, because every read sees all changes.
type Moment struct{}

// Now returns the present Moment.
func (l *Library) Now() Moment { return Moment{} }
