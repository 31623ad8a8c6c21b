package backend

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/backend/internal/census"
	"sluice.internal/sluice.git/tds"
)

// Census counts a bucket's connections against the servers that may have them.
type Census = census.Census

// Addresses returns the configured addresses, in order.
func (t *Target) Addresses() []string { return append([]string{t.Address}, t.FailoverAddresses...) }

// admit counts a connection that is about to be opened. Without failover hosts the bucket never
// exceeds its slots in total, so only the count is needed, for a reload that adds such hosts.
func (t *Target) admit(address string) (*census.Entry, error) {
	switch {
	case t.Census == nil:
		return nil, nil
	case len(t.FailoverAddresses) == 0:
		return t.Census.Add(address, time.Now()), nil
	}
	return t.Census.Admit(address, time.Now())
}

// loggedIn tells the census that the login was answered by a server with a name, if it gave one.
func (w *Wire) loggedIn(name string) {
	tcp := w.tcp
	w.closer.entry.LoggedIn(name, func() time.Duration { return lastData(tcp) }, time.Now())
}

// maxVisits bounds the time that one dial spends on asking other servers for their names.
const maxVisits = 10 * time.Second

// dueVisits returns the listed servers whose names the dial that has opened c is to learn.
func (s *Search) dueVisits(c *Conn) []string {
	t := s.target
	if t.Census == nil || len(t.FailoverAddresses) == 0 || c.Answer == nil || c.Answer.serverName() == "" {
		return nil
	}
	return t.Census.DueVisits(t.Addresses(), time.Now())
}

// visit sends a login that the primary has accepted to other servers, one at a time. Any response
// has the server's name, also a refusal.
func visit(ctx context.Context, t *Target, l *tds.Login7, addresses []string) {
	limit := maxVisits
	if by, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(by)/3)
	}
	for _, address := range addresses {
		s := t.Search(l)
		s.tried = len(s.plan.addresses) // the time is already divided
		at, login := s.at(address), *l
		login.ServerName = at.LoginName()
		ctx, cancel := context.WithTimeout(ctx, limit/time.Duration(len(addresses)))
		if c, err := dialOnce(ctx, at, address, &login); err == nil {
			_ = c.giveWay(ctx, address) // if it stays, the census still counts it
		}
		cancel()
	}
}
