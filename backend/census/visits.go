package census

import "time"

// A server that is down is asked for its name again, with a back-off that doubles between these
// limits. No client needs these logins, and each one that fails adds to the server's error log.
const (
	minNameLookupInterval = time.Minute
	maxNameLookupInterval = 16 * time.Minute
)

// nameLookupSchedule schedules the logins that ask a server for its name.
type nameLookupSchedule struct {
	next     time.Time
	interval time.Duration
}

// DueVisits returns the addresses at which to log in now, only to learn the server's name. These
// servers have never answered a login. DueVisits also schedules the next attempt for each, with a
// back-off.
//
// The names must be known before a failover. An unidentified address may lead to a server that is
// already full, where even one login would exceed the limit.
func (c *Census) DueVisits(addresses []string, now time.Time) (due []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, address := range addresses {
		s := c.server(address)
		if v := &s.nameLookups; s.sessionRespondedAt.IsZero() && s.is(Responsive) && !now.Before(v.next) {
			v.interval = min(max(2*v.interval, minNameLookupInterval), maxNameLookupInterval)
			v.next, due = now.Add(v.interval), append(due, address)
		}
	}
	return due
}
