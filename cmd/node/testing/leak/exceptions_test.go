package leak

import (
	"cmp"
	"maps"
	"sync"
)

// The exceptions to "every response equals the direct one". scripts/leak/README.md explains each.
const (
	exceptFault       = "server-fault"
	exceptNodeEnded   = "node-ended"
	exceptNoRecovery  = "not-recoverable"
	exceptCancelled   = "cancelled"
	exceptUncompared  = "not-compared"
	exceptIdentity    = "identity-lost"
	exceptStatusOnly  = "status-only"
	exceptStalled     = "stalled"
	exceptNumberOnly  = "number-only"
	exceptChained     = "one-done"
	exceptReread      = "reread"
	exceptNewPassword = "new-password"
	exceptUnreadable  = "unreadable-code"
	exceptSmallPool   = "small-pool"
	exceptPoolOfOne   = "pool-of-one"
	exceptDefaults    = "login-defaults"
	exceptLatePeer    = "late-peer"
)

// The exceptions to "an idle client is pinned only while it has state".
const (
	pinUnread     = "unread-code"
	pinUnreadable = "unreadable-code"
	pinRanUnread  = "ran-unread"
)

var (
	oracleExceptions = []string{exceptFault, exceptNodeEnded, exceptNoRecovery, exceptCancelled, exceptUncompared, exceptIdentity, exceptStatusOnly, exceptStalled, exceptNumberOnly, exceptChained}
	dayExceptions    = []string{exceptReread, exceptNewPassword, exceptUnreadable, exceptSmallPool, exceptPoolOfOne, exceptDefaults, exceptLatePeer, exceptChained}
	pinExceptions    = []string{pinUnread, pinUnreadable, pinRanUnread}
)

// counters is a set of named counters. It is safe for concurrent use.
type counters struct {
	mu     sync.Mutex
	counts map[string]int
}

func (c *counters) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[string]int{}
	}
	c.counts[name]++
}

// list formats the counts, and includes the given names even if they are 0.
func (c *counters) list(always ...string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := map[string]int{}
	for _, name := range always {
		all[name] = 0
	}
	maps.Copy(all, c.counts)
	return cmp.Or(formatCounts(all), "none")
}
