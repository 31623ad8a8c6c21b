package kerberos

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	maxKDCWait = 30 * time.Second
	maxTGTAge  = 10 * time.Minute // the account logs in to the KDC again after this long
	cacheSize  = 4096             // capacity of the identity cache and of the ticket cache
)

// Options configure an Account.
type Options struct {
	Keytab *Keytab
	KDCs   []string // host or host:port; empty: the realm's SRV records
	// ReverifyAfter is how long tickets for servers are reused. A KDC issues no new ticket for a disabled
	// account.
	ReverifyAfter time.Duration
	Network       Network // nil means the system's network
}

// Account obtains and caches tickets with a keytab. It is safe for concurrent use, and has no goroutine.
type Account struct {
	settings  atomic.Pointer[settings]
	lastStamp atomic.Int64 // last authenticator timestamp, in Unix microseconds

	mu         sync.Mutex
	lastPeriod uint64
	periods    *simplelru.LRU[string, *approvalPeriod] // current approval period of each identity
	tickets    *simplelru.LRU[ticketKey, *cachedTicket]
}

// settings is the part of an Account that Update replaces.
type settings struct {
	Options
	kdcs    *kdcs
	tgt     *cachedTicket
	problem *lastProblem
}

// approvalPeriod is the time for which an identity's server tickets are reused, at most
// ReverifyAfter. The next period needs new tickets, so the KDC can then refuse an account that has
// been disabled.
type approvalPeriod struct {
	id       uint64
	start    time.Time
	approved atomic.Bool // the KDC has issued a ticket
}

type ticketKey struct {
	period uint64
	spn    string
}

// NewAccount returns an Account. It does not contact the KDC.
func NewAccount(o Options) *Account {
	a := &Account{}
	a.periods, _ = simplelru.NewLRU[string, *approvalPeriod](cacheSize, nil) // fails only for a size of 0
	a.tickets, _ = simplelru.NewLRU[ticketKey, *cachedTicket](cacheSize, nil)
	a.Update(o)
	return a
}

// Update replaces the options, also for credentials that already exist. The account logs in to the
// KDC again when it next needs a ticket, even if its key was just rejected.
func (a *Account) Update(o Options) {
	if o.Network == nil {
		o.Network = systemNetwork{&net.Dialer{}, net.DefaultResolver}
	}
	a.settings.Store(&settings{o, &kdcs{network: o.Network, realm: o.Keytab.account.realm, configured: slices.Clone(o.KDCs)}, newCachedTicket(true), new(lastProblem)})
}

// Keytab returns the current keytab.
func (a *Account) Keytab() *Keytab { return a.settings.Load().Keytab }

// SPN returns the service principal name of the SQL Server instance at a host and port.
func SPN(host string, port int) string { return "MSSQLSvc/" + host + ":" + strconv.Itoa(port) }

// currentPeriod returns the user's approval period, and starts a new one if the last has ended. A
// nil user stands for the account itself.
func (a *Account) currentPeriod(user *Client) *approvalPeriod {
	s, now := a.settings.Load(), time.Now()
	identity := s.Keytab.Principal()
	if user != nil {
		identity += " " + user.Key
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	p, ok := a.periods.Get(identity)
	if !ok || now.Sub(p.start) >= s.ReverifyAfter {
		a.lastPeriod++
		p = &approvalPeriod{id: a.lastPeriod, start: now}
		a.periods.Add(identity, p)
	}
	return p
}

// refuseDuringOutage fails a login early if no KDC is reachable and no ticket has been issued in
// period p. Otherwise the login would occupy a slot while it waits for the KDC. The pool might even
// close a working connection to free that slot.
func (a *Account) refuseDuringOutage(ctx context.Context, p *approvalPeriod) error {
	s := a.settings.Load()
	if p.approved.Load() || !s.kdcs.failing.Load() {
		return nil
	}
	ctx, cancel := withKDCTimeout(ctx)
	defer cancel()
	if _, err := s.logIn(ctx, retryAfter); CauseOf(err) == KDCUnreachable {
		s.problem.renew()
		return err
	}
	return nil
}

func (a *Account) ticketCacheEntry(spn string, p *approvalPeriod) *cachedTicket {
	key := ticketKey{p.id, spn}
	a.mu.Lock()
	defer a.mu.Unlock()
	c, ok := a.tickets.Get(key)
	if !ok {
		c = newCachedTicket(false)
		a.tickets.Add(key, c)
	}
	return c
}

// request asks the KDC for a ticket to spn, for user or, if user is nil, for the account itself.
func (a *Account) request(ctx context.Context, spn string, user *Client) (*ticket, error) {
	if user != nil && !time.Now().Before(user.Expires) {
		return nil, expiredError(user.principal, user.Expires)
	}
	s := a.settings.Load()
	tgt, err := s.logIn(ctx, maxTGTAge)
	if err != nil {
		return nil, err
	}
	t, err := requestTicket(ctx, s.kdcs, tgt, spn, user, a.nextTimestamp())
	return t, explainRequest(err, s.Keytab, spn, user)
}

func (s *settings) logIn(ctx context.Context, maxAge time.Duration) (*ticket, error) {
	return s.tgt.get(ctx, nil, maxAge, func(ctx context.Context) (*ticket, error) { return logIn(ctx, s.kdcs, s.Keytab) })
}

// nextTimestamp returns the time for an authenticator. Servers treat a repeated timestamp as a replay.
func (a *Account) nextTimestamp() time.Time {
	for {
		last, now := a.lastStamp.Load(), time.Now().UnixMicro()
		if now <= last && last-now < time.Second.Microseconds() { // a larger gap means that the clock was set back
			now = last + 1
		}
		if a.lastStamp.CompareAndSwap(last, now) {
			return time.UnixMicro(now)
		}
	}
}

// withKDCTimeout limits a KDC request to half of ctx's remaining time, so that a timeout is
// attributed to the KDC and not to SQL Server.
func withKDCTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	wait := maxKDCWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, wait)
}
