package status

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/limits"
)

// View builds a table for SHOW and /debug/actors?show=.
type View func(context.Context, *Node, Query) Table

// Views returns all views by name.
func Views() map[string]View {
	return map[string]View{
		"buckets": showBuckets, "pools": showPools, "clients": showClients, "backends": showBackends, "queue": showQueue,
		"nodes": showNodes, "pins": showPins, "config": showConfig, "lists": showLists, "version": showVersion,
		"databases": showDatabases, "users": showUsers, "servers": showBackends, "sockets": showSockets,
		"stats": showStats, "statements": showStatements, "tenants": showTenants, "pooling": showPooling, "client": showClient,
		"route": showRoute, "removals": showRemovals, "processes": showProcesses, "previous": showPrevious, "timeouts": showTimeouts,
		"health": showHealth, "errors": showErrors, "pauses": showPauses, "moves": showMoves, "redirects": showRedirects, "blockers": showBlockers,
	}
}

func showBuckets(_ context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "status", "held:i", "in_use:i", "idle:i", "opening:i", "cleaning:i", "open:i", "waiting:i", "oldest_wait_ms:i", "limit:i",
		"fleet_held:i", "fleet_in_use:i", "fleet_open:i", "fleet_waiting:i", "server", "error", "active_keys:i", "diagnosis", "extended_waits:i",
		"clients:i", "pooling", "paused_waiting:i",
		"saved_clients:i", "saved_bytes:i", "table_saves:i", "table_restores:i", "restore_failures:i", "save_failures:i", "save_failure_reasons", "unchecked_ms:i",
		"set_aside:i")
	all, clients, modes := n.Fleet.Buckets(), n.clientCounts.get(0, costFactor, n.Sessions.ClientsByBucket), map[string]string{}
	for _, b := range n.Config().EffectiveBuckets() {
		modes[b.ID] = string(b.Pooling)
	}
	for _, b := range n.bucketsNamed(q.Bucket) {
		h, g := b.Health(), b.Gauges
		f, ok := all[b.ID]
		if !ok {
			f = fleet.BucketReport{Owned: int(h.Slots), InUse: int(h.InUse), Open: int(h.Open), Waiting: int(h.Waiting)}
		}
		saved := &b.Sessions.SavedTables
		failures := saved.Failures()
		t.Add(b.ID, h.Status, h.Slots, h.InUse, h.Idle, g.Dialing.Load(), g.Cleaning.Load(), h.Open, h.Waiting, ms(b.LongestWait()), h.Limit,
			f.Owned, f.InUse, f.Open, f.Waiting, h.Address, h.Error, g.ActiveKeys.Load(), string(h.Diagnosis), b.Sessions.ExtendedWaits(), clients[b.ID], modes[b.ID],
			b.Sessions.PausedWaits(),
			saved.Clients.Load(), saved.Bytes.Load(), saved.Saves.Load(), saved.Restores.Load(), saved.RestoreFailures.Load(), sumCounts(failures), FormatCounts(failures),
			ms(b.uncheckedFor(n.Started, time.Now())), b.Sessions.SetAside())
	}
	return t
}

func showPools(ctx context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "user", "database", "app", "tds", "idle:i", "oldest_idle_ms:i")
	for _, b := range n.bucketsNamed(q.Bucket) {
		if b.Gauges.Unused() == 0 {
			continue
		}
		for _, p := range idlePools(n.inspect(ctx, b)) {
			t.Add(b.ID, p.User, p.Database, p.App, p.TDS, p.Idle, ms(p.Oldest))
		}
	}
	return t
}

// idlePools returns i.Pools. A governor's snapshot may omit some pools; their idle connections are
// then added as one pool named "(others)".
func idlePools(i bucket.Info) []bucket.PoolInfo {
	rest := i.Idle
	for _, p := range i.Pools {
		rest -= p.Idle
	}
	if rest <= 0 {
		return i.Pools
	}
	return append(i.Pools, bucket.PoolInfo{User: othersLabel, Database: othersLabel, Idle: rest})
}

