package pause

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

// Each node remembers the bucket of each of a tenant's logins at PAUSE, and reports their current buckets at
// RESUME.

// maxOriginLogins is how many different logins a node remembers for each pause.
const maxOriginLogins = 256

// origin is a tenant's routing on this node at PAUSE.
type origin struct {
	pausedAt        time.Time                 // identifies the pause; see entry.At
	buckets         map[session.Client]string // by login
	pendingRemovals map[string]bool           // case-folded names whose removal already awaited CONFIRM at PAUSE
}

// origins has the origin of each paused tenant, by Pause.Key. A stored origin is immutable.
type origins struct {
	mu      sync.Mutex
	byPause map[session.Pause]origin
}

// of returns the origin of a pause, which is empty if this process did not confirm the PAUSE.
func (s *origins) of(pause entry) origin {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.byPause[pause.Key()]; o.pausedAt.Equal(pause.At) {
		return o
	}
	return origin{}
}

// rememberOrigins records the origins of new pauses, and drops those of ended ones. A repeated PAUSE
// keeps its origin, because the mapping may have changed by then.
func (p *Pauses) rememberOrigins(pauses []session.Pause) {
	if !slices.ContainsFunc(pauses, isTenant) {
		return
	}
	logins := p.o.Sessions.LoginsOfPauses(pauses, maxOriginLogins)
	s := &p.origins
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byPause == nil {
		s.byPause = map[session.Pause]origin{}
	}
	entries := p.snapshot().pauses.byKey()
	maps.DeleteFunc(s.byPause, func(key session.Pause, o origin) bool {
		return entries[key].Resumed || !entries[key].At.Equal(o.pausedAt)
	})
	for i, pause := range pauses {
		e, known := entries[pause.Key()]
		if _, repeated := s.byPause[pause.Key()]; known && !repeated {
			s.byPause[pause.Key()] = p.newOrigin(e, logins[i])
		}
	}
}

func (p *Pauses) newOrigin(pause entry, logins []session.Client) origin {
	o := origin{pausedAt: pause.At, buckets: map[session.Client]string{}, pendingRemovals: map[string]bool{}}
	for _, who := range logins {
		o.buckets[who] = p.o.Sessions.BucketOf(who)
	}
	for _, who := range append(logins, session.LoginOf(pause.Pause)) {
		if _, name := p.o.Explain(who); name != "" {
			o.pendingRemovals[configs.FoldName(name)] = true
		}
	}
	return o
}

// localMoveProgress compares a tenant's routing at PAUSE with this node's current routing.
func (p *Pauses) localMoveProgress(pause entry, connected []session.Client) (g moveProgress) {
	o := p.origins.of(pause)
	explain := func(who session.Client) rules.RoutedBy {
		by, name := p.o.Explain(who)
		if o.pendingRemovals[configs.FoldName(name)] {
			g.RemovedBefore = name
		} else if name != "" {
			g.Removed = name
		}
		return by
	}
	g.Named = matchesName(explain(session.LoginOf(pause.Pause)))
	for i, who := range slices.AppendSeq(slices.Clone(connected), maps.Keys(o.buckets)) {
		by := explain(who)
		to := p.o.Sessions.BucketOf(who)
		if to == "" && i < len(connected) { // a client without a route stays on its bucket
			to = o.buckets[who]
		}
		if to != "" && p.mustMoveWith(pause.Pause, who, by) {
			g.add(loginPath{Login: who, From: cmp.Or(o.buckets[who], to), To: to, By: by})
		}
	}
	return g
}

// matchesName reports whether a routing rule depends on a name in the login.
func matchesName(by rules.RoutedBy) bool {
	return by != rules.ByDefaultBucket && by != rules.ByOnlyBucket && by != rules.ByNothing
}

// mustMoveWith reports whether a login must follow a tenant to its new bucket. As in Routing.Strands, a login need
// not if it is routed by its read-only intent, or belongs to another database.
func (p *Pauses) mustMoveWith(tenant session.Pause, who session.Client, by rules.RoutedBy) bool {
	plain := who
	plain.ReadOnly = false
	switch {
	case tenant.Kind != session.PauseDatabase:
		plain.Database = ""
	case who.Database == "" && by == rules.ByDirectory: // the tenant is the login's default database
	case configs.FoldName(who.Database) != configs.FoldName(tenant.Name):
		return false
	}
	return p.o.Sessions.BucketOf(plain) == p.o.Sessions.BucketOf(who)
}

func (p *Pauses) handleProgress(_ context.Context, pauses []session.Pause) ([]moveProgress, error) {
	entries := p.snapshot().pauses.byKey()
	replies := make([]moveProgress, len(pauses))
	for i, connected := range p.o.Sessions.LoginsOfPauses(pauses, maxOriginLogins) {
		replies[i] = p.localMoveProgress(entry{Pause: pauses[i], At: entries[pauses[i].Key()].At}, connected)
	}
	return replies, nil
}

// surveyMoves is like survey with connected clients, and also collects the progress of each tenant's move.
func (p *Pauses) surveyMoves(ctx context.Context, pauses []session.Pause) (s survey) {
	s.clients, s.unresponsive = p.clientLogins(ctx, pauses)
	if s.unresponsive != "" {
		return s
	}
	results := p.call(ctx, replyTimeout, topicProgress, pauses)
	s.progress = map[session.Pause]moveProgress{}
	for i, r := range results {
		replies, err := decodeList[moveProgress](r, len(pauses))
		results[i].Err = err
		for j, pause := range pauses {
			s.progress[pause] = s.progress[pause].merge(replies[j])
		}
	}
	s.unresponsive = fleet.Failures(results)
	if s.unresponsive != "" {
		return s
	}
	return p.withRoutes(ctx, s, pauses)
}
