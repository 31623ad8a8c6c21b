// Package report builds the readiness report, which predicts the effect of transaction pooling
// from what nodes have recorded in observe mode. Once transaction pooling is on, it recommends a
// limit from what they have measured. It does no I/O.
package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/history"
	"sluice.internal/sluice.git/observation/readiness"
)

// Query selects what a report covers.
type Query struct {
	Bucket string `json:"bucket,omitempty"` // empty for all buckets
	Reset  bool   `json:"reset,omitempty"`  // discard the observations first
	Local  bool   `json:"-"`                // do not query other nodes
	// HistoryAt is the caller's time, to which nodes align their history. Without it, they send none.
	HistoryAt   time.Time `json:"history_at,omitzero"`
	OnlyHistory bool      `json:"only_history,omitempty"`
}

// Includes reports whether the query covers a bucket.
func (q *Query) Includes(id string) bool { return q.Bucket == "" || strings.EqualFold(q.Bucket, id) }

// PartVersion is the version of Part's JSON format. A report omits nodes that send an earlier one.
const PartVersion = 7

// Part is one node's contribution to a report.
type Part struct {
	Version         int           `json:"version"`
	Node            string        `json:"node"`
	Error           string        `json:"-"` // why the node did not respond
	SharesDatabases bool          `json:"shares_databases,omitempty"`
	IgnoresHostName bool          `json:"ignores_host_name,omitempty"` // pool.match_host_name is false, not just unset
	CodeChecks      int           `json:"code_checks_per_second,omitempty"`
	OmitsFleet      bool          `json:"-"` // the node is in a fleet, but the other nodes were not queried
	Buckets         []Observation `json:"buckets"`
	History         *NodeHistory  `json:"history,omitempty"`
}

// settings holds the report inputs that apply to all buckets.
type settings struct {
	sharesDatabasesNow  bool // true only if set on every node
	willShareDatabases  bool // pool.share_databases after the report's steps have been followed
	nodes               int  // nodes that have responded
	allNodes            int  // including those that have not
	ignoresHostName     bool // on any node
	codeChecksPerSecond int  // stored code checks per second and bucket
	partial             bool // some nodes are not included
}

// Observation holds a bucket's settings and its observed usage.
type Observation struct {
	ID                string `json:"id"`
	Pooling           string `json:"pooling"`
	ObservedRoutes    bool   `json:"observed_routes,omitempty"`    // a route to the bucket has pooling: observe
	TransactionRoutes bool   `json:"transaction_routes,omitempty"` // a route to the bucket has pooling: transaction
	MaxConnections    int    `json:"max_connections"`
	MinIdle           int    `json:"min_idle,omitempty"`            // in a report, the sum of all nodes
	Reserve           int    `json:"reserve_connections,omitempty"` // in a report, the highest of all nodes
	HasLogin          bool   `json:"has_login"`
	ResetCheckFailed  bool   `json:"reset_check_failed,omitempty"`
	// InspectTransactions is pool.inspect_transactions. In a report, it is true only if set on every node.
	InspectTransactions bool `json:"inspect_transactions,omitempty"`
	// SearchedCode means that some stored code has been searched for Callers.
	SearchedCode bool `json:"searched_code,omitempty"`
	// Unobserved is how many connections are in use now by clients in another pooling mode.
	Unobserved int `json:"unobserved_connections"`
	// Waiting is how many clients wait now because the bucket is at its limit.
	Waiting int `json:"waiting_clients,omitempty"`
	// Connected is how many clients the bucket has now, in any pooling mode.
	Connected int `json:"connected_clients,omitempty"`
	// IgnoresErrors means that the bucket or one of its routes has ignores_errors, on any node.
	IgnoresErrors bool `json:"ignores_errors,omitempty"`
	// SessionClients is how many clients hold a connection because they have session pooling.
	SessionClients int                 `json:"session_clients,omitempty"`
	Measured       readiness.Use       `json:"measured,omitzero"`
	Callers        []Caller            `json:"login_value_callers,omitempty"`
	Unreadable     Unreadable          `json:"unreadable_code,omitzero"`
	LoginTime      readiness.LoginTime `json:"login_time,omitzero"` // since the node started
	readiness.Snapshot
}

