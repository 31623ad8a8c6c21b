// Package blocking finds the head blockers of a bucket, and decides when idle_blocker_timeout ends one.
// It is pure: package inspect asks the server, and package blockers asks the other nodes. See DESIGN.md.
package blocking

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// MaxAge is how long an Answer is valid after its query was sent.
	MaxAge = 5 * time.Second
	// MinWait is the time below which a wait for a lock is routine.
	MinWait = time.Second
	// maxChains limits an Answer to its longest chains.
	maxChains = 20
)

// SPID is a server's session ID. A negative one stands for an owner of locks that has no session, such as an
// orphaned distributed transaction.
type SPID int16

// Wait is a task's wait for a lock. A parallel query has several tasks, and a lock can have several owners.
type Wait struct {
	Waiter, Blocker SPID
	Type            string // such as LCK_M_X
	For             time.Duration
	Resource        string // the server's description of what is locked; empty if it has none
}

// changesSchema allows for a suffix of the type, such as _LOW_PRIORITY.
func (w Wait) changesSchema() bool { return strings.HasPrefix(w.Type, "LCK_M_SCH_M") }

// Session is the server's description of a session.
type Session struct {
	User          string        `json:"user"`
	Host          string        `json:"host"`
	App           string        `json:"app"`
	Database      string        `json:"database"`
	Running       bool          `json:"running"`
	InTransaction bool          `json:"in_transaction"`
	Idle          time.Duration `json:"idle_ns"`
}

// Scope identifies the connections whose SPIDs an Answer refers to. Each server has its own SPIDs.
type Scope struct {
	Address  string `json:"address"`            // the server's IP address and port
	Database string `json:"database,omitempty"` // set if each database has its own SPIDs, as in Azure SQL Database
}

// Covers reports whether a connection to the given address and database is in the scope.
func (s Scope) Covers(address, database string) bool {
	return s.Address == address && (s.Database == "" || strings.EqualFold(s.Database, database))
}

// Chain is the requests that wait for one head blocker, directly or through other requests.
type Chain struct {
	Head    SPID          `json:"head"`
	Cycle   bool          `json:"cycle,omitempty"` // the chain ends in a deadlock, and Head is one of its sessions
	Waiters []SPID        `json:"waiters"`
	Longest time.Duration `json:"longest_ns"`
	// SchemaChange is the session that waits for a schema modification lock, or else one that blocks a request for
	// a schema stability lock. It is 0 if no request waits for a schema lock.
	SchemaChange SPID `json:"schema_change,omitempty"`
}

// Answer is what a server has reported about its lock waits.
type Answer struct {
	AskedAt  time.Time        `json:"-"` // not later than the start of the query, on this node's clock
	Scope    Scope            `json:"scope"`
	Chains   []Chain          `json:"chains"`
	Sessions map[SPID]Session `json:"sessions"` // the heads and schema changes, unless they have ended

	waits graph // all waits; empty in the answers of other processes
}

// ValidAt reports whether there is an answer that is not stale.
func (a *Answer) ValidAt(now time.Time) bool { return a != nil && now.Sub(a.AskedAt) <= MaxAge }

// NewAnswer follows each wait to its head blocker.
func NewAnswer(waits []Wait, sessions map[SPID]Session) *Answer {
	g := newGraph(waits)
	a := &Answer{Chains: g.chains(), Sessions: map[SPID]Session{}, waits: g}
	for _, spid := range a.Named() {
		if s, exists := sessions[spid]; exists {
			a.Sessions[spid] = s
		}
	}
	return a
}

// Named returns the sessions that a Report names: the heads and the schema changes.
func (a *Answer) Named() (all []SPID) {
	for _, c := range a.Chains {
		all = append(all, c.Head)
		if c.SchemaChange != 0 {
			all = append(all, c.SchemaChange)
		}
	}
	return all
}

// graph is a wait-for graph.
type graph struct{ byWaiter, byBlocker map[SPID][]Wait }

func newGraph(waits []Wait) graph {
	g := graph{map[SPID][]Wait{}, map[SPID][]Wait{}}
	for _, w := range waits {
		if w.Blocker == 0 || w.Blocker == w.Waiter { // the tasks of a parallel query wait for each other
			continue
		}
		g.byWaiter[w.Waiter] = append(g.byWaiter[w.Waiter], w)
		g.byBlocker[w.Blocker] = append(g.byBlocker[w.Blocker], w)
	}
	return g
}

// chains returns the chains, the longest first. A request with several blockers can be in several.
func (g graph) chains() (all []Chain) {
	reached := map[SPID]bool{}
	add := func(head SPID) {
		c := g.chainOf(head)
		for _, spid := range c.Waiters {
			reached[spid] = true
		}
		all = append(all, c)
	}
	for spid := range g.byBlocker {
		if len(g.byWaiter[spid]) == 0 {
			add(spid)
		}
	}
	for _, spid := range slices.Sorted(maps.Keys(g.byWaiter)) {
		if !reached[spid] {
			add(g.cycleAhead(spid))
		}
	}
	slices.SortFunc(all, func(x, y Chain) int {
		return cmp.Or(cmp.Compare(len(y.Waiters), len(x.Waiters)), cmp.Compare(x.Head, y.Head))
	})
	return all[:min(len(all), maxChains)]
}

// cycleAhead returns a session of the cycle to which a waiter without a head blocker leads.
func (g graph) cycleAhead(spid SPID) SPID {
	for seen := map[SPID]bool{}; !seen[spid]; spid = g.byWaiter[spid][0].Blocker {
		seen[spid] = true
	}
	return spid
}

func (g graph) chainOf(head SPID) Chain {
	members := map[SPID]bool{}
	for queue := []SPID{head}; len(queue) > 0; queue = queue[1:] {
		for _, w := range g.byBlocker[queue[0]] {
			if !members[w.Waiter] {
				members[w.Waiter] = true
				queue = append(queue, w.Waiter)
			}
		}
	}
	c := Chain{Head: head, Cycle: members[head], Waiters: slices.Sorted(maps.Keys(members))}
	var modification, stability Wait // the longest wait of each kind, which is the first in the lock's queue
	for _, spid := range c.Waiters {
		for _, w := range g.byWaiter[spid] {
			c.Longest = max(c.Longest, w.For)
			switch {
			case w.changesSchema() && w.For >= modification.For:
				modification = w
			case strings.HasPrefix(w.Type, "LCK_M_SCH_S") && w.For >= stability.For:
				stability = w
			}
		}
	}
	c.SchemaChange = cmp.Or(modification.Waiter, stability.Blocker)
	return c
}
