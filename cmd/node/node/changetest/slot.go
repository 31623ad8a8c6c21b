package changetest

import (
	"context"
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
)

// slotTimeout limits the wait for a slot. It leaves time for another node to give one up.
const slotTimeout = 5 * time.Second

// ErrNoSlot means that a server that works was not tested.
var ErrNoSlot = fmt.Errorf("the change was not tested, because no connection became free within %v", slotTimeout)

// Slot runs test within a connection limit. test may have one connection at a time, and must close it before it returns.
type Slot func(ctx context.Context, test func(context.Context)) error

// Unlimited is the Slot for a server that is not a bucket's.
func Unlimited(ctx context.Context, test func(context.Context)) error {
	test(ctx)
	return nil
}

// SlotOf returns the Slot of a bucket. It fails with ErrNoSlot if the pool stays full, unless the server is down.
func SlotOf(governor bucket.Ref, gauges *bucket.Gauges) Slot {
	return func(ctx context.Context, test func(context.Context)) error {
		if runInSlot(ctx, governor, test) || gauges.Failure.Load() != nil {
			return nil
		}
		return ErrNoSlot
	}
}

// slotOwner is the actor of a lease. When it stops, the governor takes back its request or its unused lease.
type slotOwner struct{}

func (slotOwner) Receive(*actor.Context[struct{}], struct{}) {}

// runInSlot reports whether test has had a dedicated lease from its start to its end.
func runInSlot(ctx context.Context, governor bucket.Ref, test func(context.Context)) bool {
	owner := actor.Spawn(governor.System(), "change test", func() actor.Actor[struct{}] { return slotOwner{} }, actor.With())
	defer owner.Stop(nil)
	granted := make(chan *bucket.Lease, 1)
	err := governor.Tell(bucket.Acquire{
		Request: &bucket.Request{Session: owner.ID(), Dedicated: true, Background: true},
		Watch: func(g *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func() {
			return actor.Watch(g, owner, wrap)
		},
		Reply: func(g bucket.Grant) error {
			granted <- g.Lease
			return nil
		},
		Died: bucket.DiedFunc(func(*bucket.Lease) {}), // the context of Lease.Begin ends too
	})
	if err != nil {
		return false
	}
	var lease *bucket.Lease
	select {
	case lease = <-granted:
	case <-time.After(slotTimeout):
	case <-ctx.Done():
	}
	if lease == nil {
		return false
	}
	if ctx, err = lease.Begin(ctx); err != nil {
		return false
	}
	test(ctx)
	kept := !lease.Lost()
	lease.Freed()
	_ = governor.Tell(bucket.Release{Session: owner.ID(), Lease: lease, How: bucket.Gone}) // on failure, stopping the owner frees it
	return kept
}
