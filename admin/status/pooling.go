package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/wait"
)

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

// withoutTransactionPin returns d with an unreported transaction described like any other transaction.
func withoutTransactionPin(d session.Doing) session.Doing {
	isTransaction := func(p session.PinInfo) bool { return p.Reason == remedy.TransactionPin }
	if slices.ContainsFunc(d.Pins, isTransaction) {
		d.Pins = slices.DeleteFunc(slices.Clone(d.Pins), isTransaction) // the session shares its list
		d.InTx = true
	}
	return d
}

// explainBackendUse returns why a client has a connection, and the remedy.
func explainBackendUse(d session.Doing, mode configs.PoolingMode, inspection inspect.Status, applied remedy.Applied) (why finding, help string) {
	switch {
	case !d.Idle && d.ClientWait > 0 && d.Unbuffered:
		return unreadResult.newFinding(", and the memory for unread results is full"), UnbufferedAdvice
	case !d.Idle && d.ClientWait > 0 && applied.Unchangeable:
		return unreadResult.newFinding(""), remedy.AllowFor
	case !d.Idle && d.ClientWait > 0:
		return unreadResult.newFinding(""), "SHOW CLIENTS; idle_transaction_timeout disconnects a client that has stopped reading"
	case d.NotPooled != "":
		return finding{text: "dedicated connection: " + strings.ReplaceAll(d.NotPooled, "_", " ")}, applied.For(d.NotPooled)
	case !d.Pool:
		return finding{text: "session pooling: a client holds its connection until it disconnects"}, applied.For(sessionReasons[mode])
	case len(d.Pins) > 0:
		return pinnedClient.newFinding("%s", d.Pins[0].Reason), applied.For(d.Pins[0].Reason) + " SHOW PINS shows the statement."
	case d.Obstacle != readonly.None:
		return idleInTransaction.newFinding(": %s", d.Obstacle), transactionRemedy(d.Obstacle, inspection, applied)
	case d.InTx && d.Idle:
		return idleInTransaction.newFinding(""), ReadersAreReleased + applied.For(remedy.IdleInTransaction)
	case d.InTx:
		return finding{text: "running a request in a transaction"}, "SHOW STATEMENTS"
	case d.Idle:
		return finding{text: "held in case the next request reads an identity value or row count"}, applied.For(remedy.IdentityHold)
	}
	return finding{text: reasonRunning}, "SHOW STATEMENTS"
}

// appliedAdvice returns the advice that a bucket's configuration already follows.
func (n *Node) appliedAdvice(bucket string) remedy.Applied {
	c := n.Config()
	b, _ := c.Bucket(bucket)
	return remedy.AppliedTo(c, b)
}

// evictionAdvicePeriod is how long SHOW POOLING recommends pool.share_databases after an avoidable
// eviction. An eviction was avoidable if the old and the new connection have the same login but
// different databases.
const evictionAdvicePeriod = time.Minute

