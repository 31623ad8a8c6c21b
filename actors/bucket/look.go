package bucket

import (
	"cmp"
	"container/heap"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/queue"
)

// Limits on the lengths of the lists in Info. The governor does nothing else while it builds them.
const (
	maxPoolInfos   = 50
	maxWaiterInfos = 100
	maxLeaseInfos  = 200
)

// Info is the snapshot of a bucket that Inspect returns.
type Info struct {
	Bucket   string `json:"bucket"`
	Address  string `json:"address"`
	Limit    int    `json:"limit"` // the configured connection limit
	Slots    int    `json:"slots"` // how many connections this node may have open
	Open     int    `json:"open"`
	Leased   int    `json:"leased"`
	Idle     int    `json:"idle"`
	Dialing  int    `json:"dialing"`
	Cleaning int    `json:"cleaning"`
	Closing  int    `json:"closing"`
	// Unanswered is how many of the Closing connections the server has not closed yet.
	Unanswered int `json:"unanswered,omitempty"`
	// Unaccounted is Open minus the tracked connections. Any value but 0 is a
	// bug.
	Unaccounted int  `json:"unaccounted,omitempty"`
	Waiting     int  `json:"waiting"`
	Closed      bool `json:"closed,omitempty"`
	Paused      bool `json:"paused,omitempty"`
	// NewestFirst is how many of the Waiting requests are served newest first.
	NewestFirst int `json:"newest_first,omitempty"`
	// Leaving is the number of leased connections that will be closed on
	// release.
	Leaving int `json:"leaving,omitempty"`
	// Away lists the errors of an unreachable server and of unavailable
	// databases. MinIdle is the reason why the min_idle login is refused.
	Away    []string `json:"away,omitempty"`
	MinIdle string   `json:"min_idle_refused,omitempty"`
	// ResetCheck describes the state that the server's reset fails to clear, and the consequence.
	ResetCheck string `json:"reset_check,omitempty"`
	// Why is the reason why requests wait, or "" if none does.
	Why     string       `json:"why,omitempty"`
	Pools   []PoolInfo   `json:"pools,omitempty"`
	Waiters []WaiterInfo `json:"waiters,omitempty"` // in arrival order; at most 100
	Leases  []LeaseInfo  `json:"leases,omitempty"`  // oldest first; at most 200
}

// PoolInfo describes the idle connections of one pool key.
type PoolInfo struct {
	User     string        `json:"user"`
	Database string        `json:"database"`
	App      string        `json:"app,omitempty"`
	TDS      string        `json:"tds"`
	Idle     int           `json:"idle"`
	Oldest   time.Duration `json:"oldest_idle_ns"`
}

// WaiterInfo describes a request that waits.
type WaiterInfo struct {
	Session actor.ID      `json:"session"`
	User    string        `json:"user"`
	Waited  time.Duration `json:"waited_ns"`
	Left    time.Duration `json:"left_ns"` // time until the request times out
	// Why is the reason why the request would wait even if a connection were
	// free, or "".
	Why string `json:"why,omitempty"`
}

// LeaseInfo describes a connection that is leased.
type LeaseInfo struct {
	Session actor.ID      `json:"session"`
	SPID    uint16        `json:"spid,omitempty"` // 0 for a dedicated lease
	Held    time.Duration `json:"held_ns"`
}

// Inspect implements actor.Inspector.
func (g *Governor) Inspect() any {
	s := g.state
	resting := s.conns.restingLeases()
	info := Info{
		Bucket: g.cfg.ID, Address: g.cfg.Target.Address, Limit: s.settings.Limit, Slots: s.slots(),
		Open: s.conns.open, Leased: len(s.conns.leases) - len(resting), Idle: s.conns.idle.len() + len(resting),
		Dialing: s.reach.dialing, Cleaning: len(s.conns.cleanings), Closing: s.conns.closing, Unanswered: s.conns.unacknowledgedCloses,
		Unaccounted: s.conns.unaccounted(), Waiting: s.queue.waiting, Closed: s.closed, Paused: s.paused,
		Leaving: s.vacancies.countToClose(&s.conns), Away: s.reach.outages(), MinIdle: s.minIdle.status(g.minIdleKey()), Why: g.waitReason(),
		NewestFirst: s.queue.yielding,
		ResetCheck:  g.cfg.Metrics.Gauges.Reset().Text,
		Leases:      s.conns.oldestLeases(), Waiters: s.firstWaiters(time.Now()), Pools: s.conns.pools(resting, time.Now()),
	}
	if !slices.ContainsFunc(info.Waiters, func(w WaiterInfo) bool { return w.Why == "" }) && len(info.Waiters) > 0 {
		info.Why = info.Waiters[0].Why
	}
	return info
}

// pools lists idle connections, and leased ones that are unused (resting), by pool key.
func (cs *connections) pools(resting []*Lease, now time.Time) []PoolInfo {
	at := map[backend.Key]int{}
	var out []PoolInfo
	add := func(k *backend.Key, n int, idle time.Duration) {
		i, known := at[*k]
		if !known && len(out) == maxPoolInfos {
			return
		}
		if !known {
			i = len(out)
			at[*k] = i
			out = append(out, PoolInfo{User: k.User, Database: k.Database, App: k.AppName, TDS: k.Version.String()})
		}
		out[i].Idle += n
		out[i].Oldest = max(out[i].Oldest, idle)
	}
	for k, stack := range cs.idle.byKey {
		if len(stack.conns) > 0 {
			add(&k, len(stack.conns), now.Sub(stack.conns[0].IdleSince))
		}
	}
	for _, l := range resting {
		add(&l.Conn.Key, 1, now.Sub(l.restedSince()))
	}
	return out
}

