package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/tenantstats"
	"sluice.internal/sluice.git/actors/workload"
	"sluice.internal/sluice.git/cmd/node/internal/admin/remedy"
	"sluice.internal/sluice.git/configs"
)

// The tables of this file show what connections are used for.

func showStats(_ context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "requests:i", "requests_s:f", "rows:i", "errors:i", "served_ms:i", "waited_ms:i", "avg_served_ms:f", "avg_waited_ms:f")
	for _, b := range n.bucketsNamed(q.Bucket) {
		r := b.Traffic
		all, served, waited := r.Requests.Load(), time.Duration(r.Served.Load()), time.Duration(r.Waited.Load())
		t.Add(b.ID, all, n.history.rate(b.ID, all), r.Rows.Load(), r.Errors.Load(), ms(served), ms(waited),
			millis(workload.Mean(served, all)), millis(workload.Mean(waited, all)))
	}
	return t
}

// millis returns d in milliseconds, rounded for display.
func millis(d time.Duration) float64 {
	return float64(d.Round(10*time.Microsecond)) / float64(time.Millisecond)
}

// eachActiveClient calls f with every client that has a connection or a request.
func (n *Node) eachActiveClient(f func(session.Doing)) {
	n.scanMu.Lock()
	defer n.scanMu.Unlock()
	n.Sessions.Work(f)
}

// eachClient calls f with every client that has logged in.
func (n *Node) eachClient(f func(session.Standing)) {
	n.scanMu.Lock()
	defer n.scanMu.Unlock()
	n.Sessions.Census(f)
}

func showStatements(_ context.Context, n *Node, q Query) Table {
	t := NewTable("of_pool_pct:f", "bucket", "calls:i", "running:i", "waiting:i", "served_ms:i", "avg_ms:f", "longest_ms:i", "kept_idle_ms:i", "waited_ms:i",
		"rows:i", "errors:i", "pins:i", "users", "apps", "digest", "statement")
	known := n.Sessions.Metrics.Statements
	if known == nil {
		return t // statement statistics are disabled: admin.statements is 0
	}
	top, holds, _ := known.Top(q.Bucket, math.MaxInt, func(yield func(workload.Live)) {
		n.eachActiveClient(func(d session.Doing) {
			if d.Shape != nil {
				yield(d.Live)
			}
		})
	})
	if id, ok := q.Where.Value("bucket"); ok {
		top = slices.DeleteFunc(top, func(r workload.Row) bool { return !strings.EqualFold(r.Bucket, id) })
	}
	t.LeftOut = max(len(top)-max(q.Rows, 1), 0)
	for _, r := range top[:len(top)-t.LeftOut] {
		var users, apps []string
		for _, w := range r.Who {
			users, apps = appendUnique(users, w.User), appendUnique(apps, w.App)
		}
		t.Add(percent(r.Holds(), holds), r.Bucket, r.Calls, r.Running, r.Queued, ms(r.Served), millis(workload.Mean(r.Served, r.Calls+uint64(r.Running))), ms(r.Longest), ms(r.Kept), ms(r.Waited),
			r.Rows, r.Errors, r.Pins, strings.Join(users, ", "), strings.Join(apps, ", "), fmt.Sprintf("%016x", r.ID), r.Text)
	}
	return t
}

