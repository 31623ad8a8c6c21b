package status

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/observation/workload"
)

// The tables of this file show what connections are used for.

func showStats(_ context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "requests:i", "requests_s:f", "rows:i", "errors:i", "served_ms:i", "waited_ms:i", "avg_served_ms:f", "avg_waited_ms:f")
	for _, b := range n.bucketsNamed(q.Bucket) {
		r := b.Traffic
		all, served, waited := r.Requests.Load(), time.Duration(r.Served.Load()), time.Duration(r.Waited.Load())
		t.Add(b.ID, all, n.history.rate(b.ID, countsOf(r)), r.Rows.Load(), r.Errors.Load(), ms(served), ms(waited),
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
	top, holds := known.Top(q.Bucket, func(yield func(workload.Live)) {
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
	t.Truncate(max(q.Rows, 1))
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
	c = n.explainWaits(ctx, []session.Info{c})[0]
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
	if saved := c.Tables; saved.Tables > 0 {
		add("saved #tables", fmt.Sprintf("%d, with %s", saved.Tables, FormatBytes(saved.Bytes)))
	}
	add("#tables not saved", c.Tables.WhyNotSaved)
	add("bucket", c.Bucket)
	add("spid at the server", c.BackendPID)
	if c.SPIDAlias != 0 {
		add("spid that the client sees", c.SPIDAlias)
	}
	add("user", c.User)
	add("database", c.Database)
	add("app", c.App)
	add("host", c.Host)
	add("address", c.Client)
	add("requests", c.Requests)
	add("connected for", c.Age.Round(time.Millisecond))
	return t
}
