package storedcode

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"
)

// Problem describes why a login could not read stored code.
type Problem struct {
	Database, User string
	Err            error
	At             time.Time
	ByBucket       bool // true if the User field names the bucket's own login
	// Expected marks a refusal that is normal for some servers and logins, and for which
	// there is a fallback query.
	Expected bool
	// DeniedUser is the bucket's own login, if that cannot read the database's definitions either.
	DeniedUser string
}

// Cause names the kind of a problem: lock, permission, login, server_error, connection or error.
func (p Problem) Cause() string {
	const permissionDenied = 229
	switch err := p.Err; {
	case hasNumber(err, errorLockTimeout):
		return "lock"
	case errors.Is(err, ErrPermission), hasNumber(err, permissionDenied):
		return "permission"
	case isLoginRejected(err):
		return "login"
	case errors.Is(err, ErrLoginFailed):
		return "server_error"
	case !isQueryRefused(err):
		return "connection"
	}
	return "error"
}

// Status describes a library.
type Status struct {
	Cached  int           // number of cached catalogs
	Checked int           // cached catalogs that get routine checks
	Delay   time.Duration // how long a change that bypasses Sluice may currently go unnoticed
	Queued  int           // tasks that wait for a worker
	Holds   int           // connections with an unread-code pin

	RejectedUser string // the bucket's own login, if the server has rejected its credentials
}

// Status returns the library's state.
func (l *Library) Status() Status {
	rejected := ""
	if b := l.login.Load(); b != nil && b.rejected() {
		rejected = b.User()
	}
	defer l.lock()()
	s := &l.scheduler
	return Status{
		Cached: len(l.catalogs), Checked: l.rotation.catalogs.Len(), Delay: l.checkDelay(),
		Queued: s.queued(), Holds: int(l.holders.unread.Load()), RejectedUser: rejected,
	}
}

// currentProblem returns why some of the catalog's code is not read, or nil. The caller holds the library's lock.
func (c *catalog) currentProblem() *Problem { return cmp.Or(c.problem, c.failures.problem) }

// deniedUser computes the value for p.DeniedUser. The caller holds the library's lock.
func (c *catalog) deniedUser(p *Problem) string {
	b := c.lib.login.Load()
	if b == nil || b.rejected() || c.readers.refusedUntil.IsZero() || !errors.Is(p.Err, ErrPermission) {
		return ""
	}
	return b.User()
}

// problemRetention is how long the problem of a catalog is reported after its clients have left.
const problemRetention = time.Minute

// Problems returns the catalogs' current problems, ordered by database. For a database that is no
// longer used, it omits problems older than problemRetention. Such a database may have been
// dropped, and no later read would clear its problem.
func (l *Library) Problems() (all []Problem) {
	unlock := l.lock()
	for _, c := range l.catalogs {
		if p := c.currentProblem(); p != nil && (c.hasClients() || c.turn.inRotation() || time.Since(p.At) < problemRetention) {
			all = append(all, *p)
			all[len(all)-1].DeniedUser = c.deniedUser(p)
		}
	}
	unlock()
	slices.SortFunc(all, func(a, b Problem) int { return strings.Compare(a.Database+"\x00"+a.User, b.Database+"\x00"+b.User) })
	return all
}
