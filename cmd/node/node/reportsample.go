package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/observation/history"
	"sluice.internal/sluice.git/observation/readiness"
)

// measureUse samples all buckets until ctx ends.
func (n *Node) measureUse(ctx context.Context) {
	tick := time.NewTicker(readiness.SampleInterval)
	defer tick.Stop()
	var buckets []*runningBucket // reused; bucketList would copy and maybe sort, which costs more than sampling
	var sample history.Sample    // reused for its slice of turns
	for sleep.Until(ctx, tick.C) {
		n.mu.Lock()
		buckets = slices.AppendSeq(buckets[:0], maps.Values(n.buckets))
		n.mu.Unlock()
		now := time.Now() // after a stall, the tick has the time at which it was due
		members := n.fleet.Members()
		var total status.Levels
		for _, rb := range buckets {
			rb.sampleUse(now)
			levels := rb.levels(now)
			total.Add(levels)
			sample = history.Sample{At: now, Members: members, LongestWait: levels.LongestWait, Turns: sample.Turns[:0]}
			rb.recordHistory(&sample)
		}
		n.status.NotePeaks(total)
	}
}

// sampleUse records one sample of the bucket's demand. It discards all samples instead if the bucket is not being
// measured, or if clients from observe mode are still connected. Those clients remain in session pooling, and would
// inflate the demand.
func (rb *runningBucket) sampleUse(now time.Time) {
	p, g := rb.pool, &rb.metrics.Governor.Gauges
	held := g.Holdings.Load()
	if held == nil || !p.isMeasured.Load() || p.observed.Connected() > 0 {
		p.measured.Reset()
		return
	}
	waiting := 0
	if rb.isServing() {
		waiting = int(g.Waiting.Load())
	}
	p.measured.Record(readiness.Sample{
		At: now, Demand: rb.demand(held, waiting, now), Waiting: waiting,
		Keys: int(g.Keys.Load()), SharedKeys: int(g.SharedKeys.Load()), ActiveKeys: int(g.ActiveKeys.Load()),
		Requests: rb.Traffic.Requests.Load(),
		Logins:   rb.metrics.Logins.Total().Count, HostLogins: g.HostEvictions.Load(), Released: held.Released(), Inspected: p.inspector.Answers(),
	})
}

// recordHistory completes s, and adds it to the bucket's day.
func (rb *runningBucket) recordHistory(s *history.Sample) {
	p, g := rb.pool, &rb.metrics.Governor.Gauges
	held := g.Holdings.Load()
	s.Limit, s.Requests = int(g.Limit.Load()), rb.Traffic.Requests.Load()
	if held == nil {
		return
	}
	s.InUse, s.HasUse = rb.connectionsInUse(held), true
	switch {
	case p.observed.Sample(s):
		s.Mode = history.Observed
		p.day.Record(s)
		return
	case p.isMeasured.Load():
		s.Mode = history.Pooled
	default:
		s.Mode = history.Unpooled
	}
	d := rb.demand(held, 0, s.At)
	s.Edits = d.Edits
	s.Pins = d.Pins
	s.Other = d.Other
	s.Running = d.Running
	s.Unlisted = rb.inspectionBacklog(held.Of(holding.Inspectable), s.At).NotEmpty
	if rb.isServing() {
		s.Waiting = int(g.Waiting.Load())
	}
	if oldest := g.Oldest.Load(); oldest != 0 {
		s.Wait = max(s.At.Sub(time.Unix(0, oldest)), 0)
	}
	s.AtLimit = rb.waitingForLimit(s.At) > 0
	held.EachTurn(func(client, serial uint32) { s.Turns = append(s.Turns, history.Turn{Client: client, Serial: serial}) })
	p.day.Record(s)
}

// currentUse returns the connections in use by what they are needed for.
func (rb *runningBucket) currentUse() readiness.Demand {
	held := rb.metrics.Governor.Gauges.Holdings.Load()
	if held == nil {
		return readiness.Demand{}
	}
	return rb.demand(held, 0, time.Now())
}

// demand returns the connections that the bucket's clients would need now in a full pool, with one for each waiting request.
func (rb *runningBucket) demand(held *holding.Counts, waiting int, now time.Time) readiness.Demand {
	g := &rb.metrics.Governor.Gauges
	d := readiness.Demand{Edits: held.Of(holding.Edit), Pins: held.Of(holding.Pin), Other: held.Of(holding.Other)}
	d.Uninspected = held.Of(holding.Uninspected) + held.Of(holding.Prolonged)
	d.Edits += d.Uninspected
	inspectable := held.Of(holding.Inspectable)
	d.Running = max(int(g.InUse())-d.Total()-inspectable-held.Of(holding.Available), 0)
	d.Running += waiting
	backlog := rb.inspectionBacklog(inspectable, now)
	d.Edits += backlog.NotEmpty
	d.Uninspected += backlog.NotEmpty
	d.Other += backlog.Recent
	d.Delayed = backlog.Recent
	return d
}

// inspectionBacklog estimates what the pending inspections of that many transactions mean for a full pool.
func (rb *runningBucket) inspectionBacklog(inspectable int, now time.Time) inspect.Backlog {
	if inspectable == 0 {
		return inspect.Backlog{}
	}
	backlog := rb.pool.inspector.Backlog(now)
	if backlog.Stuck {
		backlog.NotEmpty = inspectable
	}
	return backlog
}

// isServing is false for a paused or failing bucket, whose requests wait whatever the limit is.
func (rb *runningBucket) isServing() bool {
	g := &rb.metrics.Governor.Gauges
	return g.Paused.Load() == 0 && g.Failure.Load() == nil
}

// noticeableWait is how long the oldest request must have waited before the report says that clients wait. A
// well-sized pool has shorter waits.
const noticeableWait = time.Second

// waitingForLimit returns how many clients wait because the bucket has no connection left for them.
func (rb *runningBucket) waitingForLimit(now time.Time) int {
	g := &rb.metrics.Governor.Gauges
	if oldest := g.Oldest.Load(); !rb.isServing() || oldest == 0 || now.Sub(time.Unix(0, oldest)) < noticeableWait {
		return 0
	}
	return int(g.WaitingAtLimit.Load())
}
