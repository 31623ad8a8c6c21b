// Package blockers finds out who blocks a bucket while its clients wait, and enforces idle_blocker_timeout. It
// does the I/O for package blocking, whose DESIGN.md describes both.
package blockers

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// interval is the pause between rounds, and the shortest one between queries.
	interval = time.Second
	// queryWait is how long a round waits for the servers. A later answer serves the next round.
	queryWait = 500 * time.Millisecond
	// callTimeout limits a call of all nodes. While Redis hangs, listing the nodes takes a second of it.
	callTimeout = 1300 * time.Millisecond
)

// Bucket is a bucket that inspects transactions.
type Bucket struct {
	ID        string
	Governor  bucket.Ref
	Gauges    *bucket.Gauges
	Ask       func(context.Context) (*blocking.Answer, error) // as inspect.Inspector.AskBlockers
	LockQueue *lockqueue.Queue                                // may be nil
	*Watch
}

// Monitor watches the buckets of one process. It sends nothing while nobody waits.
type Monitor struct {
	Buckets  func() []Bucket
	Sessions *session.Server
	CallAll  fleet.CallFunc
	Log      *slog.Logger

	queries sync.WaitGroup
}

// Run runs rounds until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.queries.Wait()
	for sleep.For(ctx, interval) {
		m.runRound(ctx)
	}
}

// runRound makes a report for each bucket whose clients wait. It calls each node twice, however many buckets do.
func (m *Monitor) runRound(ctx context.Context) {
	var due []Bucket
	for _, b := range m.Buckets() {
		b.sampleQueue()
		if b.isDue() {
			due = append(due, b)
		} else {
			m.conclude(b, nil)
		}
	}
	if len(due) == 0 {
		return
	}
	m.adoptPeerAnswers(ctx, due)
	m.askServers(ctx, due)
	answers := map[string]*blocking.Answer{}
	for _, b := range due {
		answers[b.ID] = b.latestAnswer()
	}
	censuses := m.takeCensus(ctx, answers)
	for _, b := range due {
		m.conclude(b, b.newReport(answers[b.ID], censuses[b.ID]))
	}
}

// sampleQueue counts the consecutive rounds that have found a queue, or requests that are set aside. The age of the
// requests would miss a stall in which clients keep timing out and retrying.
func (b Bucket) sampleQueue() {
	if b.Gauges.Waiting.Load() > 0 && b.Gauges.Paused.Load() == 0 || b.setAside(blocking.Scope{}).SetAside > 0 {
		b.queuedRounds++
	} else {
		b.queuedRounds = 0
	}
}

func (b Bucket) hasLastingQueue() bool { return b.queuedRounds > 1 }

// isDue reports whether the bucket needs a report. Once begun, reports continue until nobody waits on any node.
func (b Bucket) isDue() bool {
	peerWaits := b.peerWaits.Swap(false)
	return peerWaits || b.Report() != nil || b.hasLastingQueue()
}

// askServers starts the queries that are due. One server that hangs must not delay the reports of the others.
func (m *Monitor) askServers(ctx context.Context, due []Bucket) {
	done, started := make(chan struct{}, len(due)), 0
	for _, b := range due {
		if b.beginQuery(time.Now()) {
			started++
			m.queries.Go(func() {
				b.query(ctx)
				done <- struct{}{}
			})
		}
	}
	expired := time.After(queryWait)
	for range started {
		select {
		case <-done:
		case <-expired:
			return
		}
	}
}

func waitsForPool(r *blocking.Report) bool { return r != nil && r.Waiting > r.AtOwnLimit }

// conclude publishes a report, and acts on it. r is nil if nobody waits.
func (m *Monitor) conclude(b Bucket, r *blocking.Report) {
	previous := b.report.Swap(r)
	if waitsForPool(r) { // the fleet may be asking another node for slots, not the one with the blocked requests
		b.LockQueue.NoteQueue(previous == nil || waitsForPool(previous)) // the first report follows a lasting queue
	}
	b.stallLog.observe(m.Log, b.ID, r)
	expired := b.clock.Observe(r, int(b.Gauges.Limit.Load()), b.Timeout())
	if expired != nil && m.Sessions.TerminateInactive(actor.ID(expired.ID), expired.InactiveSince, refusal.IdleBlockerTimeout) {
		b.timeouts.Add(1)
		m.Log.Warn("rolled back a client after idle_blocker_timeout", blockerAttrs(b.ID, r, expired)...)
	}
}
