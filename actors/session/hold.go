package session

import (
	"cmp"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/actors/session/internal/gate"
)

// A client waits during a pause, and during a quarantine. A quarantine means that the client's
// database or user has moved to one bucket, but this node routes it to another.
//
// Each client is checked once per epoch, against that epoch's routing. A reload starts a new epoch,
// so no request can run between the reload and a quarantine that it causes.

type (
	// Home is the bucket to which a tenant has moved.
	Home = gate.Home
	// Homes returns the bucket to which a tenant has moved. A Pause value serves as the key that
	// names the database or user. The lookup must not block, and must always give the same result
	// for a key.
	Homes = gate.Homes
)

const pausesUnknown = "this node cannot read the fleet's list of pauses"

// SetHolds replaces the pauses in force and the recorded buckets of moved tenants
// in one step. homes may be nil.
func (s *Server) SetHolds(pauses []Pause, homes Homes) {
	(*serverGate)(s).advance(func(st *gateState) { st.pauses, st.homes = gate.NewSet(pauses...), homes })
}

// WatchMembership sets a check that runs before every request. The lapsed function reports whether
// the node may have been excluded from its fleet. That function must call DoubtPauses before it
// returns true.
func (s *Server) WatchMembership(lapsed func() bool) {
	(*serverGate)(s).advance(func(st *gateState) { st.lapsed = lapsed })
}

// HoldOf returns why a login's requests must wait now, or "" if they need not.
func (s *Server) HoldOf(who Client) string {
	st, _ := (*serverGate)(s).checkedState()
	_, stranded := st.stranded(who)
	if why := cmp.Or(st.waitReason(&gate.Client{User: who.User, UserAlias: who.UserAlias, App: who.App, Server: who.Server, Database: who.Database}), stranded); why != "" || st.serving == nil {
		return why
	}
	return pausesUnknown
}

func (st *gateState) home(tenant Pause) (Home, bool) {
	if st.homes == nil {
		return Home{}, false
	}
	return st.homes(tenant)
}

// waitReason returns why a client must wait, or "" if it need not.
func (st *gateState) waitReason(c *gate.Client) string {
	if p, paused := st.pauses.Match(c); paused {
		return "an operator has paused " + p.String()
	}
	for _, tenant := range c.Tenants() {
		if home, moved := st.home(tenant); moved {
			if why := st.routing.Misroutes(tenant, home); why != "" {
				return why
			}
		}
	}
	return ""
}

// LoginOf returns a minimal login that p applies to. For a pause of database "a", that is
// Client{Database: "a"}.
func LoginOf(p Pause) (who Client) {
	switch p.Kind {
	case PauseDatabase:
		who.Database = p.Name
	case PauseUser:
		who.User = p.Name
	case PauseServerName:
		who.Server = p.Name
	case PauseApplication:
		who.App = p.Name
	}
	return who
}

// HomeOf returns the bucket to which the tenant's login (see LoginOf) is routed, or the zero Home.
func (r *Routing) HomeOf(tenant Pause) Home {
	if b := r.Buckets[r.Route(routedLogin(LoginOf(tenant)))]; b != nil {
		return Home{Bucket: b.ID, Server: b.Server}
	}
	return Home{}
}

// Misroutes checks the route of a tenant that has moved to the bucket in home. It returns "" if r
// routes the tenant to that bucket, or to another one on the same server. Otherwise it returns a
// message that names both buckets.
func (r *Routing) Misroutes(tenant Pause, home Home) string {
	routed := r.HomeOf(tenant)
	if routed.Bucket == home.Bucket {
		return ""
	}
	if r.usesHomeServer(routed, home) {
		return ""
	}
	to := "bucket " + routed.Bucket
	if routed.Bucket == "" {
		to = "no bucket"
	}
	return fmt.Sprintf("%v has moved to bucket %s, but this node routes it to %s", tenant, home.Bucket, to)
}

// usesHomeServer reports whether a bucket uses the same server as the bucket to
// which a tenant has moved.
func (r *Routing) usesHomeServer(bucket, home Home) bool {
	var current Home
	for _, b := range r.Buckets {
		if strings.EqualFold(b.ID, home.Bucket) || current.Bucket == "" && strings.EqualFold(b.FormerID, home.Bucket) {
			current = Home{Bucket: b.ID, Server: b.Server}
		}
	}
	return home.Holds(bucket, current)
}
