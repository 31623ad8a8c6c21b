package limits

import (
	"testing"
	"time"
)

// The lender's replies take longer than the interval between refreshes, so several are always on their way.
func TestSlowLenderKeepsItsLoanAlive(t *testing.T) {
	const step, delay = 50 * time.Millisecond, 800 * time.Millisecond
	r, id := rigWithBorrowedSlot(t, 0)
	r.reportUsage(5, 0)
	replies := map[time.Duration]Lend{}
	for elapsed := step; elapsed < 2*r.n.p.Loan; elapsed += step {
		r.wait(step)
		for _, m := range takeMessages[Borrow](r) {
			replies[elapsed+delay] = Lend{Loan: id, Try: m.Try, N: 1, For: r.n.p.Loan}
		}
		if reply, due := replies[elapsed]; due {
			r.step(Received{"b#1", reply})
		}
		if e := r.slots[bucketB]; e.Slots != 5 {
			t.Fatalf("after %s, the governor is told %+v", elapsed, e)
		}
	}
}

// A request that started on such a loan would be aborted before the first extension arrived.
func TestLoanThatCannotBeExtendedInTimeIsNotUsed(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.step(Peers{Processes: []Process{"b#1"}})
	r.up = false
	r.wait(2 * time.Second)
	r.failCall()
	r.reportUsage(4, 1)
	id := takeMessages[Borrow](r)[0].Loan
	r.wait(r.n.p.Loan / 2)
	r.step(Received{"b#1", Lend{Loan: id, N: 1, For: r.n.p.Loan}})
	if got := takeMessages[Return](r); len(got) != 1 || got[0] != (Return{id, 0}) || r.slots[bucketB].Slots != 4 {
		t.Errorf("returned %+v, and the governor may have %d", got, r.slots[bucketB].Slots)
	}
}
