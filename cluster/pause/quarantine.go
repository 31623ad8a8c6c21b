package pause

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
)

// Package session quarantines a tenant whose mapping on this node differs from the record of moves. This file
// only reports such tenants.

// quarantinedTenant is a moved tenant whose requests wait, because this node does not route it to the
// recorded bucket.
type quarantinedTenant struct {
	move
	routed string // the bucket to which this node's mapping routes the tenant
	why    string
}

// scanRate limits how many moves per second are compared with changed mappings, on average. A directory
// can change every second, and a scan of a large record is slow. A record up to this size is never delayed.
const scanRate = 10_000

// quarantineCache caches the comparison of all moves with the mapping.
type quarantineCache struct {
	mu      sync.Mutex
	routing *session.Routing
	checked moves               // the moves that have been compared with some routing
	stale   bool                // some of checked were compared only with an earlier routing
	scanned time.Time           // when all moves were last compared
	tenants []quarantinedTenant // oldest move first
	logged  map[session.Pause]bool
}

// find returns the tenants that routing does not send to their recorded bucket. The result reflects new moves
// and ended quarantines immediately. A quarantine that a changed mapping causes may appear late, because
// scanRate limits full scans.
func (c *quarantineCache) find(routing *session.Routing, all moves) []quarantinedTenant {
	c.mu.Lock()
	defer c.mu.Unlock()
	rerouted := c.routing != routing
	c.routing, c.stale = routing, c.stale || rerouted
	if c.stale && (all.count <= scanRate || time.Since(c.scanned) >= time.Duration(all.count)*time.Second/scanRate) {
		c.checked = moves{}
		c.tenants = nil
		c.stale = false
		c.scanned = time.Now()
	}
	news := all.newerThan(c.checked)
	c.checked = all.merge(c.checked)
	if news.count == 0 && !rerouted {
		return c.tenants
	}
	var held []quarantinedTenant
	check := func(m *move) {
		if why := routing.Misroutes(m.Pause, m.Home); why != "" {
			held = append(held, quarantinedTenant{*m, routing.HomeOf(m.Pause).Bucket, why})
		}
	}
	for _, t := range c.tenants {
		if _, replaced := news.find(t.Pause); !replaced {
			check(&t.move)
		}
	}
	for _, it := range news.all() {
		if it.Bucket != "" {
			check(&it.move)
		}
	}
	slices.SortFunc(held, func(a, b quarantinedTenant) int { return compareMoves(a.move, b.move) })
	c.tenants = held
	return held
}

// scanSoon lets the next find compare all moves, if the mapping has changed.
func (c *quarantineCache) scanSoon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scanned = time.Time{}
}

// maxLogged bounds the log lines about tenants that are quarantined at the same time.
const maxLogged = 10

func (c *quarantineCache) logChanges(log *slog.Logger, held []quarantinedTenant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, lines := make(map[session.Pause]bool, len(held)), 0
	for _, t := range held {
		now[t.Pause] = true
		if !c.logged[t.Pause] && lines < maxLogged {
			lines++
			log.Warn("database stays paused on this node because its mapping differs from the fleet's",
				string(t.Kind), t.Name, "bucket", t.routed, "fleet_bucket", t.Bucket, "held", len(held))
		}
	}
	if len(now) == 0 && len(c.logged) > 0 {
		log.Info("mapping agrees with the record of moves again")
	}
	c.logged = now
}

// quarantinedTenants returns the quarantined tenants. It omits paused ones, whose mapping is expected to differ
// during a move.
func (p *Pauses) quarantinedTenants() []quarantinedTenant {
	r, paused := p.snapshot(), map[session.Pause]bool{}
	for _, e := range r.pauses {
		paused[e.Key()] = !e.Resumed
	}
	routing := p.o.Sessions.Routing.Load()
	all := slices.Clone(p.quarantines.find(routing, r.moves))
	for tenant, who := range p.o.Sessions.Stranded() {
		m, _ := r.moves.find(tenant)
		if why := routing.Strands(who, m.Pause, m.Home); m.Bucket != "" && why != "" && routing.Misroutes(m.Pause, m.Home) == "" {
			all = append(all, quarantinedTenant{m, p.o.Sessions.BucketOf(who), why})
		}
	}
	return slices.DeleteFunc(all, func(t quarantinedTenant) bool { return paused[t.Key()] })
}

