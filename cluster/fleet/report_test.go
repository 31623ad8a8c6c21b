package fleet

import (
	"testing"

	"sluice.internal/sluice.git/gossip"
)

// The count divides the fleet's budget of catalog checks.
func TestPreviousProcessCountsTheMembers(t *testing.T) {
	var f Fleet
	if got := f.Members(); got != 1 {
		t.Errorf("%d members without gossip, want 1", got)
	}
	var serving sibling
	serving.lastState.Store(&gossipState{Members: []gossip.Member{
		{State: gossip.Alive, Self: true}, {State: gossip.Alive}, {State: gossip.Alive}, {State: gossip.Left}, {State: gossip.Failed},
	}})
	f.overlap.gateway.Store(&serving)
	if got := f.Members(); got != 3 {
		t.Errorf("%d members, want 3", got)
	}
}
