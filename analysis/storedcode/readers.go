package storedcode

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A catalog is read with a login that can read all definitions: preferably the bucket's, or else a
// client's. A client without such a login gets a private catalog of the code that it can see.

// The bucket's login normally connects to its default database, and reads other databases by three-part names.
// If that fails, it connects directly to the database that it reads, which serves as well. directLoginDuration is how
// long it does so before it tries the normal way again. On Azure SQL Database, each such try is a failed query.
const directLoginDuration = 15 * time.Minute

// reader is a login with which a database's code can be read, and how that
// login connects.
type reader struct {
	login    Login
	bucket   *bucketLogin // nil for a client's login
	database string       // the database that the bucket's login logs in to; "": its default
	view     *View        // the client's view; nil for the bucket's login
	partial  bool         // accept the result even if the login cannot read all definitions
}

// readerChoice records which logins can read a catalog. The library's lock guards it. Without refusedUntil, a bucket
// login that lacks a user would add a failed login to the server's error log with each check.
type readerChoice struct {
	lastView       *View     // the view that used the catalog last, preferring views with a login
	lastFullReader *View     // the view whose login read all definitions last time
	byBucket       bool      // the last successful reader was the bucket's login
	refusedUntil   time.Time // skip the bucket's login until this time; it could not read an available database
	directUntil    time.Time // log in to the database itself until this time; three-part names fail, as on Azure SQL
}

// candidates returns the ways to read a catalog with the bucket's login and with
// clients' logins, best first.
func (c *catalog) candidates(now time.Time) (bucket, clients []reader) {
	defer c.lib.lock()()
	choice := &c.readers
	if b := c.lib.login.Load(); b != nil && !now.Before(choice.refusedUntil) {
		if !now.Before(choice.directUntil) && b.allows("", now) {
			bucket = append(bucket, reader{login: b.Login, bucket: b})
		}
		if b.allows(c.key.Database, now) {
			bucket = append(bucket, reader{login: b.Login, bucket: b, database: c.key.Database})
		}
	}
	for _, v := range []*View{choice.lastFullReader, choice.lastView} {
		if v != nil && v.login != nil && (len(clients) == 0 || clients[0].view != v) {
			clients = append(clients, reader{login: v.login, view: v, partial: c.key.private() && len(bucket) == 0 && !c.awaitsBucketLogin(now)})
		}
	}
	return bucket, clients
}

// awaitsBucketLogin reports whether the catalog should wait for the bucket's login to work again,
// instead of using a login with fewer permissions. It should if all of these hold:
//   - The bucket's login is backing off, because the server rejected its credentials.
//   - That login read the cached code.
//   - No code change has been announced since the last check.
//
// The caller holds the library's lock.
func (c *catalog) awaitsBucketLogin(now time.Time) bool {
	b := c.lib.login.Load()
	return b != nil && !b.allows(c.key.Database, now) && c.hasCurrentBucketRead()
}

// hasCurrentBucketRead reports whether the bucket's login read the cached code, and no change has been announced
// since the last check. The caller holds the library's lock.
func (c *catalog) hasCurrentBucketRead() bool {
	return c.readers.byBucket && c.checkedEvent.Load() >= c.changedAt.Load()
}

