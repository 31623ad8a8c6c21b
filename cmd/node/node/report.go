package node

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// reportTopic is the topic of the calls that gather the nodes' parts of a report. A part has its own version.
const reportTopic = "report/1"

type reportRequest struct {
	Caller console.Caller `json:"caller"`
	Query  report.Query   `json:"query"`
}

// report collects the readiness report from this node or from all nodes.
func (n *Node) report(ctx context.Context, who, role string, q report.Query) report.Report {
	return report.Build(n.reportParts(ctx, who, role, q), time.Now())
}

func (n *Node) reportParts(ctx context.Context, who, role string, q report.Query) []report.Part {
	q.HistoryAt = time.Now()
	if q.Local {
		return []report.Part{n.observations(q)}
	}
	var parts []report.Part
	payload, _ := json.Marshal(reportRequest{console.NewCaller(n.config().Admin, who, role), q}) // encoding plain values cannot fail
	for _, r := range n.fleet.CallAll(ctx, reportTopic, payload) {
		var part report.Part
		if err := r.Decode(&part); err != nil {
			part = report.Part{Error: err.Error()}
		}
		part.Node = r.Node
		parts = append(parts, part)
	}
	return parts
}

// answerReport returns this node's part to another node.
func (n *Node) answerReport(_ context.Context, r reportRequest) (report.Part, error) {
	role := configs.RoleStats
	if r.Query.Reset {
		role = configs.RoleOperator
	}
	if !r.Caller.Has(n.config().Admin, role) {
		return report.Part{}, fmt.Errorf("permission denied: the user or token does not have the role %s on this node", role)
	}
	return n.observations(r.Query), nil
}

// observations returns this node's part of the report.
func (n *Node) observations(q report.Query) report.Part {
	cfg := n.config()
	part := report.Part{
		Version: report.PartVersion, Node: n.sessions.Node, OmitsFleet: q.Local && !n.fleet.Alone(),
		SharesDatabases: cfg.Pool.ShareDatabases,
		IgnoresHostName: !cfg.Pool.MatchHostName && !cfg.DetectsHostName(),
	}
	if cfg.Pool.Procedures == configs.ProceduresRead {
		part.CodeChecks = cfg.Pool.CodeChecksPerSecond
	}
	if !q.OnlyHistory {
		part.Buckets = n.observeBuckets(q, cfg)
	}
	if !q.HistoryAt.IsZero() {
		part.History = n.historyPart(q)
	}
	return part
}

func (n *Node) observeBuckets(q report.Query, cfg *configs.Config) (all []report.Observation) {
	sessionClients, connected := n.status.SessionClients(), n.sessions.ClientsByBucket()
	for _, rb := range n.bucketList() {
		b, ok := cfg.Bucket(rb.ID)
		if !ok || !q.Includes(b.ID) {
			continue
		}
		if q.Reset {
			rb.pool.observed.Reset()
			rb.pool.measured.Reset()
			rb.pool.day.Reset()
		}
		rb.sampleUse(time.Now())
		g, o := &rb.metrics.Governor.Gauges, reportSettings(cfg, b)
		o.MaxConnections = int(g.Limit.Load())
		o.ResetCheckFailed = g.Reset().Failed
		o.Waiting = rb.waitingForLimit(time.Now())
		o.SessionClients, o.Connected = sessionClients[rb.ID], connected[rb.ID]
		o.IgnoresErrors = remedy.AppliedTo(cfg, b).Unchangeable
		o.Snapshot, o.Measured = rb.pool.observed.Snapshot(), rb.pool.measured.Use()
		o.LoginTime = rb.metrics.Logins.Total()
		o.Unobserved = max(int(g.InUse())-o.Connections, 0)
		o.SearchedCode = rb.pool.code.HasSearched()
		unreadable, total := rb.pool.code.UnreadableModules(status.MaxUnreadable)
		o.Unreadable = report.Unreadable{Modules: status.UnreadableNames(unreadable), Total: total}
		for _, c := range rb.pool.code.LoginCallers() {
			if status.LimitsSharing(c, cfg) && len(o.Callers) < report.MaxCallers {
				o.Callers = append(o.Callers, report.Caller{Function: c.Function(), Database: c.Database, Module: c.Module})
			}
		}
		all = append(all, o)
	}
	return all
}

// reportSettings returns the part of an observation that comes from the configuration.
func reportSettings(c *configs.Config, b configs.EffectiveBucket) report.Observation {
	o := report.Observation{ID: b.ID, Pooling: string(b.Pooling), HasLogin: b.HasLogin(), MinIdle: b.MinIdle, Reserve: b.ReserveConnections}
	o.InspectTransactions = b.InspectTransactions
	for _, r := range c.Routes {
		if r.Pooling != "" && r.AppliesTo(b.ID) {
			o.ObservedRoutes = o.ObservedRoutes || r.Pooling == configs.PoolingObserve
			o.TransactionRoutes = o.TransactionRoutes || r.Pooling == configs.PoolingTransaction
		}
	}
	return o
}
