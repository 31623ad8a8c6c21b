// Package status reads the state of a running node: its buckets, clients, actors and fleet. The
// console and the HTTP pages both use it. It defines the columns of every SHOW command; a new numeric column also
// needs its rule in admin/console/combine.go.
package status

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cluster/agreement"
	"sluice.internal/sluice.git/cluster/blockers"
	"sluice.internal/sluice.git/cluster/conversionreview"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/crashes"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/routing"
)

// Node provides access to the state of a running node.
type Node struct {
	Sessions *session.Server
	Fleet    *fleet.Fleet
	Pauses   *pause.Pauses
	Version  string
	Started  time.Time
	Buckets  func() []Bucket // in the order of their ids
	Config   func() *configs.Config
	Routing  *routing.Live
	// Agreement compares the routing with that of other nodes.
	Agreement *agreement.Monitor
	// Condition is Draining, Outside, or OK.
	Condition func() Condition
	// Unready returns why the node is not ready for clients, or "".
	Unready func() string
	// Revocations returns the revocation lists for client certificates, or nil.
	Revocations func() *configs.Revocations
	// Kerberos returns the recent failures to obtain tickets.
	Kerberos func() []string
	// Relays returns the processes that only relay TLS for clients of this one. It may be nil.
	Relays func() []Process
	// AliasShortage reports whether the process lacks aliases for @@SPID. It may be nil.
	AliasShortage func() bool
	// Tables are the views of SHOW, by name.
	Tables map[string]View

	Findings Findings // counts of the inconsistencies that audits have found
	// Life holds the lifecycle phase of this process.
	Life *lifecycle.Process
	// Crashes has the recent crashes of the node's processes. It may be nil.
	Crashes *crashes.Record
	// Passed returns the number of clients that previous processes have passed to this one. It may be nil.
	Passed func() uint64
	// Lag describes how this process's configuration differs from the serving process's. It is nil unless an upgrade
	// has replaced this process.
	Lag atomic.Pointer[Lag]
	// ReloadRefused is set from a refused reload until the next successful one.
	ReloadRefused atomic.Bool
	// ReloadUnconfirmed means that the last reload lacked only the confirmation of a redirect.
	ReloadUnconfirmed atomic.Bool
	// Conversions has the conflicts between the configuration and the connected clients. It may be nil.
	Conversions *conversionreview.Reviewer
	// SharedLogins finds clients that use the login of a bucket that inspects transactions.
	SharedLogins SharedLogins
	// FailedUpgrade is nil unless the last upgrade has failed.
	FailedUpgrade atomic.Pointer[FailedUpgrade]

	scanMu   sync.Mutex // held during a scan of all sessions
	overview cached[*Overview]
	overdue  cached[map[string]int64] // requests, by bucket
	history  history

	clientCounts cached[map[string]int] // by bucket
}

// Condition says if a node can serve clients.
type Condition string

// Conditions of a node.
const (
	OK       Condition = "ok"
	Outside  Condition = "outside"  // not part of its fleet, or cut off from the servers
	Draining Condition = "draining" // shutting down
)

// Bucket is one bucket of a running node.
type Bucket struct {
	ID       string
	FormerID string // the id before a rename, or else ID
	Places   *backend.Places
	Address  string // the server's address
	Governor bucket.Ref
	Gauges   *bucket.Gauges
	Disabled *atomic.Bool // true if new clients are rejected
	Traffic  *workload.Traffic
	Code     *storedcode.Library
	Sessions *session.BucketMetrics

	Inspector  *inspect.Inspector // may be nil
	Blockers   *blockers.Watch    // may be nil
	Expiries   *backend.Expiries  // may be nil
	Configured []string           // the addresses of host and failover_hosts
}

// Name returns the node's proxy.instance_id.
func (n *Node) Name() string { return n.Sessions.Node }

// bucketsNamed returns the bucket with an id, or all for "".
func (n *Node) bucketsNamed(id string) []Bucket {
	all := n.Buckets()
	if id == "" {
		return all
	}
	return slices.DeleteFunc(all, func(b Bucket) bool { return b.ID != id })
}

// inspect returns a snapshot from a bucket's governor, or the zero Info if it does not respond.
func (n *Node) inspect(ctx context.Context, b Bucket) bucket.Info {
	v, err := n.Sessions.System.Inspect(ctx, b.Governor.ID())
	if err != nil {
		return bucket.Info{Bucket: b.ID}
	}
	i, _ := v.(bucket.Info)
	return i
}

// CountRetiringBackends counts a bucket's connections that are in use and predate the last RECONNECT.
func (n *Node) CountRetiringBackends(ctx context.Context, b Bucket) int {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return n.inspect(ctx, b).Leaving
}

// clients returns the sessions that q selects, with their wait reasons, and the number left out.
func (n *Node) clients(ctx context.Context, q Query) (found []session.Info, more int) {
	found, more = n.find(q, session.ByWait, nil)
	return n.explainWaits(ctx, found), more
}

// explainWaits adds the wait reason to each client in list that waits for a backend, and returns list.
func (n *Node) explainWaits(ctx context.Context, list []session.Info) []session.Info {
	known := map[string]bucket.Info{}
	byID := map[string]Bucket{}
	for _, b := range n.Buckets() {
		byID[b.ID] = b
	}
	for i := range list {
		c := &list[i]
		b, ok := byID[c.Bucket]
		if c.Wait.For != session.WaitBackend || c.Wait.Reason != "" || !ok {
			continue
		}
		g, ok := known[c.Bucket]
		if !ok {
			g = n.inspect(ctx, b).OfClients()
			known[c.Bucket] = g
		}
		why := wait.ServerLogin.Explain()
		for at, w := range g.Waiters {
			if w.Session == c.ID {
				c.Wait.Position = at + 1
				why = wait.Explanation{Reason: cmp.Or(w.Reason, g.Reason), Text: cmp.Or(w.Why, g.Why)}
			}
		}
		if c.Wait.Position == 0 && g.Waiting > len(g.Waiters) {
			why = wait.Explanation{Reason: g.Reason, Text: g.Why}
		}
		c.Wait.Reason = why.Reason
		c.Wait.Why = why.Text
	}
	return list
}

// Kinds returns the totals for each kind of actor.
func (n *Node) Kinds() []Kind {
	var kinds []Kind
	for _, k := range n.Sessions.System.Totals() {
		kinds = append(kinds, Kind{Kind: k.Kind, Count: k.Count, Handled: k.Handled, Dropped: k.Dropped, Restarts: k.Restarts})
	}
	slices.SortFunc(kinds, func(a, b Kind) int { return strings.Compare(a.Kind, b.Kind) })
	return kinds
}

// Kind holds the totals for one kind of actor.
type Kind struct {
	Kind     string `json:"kind"`
	Count    int    `json:"count"`
	Handled  uint64 `json:"handled"`
	Dropped  uint64 `json:"dropped"`
	Restarts uint64 `json:"restarts"`
}

func ms(d time.Duration) int64 { return d.Milliseconds() }