// Status describes a pause that is in force on this node, or a tenant that it quarantines.
type Status struct {
	Kind  session.PauseKind `json:"kind"`
	Name  string            `json:"name"`
	By    string            `json:"by"`
	Since time.Time         `json:"since"`
	// Problem is set if the fleet has resumed the tenant, but this node quarantines it.
	Problem string `json:"problem,omitempty"`
}

// List returns the pauses that are in force, oldest first, and then up to MaxPauses quarantined tenants.
func (p *Pauses) List() (all []Status) {
	held := p.quarantinedTenants()
	for _, e := range p.snapshot().pauses {
		if !e.Resumed {
			all = append(all, Status{Kind: e.Kind, Name: e.Name, By: e.By, Since: e.At})
		}
	}
	for _, t := range held[:min(len(held), MaxPauses)] {
		all = append(all, Status{Kind: t.Kind, Name: t.Name, By: t.By, Since: t.At, Problem: t.why + ": correct the mapping and reload, or run FORGET MOVE if the record is wrong"})
	}
	return all
}

// MovesHealth summarizes the record of moves in /health.
type MovesHealth struct {
	Recorded  int    `json:"recorded"`
	Held      int    `json:"held"`
	SaveError string `json:"save_error,omitempty"` // why the node's copy is out of date
}

// Health counts the recorded moves.
func (p *Pauses) Health() MovesHealth {
	h := MovesHealth{Recorded: p.snapshot().moves.recorded, Held: len(p.quarantinedTenants())}
	if failure := p.copy.failure.Load(); failure != nil {
		h.SaveError = *failure
	}
	return h
}

// Move is the record of a moved tenant.
type Move struct {
	session.Pause
	Bucket  string
	Version int64
	By      string
	At      time.Time
	Routed  string // the bucket to which this node's mapping routes the tenant
	Problem string // why this node quarantines the tenant, or ""
}

// Moves returns the recorded moves: first those of quarantined tenants, and then the latest.
func (p *Pauses) Moves() []Move {
	p.quarantines.scanSoon()
	routing, problems := p.o.Sessions.Routing.Load(), map[session.Pause]string{}
	for _, t := range p.quarantinedTenants() {
		problems[t.Pause] = t.why
	}
	var held, others []Move
	for _, m := range slices.Backward(p.snapshot().moves.sorted()) {
		switch row := (Move{m.Pause, m.Bucket, m.Version, m.By, m.At, routing.HomeOf(m.Pause).Bucket, problems[m.Pause]}); {
		case row.Problem != "":
			held = append(held, row)
		case m.Bucket != "":
			others = append(others, row)
		}
	}
	return append(held, others...)
}

// settleInherited confirms or clears the moves that release 0.3 has stored. That release let a mapping
// change after RESUME, so a stored bucket may be obsolete. Upgrading must not leave such a tenant in
// quarantine.
//
// If every node routes the tenant to the stored bucket, the move becomes an ordinary one, which from
// then on overrides an outdated mapping. If no node does, the move is cleared. Otherwise it stays as
// it is.
func (p *Pauses) settleInherited(ctx context.Context) {
	r, routing := p.snapshot(), p.o.Sessions.Routing.Load()
	if r.moves.inherited == 0 {
		return
	}
	var open []move
	var logins []session.Client
	for _, m := range r.moves.all() {
		if m.unsettled() && len(open) < MaxPauses && !r.pauses.inForce(m.Pause) {
			open, logins = append(open, m.move), append(logins, session.LoginOf(m.Pause))
		}
	}
	if len(open) == 0 {
		return
	}
	routes, silent := p.routes(ctx, logins)
	if silent != "" {
		return
	}
	var settled []move
	for i, m := range open {
		replies := routes[logins[i]]
		agrees := func(r route) bool { return r.bucket == m.Bucket }
		differs := func(r route) bool { return !agrees(r) }
		switch home := routing.HomeOf(m.Pause); {
		case home.Bucket == m.Bucket && !slices.ContainsFunc(replies, differs):
			m.Home, m.Inherited = home, false
		case routing.Misroutes(m.Pause, m.Home) != "" && !slices.ContainsFunc(replies, agrees):
			m.Home = session.Home{}
			p.o.Log.Warn("cleared a move of release 0.3 because no node's mapping agrees with it", string(m.Kind), m.Name, "bucket", home.Bucket, "fleet_bucket", open[i].Bucket)
		default:
			continue
		}
		settled = append(settled, m)
	}
	p.adopt(ctx, record{moves: moves{}.with(settled...)})
}
