package node

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/history"
)

// The topics by which the processes of one node pass on its history.
const (
	historyInheritanceTopic = "history-legacy/1" // takes a bucket's id, and returns a history.Inheritance
	historyOwnTopic         = "history-own/1"    // returns a history.Series for each bucket's id
)

const (
	// inheritTimeout limits how long the history may delay an upgrade.
	inheritTimeout = 8 * time.Second
	// absorbInterval is how often the serving process asks the previous ones for their use.
	absorbInterval = history.Step / 2
)

// historyPart returns this process's history for a report.
func (n *Node) historyPart(q report.Query) *report.NodeHistory {
	if phase := n.life.Phase(); phase == lifecycle.Starting || phase.Retired() {
		return &report.NodeHistory{IsStandby: true}
	}
	var buckets []*runningBucket
	intervals := 0
	for _, rb := range n.bucketList() {
		if q.Includes(rb.ID) {
			buckets = append(buckets, rb)
			intervals += rb.pool.day.Len()
		}
	}
	part, cfg := &report.NodeHistory{}, n.config()
	steps, shift := history.StepsFor(intervals, n.fleet.Members()), time.Until(q.HistoryAt)
	for _, rb := range buckets {
		if b, ok := cfg.Bucket(rb.ID); ok {
			series := rb.pool.day.Series(steps, shift)
			if q.Bucket != "" { // only the chart needs it
				series.Use = rb.pool.day.Use(shift)
			}
			part.Buckets = append(part.Buckets, report.BucketHistory{
				ID: b.ID, IsPooled: rb.pool.isMeasured.Load(), Inspects: b.InspectTransactions, Reserve: b.ReserveConnections,
				IsFair: cfg.Fairness.Tenant != configs.TenantOff,
				Kinds:  max(int(rb.metrics.Governor.Gauges.ActiveKeys.Load()), rb.pool.measured.Use().CompetingKeys), Series: series,
			})
		}
	}
	return part
}

// limitReport predicts the waits at another limit.
func (n *Node) limitReport(ctx context.Context, who, role string, q report.Query, asked report.Question) report.LimitReport {
	q.OnlyHistory = true
	return report.BuildLimit(n.reportParts(ctx, who, role, q), asked, time.Now())
}

// historyChart returns a bucket's day in the whole fleet, or false if no node has that bucket.
func (n *Node) historyChart(ctx context.Context, who, role, bucket string) (history.Chart, bool) {
	return report.BuildChart(n.reportParts(ctx, who, role, report.Query{Bucket: bucket, OnlyHistory: true}), time.Now())
}

var errOtherNode = errors.New("only a process of the same node may ask for that")

func (n *Node) serveHistoryInheritance(_ context.Context, from string, bucketID []byte) ([]byte, error) {
	if from != n.fleet.Self().Name() {
		return nil, errOtherNode
	}
	var inheritance history.Inheritance
	for _, rb := range n.bucketList() {
		if rb.ID == string(bucketID) {
			inheritance = rb.pool.day.Bequeath(string(n.fleet.Self()))
		}
	}
	return json.Marshal(inheritance)
}

func (n *Node) serveOwnHistory(_ context.Context, from string, _ []byte) ([]byte, error) {
	if from != n.fleet.Self().Name() {
		return nil, errOtherNode
	}
	own := map[string]history.Series{}
	for _, rb := range n.bucketList() {
		own[rb.ID] = rb.pool.day.Own()
	}
	return json.Marshal(own)
}

// inheritHistory copies the history of the process that this one replaces. A failure does not stop the upgrade.
func (n *Node) inheritHistory(ctx context.Context) {
	previous := n.fleet.Previous()
	if len(previous) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inheritTimeout)
	defer cancel()
	for _, rb := range n.bucketList() {
		var inheritance history.Inheritance
		reply, err := n.fleet.CallPrevious(ctx, previous[len(previous)-1], historyInheritanceTopic, []byte(rb.ID))
		if err == nil {
			err = json.Unmarshal(reply, &inheritance)
		}
		if errors.Is(err, fleet.ErrOlderVersion) {
			return
		}
		if err != nil {
			n.log.Warn("the history of use was not taken over, so sluice report --limit needs a new measurement", "bucket", rb.ID, "err", err)
			return
		}
		rb.pool.day.Inherit(inheritance)
	}
}

// absorbHistory adds the use of the previous processes to the history, until they have ended.
func (n *Node) absorbHistory(ctx context.Context) {
	defer n.lacksPreviousUse.Store(false)
	tick := time.NewTicker(absorbInterval)
	defer tick.Stop()
	for len(n.fleet.Previous()) > 0 && !n.life.Phase().Retired() {
		n.lacksPreviousUse.Store(!n.absorbOnce(ctx))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// absorbOnce reports whether all previous processes keep a history. One that is merely slow is asked again.
func (n *Node) absorbOnce(ctx context.Context) (isComplete bool) {
	ctx, cancel := context.WithTimeout(ctx, absorbInterval)
	defer cancel()
	isComplete = true
	for _, p := range n.fleet.Previous() {
		reply, err := n.fleet.CallPrevious(ctx, p, historyOwnTopic, nil)
		isComplete = isComplete && !errors.Is(err, fleet.ErrOlderVersion)
		var own map[string]history.Series
		if err == nil {
			err = json.Unmarshal(reply, &own)
		}
		if err != nil {
			continue
		}
		for _, rb := range n.bucketList() {
			rb.pool.day.Absorb(string(p), own[rb.ID])
		}
	}
	return isComplete
}