// Measures reports whether the node should measure the bucket's actual connection use. That is so if
// the bucket or one of its routes uses transaction pooling, and none of them is in observe mode.
func (o *Observation) Measures() bool {
	return !o.isObserved() && (o.Pooling == string(configs.PoolingTransaction) || o.TransactionRoutes)
}

func (o *Observation) isObserved() bool {
	return o.Pooling == string(configs.PoolingObserve) || o.ObservedRoutes
}

// Report is the readiness report.
type Report struct {
	Verdict string    `json:"verdict"`
	Time    time.Time `json:"time"`
	Nodes   []string  `json:"nodes"` // the nodes that responded
	Missing []Missing `json:"missing_nodes,omitempty"`
	Notes   []string  `json:"notes,omitempty"`
	Buckets []Bucket  `json:"buckets"`
	Steps   []Step    `json:"steps,omitempty"`
	Next    string    `json:"next,omitempty"` // what to do if there are no Steps
	// Configuration is the settings of all Steps as YAML. Its only texts from clients are quoted application names.
	Configuration string `json:"configuration,omitempty"`
}

// Missing is a node whose clients the report does not include.
type Missing = history.Missing

// Bucket is the report on one bucket.
type Bucket struct {
	Observation
	Status  Status   `json:"status"`
	Summary string   `json:"summary"`
	Notes   []string `json:"notes,omitempty"`
	// OverheadConnections is how many connections Sluice's own round trips would add to Needed.
	OverheadConnections int `json:"overhead_connections"`
	// RecommendedConnections is the suggested max_connections for transaction pooling. With status
	// Ready it is only a forecast. With status Measured it is the value to configure.
	RecommendedConnections int       `json:"recommended_max_connections,omitempty"`
	ServerLogins           LoginCost `json:"server_logins,omitzero"`
	// EstimatedLimit is the limit that the report names with status Ready. Requests may wait at it, but no longer than SafeWait.
	EstimatedLimit int `json:"estimated_limit,omitempty"`
	// SessionApps are the app_name patterns of the routes that keep session pooling. The forecast includes their clients.
	SessionApps []string `json:"session_applications,omitempty"`
	// Calculation says in words how the measured use becomes a limit.
	Calculation string `json:"limit_calculation,omitempty"`
	// InspectedConnections is the forecast if inspection releases every transaction that it might. It is 0 unless that
	// is lower than RecommendedConnections.
	InspectedConnections int `json:"max_connections_with_inspection,omitempty"`
	// HostNameLogins is the logins that host names cause. A forecast is for the lower of the two limits.
	HostNameLogins LoginCost `json:"host_name_logins,omitzero"`
	// Observed says how much traffic the Hints are based on.
	Observed string `json:"observed,omitempty"`
	Hints    []Hint `json:"hints,omitempty"`

	// Day sums up the history of transaction pooling, or else that of observe mode. It is nil if there is none.
	Day *Day `json:"day,omitempty"`

	lowestReserve int // among the nodes' reserve_connections

	observingNodes int  // the nodes that have observed clients
	refusesUnnamed bool // no route can select an application that would be refused
	unmeasured     bool // at least one node has no measurement for the bucket
}

// Status is the conclusion for a bucket.
type Status string

// The values of Status.
const (
	NotObserved   Status = "not_observed"
	TooLittleData Status = "too_little_data"
	NoBenefit     Status = "no_benefit"
	Ready         Status = "ready"
	Switching     Status = "switching" // transaction pooling is on, but observed clients are still connected
	Measured      Status = "measured"
)

