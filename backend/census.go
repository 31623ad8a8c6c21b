package backend

import (
	"context"
	"time"

	"sluice.internal/sluice.git/backend/census"
	"sluice.internal/sluice.git/tds"
)

// Census counts how many of a bucket's connections may be open at each server.
type Census = census.Census

// ErrSameServer means that a login was accepted, but its connection was closed, because the new IP
// address of a host name may lead to the server that is already at the bucket's connection limit.
var ErrSameServer = census.ErrSameServer

// Addresses returns the configured addresses, in order.
func (t *Target) Addresses() []string { return append([]string{t.Address}, t.FailoverAddresses...) }

// admit adds a connection to the census before the connection is opened. It fails if the server has
// no room.
//
// With only one server the check is skipped, because the bucket's own slot count enforces the
// limit. The connection is still counted, in case a reload adds a second server.
func (t *Target) admit(address string) (*census.Entry, error) {
	switch {
	case t.Census == nil:
		return nil, nil
	case len(t.FailoverAddresses) == 0 && !t.Census.Declared():
		return t.Census.Add(address, time.Now()), nil
	}
	return t.Census.Admit(address, time.Now())
}

// recordLoginResponse tells the census and the Target.LoggedIn hook that the server has responded
// to the login. name is the server's name, or "" if it is unknown.
func (w *Wire) recordLoginResponse(name string) {
	if w.target.LoggedIn != nil {
		w.target.LoggedIn(w.RemoteAddr().String(), name)
	}
	tcp, lent := w.tcp, w.closer.lent
	w.closer.entry.LoggedIn(name, func() time.Duration { return lastData(tcp, lent) }, time.Now())
}

// maxNameLookupTime limits the time that one dial spends on asking other servers for their names.
const maxNameLookupTime = 10 * time.Second

// serversToIdentify returns the configured addresses at which to ask for the server's name, now
// that the login on c has succeeded. The census then postpones the next lookup of those addresses.
func (s *Search) serversToIdentify(c *Conn) []string {
	t := s.target
	if t.Census == nil || len(t.FailoverAddresses) == 0 || c.Answer == nil || c.Answer.serverName() == "" {
		return nil
	}
	return t.Census.DueVisits(t.Addresses(), time.Now())
}

// lookUpServerNames logs in at each address in turn, so that the census learns each server's name.
// l is a login that the primary has accepted. Other servers may refuse it, but a refusal includes
// the name too.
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
