package bucket

import "time"

// rateLimited reports whether Settings.LoginRate forbids starting a login now.
func (s *state) rateLimited() bool { return s.rate.Delay(s.now) > 0 }

// scheduleNextLogin starts a timer for waiters that are blocked only for a time. The timer calls
// serveNext at the earliest of these moments: when the rate limits allow the next login or
// replacement, when a refused pool key may try again, when a request that will pin may be served,
// and when lookups and the requests that wait
// for them are reviewed. No timer is started if one will already fire by then.
func (s *state) scheduleNextLogin() []effect {
	if s.queue.waiting == 0 {
		return nil
	}
	after := max(s.rate.Delay(s.now), s.pace.next.Sub(s.now))
	for _, due := range [...]time.Time{s.pins.due, s.room.due, s.loans.due, s.reach.refused.due(s.now)} {
		if wait := due.Sub(s.now); wait > 0 && (after == 0 || wait < after) {
			after = wait
		}
	}
	at := s.now.Add(after)
	if after == 0 || s.loginAt.After(s.now) && !s.loginAt.After(at) {
		return nil
	}
	s.loginAt = at
	return []effect{doAwaitLogin{after}}
}

// doAwaitLogin starts a timer that sends loginDue.
type doAwaitLogin struct{ after time.Duration }

func (doAwaitLogin) effect() {}

// loginDue means that another login may start.
type loginDue struct{}

func (loginDue) bucketMsg() {}

func (s *state) handleLoginDue(now time.Time) []effect {
	s.now = now
	return s.serveNext()
}
