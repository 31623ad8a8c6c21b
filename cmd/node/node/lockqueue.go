package node

import (
	"context"
	"errors"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/cluster/fleet"
)

// newLockQueue returns the queue of the bucket's requests that are set aside. It lasts across reloads. The governor
// reports to the queue from its first turn, so governor is set later.
func (p *pool) newLockQueue(governor *atomic.Pointer[bucket.Ref], f *fleet.Fleet) *lockqueue.Queue {
	g := &p.metrics.Governor.Gauges
	hasRoomFor := func(more int) bool {
		return 3*(g.InUse()+int64(f.Elsewhere(p.bucketID()).InUse+more)) < 2*g.Limit.Load()
	}
	return lockqueue.New(lockqueue.Options{
		Enabled: func() bool { // the queue of a paused bucket shows no shortage
			return p.inspector.Enabled() && g.Paused.Load() == 0 && governor.Load() != nil
		},
		AtLimit: func() bool { // without a queue, it is the fleet that waits
			return g.WaitingAtLimit.Load() > 0 || g.Waiting.Load() == 0
		},
		NearlyFull: func() bool { return g.Slots.Load() >= g.Limit.Load() || !hasRoomFor(0) },
		HasRoom: func(aside int) bool {
			if r := p.blockers.Report(); r != nil { // it counts all nodes, but only once a second
				aside = max(aside, r.SetAside)
			}
			return hasRoomFor(aside)
		},
		List: func(ctx context.Context) (inUse []lockqueue.Conn, err error) {
			listing, err := bucket.List(ctx, *governor.Load())
			for _, c := range listing.Connections {
				if c.Run != nil {
					inUse = append(inUse, lockqueue.Conn{SPID: blocking.SPID(c.SPID), Address: c.Address, Database: c.Database, Run: c.Run})
				}
			}
			return inUse, err
		},
		Ask: func(ctx context.Context) (*blocking.Answer, error) {
			a, err := p.inspector.AskBlockers(ctx)
			if err == nil {
				p.blockers.Record(a)
			} else if errors.Is(err, inspect.ErrNotAsked) {
				return nil, nil
			}
			return a, err
		},
	})
}

// setOthersWait is bucket.Config.OnWaiting.
func (p *pool) setOthersWait(waiting bool) {
	p.inspector.SetOthersWait(waiting)
	p.lockQueue.SetWaiting(waiting)
}
