package report

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/observation/history"
)

// NodeHistory is the history in a Part.
type NodeHistory struct {
	// IsStandby means that another process of the node serves, and answers for this one.
	IsStandby bool            `json:"standby,omitempty"`
	Buckets   []BucketHistory `json:"buckets"`
}

// BucketHistory is one node's history of a bucket, with the settings that a prediction needs.
type BucketHistory struct {
	ID       string         `json:"id"`
	IsPooled bool           `json:"pooled,omitempty"` // see Observation.Measures
	Inspects bool           `json:"inspect_transactions,omitempty"`
	Reserve  int            `json:"reserve_connections,omitempty"`
	Kinds    int            `json:"pool_keys,omitempty"` // the most kinds of connection in use
	IsFair   bool           `json:"fair_queuing,omitempty"`
	Series   history.Series `json:"series"`
}

// fleetDays has the histories of all nodes.
type fleetDays struct {
	nodes   []string
	missing []Missing
	buckets []*bucketDays // sorted by id
}

// bucketDays has the histories of one bucket, and the settings of its most demanding node.
type bucketDays struct {
	BucketHistory
	all []history.Series
}

func collectDays(parts []Part) fleetDays {
	f, byID := fleetDays{nodes: []string{}}, map[string]*bucketDays{}
	for _, p := range parts {
		switch {
		case p.Error != "":
			f.missing = append(f.missing, Missing{Node: p.Node, Error: p.Error})
		case p.History == nil:
			f.missing = append(f.missing, Missing{Node: p.Node, Error: "it has sent no history"})
		case p.History.IsStandby || slices.Contains(f.nodes, p.Node): // for a moment in an upgrade, two processes serve
		default:
			f.nodes = append(f.nodes, p.Node)
			f.addBuckets(p.History.Buckets, byID)
		}
	}
	for _, p := range parts {
		if p.OmitsFleet {
			f.missing = append(f.missing, Missing{Node: "the other nodes", Error: "they were not asked"})
		} else if p.History != nil && !slices.Contains(f.nodes, p.Node) {
			f.missing = append(f.missing, Missing{Node: p.Node, Error: "it is starting"})
		}
	}
	slices.SortFunc(f.buckets, func(a, b *bucketDays) int { return cmp.Compare(a.ID, b.ID) })
	return f
}

func (f *fleetDays) addBuckets(buckets []BucketHistory, byID map[string]*bucketDays) {
	for _, h := range buckets {
		b := byID[h.ID]
		if b == nil {
			b = &bucketDays{BucketHistory: BucketHistory{ID: h.ID, IsPooled: true}}
			byID[h.ID] = b
			f.buckets = append(f.buckets, b)
		}
		b.IsPooled, b.Inspects = b.IsPooled && h.IsPooled, b.Inspects || h.Inspects
		b.Reserve = max(b.Reserve, h.Reserve)
		b.IsFair = b.IsFair || h.IsFair
		b.Kinds += h.Kinds
		b.all = append(b.all, h.Series)
	}
}

// pool describes the bucket with a limit on a number of nodes.
func (b *bucketDays) pool(limit, nodes int) history.Pool {
	p := history.Pool{Limit: limit, Nodes: nodes, Withheld: reservedOn(nodes, b.Reserve)}
	if b.Inspects {
		p.Withheld += nodes
	}
	return p
}

// addDays sums up each bucket's history. For observe mode, it assumes the settings that the report will advise.
func (r *Report) addDays(f fleetDays, s settings) {
	for i := range r.Buckets {
		b := &r.Buckets[i]
		at, found := slices.BinarySearchFunc(f.buckets, b.ID, func(d *bucketDays, id string) int { return cmp.Compare(d.ID, id) })
		if !found || !b.Measures() && b.Clients == 0 {
			continue
		}
		days, mode := *f.buckets[at], history.Pooled
		if !b.Measures() {
			mode = history.Observed
			days.Inspects = days.Inspects || b.wantsInspection()
			days.Reserve = max(days.Reserve, b.lowestReserve+b.missingReserve(s))
		}
		b.Day = new(f.day(&days, history.Merge(days.all, r.Time), mode, days.pool(b.MaxConnections, len(f.nodes)), SafeWait))
	}
}

// BuildChart draws the first bucket of the parts. It returns false if they have none.
func BuildChart(parts []Part, now time.Time) (history.Chart, bool) {
	f := collectDays(parts)
	if len(f.buckets) == 0 {
		return history.Chart{}, false
	}
	c := history.Chart{Bucket: f.buckets[0].ID, Time: now, Nodes: f.nodes, Missing: f.missing}
	history.Merge(f.buckets[0].all, now).Draw(&c)
	for _, p := range parts {
		c.IsUpgrading = c.IsUpgrading || p.History != nil && p.History.IsStandby
		if p.History != nil && len(p.History.Buckets) > 0 {
			c.AddStart(p.Node, p.History.Buckets[0].Series.Start)
		}
	}
	return c, true
}