func showQueue(ctx context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "position:i", "of:i", "client:i", "waited_ms:i", "left_ms:i", "user", "database", "app", "address", "why", "wait_type", "host")
	// A governor's snapshot may list only the start of a queue. Note those buckets, and the clients
	// already listed, so that the remaining waiters can be found below.
	longer, listed := map[string]bucket.Info{}, map[actor.ID]bool{}
	outside := false
	for _, b := range n.bucketsNamed(q.Bucket) {
		outside = outside || b.Sessions.WaitingOutsideQueue() > 0 || b.Sessions.SetAside() > 0
		if b.Gauges.Waiting.Load() == 0 {
			continue
		}
		i := n.inspect(ctx, b).OfClients()
		for at, w := range i.Waiters {
			c, _ := n.Sessions.Look(w.Session)
			listed[c.ID] = true
			t.Add(b.ID, at+1, i.Waiting, uint64(w.Session), ms(w.Waited), ms(w.Left), w.User, c.Database, c.App, c.Client, cmp.Or(w.Why, i.Why), string(cmp.Or(w.Reason, i.Reason)), c.Host)
		}
		if i.Waiting > len(i.Waiters) {
			longer[b.ID] = i
			t.LeftOut += i.Waiting - len(i.Waiters)
		}
	}
	if !q.needsFullScan() {
		clear(longer)
	}
	if len(longer) == 0 && !outside {
		return t
	}
	if len(longer) > 0 {
		t.LeftOut = 0
	}
	// A client with its own Wait.Reason has not joined the queue yet. For example, it waits for a lookup of stored code, or for the end of a pause.
	rest, more := n.find(q, session.ByWait, func(c session.Info) bool {
		return c.Wait.Queued() && (c.Wait.Reason != "" || longer[c.Bucket].Waiting > 0) && !listed[c.ID]
	})
	t.LeftOut += more
	for _, c := range rest {
		var of any
		if c.Wait.Reason == "" {
			of = longer[c.Bucket].Waiting
		}
		t.Add(c.Bucket, nil, of, uint64(c.ID), ms(c.Wait.Time), nil, c.User, c.Database, c.App, c.Client, cmp.Or(c.Wait.Why, longer[c.Bucket].Why),
			string(cmp.Or(c.Wait.Reason, longer[c.Bucket].Reason)), c.Host)
	}
	return t
}

// describePins returns a short description of pins.
func describePins(pins []session.PinInfo) string {
	words := make([]string, len(pins))
	for i, p := range pins {
		if words[i] = p.Reason; p.Name != "" {
			words[i] += " " + p.Name
		}
	}
	return strings.Join(words, ", ")
}

func showPins(_ context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "client:i", "reason", "name", "pinned_ms:i", "statement", "spid:i", "phase", "in_transaction:b", "user", "app", "address", "database", "host", "why_not_saved")
	found, more := n.find(q, session.ByPinned, nil)
	t.LeftOut = more
	for _, c := range found {
		for _, p := range c.Pins {
			t.Add(c.Bucket, uint64(c.ID), p.Reason, p.Name, ms(p.For), p.Statement, c.BackendPID, c.Phase, c.InTx, c.User, c.App, c.Client, c.Database, c.Host, whyNotSaved(&c, p))
		}
	}
	return t
}

func showClients(ctx context.Context, n *Node, q Query) Table {
	found, more := n.clients(ctx, q)
	t := clientsTable(found)
	t.LeftOut = more
	return t
}

func clientsTable(found []session.Info) Table {
	t := NewTable("client:i", "bucket", "waits_for", "wait_ms:i", "position:i", "why", "phase", "in_transaction:b", "pins", "requests:i", "age_ms:i", "spid:i",
		"user", "database", "app", "host", "address", "incomplete_transaction:b", "spid_alias:i", "saved_tables:i", "saved_bytes:i")
	for _, c := range found {
		t.Add(uint64(c.ID), c.Bucket, c.Wait.For, ms(c.Wait.Time), nullIfZero(c.Wait.Position), c.Wait.Why, c.Phase, c.InTx, describePins(c.Pins), c.Requests, ms(c.Age),
			nullIfZero(c.BackendPID), c.User, c.Database, c.App, c.Host, c.Client, c.IncompleteTx, nullIfZero(c.SPIDAlias), c.Tables.Tables, c.Tables.Bytes)
	}
	return t
}

