package catalogconn

import (
	"context"
	"errors"
	"testing"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// lateGovernor grants a request at the moment of its withdrawal.
type lateGovernor struct {
	cancel   context.CancelFunc
	reply    actor.Reply[bucket.Grant]
	released chan bucket.GiveBack
}

func (g *lateGovernor) Receive(_ *actor.Context[bucket.Msg], m bucket.Msg) {
	switch m := m.(type) {
	case bucket.Acquire:
		g.reply = m.Reply
		g.cancel()
	case bucket.Withdraw:
		_ = g.reply(bucket.Grant{Lease: &bucket.Lease{}})
	case bucket.Release:
		g.released <- m.How
	}
}

// The connection may have values that its last client reads next, so it must be neither reset nor closed.
func TestCanceledLookupReturnsItsConnectionUnused(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	g := &lateGovernor{cancel: cancel, released: make(chan bucket.GiveBack, 1)}
	governor := actor.Spawn(actor.NewSystem(), "governor", func() actor.Actor[bucket.Msg] { return g }, actor.With())
	defer governor.Stop(nil)
	if _, err := Lease(ctx, governor, &bucket.Request{}); !errors.Is(err, context.Canceled) {
		t.Fatalf("Lease returned %v", err)
	}
	testwait.Until(t, "the lease is released", func() bool { return len(g.released) == 1 })
	if how := <-g.released; how != bucket.Unused {
		t.Errorf("released as %v", how)
	}
}
