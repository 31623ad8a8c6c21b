package bucket

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
)

// passwordSchedule plays random events on a trustRig, whose login the server disables at some point.
type passwordSchedule struct {
	*trustRig
	rng        *rand.Rand
	due        []func() []effect // dials, closes and releases that have yet to complete
	idle       []actor.ID        // connected sessions without a request
	tooLate    map[actor.ID]bool // sessions that logged in when the password could no longer be trusted
	disabledAt time.Time
}

func (p *passwordSchedule) run(effects []effect) {
	for len(effects) > 0 {
		effects = append(effects[1:], p.do(effects[0])...)
	}
	cs := &p.conns
	if cs.open > p.limit() || cs.unaccounted() != 0 || p.reach.pendingLogins != len(cs.dials)+len(cs.slotRecipients) {
		p.t.Fatalf("%d connections are open, %d unaccounted for, and %d logins pending", cs.open, cs.unaccounted(), p.reach.pendingLogins)
	}
}

func (p *passwordSchedule) do(e effect) []effect {
	switch e := e.(type) {
	case doServeNext:
		return p.serveNext()
	case doRetry:
		p.due = append(p.due, func() []effect { return p.retry(e.breaker) })
	case doClose:
		p.due = append(p.due, func() []effect { return p.handleCloseResult(e.slotRecipient) })
	case doClean:
		p.due = append(p.due, func() []effect { return p.handleCleanResult(e.conn, e.check, nil, p.now) })
	case doDial:
		p.due = append(p.due, func() []effect { return p.completeDial(e.dial) })
	case doReplyFromCache:
		p.logins.Retain(e.req.loginID(), e.req.Login)
		p.idle = append(p.idle, e.req.Session)
	case doGrant:
		if p.tooLate[e.req.Session] {
			p.t.Fatalf("session %v got a connection with a disabled login", e.req.Session)
		}
		p.due = append(p.due, func() []effect {
			if p.transaction {
				p.idle = append(p.idle, e.req.Session)
			}
			return p.release(e.req.Session, e.lease.ID, Unused, p.now)
		})
	}
	return nil
}

func (p *passwordSchedule) completeDial(d *dial) []effect {
	switch {
	case p.rng.IntN(8) == 0:
		return p.handleDialResult(d, nil, errUnreachable, p.now)
	case !p.now.Before(p.disabledAt):
		return p.handleDialResult(d, nil, errPassword, p.now)
	}
	c := newConn(d.req.Key, p.now)
	c.Answer = &backend.Answer{Database: p.database}
	return p.handleDialResult(d, c, nil, p.now)
}

// takeRandom removes an element of a list that is not empty.
func takeRandom[T any](rng *rand.Rand, list *[]T) T {
	i := rng.IntN(len(*list))
	v := (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return v
}

func (p *passwordSchedule) event() []effect {
	switch n := p.rng.IntN(40); {
	case n < 7:
		p.tooLate[p.sessions+1] = p.now.Sub(p.disabledAt) >= testTrust
		return p.logIn()
	case n < 13 && len(p.idle) > 0:
		return p.ask(takeRandom(p.rng, &p.idle))
	case n < 32 && len(p.due) > 0:
		return takeRandom(p.rng, &p.due)()
	case n == 32:
		return p.pause()
	case n < 36:
		return p.resume()
	}
	return p.tick(p.now.Add(time.Duration(p.rng.IntN(4))*time.Second), nil)
}

// Under any schedule, checks keep the limit, every request gets a reply, and a disabled login gets no connection.
func TestPasswordChecksUnderRandomSchedules(t *testing.T) {
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 0))
		p := &passwordSchedule{trustRig: newTrustRig(t, 1+rng.IntN(3), seed%3 > 0), rng: rng, tooLate: map[actor.ID]bool{}}
		p.disabledAt = p.now.Add(time.Duration(rng.IntN(60)) * time.Second)
		for range 300 {
			p.run(p.event())
		}
		p.run(p.resume())
		for i := 0; len(p.pending)+len(p.due) > 0; i++ {
			if i == 10_000 {
				t.Fatalf("seed %d: %d requests have no reply", seed, len(p.pending))
			}
			if len(p.due) > 0 {
				p.run(takeRandom(rng, &p.due)())
			} else {
				p.run(append(p.tick(p.now.Add(time.Second), nil), p.refuseTimedOut(p.now)...))
			}
		}
	}
}
