package node

import (
	"sync"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/routing/rules"
)

// clientTimeoutsFunc returns the function that gives a session its client's timeouts, or nil if none are
// configured.
func clientTimeoutsFunc(r *rules.Router) func(session.Client) *session.Timeouts {
	c := r.Config()
	if c.ShortestTimeout() == 0 {
		return nil
	}
	type place struct {
		bucket      string
		user, route int
	}
	var known sync.Map // cached timeouts by bucket, user rule and route; most clients share them
	return func(who session.Client) *session.Timeouts {
		at := place{who.Bucket, r.MatchAccount(who.User, who.UserAlias), matchRoute(r, who)}
		if t, ok := known.Load(at); ok {
			return t.(*session.Timeouts)
		}
		t := new(session.Timeouts)
		for _, b := range c.Buckets {
			if b.ID != who.Bucket {
				continue
			}
			route := at.route
			if route >= 0 && !c.Routes[route].AppliesTo(b.ID) { // the route was changed after the client had logged in
				route = -1
			}
			*t = session.Timeouts(c.ClientTimeouts(at.user, route, b))
		}
		known.Store(at, t)
		return t
	}
}
