package node

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

const (
	// rejectionLogInterval is the minimum time between warnings that the bucket's login was rejected.
	// It is shorter than the delay before that login is retried, so each failed retry is logged.
	rejectionLogInterval = time.Minute
	// maxUnreadable is how many unreadable databases are remembered, so that each gets exactly one
	// warning. Failures in further databases go to the ordinary rate-limited log.
	maxUnreadable = 10_000
)

// catalogFailures logs and counts a bucket's failed catalog queries. Two failures get a special
// warning with a remedy: the server rejects the bucket's own login, or that login cannot read a
// database's definitions.
type catalogFailures struct {
	log      *slog.Logger
	failures *roundtrip.Failures

	mu         sync.Mutex
	rejectedAt time.Time
	unreadable map[string]bool // databases that have been logged as unreadable
}

// reset forgets the logged failures. It is called when the bucket's login changes.
func (c *catalogFailures) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rejectedAt, c.unreadable = time.Time{}, nil
}

func (c *catalogFailures) report(p storedcode.Problem) {
	if p.ByBucket && !p.Expected && c.warn(p) {
		c.failures.Count(roundtrip.Catalog)
		return
	}
	c.failures.Report(roundtrip.Failure{Purpose: roundtrip.Catalog, Database: p.Database, User: p.User, Err: p.Err, Cause: p.Cause(), Expected: p.Expected})
}

// warn logs the special warning for p, unless it has already done so. It returns true in both cases.
// It returns false if p gets no special warning, and so needs ordinary logging.
func (c *catalogFailures) warn(p storedcode.Problem) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case errors.Is(p.Err, storedcode.ErrCredentials):
		if c.rejectedAt.IsZero() || p.At.Sub(c.rejectedAt) > rejectionLogInterval {
			c.rejectedAt = p.At
			c.log.Warn("the bucket's login was rejected; clients without VIEW DEFINITION stay pinned after procedure calls",
				"user", p.User, "err", p.Err, "remedy", "correct the bucket's username and password, or the login on the server, then reload")
		}
	case !errors.Is(p.Err, storedcode.ErrDatabase) && !errors.Is(p.Err, storedcode.ErrPermission):
		return false
	case c.unreadable[p.Database]:
	case len(c.unreadable) == maxUnreadable:
		return false
	default:
		if c.unreadable == nil {
			c.unreadable = map[string]bool{}
		}
		c.unreadable[p.Database] = true
		c.log.Warn("the bucket's login cannot read definitions; clients without VIEW DEFINITION stay pinned after procedure calls",
			"user", p.User, "database", p.Database, "err", p.Err,
			"remedy", "create a user for the login in this database and GRANT VIEW DEFINITION, or (not on Amazon RDS) GRANT CONNECT ANY DATABASE, VIEW ANY DEFINITION")
	}
	return true
}
