package node

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/pooling/roundtrip"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
)

const (
	// rejectionLogInterval is how long further login rejections are not logged after the first. The
	// delay before the login is retried is longer than this.
	rejectionLogInterval = time.Minute
	// maxUnreadable limits how many unreadable databases get a one-time warning. Others share the
	// usual rate limit.
	maxUnreadable = 10_000
)

// catalogFailures logs and counts the failed catalog queries of a bucket. Two kinds of failure of
// the bucket's own login get warnings with a remedy.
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

// warn logs a failure of the bucket's login, unless it is a repeat. It reports whether this call or
// an earlier one has logged a warning for the failure.
func (c *catalogFailures) warn(p storedcode.Problem) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case errors.Is(p.Err, storedcode.ErrCredentials):
		if c.rejectedAt.IsZero() || p.At.Sub(c.rejectedAt) > rejectionLogInterval {
			c.rejectedAt = p.At
			c.log.Warn("the bucket's login was rejected; clients without VIEW DEFINITION stay pinned after procedure calls",
				"user", p.User, "err", p.Err, "remedy", "correct the bucket's username and password, then reload")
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
			"user", p.User, "database", p.Database, "err", p.Err, "remedy", "create a user for the login in this database and GRANT VIEW DEFINITION to it")
	}
	return true
}