// showPooling lists why connections are in use.
func showPooling(ctx context.Context, n *Node, q Query) Table {
	type key struct {
		bucket string
		why    finding
	}
	type group struct {
		backends    int
		longest     time.Duration
		apps        []string
		help        string
		idleHolders holderGroup
		withheld    int // connections that are not released even when other clients wait
	}
	const apps = 4 // maximum number of application names
	all, loads := map[key]*group{}, map[string]*load{}
	modes, inspections := poolingModes(n.Config()), map[string]inspect.Status{}
	applied, unsaved := map[string]remedy.Applied{}, unsavedTables{}
	for _, b := range n.bucketsNamed(q.Bucket) {
		inspections[b.ID] = b.Inspector.Status()
		applied[b.ID] = n.appliedAdvice(b.ID)
	}
	n.eachActiveClient(func(d session.Doing) {
		if q.Bucket != "" && q.Bucket != d.Bucket {
			return
		}
		if loads[d.Bucket] == nil {
			loads[d.Bucket] = &load{}
		}
		d = withoutTransactionPin(d)
		loads[d.Bucket].add(&d)
		if !d.Has {
			return
		}
		advice := applied[d.Bucket]
		advice.Unchangeable = d.IgnoresErrors
		why, help := explainBackendUse(d, modes[d.Bucket], inspections[d.Bucket], advice)
		g := all[key{d.Bucket, why}]
		if g == nil {
			g = &group{help: help}
			all[key{d.Bucket, why}] = g
		}
		g.backends++
		unsaved.add(&d)
		g.help = sharedRemedy(g.help, help)
		if d.IdleHold != "" {
			g.idleHolders.add(1, holdingStatement(&d))
			loads[d.Bucket].idleHolders.add(why.text, help, 1, holdingStatement(&d))
		}
		if holdsDespiteWaiters(&d) {
			g.withheld++
		}
		g.longest = max(g.longest, d.Held)
		if len(g.apps) < apps {
			g.apps = appendUnique(g.apps, d.App)
		}
	})
	t := NewTable("bucket", "backends:i", "why", "longest_ms:i", "apps", "what_helps", "diagnosis", "idle_holders:i", "statement", "withheld:i")
	unsaved.explain(func(bucket string, why finding, help string) { all[key{bucket, why}] = &group{help: help} })
	n.FindSharedLogins()
	tenants := sync.OnceValue(n.tenantsByBucket)
	for _, b := range n.bucketsNamed(q.Bucket) {
		advise := func(why finding, help string) {
			if why.text != "" {
				all[key{b.ID, why}] = &group{help: help}
			}
		}
		if idle := b.Gauges.Unused(); idle > 0 {
			all[key{b.ID, finding{text: "idle in the pool, for clients with the same login"}}] = &group{backends: int(idle), help: "SHOW POOLS lists the logins"}
		}
		if time.Since(time.Unix(0, b.Gauges.DatabaseEvictedAt.Load())) < evictionAdvicePeriod {
			why := fmt.Sprintf("closed and reopened for the same login in another database: %d times", b.Gauges.DatabaseEvictions.Load())
			advise(finding{text: why}, "pool.share_databases: true")
		}
		if text := b.Gauges.Reset().Text; text != "" {
			advise(finding{text: "reset check: " + text}, "run sluice verify; see pooling.md")
		}
		for _, r := range n.codeRows(b) {
			all[key{b.ID, finding{r.diagnosis, r.why}}] = &group{longest: r.delay, help: r.help}
		}
		advise(explainInspection(inspections[b.ID], b.Health()))
		advise(n.SharedLogins.explain(b.ID))
		advise(explainOldAddresses(b))
		advise(n.explainHostLogins(b))
		if l := loads[b.ID]; l != nil && l.idleHolders.total > 0 && b.Inspector.Enabled() && b.Health().Slots > 1 {
			all[key{b.ID, finding{text: "one connection is reserved for inspection"}}] = &group{withheld: 1, help: "Allow for one per node in max_connections."}
		}
		c := n.circumstancesOf(ctx, b, tenants)
		if g := all[key{b.ID, pinnedClient.newFinding("%s", unseenCode)}]; g != nil {
			g.help = c.unreadCode.pinRemedy(g.help)
			if idle := loads[b.ID].idleHolders.byReason[pinnedClient.newFinding("%s", unseenCode).text]; idle != nil {
				idle.help = g.help
			}
		}
		for _, found := range cmp.Or(loads[b.ID], &load{}).explain(c, n.mismatchOf(b.ID)) {
			advise(found.why, found.help)
		}
		if h := b.Health(); h.Status != "ok" && h.Waiting > 0 {
			help := wait.ServerUnreachable.Describe().Remedy
			if h.Paused {
				help = BucketCommand("RESUME", b.ID, !n.Fleet.Alone())
			}
			advise(finding{text: "none: requests are waiting because the bucket is " + h.Status}, help)
		}
	}
	order := func(a, b key) int {
		return cmp.Or(cmp.Compare(a.bucket, b.bucket), cmp.Compare(all[b].backends, all[a].backends), cmp.Compare(a.why.text, b.why.text))
	}
	for _, k := range slices.SortedFunc(maps.Keys(all), order) {
		g := all[k]
		t.Add(k.bucket, g.backends, k.why.text, ms(g.longest), strings.Join(g.apps, ", "), g.help, string(k.why.name), g.idleHolders.count, g.idleHolders.commonestStatement(), g.withheld)
	}
	return t
}

// BucketCommand returns the console command that applies verb to a bucket on every node.
func BucketCommand(verb, bucket string, isFleet bool) string {
	if isFleet {
		verb = "FLEET " + verb
	}
	return verb + " " + sqlquote.String(bucket)
}