// appendUnique appends s unless it is empty or already in list.
func appendUnique(list []string, s string) []string {
	if s == "" || slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

func percent[T int64 | float64 | time.Duration](part, of T) float64 {
	if of <= 0 {
		return 0
	}
	return float64(int(1000*float64(part)/float64(of)+0.5)) / 10
}

// Tenants ranks the tenants by wait time, use or errors, including work in progress.
func (n *Node) Tenants(by tenantstats.Measure, limit int) tenantstats.Ranking {
	return n.Sessions.Metrics.Tenants.Top(by, limit, func(yield func(tenantstats.Live)) {
		n.eachClient(func(s session.Standing) {
			if s.Waited > 0 || s.Held > 0 {
				yield(tenantstats.Live{Tenant: s.Tenant, Waited: s.Waited, Held: s.Held})
			}
		})
	})
}

func showTenants(_ context.Context, n *Node, q Query) Table {
	t := NewTable("of_pool_pct:f", "used_ms:i", "waited_ms:i", "errors:i", "bucket", "user", "database", "app")
	r := n.Tenants(tenantstats.Use, math.MaxInt) // fetch all tenants, because those of the requested bucket may rank low
	for _, row := range r.Tenants {
		if q.Bucket == "" || q.Bucket == row.Bucket {
			t.Add(percent(row.Used, r.Total), int64(1000*row.Used), int64(1000*row.Waited), int64(row.Errors), row.Bucket, row.Login, row.Database, row.App)
		}
	}
	t.keep(q.Where)
	t.truncate(max(q.Rows, 1))
	return t
}

// SessionClients returns, by bucket, how many clients hold a connection because they have session
// pooling.
func (n *Node) SessionClients() map[string]int {
	count := map[string]int{}
	n.eachActiveClient(func(d session.Doing) {
		if d.Has && !d.Pool && d.NotPooled == "" {
			count[d.Bucket]++
		}
	})
	return count
}

// sessionReasons explains why a client is in session pooling, given its bucket's pooling mode. For
// example, if the bucket uses transaction pooling, the client is taken to have logged in before the
// mode changed.
var sessionReasons = map[configs.PoolingMode]string{
	configs.PoolingSession: remedy.SessionPooling, configs.PoolingObserve: remedy.Observed, configs.PoolingTransaction: remedy.EarlierLogin,
}

// poolingModes returns each bucket's mode. A bucket with an observed route counts as observed.
func poolingModes(c *configs.Config) map[string]configs.PoolingMode {
	modes := map[string]configs.PoolingMode{}
	for _, b := range c.EffectiveBuckets() {
		modes[b.ID] = b.Pooling
	}
	for _, r := range c.Routes {
		if r.Pooling != configs.PoolingObserve {
			continue
		}
		for id := range modes {
			if r.AppliesTo(id) {
				modes[id] = r.Pooling
			}
		}
	}
	return modes
}

// Prefixes of the "why" column of SHOW POOLING. PreventsSharing also matches them against the rows of
// older nodes, so the wording must not change.
const (
	whyUnread   = "waiting for the client to read its result"
	whyPinned   = "pinned: "
	whyIdleInTx = "idle in a transaction"
	whyStalled  = "stalled: "
	whyDeadlock = "possible pool deadlock: "
)

// PreventsSharing reports whether a row of SHOW POOLING explains a shortage of connections. A stall or
// a pool deadlock always does. A pin, an idle transaction or an unread result does once it has lasted
// a second.
func PreventsSharing(r Row) bool {
	is := func(why string) bool { return strings.HasPrefix(r["why"], why) }
	return is(whyStalled) || is(whyDeadlock) || r.Int("longest_ms") >= ms(time.Second) && (is(whyUnread) || is(whyPinned) || is(whyIdleInTx))
}

// reason returns why a client has a connection, and the remedy.
func reason(d session.Doing, mode configs.PoolingMode) (why, help string) {
	switch {
	case !d.Idle && d.ClientWait > 0:
		return whyUnread, "SHOW CLIENTS; idle_transaction_timeout disconnects a client that has stopped reading"
	case d.NotPooled != "":
		return "dedicated connection: " + strings.ReplaceAll(d.NotPooled, "_", " "), remedy.For(d.NotPooled)
	case !d.Pool:
		return "session pooling: a client holds its connection until it disconnects", remedy.For(sessionReasons[mode])
	case len(d.Pins) > 0:
		return whyPinned + d.Pins[0].Reason, remedy.For(d.Pins[0].Reason) + " SHOW PINS shows the statement."
	case d.InTx && d.Idle:
		return whyIdleInTx, remedy.For(remedy.IdleInTransaction)
	case d.InTx:
		return "running a request in a transaction", "SHOW STATEMENTS"
	case d.Idle:
		return "held in case the next request reads an identity value or row count", remedy.For(remedy.IdentityHold)
	}
	return "running a request", "SHOW STATEMENTS"
}

// evictionAdvicePeriod is how long SHOW POOLING recommends pool.share_databases after an avoidable
// eviction. An eviction was avoidable if the old and the new connection have the same login but
// different databases.
const evictionAdvicePeriod = time.Minute

// showPooling lists why connections are in use.
func showPooling(_ context.Context, n *Node, q Query) Table {
	type key struct{ bucket, why string }
	type group struct {
		backends int
		longest  time.Duration
		apps     []string
		help     string
	}
	const apps = 4 // maximum number of application names
	all, stalls := map[key]*group{}, map[string]*stall{}
	modes := poolingModes(n.Config())
	n.eachActiveClient(func(d session.Doing) {
		if !d.Has || q.Bucket != "" && q.Bucket != d.Bucket {
			return
		}
		if stalls[d.Bucket] == nil {
			stalls[d.Bucket] = &stall{}
		}
		stalls[d.Bucket].add(&d)
		why, help := reason(d, modes[d.Bucket])
		g := all[key{d.Bucket, why}]
		if g == nil {
			g = &group{help: help}
			all[key{d.Bucket, why}] = g
		}
		g.backends++
		g.longest = max(g.longest, d.Held)
		if len(g.apps) < apps {
			g.apps = appendUnique(g.apps, d.App)
		}
	})
	t := NewTable("bucket", "backends:i", "why", "longest_ms:i", "apps", "what_helps")
	for _, b := range n.bucketsNamed(q.Bucket) {
		if idle := b.Gauges.Unused(); idle > 0 {
			all[key{b.ID, "idle in the pool, for clients with the same login"}] = &group{backends: int(idle), help: "SHOW POOLS lists the logins"}
		}
		if time.Since(time.Unix(0, b.Gauges.DatabaseEvictedAt.Load())) < evictionAdvicePeriod {
			why := fmt.Sprintf("closed and reopened for the same login in another database: %d times", b.Gauges.DatabaseEvictions.Load())
			all[key{b.ID, why}] = &group{help: "pool.share_databases: true"}
		}
		if text := b.Gauges.Reset().Text; text != "" {
			all[key{b.ID, "reset check: " + text}] = &group{help: "run sluice verify; see pooling.md"}
		}
		for _, r := range n.codeRows(b) {
			all[key{b.ID, r.why}] = &group{longest: r.delay, help: r.help}
		}
		if s := stalls[b.ID]; s != nil && b.Health().Waiting > 0 {
			if why, help := s.explain(); why != "" {
				all[key{b.ID, why}] = &group{help: help}
			}
		}
		if h := b.Health(); h.Status != "ok" && h.Waiting > 0 {
			help := "SHOW BUCKETS shows the server's last error"
			if h.Paused {
				help = "RESUME " + b.ID
			}
			all[key{b.ID, "none: requests are waiting because the bucket is " + h.Status}] = &group{help: help}
		}
	}
	order := func(a, b key) int {
		return cmp.Or(cmp.Compare(a.bucket, b.bucket), cmp.Compare(all[b].backends, all[a].backends), cmp.Compare(a.why, b.why))
	}
	for _, k := range slices.SortedFunc(maps.Keys(all), order) {
		g := all[k]
		t.Add(k.bucket, g.backends, k.why, ms(g.longest), strings.Join(g.apps, ", "), g.help)
	}
	return t
}

// showClient shows all details of one client.
func showClient(ctx context.Context, n *Node, q Query) Table {
	if q.Client == 0 {
		return showClients(ctx, n, q)
	}
	t := NewTable("what", "value")
	c, ok := n.Sessions.Look(actor.ID(q.Client))
	if !ok {
		return t
	}
	one := []session.Info{c}
	n.explainWaits(ctx, one)
	c = one[0]
	add := func(what string, v any) {
		if s := Text(v); s != "" && s != "0" {
			t.Add(what, s)
		}
	}
	add("client", uint64(c.ID))
	add("waits for", c.Wait.For)
	add("since", c.Wait.Time.Round(time.Millisecond))
	add("why", c.Wait.Why)
	add("position in the queue", c.Wait.Position)
	add("statement", c.Statement)
	add("in a transaction", c.InTx)
	for _, p := range c.Pins {
		add("pinned", describePins([]session.PinInfo{p})+" for "+p.For.Round(time.Millisecond).String()+": "+p.Statement)
	}
	add("bucket", c.Bucket)
	add("spid at the server", c.BackendPID)
	add("user", c.User)
	add("database", c.Database)
	add("app", c.App)
	add("host", c.Host)
	add("address", c.Client)
	add("requests", c.Requests)
	add("connected for", c.Age.Round(time.Millisecond))
	return t
}
