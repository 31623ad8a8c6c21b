package session

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/gate"
)

// A client is stranded if its tenant has moved, but the client is still routed to the old server. For
// example, the route for the tenant's database points to the new server, but a route by application
// name overrides it.

// isFormerHome reports whether the bucket points to a server that the tenant has moved away from.
//
// It returns false if the client's read-only intent chose the route, that is, if the login would go
// elsewhere without that intent. Other read-only clients are not exempt, because the intent itself
// does not prevent writes.
func (r *Routing) isFormerHome(bucket string, who Client, home Home) bool {
	b := r.Buckets[bucket]
	if b == nil || b.ID == home.Bucket || !home.HasLeft(b.ID, b.FormerID, b.Server) || r.usesHomeServer(Home{Bucket: b.ID, Server: b.Server}, home) {
		return false
	}
	writer := who
	writer.ReadOnly = false
	return r.mapping(writer)(who.Database) == r.mapping(who)(who.Database)
}

// Strands checks whether r routes the client to a server that its tenant has moved away from. If so,
// it returns a message that names the right and the wrong bucket. Otherwise it returns "".
func (r *Routing) Strands(who Client, tenant Pause, home Home) string {
	route := r.mapping(who)
	to := cmp.Or(route(who.Database), who.Bucket)
	switch {
	case tenant.Kind == PauseDatabase && !gate.SameName(tenant.Name, who.Database),
		tenant.Kind != PauseDatabase && route("") != to, // a database with its own route does not move with a user or a server name
		!r.isFormerHome(to, who, home):
		return ""
	}
	return fmt.Sprintf("%v belongs on bucket %s, but this node routes application %q of user %q to bucket %s", tenant, home.Bucket, who.App, who.User, to)
}

// stranded calls Routing.Strands for each moved tenant that the client belongs to by database, user, user
// alias or server name. It returns the first tenant for which the client is stranded, with the message. The
// message is "" if the client is not stranded.
func (st *gateState) stranded(who Client) (Pause, string) {
	for _, tenant := range [...]Pause{
		{Kind: PauseDatabase, Name: who.Database},
		{Kind: PauseUser, Name: who.User},
		{Kind: PauseUser, Name: who.UserAlias},
		{Kind: PauseServerName, Name: ServerHost(who.Server)},
	} {
		if home, moved := st.home(tenant); moved {
			if why := st.routing.Strands(who, tenant, home); why != "" {
				return tenant, why
			}
		}
	}
	return Pause{}, ""
}

// strandedRetention is how long Server.Stranded lists a client after the client's last attempt.
const strandedRetention = 5 * time.Minute

// strandedLog holds the latest stranded client of each tenant. Its size is bounded, because only
// tenants in the record of moves can have an entry.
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

// Stranded returns, for each moved tenant, the latest client that was quarantined because it was
// routed to the old server (see [Routing.Strands]). It also deletes entries older than
// strandedRetention.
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
