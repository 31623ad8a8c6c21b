package throttle

import (
	"crypto/rand"
	"strconv"
	"testing"
	"time"
)

const (
	limit    = 3
	trustFor = 10 * time.Minute
)

var (
	epoch = time.Unix(1e9, 0)
	shop  = Source{Mapped, "shop", "10.0.0.1"}
)

// try returns the outcome of a login with the right password, or with a new wrong one.
func try(p *Passwords, s Source, now time.Time, right bool) string {
	if right {
		return tryPassword(p, s, now, "right")
	}
	return tryPassword(p, s, now, rand.Text())
}

func tryPassword(p *Passwords, s Source, now time.Time, password string) string {
	accepted, right := false, password == "right"
	throttled := p.Check(s, password, now, func() bool {
		accepted = right
		return right
	})
	switch {
	case throttled && accepted:
		return "accepted and throttled"
	case throttled:
		return "throttled"
	case accepted:
		return "accepted"
	}
	return "rejected"
}

func expect(t *testing.T, p *Passwords, s Source, now time.Time, right bool, want string) {
	t.Helper()
	if got := try(p, s, now, right); got != want {
		t.Errorf("%+v after %s, right password %t: %s, want %s", s, now.Sub(epoch), right, got, want)
	}
}

func configured() *Passwords {
	p := NewPasswords()
	p.Configure(limit, trustFor)
	return p
}

func failToLimit(t *testing.T, p *Passwords, now time.Time) {
	t.Helper()
	for range limit {
		expect(t, p, shop, now, false, "rejected")
	}
}

func TestThrottleAppliesToOneSource(t *testing.T) {
	p := configured()
	failToLimit(t, p, epoch)
	expect(t, p, Source{Mapped, "SHOP", shop.Address}, epoch, false, "throttled")
	expect(t, p, shop, epoch, true, "throttled")
	for _, other := range []Source{{HTTP, shop.User, shop.Address}, {Mapped, "other", shop.Address}, {Mapped, shop.User, "10.0.0.2"}} {
		expect(t, p, other, epoch, true, "accepted")
	}
	expect(t, p, shop, epoch, true, "throttled")
	expect(t, p, shop, epoch.Add(minBackoff), true, "accepted")
	failToLimit(t, p, epoch.Add(minBackoff))
}

func TestGuessesSlowDownAndAreForgotten(t *testing.T) {
	p, now, checked := configured(), epoch, 0
	for ; now.Before(epoch.Add(time.Hour)); now = now.Add(time.Second) {
		if try(p, shop, now, false) == "rejected" {
			checked++
		}
	}
	if least := int(time.Hour / MaxBackoff); checked < least || checked > least+2*limit {
		t.Errorf("%d guesses were checked in an hour", checked)
	}
	failToLimit(t, p, now.Add(MaxBackoff+CountTTL))
}

func TestRecentLoginExemptsTheRightPassword(t *testing.T) {
	p := configured()
	expect(t, p, shop, epoch, true, "accepted")
	failToLimit(t, p, epoch)
	expect(t, p, shop, epoch, false, "throttled")
	expect(t, p, shop, epoch, true, "accepted")

	later := epoch.Add(trustFor)
	failToLimit(t, p, later)
	expect(t, p, shop, later, true, "throttled")
}

func TestRepeatedPasswordIsThrottledAndLocksNobodyOut(t *testing.T) {
	for _, limit := range []int{1, 2, 5} {
		for _, others := range []time.Duration{3 * time.Second, 30 * time.Minute} {
			p, checked := NewPasswords(), 0
			p.Configure(limit, 0)
			for d := time.Duration(0); d < time.Hour; d += time.Second / 2 {
				if tryPassword(p, shop, epoch.Add(d), "stale") == "rejected" {
					checked++
				}
				if d > 0 && d%others == 0 {
					expect(t, p, shop, epoch.Add(d), true, "accepted")
				}
			}
			if least := int(time.Hour / MaxBackoff); others > time.Minute && (checked < least || checked > least+2*(limit+4)) {
				t.Errorf("limit %d: the stale password was checked %d times in an hour", limit, checked)
			}
		}
	}
}

func TestRepetitionsEarnNoGuesses(t *testing.T) {
	p, checked := configured(), 0
	for d := time.Duration(0); d < time.Hour; d += time.Second {
		tryPassword(p, shop, epoch.Add(d), "stale")
		if try(p, shop, epoch.Add(d), false) == "rejected" {
			checked++
		}
	}
	if checked > int(time.Hour/MaxBackoff)+2*limit {
		t.Errorf("%d guesses were checked in an hour", checked)
	}
}

func TestRememberedPasswordsAreBounded(t *testing.T) {
	var g Guesses
	for i := range Fingerprint(10 * maxRemembered) {
		g.Add(0, epoch)
		g.Add(i, epoch)
	}
	if len(g.wrong) != maxRemembered || g.distinct.count != 10*maxRemembered {
		t.Errorf("%d passwords are remembered, and %d counted", len(g.wrong), g.distinct.count)
	}
}

func TestNoLimitThrottlesNothing(t *testing.T) {
	reloaded := configured()
	failToLimit(t, reloaded, epoch)
	reloaded.Configure(0, trustFor)
	for _, p := range []*Passwords{nil, NewPasswords(), reloaded} {
		failToLimit(t, p, epoch)
		expect(t, p, shop, epoch, false, "rejected")
		expect(t, p, shop, epoch, true, "accepted")
	}
}

func TestSourcesAreBounded(t *testing.T) {
	p := configured()
	for i := range 2*maxSources + 2 {
		try(p, Source{User: strconv.Itoa(i)}, epoch, i%2 == 0)
	}
	if p.failures.Len() != maxSources || p.acceptedAt.Len() != maxSources {
		t.Errorf("%d sources with failures, %d trusted ones", p.failures.Len(), p.acceptedAt.Len())
	}
	failToLimit(t, p, epoch)
	expect(t, p, shop, epoch, false, "throttled")
}
