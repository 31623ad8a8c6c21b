package census

import "time"

// LastData returns when a logged-in connection to one of a bucket's current addresses last received data. It
// returns zero if that is unknown.
func (c *Census) LastData(current []string, now time.Time) (last time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := range c.entries {
		if e.lastData == nil || e.closed() || e.isFormer(current) {
			continue
		}
		if ago := e.lastData(); ago >= 0 && now.Add(-ago).After(last) {
			last = now.Add(-ago)
		}
	}
	return last
}

// GreetedSince reports whether a server has answered PRELOGIN on an open connection that began at t or later.
func (c *Census) GreetedSince(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := range c.entries {
		if e.preLoginDone && !e.admittedAt.Before(t) {
			return true
		}
	}
	return false
}
