package bucket

import (
	"errors"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/backend"
)

// Package backend finds the primary and decides which connections are retired. The governor closes
// retired connections, schedules DNS checks and reports failovers.

type (
	// failoverEvent reports a sign of a failover. If it is lost to a full mailbox,
	// the next tick closes the retired connections.
	failoverEvent struct{ backend.Event }
	namesChecked  struct{}
)

func (failoverEvent) bucketMsg() {}
func (namesChecked) bucketMsg()  {}

// failoverState holds the locations of the primaries and the state of the DNS checks.
type failoverState struct {
	servers  *backend.Servers
	checking bool // host names are being looked up
}

// trackServers returns the record of which server is primary for each of t's databases. It starts a
// new record only if the addresses have changed. Other reloads must keep the record, because the
// configured host may be down by then.
func (g *governor) trackServers(t *backend.Target) *backend.Servers {
	if was := g.cfg.Target; g.failovers.servers == nil || was.Address != t.Address || !slices.Equal(was.FailoverAddresses, t.FailoverAddresses) {
		g.failovers.servers = backend.NewServers(func(e backend.Event) { _ = g.self.Tell(failoverEvent{e}) })
	}
	return g.failovers.servers
}

// checkNames starts the DNS checks that are due.
func (g *governor) checkNames(now time.Time) {
	if t := g.cfg.Target; !g.failovers.checking && t.NamesDue(now) {
		g.failovers.checking = true
		g.goAndReport(func() Msg {
			t.CheckNames(g.ctx)
			return namesChecked{}
		})
	}
}

// publishOldAddresses updates Gauges.OldAddresses, and logs when their use begins and ends.
func (g *governor) publishOldAddresses() {
	gauge := &g.cfg.Metrics.Gauges.OldAddresses
	hosts, err := g.failovers.servers.OldAddresses()
	switch was := gauge.Load(); {
	case err != nil && (was == nil || *was != hosts):
		g.cfg.Log.Warn("DNS lookup failed; using the last known addresses", "bucket", g.cfg.ID, "hosts", hosts, "err", err)
		gauge.Store(new(hosts))
	case err == nil && was != nil:
		g.cfg.Log.Info("no longer using the last known addresses", "bucket", g.cfg.ID, "hosts", *was)
		gauge.Store(nil)
	}
}

// closeRetired closes the retired connections that are not in use. The others are closed when they are
// released. All spare connections are closed, because they may lead to the old server.
func (s *state) closeRetired(now time.Time) []effect {
	return slices.Concat(s.closeSpares(), s.recallAll(now), s.closeIdleIf("retired", (*backend.Conn).Retired))
}

// detectStuckIPs makes the census look for unresponsive IP addresses that DNS has removed from the host
// name. Slow logins may hang at such an address, and would use up MaxParallelLogins, so they are
// restarted.
func (g *governor) detectStuckIPs(now time.Time) {
	timeout := g.cfg.Target.SuspectAfter()
	if timeout <= 0 {
		return
	}
	first := g.state.queue.head
	stuck := g.counts.census.ReviewHosts(first != nil && !first.Dedicated, timeout, now)
	g.recountExemptConnections()
	if len(stuck) == 0 {
		return
	}
	g.cfg.Log.Warn("host name has left an address that is not responding; looking for another server at its new address", "bucket", g.cfg.ID, "from", strings.Join(stuck, ","))
	for _, d := range g.state.conns.dials {
		if d.ticks > 0 && !d.canceled {
			d.cancel(errNoLoginResponse)
		}
	}
}

// route chooses the server for a request that shares connections across databases. It sets
// r.Key.Server to the primary of the client's database. If the primary is unknown, it changes r to
// log in to that database instead of backend.NeutralDatabase. Such a login searches for the
// primary.
func (s *reachability) route(r *Request) {
	if r.LoginDatabase == "" || s.neutralServer == nil {
		return
	}
	if address, ok := s.neutralServer(r.LoginDatabase); ok {
		r.Key.Server = address
	} else {
		r.useOwnDatabase()
	}
}

// clearRoutedServer undoes reachability.route after r's login has failed. The next login goes to
// the client's own database, and so searches for the primary.
func (r *Request) clearRoutedServer() {
	if r.Key.Server != "" {
		r.useOwnDatabase()
	}
}

func (r *Request) useOwnDatabase() {
	r.Key.Database = r.LoginDatabase
	r.Key.Server = ""
	r.LoginDatabase = ""
}

// recoveryTime is how long after an outage a server may still be recovering its databases.
const recoveryTime = time.Minute

// mayBeRecovering reports whether a login failed because its database cannot be opened, shortly after the server was
// unreachable. It covers logins that cannot query the database's state in master, and so get no backend.ErrRecovering.
func (s *reachability) mayBeRecovering(err error, now time.Time) bool {
	const cannotOpenDatabase, cannotOpenDefault = 4060, 4064
	var refused *backend.LoginError
	if !errors.As(err, &refused) || now.Sub(s.unreachableAt) >= recoveryTime {
		return false
	}
	first := refused.Errors[0].Number
	return first == cannotOpenDatabase || first == cannotOpenDefault
}

// stillRecovering reports whether d's database was recovering, and d has failed without querying the database's state.
// Only logins for connected clients run that query.
func (s *reachability) stillRecovering(d *dial, err error) bool {
	b := s.unavailable[d.to]
	queriedState := d.req != nil && d.req.Trusted
	return b != nil && errors.Is(b.lastErr, backend.ErrRecovering) && err != nil && !queriedState
}

// isFailingOver reports whether a login failed because its database has no primary during a failover.
func isFailingOver(err error) bool {
	const resolving = 983
	var refused *backend.LoginError
	return errors.Is(err, backend.ErrNoPrimary) || errors.As(err, &refused) && refused.Errors[0].Number == resolving
}

// publishPrimary updates Gauges.Primary.
func (g *governor) publishPrimary() {
	var primary *string
	if t := g.cfg.Target; t != nil {
		if current := t.Current(); current != t.Address {
			primary = &current
		}
	}
	g.cfg.Metrics.Gauges.Primary.Store(primary)
}