// withReader calls f with the bucket's login and then with clients' logins. It stops at the first
// success or transient failure. If the only logins that work lack VIEW DEFINITION, it gives them
// private catalogs.
//
// Before it assigns private catalogs, it tries the bucket's login once more. The first refusal was
// ambiguous: the server gives the same error for an offline database as for one in which the login has
// no user. By the second attempt, a client's login has shown that the database is online.
func (c *catalog) withReader(ctx context.Context, w *worker, f func(reader, queryFunc) error) error {
	bucket, clients := c.candidates(time.Now())
	var limited []reader // clients' logins that got a response, but lack the permission
	err := errNoLogin
	try := func(readers []reader) (concluded bool) {
		var noUser error // set if a login to the database would fail
		for _, r := range readers {
			if r.database != "" && noUser != nil {
				err = connectError{fmt.Errorf("%w: %w", ErrDatabase, noUser)}
				w.fail(r, c.key.Database, err)
				continue
			}
			noUser, err = c.attempt(ctx, w, r, func(r reader, ask queryFunc) error { return w.guard(func() error { return f(r, ask) }) })
			switch {
			case err == nil:
				c.recordReader(r, len(bucket))
				return true
			case errors.Is(err, ErrPermission) && r.bucket == nil:
				limited = append(limited, r)
			case errors.Is(err, ErrPermission):
				w.fail(r, c.key.Database, err)
			case errors.Is(err, errStarved) && len(limited) == 0: // a pinned client may read the code with its own login
				bucket = nil
			case isLoginRefused(err), failedToConnect(err) && r.bucket == nil && !timedOut(err):
			case transient(err):
				return true
			}
		}
		return false
	}
	if try(bucket) {
		return err
	}
	if errors.Is(err, ErrPermission) { // the login has opened the database, so this refusal counts at once
		unlock := c.lib.lock()
		c.readers.refusedUntil = time.Now().Add(uncheckedLifetime)
		unlock()
	}
	rejection := w.problem
	if try(clients) || len(limited) == 0 {
		return err
	}
	if b := c.lib.login.Load(); b != nil {
		b.databaseIsOnline(c.key.Database, time.Now())
	}
	if again, _ := c.candidates(time.Now()); try(again) {
		return err
	}
	unlock := c.lib.lockOnce()
	defer unlock()
	awaits, current := c.awaitsBucketLogin(time.Now()), c.hasCurrentBucketRead()
	unlock()
	if current && errors.Is(err, ErrLoginFailed) {
		return err
	}
	if awaits {
		w.problem = rejection
		return fmt.Errorf("%w: %w", errNoLogin, ErrCredentials)
	}
	if !c.key.private() {
		c.assignPrivateCatalogs(limited, len(bucket) > 0)
		return nil
	}
	limited[0].partial = true
	try(limited[:1])
	return err
}

// attempt calls f with one reader. If that fails because the bucket's login has no user in the database, the first
// result is the server's error. The caller then skips the direct login to that database, which would only add a failure
// to the server's log. The exception is a contained database, which may have a user with the login's name and password.
func (c *catalog) attempt(ctx context.Context, w *worker, r reader, f func(reader, queryFunc) error) (noUser, err error) {
	ask := w.queryFuncFor(ctx, r, c.key.Database)
	err = f(r, func(q Query) ([]string, error) {
		rows, err := ask(q)
		if r.bucket != nil && r.database == "" && isQueryRefused(err) && hasNumber(err, errorNoUser) {
			noUser = err
		}
		return rows, err
	})
	if noUser != nil && err != nil && !transient(err) {
		rows, _ := ask(containmentQuery(c.key.Database)) // the worker reports any error
		if contained, _ := findTaggedRow(rows, rowContained); contained == "1" {
			noUser = nil
		}
	}
	return noUser, err
}

func isLoginRejected(err error) bool {
	return errors.Is(err, ErrCredentials) || errors.Is(err, ErrDatabase)
}

// isLoginRefused reports whether the server has refused a login, for a final or a temporary reason.
func isLoginRefused(err error) bool { return isLoginRejected(err) || errors.Is(err, ErrLoginFailed) }

// recordReader remembers that r succeeded, so that for a while later reads skip the attempts with
// the bucket's login that failed. bucketWays is how many candidates used the bucket's login: 0, 1
// or 2.
func (c *catalog) recordReader(r reader, bucketWays int) {
	defer c.lib.lock()()
	choice, now := &c.readers, time.Now()
	choice.byBucket = r.bucket != nil
	if choice.byBucket {
		c.lib.loginWorked.Store(true)
	}
	switch {
	case r.bucket == nil:
		choice.lastFullReader = r.view
		if bucketWays > 0 && !c.databases[""].gone() {
			choice.refusedUntil = now.Add(uncheckedLifetime)
		}
	case r.database != "" && bucketWays > 1:
		choice.directUntil = now.Add(directLoginDuration)
	}
}

// assignPrivateCatalogs gives private catalogs to logins that cannot read the shared one.
func (c *catalog) assignPrivateCatalogs(limited []reader, bucketRefused bool) {
	defer c.lib.lock()()
	choice := &c.readers
	if bucketRefused {
		choice.refusedUntil = time.Now().Add(uncheckedLifetime)
	}
	for _, r := range limited {
		v := r.view
		if choice.lastFullReader == v { // other logins must not rely on the code that this one has read
			choice.lastFullReader = nil
			c.changedAt.Store(c.lib.events.Add(1))
		}
		if choice.lastView == v {
			choice.lastView = nil
			c.used.Store(false)
		}
		v.private = true
		v.use(nil).readers.refusedUntil = choice.refusedUntil
	}
}