// waitReason explains why requests wait.
func (g *Governor) waitReason() string {
	s := g.state
	switch {
	case s.queue.waiting == 0:
		return ""
	case s.paused:
		return "the bucket is paused"
	case s.conns.recovering():
		return "the bucket's governor failed, and its connections are being closed"
	case s.closed:
		return "the bucket is being removed"
	case s.limit() == 0:
		return g.slotShortage()
	case s.reach.server.failures > 0:
		return fmt.Sprintf("the server is unreachable: %v", underlyingError(s.reach.server.lastErr))
	case s.reach.atLoginLimit(s.settings.MaxParallelLogins):
		return fmt.Sprintf("%d logins to the server are in progress, which is the limit (pool.max_parallel_logins)", s.reach.dialing)
	case s.onlyReserveLeft() && s.headroom() > 0:
		return fmt.Sprintf("all connections are in use except %d of the reserve, which is for stalls (reserve_connections)", s.headroom())
	case s.queue.head != nil && s.awaitsOpenConnection(s.queue.head):
		return "the client's ticket has expired, so the request waits for an open connection"
	case s.queue.head != nil && s.lockout.Restricts() && !s.maySendPassword(s.queue.head):
		return "the server refused the client's password, so the request waits for an open connection"
	case s.conns.open >= s.limit() && s.limit() < s.settings.Limit:
		return g.slotShortage()
	case s.conns.open >= s.limit():
		return fmt.Sprintf("all %d connections are in use", s.limit())
	}
	if r := s.queue.head; r != nil && s.reach.outageFor(r) != nil {
		if err := s.reach.outageFor(r); isServerFull(err) {
			return fmt.Sprintf("the server has reached its connection limit: %v", err)
		}
		return fmt.Sprintf("database %q is unavailable: %v", r.Key.Database, underlyingError(s.reach.outageFor(r)))
	}
	return "the request is about to be served"
}

// slotShortage explains why a node with only part of the bucket's slots has no
// free connection.
func (g *Governor) slotShortage() string {
	s := g.state
	text := fmt.Sprintf("all %d connections of this node are in use, out of max_connections %d for the fleet", s.conns.open, s.settings.Limit)
	if s.limit() == 0 {
		text = fmt.Sprintf("this node holds none of the bucket's %d slots", s.settings.Limit)
	}
	if g.cfg.Why != nil {
		if fleet := g.cfg.Why(); fleet != "" {
			text += ": " + fleet
		}
	}
	return text
}

// tenantLimitReason describes the tenant or user limit that blocks r, or
// returns "".
func (s *state) tenantLimitReason(r *Request) string {
	if s.paused || !s.atTenantLimit(r) {
		return ""
	}
	what, who := "", r.tenant
	if who.Most == 0 || who.busy < s.share(who) {
		what, who = "user ", r.user
	}
	return fmt.Sprintf("%s%q has reached its limit of %d connections on this node", what, who.Name, s.share(who))
}

// outages describes the unreachable server and the unavailable databases.
func (s *reachability) outages() []string {
	var out []string
	if s.server.failures > 0 {
		out = append(out, fmt.Sprintf("server: %v", underlyingError(s.server.lastErr)))
	}
	for to, b := range s.unavailable {
		if len(out) == maxPoolInfos {
			break
		}
		out = append(out, fmt.Sprintf("database %q: %v", to.database, underlyingError(b.lastErr)))
	}
	return out
}

func (s *state) firstWaiters(now time.Time) []WaiterInfo {
	var out []WaiterInfo
	s.queue.ask(func(q *queue.State[*Request]) {
		for r := range q.All() {
			if len(out) == maxWaiterInfos {
				break
			}
			out = append(out, WaiterInfo{r.Session, r.Key.User, now.Sub(r.arrived), r.deadline.Sub(now), cmp.Or(s.tenantLimitReason(r), string(r.heldBy), s.pinReason(r))})
		}
	})
	return out
}

// oldestLeases lists the oldest leases in use. Its memory is bounded by
// maxLeaseInfos.
func (cs *connections) oldestLeases() []LeaseInfo {
	h := make(leaseHeap, 0, min(len(cs.leases), maxLeaseInfos))
	for _, l := range cs.leases {
		switch {
		case l.phase.Load() == resting:
		case len(h) < maxLeaseInfos:
			heap.Push(&h, l)
		case l.ID < h[0].ID:
			h[0] = l
			heap.Fix(&h, 0)
		}
	}
	out := make([]LeaseInfo, len(h))
	for i := len(h) - 1; i >= 0; i-- {
		l := heap.Pop(&h).(*Lease)
		since, _ := l.Held()
		out[i] = LeaseInfo{Session: l.session, Held: time.Since(since)}
		if l.Conn != nil {
			out[i].SPID = l.Conn.SPID
		}
	}
	return out
}

// leaseHeap is a heap with the newest lease on top.
type leaseHeap []*Lease

func (h leaseHeap) Len() int           { return len(h) }
func (h leaseHeap) Less(i, j int) bool { return cmp.Compare(h[i].ID, h[j].ID) > 0 }
func (h leaseHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *leaseHeap) Push(x any)        { *h = append(*h, x.(*Lease)) }
func (h *leaseHeap) Pop() any {
	old := *h
	l := old[len(old)-1]
	*h = old[:len(old)-1]
	return l
}
