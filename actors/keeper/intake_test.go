package keeper

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/limits"
)

// A heartbeat that arrives after more loan requests than the mailbox holds is answered first, on
// the path for renewals.
func TestHeartbeatOvertakesLoanRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := testParams
		p.Witnesses = []string{"a"}
		r := newRig(t)
		defer r.close()
		gate := make(chan struct{})
		n := r.spawn("a", p, func(n *testNode, c *Config) {
			c.Send = func(limits.Process, []byte) { n.note("other"); <-gate }
			c.SendRenewal = func(limits.Process, []byte) { n.note("renewal") }
		})
		r.declare(n, 10)
		r.advance(time.Second)
		deliver := func(m limits.Msg) {
			b, err := limits.EncodeMsg(m)
			if err == nil {
				err = n.shared.Deliver(Received{From: "b#2", Bytes: append([]byte{tagMsg}, b...)})
			}
			if err != nil {
				t.Error(err)
			}
		}
		for i := range mailboxSize + 10 {
			deliver(limits.Borrow{Loan: strconv.Itoa(i), Bucket: "unknown", N: 1})
			if i == 0 {
				synctest.Wait() // the keeper blocks while it sends the refusal
			}
		}
		deliver(limits.Heartbeat{Session: "b#2/1", Seq: 1, Config: p.Fingerprint()})
		if queued := n.ref.Queued(); queued != 1 {
			t.Errorf("%d messages are in the mailbox", queued)
		}
		close(gate)
		synctest.Wait()
		if at := slices.Index(n.noted(), "renewal"); at != 1 {
			t.Errorf("the acknowledgment is message %d", at)
		}
		if left := n.shared.Queued(); left != 0 {
			t.Errorf("%d events were never handled", left)
		}
	})
}
