package node

import (
	"context"
	"time"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/history"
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

// days returns the history of each bucket, by its id.
func (n *Node) days() map[string]*history.Day {
	days := map[string]*history.Day{}
	for _, rb := range n.bucketList() {
		days[rb.ID] = &rb.pool.day
	}
	return days
}
