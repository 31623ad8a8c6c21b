package backend

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/backend/internal/census"
	"sluice.internal/sluice.git/tds"
)

// Census counts how many of a bucket's connections may be open at each server.
type Census = census.Census

// Addresses returns the configured addresses, in order.
func (t *Target) Addresses() []string { return append([]string{t.Address}, t.FailoverAddresses...) }

// admit counts a connection that is about to be opened. A bucket with one server never exceeds its
// slots in total, so no limit is checked. The count is kept in case a reload adds another server.
func (t *Target) admit(address string) (*census.Entry, error) {
	switch {
	case t.Census == nil:
		return nil, nil
	case len(t.FailoverAddresses) == 0 && !t.Census.Declared():
		return t.Census.Add(address, time.Now()), nil
	}
	return t.Census.Admit(address, time.Now())
}

// recordLoginResponse records in the census that the server responded to the login, and its
// name if it sent one.
func (w *Wire) recordLoginResponse(name string) {
	if w.target.LoggedIn != nil {
		w.target.LoggedIn(w.RemoteAddr().String(), name)
	}
	tcp, lent := w.tcp, w.closer.lent
	w.closer.entry.LoggedIn(name, func() time.Duration { return lastData(tcp, lent) }, time.Now())
}

// maxNameLookupTime limits the time that one dial spends on asking other servers for their names.
const maxNameLookupTime = 10 * time.Second

// serversToIdentify returns the addresses of the configured servers whose names
// must be looked up as part of the dial that opened c.
func (s *Search) serversToIdentify(c *Conn) []string {
	t := s.target
	if t.Census == nil || len(t.FailoverAddresses) == 0 || c.Answer == nil || c.Answer.serverName() == "" {
		return nil
	}
	return t.Census.DueVisits(t.Addresses(), time.Now())
}

// lookUpServerNames looks up the names of other servers by sending them, one at a
// time, a login that the primary has accepted. Even a refusal includes the server's
// name.
func lookUpServerNames(ctx context.Context, t *Target, l *tds.Login7, addresses []string) {
	limit := maxNameLookupTime
	if by, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(by)/3)
	}
	for _, address := range addresses {
		s := t.Search(l)
		// Reserve no time for other servers: the timeout below is already this server's share.
		s.attempts = len(s.plan.addresses)
		at, login := s.targetAt(address), *l
		login.ServerName = at.LoginName()
		ctx, cancel := context.WithTimeout(ctx, limit/time.Duration(len(addresses)))
		if c, err := dialOnce(ctx, at, address, &login); err == nil {
			_ = c.closeForRetry(ctx, address) // if the server keeps the connection open, the census still counts it
		}
		cancel()
	}
}