func newNodesTable() Table {
	return NewTable("bucket", "node", "state", "owned_by_gossip:i", "owned_by_ledger:i", "difference:i", "lent:i", "borrowed:i", "in_use:i", "open:i", "waiting:i",
		"oldest_wait_ms:i", "heard_ms_ago:i", "limit:i", "version")
}

func showNodes(ctx context.Context, n *Node, q Query) Table {
	t := newNodesTable()
	if n.Fleet.Alone() {
		for _, b := range n.bucketsNamed(q.Bucket) {
			h := b.Health()
			t.Add(b.ID, n.Name(), "alone", h.Limit, nil, nil, 0, 0, h.InUse, h.Open, h.Waiting, nil, 0, h.Limit, n.Version)
		}
		return t
	}
	return nodesTable(n.Fleet.Report(ctx), q)
}

// nodesTable builds the SHOW NODES table for a fleet.
func nodesTable(rep *fleet.Report, q Query) Table {
	t := newNodesTable()
	// Keyed by process, because a restarted node is listed together with its previous process.
	members := map[limits.Process]fleet.NodeReport{}
	for _, m := range rep.Nodes {
		members[limits.Process(m.Process)] = m
	}
	for _, b := range rep.Buckets {
		if q.Bucket != "" && q.Bucket != b.Bucket {
			continue
		}
		for _, s := range b.Nodes {
			var ledger, difference any
			if s.Ledger >= 0 {
				ledger, difference = int64(s.Ledger), int64(s.Difference)
			}
			m := members[s.Process]
			t.Add(b.Bucket, s.Node, m.State, s.Owned, ledger, difference, s.Lent, s.Borrowed, s.InUse, s.Open, s.Waiting, s.OldestMS, ms(s.Age), b.Limit, m.Version)
		}
		for _, m := range rep.Nodes { // a node reports a bucket only once it has had slots in it
			if m.State == "alive" && !slices.ContainsFunc(b.Nodes, func(s fleet.ShareReport) bool { return s.Node == m.Node }) {
				var ledger any
				if b.Ledger >= 0 {
					ledger = 0
				}
				t.Add(b.Bucket, m.Node, m.State, 0, ledger, ledger, 0, 0, 0, 0, 0, 0, nil, b.Limit, m.Version)
			}
		}
	}
	return t
}

func showConfig(_ context.Context, n *Node, _ Query) Table {
	t := NewTable("key", "value", "from", "reloadable:b")
	for _, v := range n.Config().ShortValues() {
		t.Add(v.Key, v.Value, v.From, v.Live)
	}
	return t
}

func showLists(_ context.Context, n *Node, _ Query) Table {
	t := NewTable("list", "items:i")
	var open, idle, inUse, waiting, paused int64
	all := n.Buckets()
	for _, b := range all {
		h := b.Health()
		open += h.Open
		idle += h.Idle
		inUse += h.InUse
		waiting += h.Waiting
		if h.Paused {
			paused++
		}
	}
	members := 1
	if !n.Fleet.Alone() {
		members = n.Fleet.Members()
	}
	t.Add("nodes", members)
	t.Add("buckets", len(all))
	t.Add("paused buckets", paused)
	t.Add("clients", n.Sessions.Connections())
	t.Add("waiting clients", waiting)
	t.Add("open backends", open)
	t.Add("backends in use", inUse)
	t.Add("idle backends", idle)
	for _, k := range n.Kinds() {
		t.Add("actors: "+k.Kind, k.Count)
	}
	return t
}

func showVersion(_ context.Context, n *Node, _ Query) Table {
	t := NewTable("version", "node", "uptime_s:i", "go", "draining:b")
	t.Add("Sluice "+n.Version, n.Name(), int64(time.Since(n.Started).Seconds()), runtime.Version(), n.Condition() == Draining)
	return t
}
