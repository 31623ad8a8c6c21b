package session

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/gate"
)

// A client is stranded if its login is routed to a server that its tenant has left, although a
// login with only the tenant's name would be routed correctly. A route by application name can
// cause that.

// isFormerHome reports whether a bucket has a server that a tenant has left. It returns false if the
// client's read-only intent determined the route. Merely declaring that intent is not enough, because
// it does not prevent writes.
func (r *Routing) isFormerHome(bucket string, who Client, home Home) bool {
	b := r.Buckets[bucket]
	if b == nil || b.ID == home.Bucket || !home.HasLeft(b.ID, b.FormerID, b.Server) || r.usesHomeServer(Home{Bucket: b.ID, Server: b.Server}, home) {
		return false
	}
	writer := who
	writer.ReadOnly = false
	return r.mapping(writer)(who.Database) == r.mapping(who)(who.Database)
}

// Strands describes how a login of a tenant reaches a server that the tenant has left, or returns "".
func (r *Routing) Strands(who Client, tenant Pause, home Home) string {
	route := r.mapping(who)
	to := cmp.Or(route(who.Database), who.Bucket)
	switch {
	case tenant.Kind == PauseDatabase && !gate.SameName(tenant.Name, who.Database),
		tenant.Kind == PauseUser && route("") != to, // a database with its own route does not move with a user
		!r.isFormerHome(to, who, home):
		return ""
	}
	return fmt.Sprintf("%v belongs on bucket %s, but this node routes application %q of user %q to bucket %s", tenant, home.Bucket, who.App, who.User, to)
}

// stranded checks whether a login is routed to a server that its tenant has left. It returns that
// tenant and a description, which is "" otherwise.
func (st *gateState) stranded(who Client) (Pause, string) {
	for _, tenant := range [...]Pause{{Kind: PauseDatabase, Name: who.Database}, {Kind: PauseUser, Name: who.User}, {Kind: PauseUser, Name: who.UserAlias}} {
		if home, moved := st.home(tenant); moved {
			if why := st.routing.Strands(who, tenant, home); why != "" {
				return tenant, why
			}
		}
	}
	return Pause{}, ""
}

// strandedRetention is how long a client that is routed to its tenant's former server is reported
// after its last attempt.
const strandedRetention = 5 * time.Minute

// strandedLog has the latest stranded client of each tenant. The record of moves bounds its size.
type strandedLog struct {
	mu     sync.Mutex
	latest map[Pause]strandedClient
}

type strandedClient struct {
	who Client
	at  time.Time
}

// check calls gateState.stranded, and records the client if it is stranded.
func (l *strandedLog) check(st *gateState, who Client) string {
	tenant, why := st.stranded(who)
	if why == "" {
		return ""
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest == nil {
		l.latest = map[Pause]strandedClient{}
	}
	l.latest[tenant.Key()] = strandedClient{who, time.Now()}
	return why
}

// Stranded returns, by tenant, a login that was recently quarantined because of [Routing.Strands].
func (s *Server) Stranded() map[Pause]Client {
	l, logins := &s.gate.stranded, map[Pause]Client{}
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.latest, func(_ Pause, c strandedClient) bool { return time.Since(c.at) > strandedRetention })
	for tenant, c := range l.latest {
		logins[tenant] = c.who
	}
	return logins
}
