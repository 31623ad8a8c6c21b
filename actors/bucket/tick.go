package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket/internal/logins"
)

// tick does what is due by the clock: expiry of idle connections beyond
// MinIdle, of old ones, health checks, and opening connections up to MinIdle
// with a login of key warm, if there is one.
func (s *state) tick(now time.Time, warm *backend.Key) []effect {
	s.now, s.minIdle.key = now, warm
	s.reach.slowLogins(s.conns.dials)
	s.queue.flow.tick()
	s.reach.forgetAway(now)
	out := append(s.recallAll(now), s.overdue(now)...)
	out = append(out, s.yield()...)
	for _, c := range s.conns.idle.oldestFirst() {
		stale := s.set.MaxIdleTime > 0 && now.Sub(c.IdleSince) >= s.set.MaxIdleTime && s.conns.idle.len() > s.set.MinIdle
		why := ""
		switch {
		case s.conns.surplus(s.limit()) > 0:
			why = "over the limit"
		case c.Retired():
			why = "retired"
		case s.set.tooOld(c, now):
			why = "max_lifetime"
		case stale:
			why = "max_idle_time"
		}
		switch {
		case why != "":
			s.conns.idle.remove(c)
			out = append(out, s.close(c, why))
		case s.set.CheckEvery > 0 && now.Sub(c.CheckedAt) >= s.set.CheckEvery && s.queue.waiting == 0:
			s.conns.idle.remove(c)
			out = append(out, s.conns.clean(c, true))
		}
	}
	out = append(out, s.keepIdle(now)...)
	s.vacancies.forgetVacant(&s.conns, now)
	if !s.paused {
		s.logins.PruneAnswers(s.conns.hasKey())
	}
	s.accounts.forget()
	s.throttle.Expire(now)
	s.lockout.Expire(now)
	out = append(out, s.refuseStranded()...)
	s.checkStall(now)
	s.conns.idle.purge()
	s.queue.groups.purge()
	s.logins.Expire(now)
	return append(out, s.offer()...) // one may have been lost on a full mailbox
}

// configure takes new settings. Above a lowered limit idle connections are
// closed at once; those in use are when they come back.
func (s *state) configure(set Settings) []effect {
	s.apply(set)
	return slices.Concat(s.recallAll(s.now), s.conns.shrink(s.limit(), false), s.offer())
}

// recycle makes every connection born before now end with its present use, and
// forgets the credentials they proved: the server may be another one.
func (s *state) recycle(now time.Time) []effect {
	s.oldest = now
	s.logins.ForgetServer()
	s.lockout = logins.NewLockout()
	clear(s.reach.away)
	s.reach.reached, s.reach.server, s.reach.unreachableAt = false, breaker{}, time.Time{}
	return append(s.recallAll(now), s.closeIdle("target changed")...)
}

// shut refuses everything from now on and closes what is idle. Leases go on
// until they are given back.
func (s *state) shut() []effect {
	s.closed = true
	out := append(s.recallAll(s.now), s.closeIdle("shutting down")...)
	for _, r := range s.inLine() {
		out = append(out, s.refuse(r, errClosed)...)
	}
	return out
}

func (s *state) closeIdle(why string) []effect {
	var out []effect
	for s.conns.idle.len() > 0 {
		out = append(out, s.close(s.conns.idle.takeOldest(), why))
	}
	return out
}

// closeIdleOf closes the idle connections of one key.
func (s *state) closeIdleOf(key backend.Key, why string) []effect {
	var out []effect
	for s.conns.idle.has(&key) {
		out = append(out, s.close(s.conns.idle.take(&key), why))
	}
	return out
}