// Build merges the nodes' parts into a report.
func Build(parts []Part, now time.Time) Report {
	r := Report{Time: now, Nodes: []string{}, Buckets: []Bucket{}}
	index, s := map[string]int{}, settings{sharesDatabasesNow: true, allNodes: len(parts)}
	for _, p := range parts {
		if p.Error == "" && p.Version < PartVersion {
			p.Error = "its version is too old"
		}
		s.partial = s.partial || p.OmitsFleet || p.Error != ""
		if p.Error != "" {
			r.Missing = append(r.Missing, Missing{Node: p.Node, Error: p.Error})
			r.Notes = append(r.Notes, fmt.Sprintf("The report is incomplete: it does not include %s (%s).", p.Node, p.Error))
			continue
		}
		r.Nodes = append(r.Nodes, p.Node)
		s.sharesDatabasesNow = s.sharesDatabasesNow && p.SharesDatabases
		s.ignoresHostName = s.ignoresHostName || p.IgnoresHostName
		s.codeChecksPerSecond = max(s.codeChecksPerSecond, p.CodeChecks)
		for _, o := range p.Buckets {
			if i, ok := index[o.ID]; ok {
				r.Buckets[i].merge(o)
			} else {
				index[o.ID], r.Buckets = len(r.Buckets), append(r.Buckets, Bucket{Observation: o, lowestReserve: o.Reserve})
			}
			b := &r.Buckets[index[o.ID]]
			b.unmeasured = b.unmeasured || o.Measured.Since.IsZero()
			if o.Clients > 0 {
				b.observingNodes++
			}
		}
	}
	s.nodes = len(r.Nodes)
	s.willShareDatabases = s.sharesDatabasesNow
	r.addDays(collectDays(parts), s)
	r.countRefusedApps()
	r.conclude(s)
	if !s.willShareDatabases && slices.ContainsFunc(r.Buckets, func(b Bucket) bool { return b.needsSharing() }) {
		s.willShareDatabases = true // sharing adds round trips in every bucket, so recompute the recommendations
		r.conclude(s)
	}
	for i := range r.Buckets {
		r.Buckets[i].addLoginCost(s)
		r.Buckets[i].addHints(s, now)
	}
	slices.SortFunc(r.Buckets, func(a, b Bucket) int { return cmp.Compare(a.ID, b.ID) })
	r.addNotes()
	r.recommend(s)
	r.decide(s)
	return r
}

func (r *Report) conclude(s settings) {
	for i := range r.Buckets {
		r.Buckets[i].conclude(s, r.Time)
	}
}

func (b *Bucket) merge(o Observation) {
	if o.Pooling == string(configs.PoolingObserve) {
		b.Pooling = o.Pooling
	}
	b.ObservedRoutes, b.ResetCheckFailed = b.ObservedRoutes || o.ObservedRoutes, b.ResetCheckFailed || o.ResetCheckFailed
	b.HasLogin, b.MaxConnections = b.HasLogin && o.HasLogin, max(b.MaxConnections, o.MaxConnections)
	b.TransactionRoutes = b.TransactionRoutes || o.TransactionRoutes
	b.InspectTransactions = b.InspectTransactions && o.InspectTransactions
	b.Unobserved += o.Unobserved
	b.Waiting += o.Waiting
	b.Connected += o.Connected
	b.IgnoresErrors = b.IgnoresErrors || o.IgnoresErrors
	b.SessionClients += o.SessionClients
	b.MinIdle += o.MinIdle
	b.Reserve = max(b.Reserve, o.Reserve)
	b.lowestReserve = min(b.lowestReserve, o.Reserve)
	b.SearchedCode = b.SearchedCode || o.SearchedCode
	b.Measured.Add(o.Measured)
	b.LoginTime.Add(o.LoginTime)
	b.mergeCallers(o.Callers)
	b.Unreadable.merge(o.Unreadable)
	b.Add(o.Snapshot)
}

func (r *Report) addNotes() {
	notObserved, unused := 0, 0
	for _, b := range r.Buckets {
		if b.Status == NotObserved {
			notObserved++
		} else if b.Clients == 0 && !b.Measures() {
			unused++
		}
	}
	switch {
	case len(r.Nodes) == 0:
	case notObserved == len(r.Buckets):
		r.Notes = append(r.Notes, "Observe mode is off, so there is nothing to report. Set proxy.pooling (or a bucket's pooling) to observe, reload, and run your workload.")
	case notObserved > 0:
		r.Notes = append(r.Notes, fmt.Sprintf("Not in observe mode: %d of %d buckets.", notObserved, len(r.Buckets)))
	}
	if unused > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("No clients observed yet: %d of %d buckets. Only clients that log in after observe mode is enabled are observed.", unused, len(r.Buckets)))
	}
	if len(r.Nodes) > 1 && notObserved+unused < len(r.Buckets) {
		r.Notes = append(r.Notes, "Peaks are the sum of each node's peak, so they are too high if the nodes peaked at different times.")
	}
}
