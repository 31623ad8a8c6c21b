package bucket

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/wait"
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
	// Spare is how many of the Dialing connections were opened in advance, and have no login yet.
	Spare int `json:"spare,omitempty"`
	// Unanswered is how many of the Closing connections the server has not closed yet.
	Unanswered int `json:"unanswered,omitempty"`
	// Unaccounted is Open minus the tracked connections. Any value but 0 is a
	// bug.
	Unaccounted int  `json:"unaccounted,omitempty"`
	Waiting     int  `json:"waiting"`
	Closed      bool `json:"closed,omitempty"`
	Paused      bool `json:"paused,omitempty"`
	// WaitingBackground is how many of the Waiting requests are the node's own.
	WaitingBackground int `json:"waiting_background,omitempty"`
	// NewestFirst equals Waiting while requests keep timing out in the queue, and is otherwise 0.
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
	Reason  wait.Reason  `json:"wait_type,omitempty"` // the stable name of Why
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
	// Reserved means that one of the connections is kept for inspection, so that no client can get it.
	Reserved bool `json:"reserved,omitempty"`
}

// WaiterInfo describes a request that waits.
type WaiterInfo struct {
	Session actor.ID      `json:"session"`
	User    string        `json:"user"`
	Waited  time.Duration `json:"waited_ns"`
	Left    time.Duration `json:"left_ns"` // time until the request times out
	// Why is the reason why the request would wait even if a connection were
	// free, or "".
	Why    string      `json:"why,omitempty"`
	Reason wait.Reason `json:"wait_type,omitempty"` // the stable name of Why
	// Background means that the request is the node's own.
	Background bool `json:"background,omitempty"`
}

// OfClients returns i without the node's own waiting requests.
func (i Info) OfClients() Info {
	clients := slices.DeleteFunc(slices.Clone(i.Waiters), func(w WaiterInfo) bool { return w.Background })
	i.Waiters, i.Waiting = clients, i.Waiting-i.WaitingBackground
	return i
}

// LeaseInfo describes a connection that is leased.
type LeaseInfo struct {
	Session actor.ID      `json:"session"`
	SPID    uint16        `json:"spid,omitempty"` // 0 for a dedicated lease
	Held    time.Duration `json:"held_ns"`
}

// Inspect implements actor.Inspector.
func (g *governor) Inspect() any {
	s := g.state
	resting := s.conns.restingLeases()
	info := Info{
		Bucket: g.cfg.ID, Address: g.cfg.Target.Address, Limit: s.settings.Limit, Slots: s.slots(),
		Open: s.conns.open, Leased: len(s.conns.leases) - len(resting), Idle: s.conns.idle.len() + len(resting),
		Dialing: s.reach.pendingLogins + len(s.conns.spares), Spare: len(s.conns.spares),
		Cleaning: len(s.conns.cleanings), Closing: s.conns.closing, Unanswered: s.conns.unacknowledgedCloses,
		Unaccounted: s.conns.unaccounted(), Waiting: s.queue.waiting, Closed: s.closed, Paused: s.paused,
		Leaving: s.vacancies.countToClose(&s.conns), Away: s.reach.outages(), MinIdle: s.minIdle.status(g.minIdleKey()),
		NewestFirst: s.queue.overloadedWaiters(s.now), WaitingBackground: len(s.queue.background),
		ResetCheck: g.cfg.Metrics.Gauges.Reset().Text,
		Leases:     s.conns.oldestLeases(), Waiters: g.waiterInfos(time.Now()), Pools: s.conns.pools(resting, s.reservedConn(), time.Now()),
	}
	why := g.explainQueue()
	info.Reason = why.Reason
	info.Why = why.Text
	return info
}

// pools lists idle connections, and leased ones that are unused (resting), by pool key. reserved may be nil.
func (cs *connections) pools(resting []*Lease, reserved *backend.Conn, now time.Time) []PoolInfo {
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
			out = append(out, PoolInfo{User: k.User, Database: k.Database, App: k.AppName, TDS: k.Version.String(), Reserved: reserved != nil && reserved.Key == *k})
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

// outages describes the unreachable server and the unavailable databases.
func (s *reachability) outages() []string {
	var out []string
	if s.serverBreaker.failures > 0 {
		out = append(out, fmt.Sprintf("server: %v", underlyingError(s.serverBreaker.lastErr)))
	}
	for to, b := range s.unavailable {
		if len(out) == maxPoolInfos {
			break
		}
		out = append(out, fmt.Sprintf("database %q: %v", to.database, underlyingError(b.lastErr)))
	}
	return out
}

// firstWaiters returns the longest-waiting requests, at most maxWaiterInfos.
func (s *state) firstWaiters() (first []*Request) {
	s.queue.ask(func(q *queue.State[*Request]) {
		for r := range q.All() {
			if len(first) == maxWaiterInfos {
				break
			}
			first = append(first, r)
		}
	})
	return first
}

func (g *governor) waiterInfos(now time.Time) (out []WaiterInfo) {
	for _, r := range g.state.firstWaiters() {
		why := g.explain(g.state.ownObstacle(r), r)
		out = append(out, WaiterInfo{r.Session, r.Key.User, now.Sub(r.arrived), r.expiry().Sub(now), why.Text, why.Reason, r.Background})
	}
	return out
}

// oldestLeases lists the oldest leases in use, at most maxLeaseInfos.
func (cs *connections) oldestLeases() (out []LeaseInfo) {
	inUse := slices.DeleteFunc(slices.Collect(maps.Values(cs.leases)), func(l *Lease) bool { return l.phase.Load() == resting })
	slices.SortFunc(inUse, func(a, b *Lease) int { return cmp.Compare(a.ID, b.ID) })
	for _, l := range inUse[:min(len(inUse), maxLeaseInfos)] {
		since, _ := l.Held()
		info := LeaseInfo{Session: l.session, Held: time.Since(since)}
		if l.Conn != nil {
			info.SPID = l.Conn.SPID
		}
		out = append(out, info)
	}
	return out
}
