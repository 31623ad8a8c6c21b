package login

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/internal/refusal"
)

// maxRateLimiters bounds the users and addresses whose logins are counted.
const maxRateLimiters = 64 << 10

// Admission enforces the per-user and per-address limits on clients and on logins per second. The zero
// value is ready for concurrent use.
type Admission struct {
	mu      sync.Mutex
	clients map[string]int
	logins  *simplelru.LRU[string, *rate.Limiter]
}

// Applicant is a client that has sent its login.
type Applicant struct {
	User, Database, Address string
	Certificate             *Certificate
}

// Check returns an error if t denies the applicant its bucket or database, or needs another certificate.
func (who Applicant) Check(t *client.Terms) *refusal.Error {
	switch {
	case t.Forbidden:
		return &refusal.Error{Cause: refusal.BucketForbidden, Detail: fmt.Sprintf("user %q, database %q", who.User, who.Database)}
	case !who.Certificate.matchesRule(t.Certificate, who.User):
		return who.Certificate.refusal(who.User)
	}
	return nil
}

// Ticket lists the users and addresses that an admitted client counts against.
type Ticket []string

// Admit admits a client within the limits t, which may be nil. The ticket must be passed to Leave, and
// the charge to Settle.
func (a *Admission) Admit(who Applicant, t *client.Terms, now time.Time) (Ticket, *Charge, *refusal.Error) {
	if t == nil {
		return nil, nil, nil
	}
	if err := who.Check(t); err != nil {
		return nil, nil, err
	}
	user, address := fmt.Sprintf("user %q", t.User.Name), "address "+who.Address
	a.mu.Lock()
	defer a.mu.Unlock()
	if t.AddressLogins > 0 && !a.limiter(address, t.AddressLogins, now).AllowN(now, 1) {
		return nil, nil, tooManyLogins(address, "clients.logins_per_address", t.AddressLogins)
	}
	var ticket Ticket
	for _, l := range [...]struct {
		of, setting string
		clients     int
	}{{user, "users[].max_clients", t.UserClients}, {address, "clients.max_per_address", t.AddressClients}} {
		if l.clients == 0 {
			continue
		}
		if a.clients[l.of] >= l.clients {
			return nil, nil, &refusal.Error{Cause: refusal.TooManyClients, Detail: fmt.Sprintf("%s is %d for %s", l.setting, l.clients, l.of)}
		}
		ticket = append(ticket, l.of)
	}
	var charge *Charge
	if t.UserLogins > 0 {
		charge = &Charge{user: user, source: user + " from " + address, perSecond: t.UserLogins}
		if !a.allowLogin(charge, now) {
			return nil, nil, tooManyLogins(user, "users[].logins_per_second", t.UserLogins)
		}
	}
	if a.clients == nil {
		a.clients = map[string]int{}
	}
	for _, of := range ticket {
		a.clients[of]++
	}
	return ticket, charge, nil
}

func tooManyLogins(of, setting string, perSecond int) *refusal.Error {
	return &refusal.Error{Cause: refusal.TooManyLogins, Detail: fmt.Sprintf("%s is %d for %s", setting, perSecond, of)}
}

// Charge tracks one login attempt against its user's login rate limit. Only accepted logins count.
// An attempt normally takes a token from the user's limiter in advance, and Settle refunds the
// token if the login is refused.
//
// After a refusal, that user's attempts from the same address get a limiter of their own. They take
// the user's token only once they succeed. So a host with a wrong password cannot lock the user out
// on other hosts.
type Charge struct {
	user, source string
	perSecond    int
	prepaid      bool
}

// allowLogin reports whether the user's rate limit allows a login now. If so, it takes a token, as
// described at Charge. The caller must hold mu.
func (a *Admission) allowLogin(c *Charge, now time.Time) bool {
	user := a.limiter(c.user, c.perSecond, now)
	if a.logins.Contains(c.source) {
		return user.TokensAt(now) >= 1 && a.limiter(c.source, c.perSecond, now).AllowN(now, 1)
	}
	c.prepaid = true
	return user.AllowN(now, 1)
}

// Settle records whether an admitted login was accepted. c may be nil.
func (a *Admission) Settle(c *Charge, accepted bool, now time.Time) {
	if c == nil || accepted == c.prepaid {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	user := a.limiter(c.user, c.perSecond, now)
	if accepted {
		user.ReserveN(now, 1)
		a.logins.Remove(c.source)
	} else {
		user.ReserveN(now, -1) // refund the prepaid token
		a.limiter(c.source, c.perSecond, now).ReserveN(now, 1)
	}
}

// Leave records that an admitted client has disconnected.
func (a *Admission) Leave(t Ticket) {
	if len(t) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, of := range t {
		if a.clients[of]--; a.clients[of] <= 0 {
			delete(a.clients, of)
		}
	}
}

// limiter returns the token bucket of a user or an address. The caller must hold mu.
func (a *Admission) limiter(of string, perSecond int, now time.Time) *rate.Limiter {
	if a.logins == nil {
		a.logins, _ = simplelru.NewLRU[string, *rate.Limiter](maxRateLimiters, nil) // fails only for sizes below 1
	}
	l, ok := a.logins.Get(of)
	if !ok {
		l = rate.NewLimiter(rate.Limit(perSecond), perSecond)
		a.logins.Add(of, l)
	} else if l.Burst() != perSecond { // a reload has changed the rate
		l.SetLimitAt(now, rate.Limit(perSecond))
		l.SetBurstAt(now, perSecond)
	}
	return l
}
