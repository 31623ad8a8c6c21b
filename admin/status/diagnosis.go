package status

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/outcomes"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/observation/workload"
)

const (
	// noisyWait is the minimum wait in the queue at which a noisy tenant, idle sessions or idle holders
	// are reported as its cause.
	noisyWait = 500 * time.Millisecond
	// minSlowRequests is the minimum number of slow requests for a server to be reported as slow.
	minSlowRequests = 3
	// suddenWindowRecords is the length, in history records, of the short window that detects a sudden slowdown.
	suddenWindowRecords = 3
)

// load describes the clients that hold or await a bucket's connections.
type load struct {
	stall        stall
	idleHolders  IdleHolders
	byTenant     map[tenantstats.Tenant]demand
	inUse        int // connections that clients hold
	idleSessions int // the part of inUse that transaction pooling might free
}

// demand counts requests in progress.
type demand struct {
	running, queued int
	slow            int // running requests that have been at the server for workload.SlowRequest
}

func (d demand) plus(o demand) demand {
	return demand{d.running + o.running, d.queued + o.queued, d.slow + o.slow}
}

func (l *load) add(d *session.Doing) {
	if d.Has {
		l.stall.add(d)
		l.inUse++
		if d.Idle && !d.InTx && !d.Pool && d.NotPooled == "" {
			l.idleSessions++
		}
	}
	var one demand
	switch {
	case d.Idle || d.ClientWait > 0:
		return
	case !d.Has:
		one.queued = 1
		l.stall.waiters = append(l.stall.waiters, d.Process)
	case d.Shape != nil && outcomes.IsListener(d.Text):
		return
	case d.Served >= workload.SlowRequest:
		one.running, one.slow = 1, 1
	default:
		one.running = 1
	}
	if l.byTenant == nil {
		l.byTenant = map[tenantstats.Tenant]demand{}
	}
	who := tenantstats.Tenant{Login: d.User, Database: d.Database, App: d.App}
	l.byTenant[who] = l.byTenant[who].plus(one)
}

// circumstances holds what a diagnosis needs to know about a bucket, besides its load.
type circumstances struct {
	hasQueue   bool                 // requests are queued, although the bucket is neither paused nor failing
	overloaded bool                 // queued requests keep timing out
	oldestWait time.Duration        // the longest wait that is due to all connections being in use
	queued     []uint32             // the processes of the first clients in the queue
	blockers   *blocking.Report     // may be nil
	tenants    []tenantstats.Tenant // tenants that have used the bucket
	fairness   configs.TenantBy
	limit      int64 // the bucket's max_connections
	reserve    int   // the bucket's reserve_connections
	applied    remedy.Applied
	unreadCode codeObstacles
	completed  []requestCounts // the requests that completed in each of several recent windows, the shortest first
}

// circumstancesOf collects a bucket's circumstances. It calls tenants only if a request has waited for noisyWait.
func (n *Node) circumstancesOf(ctx context.Context, b Bucket, tenants func() map[string][]tenantstats.Tenant) circumstances {
	c := circumstances{fairness: n.Config().Fairness.Tenant, limit: b.Gauges.Limit.Load(), applied: n.appliedAdvice(b.ID)}
	for _, records := range []int{suddenWindowRecords, int(rateWindowRecords)} {
		counts, _ := n.history.since(b.ID, countsOf(b.Traffic), records)
		c.completed = append(c.completed, counts)
	}
	c.unreadCode.loginRejected = b.Code != nil && b.Code.Status().RejectedUser != ""
	if b.Health().Waiting == 0 {
		return c
	}
	i := n.inspect(ctx, b)
	c.hasQueue = !i.Paused && b.Health().Error == ""
	if !c.hasQueue {
		return c
	}
	c.blockers = b.Blockers.Report()
	c.overloaded = i.NewestFirst > 0
	settings, _ := n.Config().Bucket(b.ID)
	c.reserve = settings.ReserveConnections
	lookupQueued := false
	for _, w := range i.Waiters {
		client, isClient := n.Sessions.Look(w.Session)
		lookupQueued = lookupQueued || !isClient
		c.queued = append(c.queued, client.Process)
		if w.Reason == "" && i.Reason.PoolIsBusy() { // the request waits for a connection, not for its tenant's limit
			c.oldestWait = max(c.oldestWait, w.Waited)
		}
	}
	c.unreadCode.noConnection = b.Code != nil && (lookupQueued || slices.ContainsFunc(b.Code.Problems(), awaitsConnection))
	if c.oldestWait >= noisyWait {
		c.tenants = tenants()[b.ID]
	}
	return c
}

func (n *Node) tenantsByBucket() map[string][]tenantstats.Tenant {
	all := map[string][]tenantstats.Tenant{}
	for _, r := range n.Tenants(tenantstats.Use, math.MaxInt).Tenants {
		all[r.Bucket] = append(all[r.Bucket], tenantstats.Tenant{Login: r.Login, Database: r.Database, App: r.App})
	}
	return all
}

// cause is a finding about a whole bucket, with its remedy.
type cause struct {
	why  finding
	help string
}

