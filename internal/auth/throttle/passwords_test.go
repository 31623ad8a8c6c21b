package throttle

import (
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

// try returns the outcome of a login.
func try(p *Passwords, s Source, now time.Time, right bool) string {
	accepted := false
	throttled := p.Check(s, now, func() bool {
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
