package main

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"time"
)

var tenantPattern = regexp.MustCompile(`tenant_\d{6,}`)

// tenantName is the name of a tenant's database.
func tenantName(tenant int) string { return string(appendTenantName(nil, tenant)) }

func appendTenantName(b []byte, tenant int) []byte {
	b = append(b, "tenant_"...)
	for power := 100000; power > max(tenant, 1); power /= 10 {
		b = append(b, '0')
	}
	return strconv.AppendInt(b, int64(tenant), 10)
}

// clientSpec describes one client. Its ID is its index in the plan.
type clientSpec struct {
	ID, Tenant int
	Node       int           // node index, from 0
	Writes     bool          `json:",omitempty"` // the client writes once per interval
	Moves      bool          `json:",omitempty"` // the client's tenant moves during the run
	SignsUp    bool          `json:",omitempty"` // the client's tenant is new, and writes once
	Offset     time.Duration `json:",omitempty"` // how long before the end of each interval the client writes
	// BusyInterval is the time between the client's transactions during its move; 0: back to back.
	BusyInterval time.Duration `json:",omitempty"`
}

// A move takes a batch of tenants from one bucket to another.
type move struct {
	tenants  []int
	from, to int
	restart  bool // a node restarts during the move

	// pausedAt and resumedAt are positions in the journal: its length just after PAUSE returned, and
	// just before RESUME was sent.
	pausedAt, resumedAt int

	pause, reload, resume, total time.Duration
	follow                       time.Duration // from the end of RESUME until each client had committed again
}

// A plan holds the random choices of a run, which --seed determines.
type plan struct {
	home    []int // each tenant's bucket at the start
	clients []clientSpec
	moves   []move
	unused  []int // tenants without clients, in the order of their removal
}

func newPlan(o options) plan {
	r := rand.New(rand.NewPCG(o.seed, 0))
	p := plan{home: make([]int, o.entries)}
	for tenant := range p.home {
		p.home[tenant] = tenant % o.buckets
	}
	add := func(c clientSpec) {
		c.ID = len(p.clients)
		if c.Node, c.Writes = c.ID%o.nodes, c.ID < o.writers; c.Writes {
			c.Offset = time.Duration(r.Int64N(int64(o.interval)))
		}
		p.clients = append(p.clients, c)
	}
	tenants, sources := r.Perm(o.entries), r.Perm(o.buckets)
	for i := range o.batches() {
		from, size := sources[i%o.buckets], min(o.batch, o.moves-i*o.batch)
		m := move{from: from, to: (from + 1 + r.IntN(o.buckets-1)) % o.buckets, restart: i == o.batches()-1}
		tenants = slices.DeleteFunc(tenants, func(tenant int) bool {
			take := p.home[tenant] == from && len(m.tenants) < size
			if take {
				m.tenants = append(m.tenants, tenant)
			}
			return take
		})
		for range o.moveClients {
			add(clientSpec{Tenant: m.tenants[0], Moves: true})
		}
		for _, tenant := range m.tenants[1:] {
			for range smallTenantClients {
				add(clientSpec{Tenant: tenant, Moves: true, BusyInterval: time.Second})
			}
		}
		p.moves = append(p.moves, m)
	}
	staying := o.clients - len(p.clients)
	for _, tenant := range tenants[:staying] {
		add(clientSpec{Tenant: tenant})
	}
	p.unused = tenants[staying:]
	return p
}
