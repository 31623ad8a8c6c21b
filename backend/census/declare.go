package census

import (
	"slices"
	"time"
)

// Declare records an operator's statement that the server at address is distinct from every other server
// that has connections now. Those connections stop counting toward the limit at address, and Declare
// returns their number. This includes the IP addresses that DNS has removed from its host name.
//
// The statement holds even if the servers report the same name, as a standby may. It ends for each
// of the other servers when that server's last connection ends.
func (c *Census) Declare(address string) (connections int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	declared := c.server(address)
	for _, h := range declared.hostIPs {
		if h.removalConfirmed && !h.inDNS && h.entryCount > 0 {
			h.declaredDistinct = true
			c.markStuck(h)
			connections += h.entryCount
		}
	}
	for _, s := range c.servers {
		if s == declared || s.entryCount == 0 {
			continue
		}
		c.declared.Store(true)
		if s.distinctFrom == nil {
			c.distinctCount.Add(1)
		}
		if !slices.Contains(s.distinctFrom, declared) {
			s.distinctFrom = append(s.distinctFrom, declared)
		}
		connections += s.entryCount
	}
	return connections
}

// Declared reports whether Declare has ever taken effect, or an IP address has ever been stuck (hostIP.stuck). From
// then on, the bucket's total does not enforce each server's limit, so connections need Admit instead of Add.
func (c *Census) Declared() bool { return c.declared.Load() }

// Elsewhere counts the connections to all other addresses that were admitted before the given time, and may be sessions.
func (c *Census) Elsewhere(address string, before time.Time) (connections int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.server(address)
	for e := range c.entries {
		if e.server != s && e.preLoginDone && e.admittedAt.Before(before) {
			connections++
		}
	}
	return connections
}
