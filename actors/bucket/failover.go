package bucket

import (
	"errors"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// Package backend finds the primary and decides which connections are retired. The governor closes
// retired connections, schedules DNS checks and reports failovers.

type (
	// failoverEvent may be lost to a full mailbox. The next tick then closes what was retired.
	failoverEvent struct{ backend.Event }
	namesChecked  struct{}
)

func (failoverEvent) bucketMsg() {}
func (namesChecked) bucketMsg()  {}

// failoverState is the governor's failover state.
type failoverState struct {
	servers  *backend.Servers
	checking bool                        // host names are being looked up
	reported map[backend.Event]time.Time // when each event was last reported; keys omit the database
}

// maxReported bounds the events that are reported within logRepeatInterval.
const maxReported = 64

// trackServers returns the Servers for a target. Their state survives a reload that leaves the
// addresses unchanged, because the configured host may be down by then.
func (g *Governor) trackServers(t *backend.Target) *backend.Servers {
	if was := g.cfg.Target; g.failovers.servers == nil || was.Address != t.Address || !slices.Equal(was.FailoverAddresses, t.FailoverAddresses) {
		g.failovers.servers = backend.NewServers(func(e backend.Event) { _ = g.self.Tell(failoverEvent{e}) })
	}
	return g.failovers.servers
}

// checkNames starts the DNS checks that are due.
func (g *Governor) checkNames(now time.Time) {
	if t := g.cfg.Target; !g.failovers.checking && t.NamesDue(now) {
		g.failovers.checking = true
		g.goAndReport(func() Msg {
			t.CheckNames(g.ctx)
			return namesChecked{}
		})
	}
}

// reportFailover counts and logs an event. One failover causes an event for each database or
// connection, of which only the first is reported.
func (g *Governor) reportFailover(e backend.Event, now time.Time) {
	f, key := &g.failovers, e
	key.Database = ""
	maps.DeleteFunc(f.reported, func(_ backend.Event, at time.Time) bool { return now.Sub(at) >= logRepeatInterval })
	if _, repeated := f.reported[key]; repeated || len(f.reported) >= maxReported {
		return
	}
	if f.reported == nil {
		f.reported = map[backend.Event]time.Time{}
	}
	f.reported[key] = now
	delete(f.reported, backend.Event{Kind: e.Kind, From: e.To, To: e.From}) // so that the next failback counts
	if count := g.cfg.Metrics.Failovers; count != nil {
		count(string(e.Kind)).Inc()
	}
	text := "server failover detected"
	switch e.Kind {
	case backend.RoleError:
		text = "server reports that a database is read-only or not primary; replacing its connections"
	case backend.Unresponsive:
		text = "server stopped responding; aborting its connections"
	}
	g.cfg.Log.Warn(text, "bucket", g.cfg.ID, "reason", string(e.Kind), "database", e.Database, "from", e.From, "to", e.To)
}

// closeRetired closes the retired connections that are not in use. The others are closed when they
// are released.
func (s *state) closeRetired(now time.Time) []effect {
	out := s.recallAll(now)
	for _, c := range s.conns.idle.oldestFirst() {
		if c.Retired() {
			s.conns.idle.remove(c)
			out = append(out, s.close(c, "retired"))
		}
	}
	return out
}

// route directs a request for a neutral connection to its database's primary. If the primary is
// unknown, the request logs in to its own database, which discovers it.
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

// leaveServer is called after r's login has failed. If r was routed to a
// server, its next login searches for the primary.
func (r *Request) leaveServer() {
	if r.Key.Server != "" {
		r.useOwnDatabase()
	}
}

func (r *Request) useOwnDatabase() {
	r.Key.Database, r.Key.Server, r.LoginDatabase = r.LoginDatabase, "", ""
}

// recoveryTime is how long after an outage a server may still be recovering its databases.
const recoveryTime = time.Minute

// mayBeRecovering reports whether a login failed because its database cannot be opened, shortly
// after the server was unreachable. Clients get the same error for a database that is being
// recovered and for one that was dropped.
func (s *reachability) mayBeRecovering(err error, now time.Time) bool {
	const cannotOpenDatabase, cannotOpenDefault = 4060, 4064
	var refused *backend.LoginError
	if !errors.As(err, &refused) || now.Sub(s.unreachableAt) >= recoveryTime {
		return false
	}
	first := refused.Errors[0].Number
	return first == cannotOpenDatabase || first == cannotOpenDefault
}

// isFailingOver reports whether a login failed because its database is between two primaries.
func isFailingOver(err error) bool {
	const resolving = 983
	var refused *backend.LoginError
	return errors.Is(err, backend.ErrNoPrimary) || errors.As(err, &refused) && refused.Errors[0].Number == resolving
}

// publishPrimary updates Gauges.Primary.
func (g *Governor) publishPrimary() {
	var primary *string
	if t := g.cfg.Target; t != nil {
		if current := t.Current(); current != t.Address {
			primary = &current
		}
	}
	g.cfg.Metrics.Gauges.Primary.Store(primary)
}