// diagnose returns the independent causes of a bucket's delays, the most likely first. It omits a finding that
// another cause explains: a blocker also makes the tenants that it blocks look noisy, and the server slow.
func (l *load) diagnose(c circumstances) (all []cause) {
	add := func(why finding, help string) {
		if why.name != "" {
			all = append(all, cause{why, help})
		}
	}
	if c.hasQueue {
		add(l.stall.explain(c))
	}
	hasBlocker := len(all) > 0 && l.stall.holders+l.stall.readers > 0 && !c.blockers.NothingBlocked()
	add(l.explainIdleHolders(c))
	if c.oldestWait >= noisyWait && 2*l.idleSessions > l.inUse {
		help := "Shrink the applications' pools, raise max_connections, or use transaction pooling. SHOW POOLING has the next step for that."
		if c.applied.TransactionPooling {
			help = "Reconnect these clients, unless their route has another pooling mode. Or shrink the applications' pools, or raise max_connections."
		}
		add(idleSessions.newFinding("%d of %d connections belong to idle clients in session pooling", l.idleSessions, l.inUse), help)
	}
	switch {
	case hasBlocker:
	case l.stall.readers > 0 && l.total().slow < minSlowRequests: // the slow requests may be the unread ones
	case len(all) > 0 || l.stall.readers > 0: // idle or non-reading clients explain a queue, but not a slow server
		add(l.explainSlowResponses(c.completed))
	default:
		add(l.explainDemand(c))
	}
	return all
}

// explainDemand returns why running requests delay a bucket, and the remedy, or zero values.
func (l *load) explainDemand(c circumstances) (why finding, help string) {
	slow, slowHelp := l.explainSlowResponses(c.completed)
	if slow.name != "" && c.completed[0].all == 0 { // no request completes, so a tenant counts as noisy only if another tenant has requests too
		c.tenants = nil
	}
	if c.oldestWait >= noisyWait {
		why, help = l.explainNoisyTenant(c)
	}
	switch {
	case why.name == "":
		why, help = slow, slowHelp
	case slow.name != "": // with only one active tenant, a slow server looks like a noisy tenant
		help = "Its requests are slow; if that is unusual, check SQL Server for load and blocking first. " + help
	}
	if c.overloaded {
		return withOverload(why, help)
	}
	return why, help
}

// withOverload appends "queued requests are timing out" to a finding. If why is empty, it returns the
// diagnosis overloaded instead.
func withOverload(why finding, help string) (finding, string) {
	const symptom = "queued requests are timing out"
	if why.name != "" {
		why.text += "; " + symptom
		return why, help
	}
	return overloaded.newFinding(symptom), "SHOW STATEMENTS lists what uses the connections. Reduce that load, or raise max_connections if SQL Server has spare capacity."
}

// tenantAttribute is a way to group clients into tenants: a value of fairness.tenant, and the field that it selects.
type tenantAttribute struct {
	name configs.TenantBy
	of   func(tenantstats.Tenant) string
}

var tenantAttributes = []tenantAttribute{
	{configs.TenantDatabase, func(t tenantstats.Tenant) string { return t.Database }},
	{configs.TenantUser, func(t tenantstats.Tenant) string { return t.Login }},
	{configs.TenantApplication, func(t tenantstats.Tenant) string { return t.App }},
}

func (l *load) total() (all demand) {
	for _, d := range l.byTenant {
		all = all.plus(d)
	}
	return all
}

// dominant looks for a noisy tenant, grouping clients by a. Such a tenant has at least two thirds of the requests and
// half of the connections. The bucket must also serve other tenants, none of which has a slow request. known lists
// the tenants that have used the bucket.
func (l *load) dominant(a tenantAttribute, known []tenantstats.Tenant) (name string, its demand, found bool) {
	all, by := l.total(), map[string]demand{}
	for t, d := range l.byTenant {
		key := configs.FoldName(a.of(t))
		if by[key] = by[key].plus(d); 3*(by[key].running+by[key].queued) >= 2*(all.running+all.queued) {
			name, its = a.of(t), by[key]
		}
	}
	isOther := func(t tenantstats.Tenant) bool { return configs.FoldName(a.of(t)) != configs.FoldName(name) }
	shared := len(by) > 1 || slices.ContainsFunc(known, isOther)
	return name, its, shared && its.running+its.queued > 2 && 2*its.running >= max(all.running+l.stall.holders, 1) && its.slow == all.slow
}

func (l *load) explainNoisyTenant(c circumstances) (why finding, help string) {
	attributes := tenantAttributes
	if c.fairness != configs.TenantOff { // the operator has already defined what a tenant is
		attributes = slices.DeleteFunc(slices.Clone(attributes), func(a tenantAttribute) bool { return a.name != c.fairness })
	}
	for _, a := range attributes {
		name, its, found := l.dominant(a, c.tenants)
		if !found {
			continue
		}
		all := l.total()
		why = noisyTenant.newFinding("%s %q has %d of the %d running and queued requests", a.name, name, its.running+its.queued, all.running+all.queued)
		switch {
		case c.fairness == configs.TenantOff && c.applied.FairnessLimit:
			return why, fmt.Sprintf("Enable fair queuing with fairness.tenant: %s.", a.name)
		case c.fairness == configs.TenantOff:
			return why, fmt.Sprintf("Enable fair queuing with fairness.tenant: %s. To keep connections free for others, also set fairness.max_connections.", a.name)
		}
		return why, "Fair queuing does not interrupt requests. Set or lower fairness.max_connections to keep connections free for other tenants."
	}
	return finding{}, ""
}

// explainSlowResponses reports a bucket in which most requests of a recent period were slow. It counts
// requests instead of averaging their times, so that a few long reports do not qualify.
func (l *load) explainSlowResponses(completed []requestCounts) (why finding, help string) {
	running := uint64(l.total().slow)
	for _, c := range completed {
		if slow, all := c.slow+running, c.all+running; slow >= minSlowRequests && 2*slow > all {
			return slowResponses.newFinding("%d of %d recent requests took %v or more on the server", slow, all, workload.SlowRequest),
				"Check SQL Server for load and blocking before you raise max_connections. SHOW STATEMENTS lists the slow statements."
		}
	}
	return finding{}, ""
}
