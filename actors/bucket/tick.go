package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/backend"
)

// tickInterval is the interval of expiry, health checks and MinIdle maintenance.
const tickInterval = time.Second

// untilTick returns the delay of the next tick. All governors tick together, so that an idle node wakes once.
func untilTick(now time.Time) time.Duration {
	return now.Add(tickInterval).Round(tickInterval).Sub(now)
}

// tick does the bucket's periodic work. It closes idle connections that are too old, retired or
// over the limit. It also closes those that are unneeded or were idle too long, but keeps MinIdle of them.
// It starts health checks, expires cached state and checks for a stall. If warm is not nil, it opens
// connections with that pool key to reach MinIdle.
func (s *state) tick(now time.Time, warm *backend.Key) []effect {
	s.now, s.minIdle.key = now, warm
	s.reach.markSlowLogins(s.conns.dials)
	s.queue.throughput.tick()
	s.updateExpiries()
	s.reviewOrder()
	s.keyUsage.tick(now)
	s.backgroundNeed.tick()
	s.sampleBackgroundNeed()
	s.trimRetained() // a dial may have failed, or the need may have ended
	s.reach.expireBreakers(now)
	out := append(s.recallAll(now), s.refuseOverdueLogins(now)...)
	out = append(out, s.cancelSlowLogin()...)
	s.needs.tick(&s.conns, now, s.settings.MaxIdleTime)
	out = append(out, s.closeUnneeded()...)
	for _, c := range s.conns.idle.oldestFirst() {
		stale := s.settings.MaxIdleTime > 0 && now.Sub(c.IdleSince) >= s.settings.MaxIdleTime && s.conns.idle.len() > s.settings.MinIdle
		why := ""
		switch {
		case s.conns.surplus(s.limit()) > 0:
			why = "over the limit"
		case c.Retired():
			why = "retired"
		case s.settings.tooOld(c, now):
			why = "max_lifetime"
		case stale:
			why = "max_idle_time"
		}
		switch {
		case why != "":
			s.conns.idle.remove(c)
			out = append(out, s.close(c, why))
		case s.settings.CheckEvery > 0 && now.Sub(c.CheckedAt) >= s.settings.CheckEvery && s.queue.waiting == 0:
			s.conns.idle.remove(c)
			out = append(out, s.conns.clean(c, true))
		}
	}
	out = append(out, s.expireSpares()...)
	out = append(out, s.fillMinIdle(now)...)
	s.vacancies.expire(&s.conns, now)
	s.pruneAnswers()
	for _, r := range s.pending {
		r.refreshLimits()
	}
	s.accounts.dropInactive()
	s.throttle.Expire(now)
	s.lockout.Expire(now)
	out = append(out, s.refuseLockedOut()...)
	s.checkStall(now)
	if !s.room.lastSince.IsZero() { // a session clears Lease.Code without notifying the governor
		s.countCodeLoad()
	}
	s.conns.idle.purge()
	s.queue.groups.purge()
	s.logins.Expire(now)
	out = append(out, s.reviewPasswordChecks()...)
	s.turnSlot.review(s)
	return append(out, s.serveNext()...) // in case a wake-up message was lost to a full mailbox
}

// configure applies new settings. Above a lowered limit, idle connections are
// closed immediately and the others on release.
func (s *state) configure(set Settings) []effect {
	s.apply(set)
	return slices.Concat(s.recallAll(s.now), s.shrink(false), s.serveNext())
}

// recycle starts afresh because the server may have changed. Idle connections are closed now, and
// leased ones when they are released. Cached login results and recorded connection failures are
// forgotten.
func (s *state) recycle(now time.Time) []effect {
	s.retireBefore = now
	s.logins.ForgetServer()
	s.lockout = logins.NewLockout()
	clear(s.reach.unavailable)
	s.reach.refused = newRefusedKeys()
	s.reach.hasResponded = false
	s.reach.serverBreaker = breaker{}
	s.reach.unreachableAt = time.Time{}
	return slices.Concat(s.closeSpares(), s.recallAll(now), s.closeIdle("target changed"))
}

// shut refuses all further requests and closes idle connections. Leases
// continue until they are released.
func (s *state) shut() []effect {
	s.closed = true
	out := append(s.recallAll(s.now), s.closeIdle("shutting down")...)
	for _, r := range s.queuedRequests() {
		out = append(out, s.refuse(r, errClosed)...)
	}
	return out
}

// closeIdle closes all idle connections and spares.
func (s *state) closeIdle(why string) []effect {
	return append(s.closeSpares(), s.closeIdleIf(why, func(*backend.Conn) bool { return true })...)
}

// closeIdleIf closes the idle connections for which due is true, longest idle first.
func (s *state) closeIdleIf(why string, due func(*backend.Conn) bool) (out []effect) {
	for _, c := range s.conns.idle.oldestFirst() {
		if due(c) {
			s.conns.idle.remove(c)
			out = append(out, s.close(c, why))
		}
	}
	return out
}
