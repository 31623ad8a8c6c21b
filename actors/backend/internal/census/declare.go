package census

import (
	"slices"
	"time"
)

// Declare records an operator's statement that address leads to a different server from all other
// addresses with connections, and returns the number of those connections. It overrides server
// names, which a standby may share. It applies to each of those addresses until that address's
// last connection has ended.
func (c *Census) Declare(address string) (connections int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	declared := c.server(address)
	for _, s := range c.servers {
		if s == declared || s.entries == 0 {
			continue
		}
		c.declared.Store(true)
		if s.distinctFrom == nil {
			c.distinctCount.Add(1)
		}
		if !slices.Contains(s.distinctFrom, declared) {
			s.distinctFrom = append(s.distinctFrom, declared)
		}
		connections += s.entries
	}
	return connections
}

// Declared reports whether Declare has ever taken effect. From then on the bucket's own count no
// longer bounds each server, so connections need Admit instead of Add.
func (c *Census) Declared() bool { return c.declared.Load() }

// Elsewhere counts the connections to all other addresses that were admitted before the given time.
func (c *Census) Elsewhere(address string, before time.Time) (connections int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.server(address)
	for e := range c.entries {
		if e.server != s && e.admittedAt.Before(before) {
			connections++
		}
	}
	return connections
}
