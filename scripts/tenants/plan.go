package main

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"time"
)

var tenantPattern = regexp.MustCompile(`tenant_\d{6,}`)

// tenantName is the name of a tenant's database.
func tenantName(tenant int) string { return fmt.Sprintf("tenant_%06d", tenant) }

// clientSpec describes one client. Its ID is its index in the plan.
type clientSpec struct {
	ID, Tenant int
	Node       int           // node index, from 0
	Moves      bool          // the client's tenant moves during the run
	Offset     time.Duration // how long before the end of each interval the client writes
}

// A move takes a tenant from one bucket to another.
type move struct {
	tenant, from, to int
	restart          bool // a node restarts during the move

	// pausedAt and resumedAt are positions in the journal: its length just after PAUSE returned, and
	// just before RESUME was sent.
	pausedAt, resumedAt int

	pause, reload, resume, total time.Duration
}

// A plan holds the random choices of a run, which --seed determines.
type plan struct {
	home    []int // each tenant's bucket at the start
	clients []clientSpec
	moves   []move
}

func newPlan(o options) plan {
	r := rand.New(rand.NewPCG(o.seed, 0))
	p := plan{home: make([]int, o.entries)}
	for tenant := range p.home {
		p.home[tenant] = tenant % o.buckets
	}
	add := func(tenant int, moves bool) {
		id := len(p.clients)
		p.clients = append(p.clients, clientSpec{id, tenant, id % nodes, moves, time.Duration(r.Int64N(int64(o.interval)))})
	}
	tenants := r.Perm(o.entries)
	for i, tenant := range tenants[:o.moves] {
		from := p.home[tenant]
		p.moves = append(p.moves, move{tenant: tenant, from: from, to: (from + 1 + r.IntN(o.buckets-1)) % o.buckets, restart: i == o.moves/2})
		for range o.moveClients {
			add(tenant, true)
		}
	}
	for _, tenant := range tenants[o.moves:][:o.clients-len(p.clients)] {
		add(tenant, false)
	}
	return p
}
