package limits

import (
	"fmt"
	"testing"
)

func TestHoldersToAsk(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	n, b := r.n, r.bucketState()
	n.members.sessions = []Session{a1, "b#1/1", "c#1/1", "c#2/1", "d#1/1", "x#1/1", "y#1/1"}
	r.step(Peers{Processes: []Process{"b#1", "c#2", "d#1"}}) // c#1 is the previous process of c#2
	r.step(Hint{From: "d#1", Spare: countsOf(2)})
	listed := []Session{"x#1/1", "y#1/1", "c#1/1"}
	for _, step := range []struct {
		what, want string
		timedOut   bool
	}{
		{"a live holder goes first", "[c#1/1]", false},
		{"it has time to deliver", "[]", false},
		{"then peers that the ledger omits", "[d#1/1 b#1/1 c#2/1]", true},
		{"gossip may be wrong about the others", "[x#1/1 y#1/1]", true},
		{"all are asked again", "[c#1/1 d#1/1 b#1/1]", true},
	} {
		if step.timedOut {
			n.now += nudgeTimeout
		}
		if got := fmt.Sprint(n.holdersToAsk(b, listed)); got != step.want {
			t.Errorf("%s: %s, want %s", step.what, got, step.want)
		}
	}
}
