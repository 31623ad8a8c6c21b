package limits

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"
)

func TestJoin(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	if got := r.slots[bucketB]; got.Slots != 4 || got.Force {
		t.Errorf("the governor is told %+v", got)
	}
	if r.notes()[NoteJoined] != 1 {
		t.Errorf("notes %v", r.notes())
	}
	if until := r.n.Until(bucketB); until <= r.now || until > r.now+r.n.p.Hold {
		t.Errorf("the slots may be used until %s, now is %s", until, r.now)
	}
}

// The first Join succeeded and its reply was lost. The ledger has since lost its data, and waits for
// that session.
func TestJoinTwiceInARecovery(t *testing.T) {
	p := rigParams()
	r := newJoinedRig(t, 0, p, 4)
	r.up = false
	r.wait(3 * time.Second)
	r.now += 20 * time.Second
	r.step(Tick{}) // the node fences itself and starts a new session
	r.reportUsage(0, 0)
	if r.n.session != "a#1/2" || r.n.phase != phaseNotJoined {
		t.Fatalf("session %s is %s", r.n.session, r.n.phase)
	}
	e := r.l.epoch
	r.loseLedger("r2")
	r.l.Do(Recover{Have: e, Memory: true, Replid: "r2", Tag: "x", Members: []Session{"a#1/2", a1}, Config: p.Fingerprint()}, "r2")
	r.up = true
	r.failCall()
	r.wait(5 * time.Second)
	if r.n.session != "a#1/3" || r.n.phase != phaseJoined || !r.l.open {
		t.Errorf("session %s is %s, the ledger open %v", r.n.session, r.n.phase, r.l.open)
	}
}

// An unanswered Sync is resent with the same sequence number, and executed once.
func TestLostReply(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.reportUsage(4, 0)
	r.addSession(b1)
	r.wait(2 * time.Second)
	r.syncSession(b1, Item{Bucket: bucketB, Demand: 4})
	r.wait(2 * time.Second) // node a must now return 2 slots
	r.up = false
	r.reportUsage(2, 0)
	r.wait(20 * time.Millisecond)
	first, ok := r.pendingOp().(Sync)
	if !ok || r.bucketState().owned != 2 {
		t.Fatalf("no return is in progress: %+v, own %d", r.pendingOp(), r.bucketState().owned)
	}
	r.l.Do(first, r.replid) // executed, but the reply is lost
	r.failCall()
	r.wait(time.Second)
	again, ok := r.pendingOp().(Sync)
	if !ok || again.Seq != first.Seq || again.Items[0].Return != 2 {
		t.Fatalf("sent again: %+v", r.pendingOp())
	}
	r.completeCall()
	if r.bucketState().owned != 2 || r.held(a1) != 2 {
		t.Errorf("the node has %d, the ledger counts %d", r.bucketState().owned, r.held(a1))
	}
}

// Recalled slots are returned only after the governor has released them.
func TestReturnWaitsForGovernor(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.reportUsage(4, 0)
	r.addSession(b1)
	r.wait(2 * time.Second)
	r.syncSession(b1, Item{Bucket: bucketB, Demand: 4})
	r.wait(2 * time.Second)
	if e := r.slots[bucketB]; e.Slots != 2 || e.Force {
		t.Fatalf("the governor is told %+v", e)
	}
	r.wait(3 * time.Second)
	if r.bucketState().owned != 4 {
		t.Fatalf("slots in use were returned: %d left", r.bucketState().owned)
	}
	r.reportUsage(3, 0)
	r.wait(100 * time.Millisecond)
	if r.bucketState().owned != 3 || r.held(a1) != 3 {
		t.Errorf("own %d, ledger %d, want 3", r.bucketState().owned, r.held(a1))
	}
	if n := takeMessages[Nudge](r); len(n) == 0 {
		t.Error("who waits for the slot is not told")
	}
}

func TestFence(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.reportUsage(3, 0)
	r.up = false
	r.wait(r.n.fenceAt() - r.now - 10*time.Millisecond)
	if r.n.phase != phaseJoined {
		t.Fatal("fenced too early")
	}
	r.wait(2 * time.Second)
	if e := r.slots[bucketB]; e.Slots != 0 || !e.Force || r.notes()[NoteFence] != 1 {
		t.Fatalf("the governor is told %+v; notes %v", e, r.notes())
	}
	if r.n.session != a1 {
		t.Fatal("a new session begins although connections are open")
	}
	r.reportUsage(0, 0)
	if r.n.session != "a#1/2" || len(r.n.Sessions()) != 2 {
		t.Errorf("sessions %v", r.n.Sessions())
	}
	r.up = true
	r.failCall()
	r.wait(5 * time.Second)
	if r.n.phase != phaseJoined || r.l.sessions[a1] != nil || r.bucketState().owned != 4 {
		t.Errorf("afterwards: %s, sessions %v, own %d", r.n.phase, r.l.members(), r.bucketState().owned)
	}
}

// A process that was paused for too long opens no connection when it resumes.
func TestStopped(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.reportUsage(3, 0)
	r.now += time.Minute
	if r.n.Until(bucketB) > r.now {
		t.Error("connections may be opened")
	}
	r.reportUsage(3, 1)
	if e := r.slots[bucketB]; !e.Force || e.Slots != 0 {
		t.Errorf("the governor is told %+v", e)
	}
}

// With a majority of witnesses, a node keeps its slots without the ledger.
func TestWitnessesKeep(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams("w1", "w2", "w3"), 4)
	r.step(Peers{Processes: []Process{"w1#1", "w2#1", "w3#1"}})
	ws := map[Process]*Witness{}
	for _, p := range []Process{"w1#1", "w2#1"} {
		ws[p] = newWitness(p.Name(), string(p), r.n.p, r.now)
	}
	minute := func() {
		for end := r.now + time.Minute; r.now < end; {
			r.wait(250 * time.Millisecond)
			sent := r.sent
			r.sent = nil
			for _, s := range sent {
				if b, ok := s.Msg.(Heartbeat); ok && ws[s.To] != nil {
					ack, _ := ws[s.To].heartbeat(b, r.now)
					r.step(Received{s.To, ack})
				}
			}
		}
	}
	minute()
	r.up = false
	minute()
	if r.n.phase != phaseJoined || r.bucketState().owned != 4 {
		t.Fatalf("%s, own %d", r.n.phase, r.bucketState().owned)
	}
	delete(ws, "w2#1")
	minute()
	if r.n.phase == phaseJoined {
		t.Error("one of three witnesses is enough")
	}
}

func TestNudge(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.up = false
	r.wait(50 * time.Millisecond)
	for r.pendingOp() != nil {
		r.completeCall()
	}
	r.step(Received{"b#1", Nudge{[]string{bucketB, "unknown"}}})
	r.wait(10 * time.Millisecond)
	if s, ok := r.pendingOp().(Sync); !ok || len(s.Items) != 1 {
		t.Errorf("a nudge leads to %+v", r.pendingOp())
	}
}

// Falling demand is reported long before the next heartbeat, but not at every change.
func TestFallingDemand(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 100)
	r.reportUsage(100, 0)
	r.wait(r.n.ledger.nextSync - r.now)
	before := r.n.seq
	for inUse := 99; inUse >= 50; inUse-- {
		r.reportUsage(inUse, 0)
		r.wait(demandSyncInterval / 10)
	}
	r.wait(demandSyncInterval)
	if demand, syncs := r.l.buckets[bucketB].shares[a1].demand, r.n.seq-before; demand != 50 || syncs > 6 {
		t.Errorf("the ledger has a demand of %d after %d Syncs, want 50 after at most 6", demand, syncs)
	}
}

// The new process of an upgrade receives no message from a witness before it serves clients.
func TestSuccessorRecordsItsWitnessesFirst(t *testing.T) {
	p := rigParams("a", "w1", "w2")
	r := newJoinedRig(t, 0, p, 4)
	p.Predecessor, p.Bootstrap = r.n.self, false
	r.n = NewNode("a#2", p, r.n.tag, r.now)
	r.step(Witnessing{})
	r.up = false
	r.step(Configure{Declared: countsOf(4)})
	for !r.n.View(r.now).Settled {
		old := r.l.sessions[a1]
		r.l.Do(Sync{Epoch: r.l.epoch, Session: a1, Seq: old.seq + 1, Ack: r.l.version, Pins: map[string]string{"a": "a#1", "w1": "w1#1", "w2": "w2#1"}}, r.replid)
		if r.pendingOp() != nil {
			r.completeCall()
		}
		r.wait(time.Millisecond)
		if r.n.ledger.call > 20 {
			t.Fatal("the process is not admitted")
		}
	}
	if got, want := r.l.sessions["a#2/1"].pins, (map[string]string{"a": "a#2", "w1": "w1#1", "w2": "w2#1"}); !maps.Equal(got, want) {
		t.Errorf("the ledger has the witnesses %v, want %v", got, want)
	}
}

func TestLeave(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.reportUsage(0, 0)
	r.step(Quit{})
	r.wait(100 * time.Millisecond)
	if !r.left || len(r.l.sessions) != 0 || len(r.l.buckets) != 0 {
		t.Errorf("left %v, sessions %v, buckets %v", r.left, r.l.members(), sorted(r.l.buckets))
	}
}

// A session does not leave before its lent slots are back.
func TestLeaveWaitsForLoans(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	lend(t, r, "")
	r.step(Quit{})
	r.wait(time.Second)
	if r.left || r.l.sessions[a1] == nil || r.n.LentUntil() == 0 {
		t.Fatalf("left %v with a loan out", r.left)
	}
	r.step(Received{"b#1", Return{"x", 0}})
	r.wait(100 * time.Millisecond)
	if !r.left {
		t.Error("stays although the loan is back")
	}
}

// A ledger that restarts empty recovers its previous contents.
func TestRecovery(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.reportUsage(3, 0)
	r.loseLedger("r2")
	r.wait(3 * time.Second)
	if !r.l.open || r.l.epoch.N != 2 || r.held(a1) != 4 || r.n.session != a1 || r.l.buckets[bucketB].limit.Max != 4 {
		t.Errorf("open %v, epoch %s, held %d, session %s", r.l.open, r.l.epoch, r.held(a1), r.n.session)
	}
	if n := r.notes(); n[NoteRecover] != 1 || n[NoteOpen] < 1 || n[NoteFence] != 0 {
		t.Errorf("notes %v", n)
	}
}

func TestOtherConfiguration(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	p := r.n.p
	p.Hold *= 2
	other := NewNode("z#1", p, func() string { return "t" }, r.now)
	var notes []Note
	todo := other.Step(r.now, Configure{Declared: countsOf(4)})
	for len(todo) > 0 {
		switch x := todo[0].(type) {
		case CallLedger:
			todo = append(todo, other.Step(r.now, Answer{Call: x.Call, Reply: r.l.Do(x.Op, r.replid)})...)
		case Note:
			notes = append(notes, x)
		}
		todo = todo[1:]
	}
	if other.phase != phaseNotJoined || len(notes) != 1 || notes[0].Kind != NoteConflict {
		t.Errorf("%s, notes %v", other.phase, notes)
	}
}

// An operator changes max_connections on one node at a time. Each node reports the
// current conflict of limits, not an earlier one.
func TestConflictOfLimits(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	conflicts := func(want ...string) {
		t.Helper()
		got := r.n.View(r.now).Conflicts
		if len(got) != len(want) || len(want) == 1 && !strings.Contains(got[0], want[0]) {
			t.Errorf("conflicts %q, want %q", got, want)
		}
	}
	r.addSession("z#1")
	conflicts()
	for _, limit := range []int{6, 8} {
		r.step(Configure{Declared: countsOf(limit), Changed: []string{bucketB}})
		r.wait(r.n.p.Heartbeat)
		conflicts(fmt.Sprintf("%d is in effect, as configured on this node", limit))
	}
	no := uint64(0)
	declare := func(limit int) {
		no++
		r.l.Do(Declare{Epoch: r.l.epoch, Session: "z#1", No: no, Declared: countsOf(limit), Change: true}, r.replid)
		r.wait(r.n.p.Heartbeat)
	}
	declare(5)
	conflicts("5 is in effect, and this node is configured with 8")
	declare(8)
	conflicts()
	if n := r.notes()[NoteConflict]; n != 3 {
		t.Errorf("told of %d conflicts, there were 3", n)
	}
}

// In a rolling restart, the last node with the old limit can leave after the last node
// with the new limit has joined.
func TestLimitAppliesWhenTheLastOtherValueIsGone(t *testing.T) {
	for _, limit := range []int{2, 6} {
		r := newJoinedRig(t, 0, rigParams(), 4)
		r.addSession("z#1")
		r.step(Configure{Declared: countsOf(limit)})
		before := r.n.configured.declareSeq
		for range 100 {
			r.reportUsage(1, 9)
			r.wait(r.n.p.Heartbeat / 25)
		}
		if got, calls := r.bucketState().limit.Max, r.n.configured.declareSeq-before; got != 4 || calls > 5 {
			t.Errorf("while z#1 disagrees, the limit is %d, after %d declarations in 4 heartbeats", got, calls)
		}
		r.l.Do(Leave{"z#1"}, r.replid)
		r.wait(2 * r.n.p.Heartbeat)
		if v := r.n.View(r.now); r.bucketState().limit.Max != limit || len(v.Conflicts) > 0 {
			t.Errorf("the limit is %d, want %d; conflicts: %q", r.bucketState().limit.Max, limit, v.Conflicts)
		}
	}
}

func TestReloadedLimitOutlivesItsNode(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.addSession("z#1")
	r.l.Do(Declare{Epoch: r.l.epoch, Session: "z#1", No: 1, Declared: countsOf(2), Change: true}, r.replid)
	r.l.Do(Leave{"z#1"}, r.replid)
	r.wait(3 * r.n.p.Heartbeat)
	if got := r.bucketState().limit.Max; got != 2 {
		t.Errorf("the limit is %d, want 2", got)
	}
}

// A bucket that is removed from every node's configuration returns its slots and leaves the ledger.
func TestBucketNoLongerServed(t *testing.T) {
	p := rigParams()
	r := newJoinedRig(t, 0, p, 5)
	r.step(Configure{Declared: Counts{"other": 3}})
	for range 4 {
		r.wait(p.Heartbeat)
		e := r.slots[bucketB]
		r.step(Usage{Bucket: bucketB, Version: e.Version})
	}
	if own := r.bucketState().owned; own != 0 {
		t.Errorf("the node still owns %d slots", own)
	}
	if r.l.buckets[bucketB] != nil {
		t.Error("the ledger still has the bucket")
	}
	if own := r.n.buckets["other"].owned; own != 3 {
		t.Errorf("of the new bucket the node owns %d of 3", own)
	}
	r.step(Configure{Declared: Counts{bucketB: 5}})
	r.wait(2 * p.Heartbeat)
	if own := r.bucketState().owned; own != 5 {
		t.Errorf("served again, the node owns %d of 5", own)
	}
}

// Changing one bucket's limit does not restore this node's configured values for other
// buckets, which may since have been changed elsewhere.
func TestChangeCountsForItsBucketAlone(t *testing.T) {
	p := rigParams()
	r := newJoinedRig(t, 0, p, 5)
	limit := func(b string) int { return r.l.buckets[b].limit.Max }
	r.step(Configure{Declared: Counts{bucketB: 5, "other": 12}})
	r.wait(p.Heartbeat)
	r.l.buckets["other"].limit = Limit{Max: 7, Ver: 9} // changed by another node, from its own file
	r.l.buckets["other"].of("b#1/1").declared = 7
	r.step(Configure{Declared: Counts{bucketB: 6, "other": 12}, Changed: []string{bucketB}})
	r.wait(p.Heartbeat)
	if limit(bucketB) != 6 || limit("other") != 7 {
		t.Errorf("the limits are %d and %d, want 6 and 7", limit(bucketB), limit("other"))
	}
	r.step(Configure{Declared: Counts{bucketB: 6, "other": 8}, Changed: []string{"other"}})
	r.wait(p.Heartbeat)
	if limit(bucketB) != 6 || limit("other") != 8 {
		t.Errorf("the limits are %d and %d, want 6 and 8", limit(bucketB), limit("other"))
	}
}

// Bootstrap applies only at startup. A node that finds the ledger missing after a fence
// waits as it would without Bootstrap, because its peers may hold slots.
func TestBootstrapIsForTheFirstLook(t *testing.T) {
	p := rigParams()
	r := newJoinedRig(t, 0, p, 4)
	r.reportUsage(0, 0)
	r.up = false
	r.wait(p.Hold + time.Second)
	r.reportUsage(0, 0)
	if r.n.session != "a#1/2" {
		t.Fatalf("session %s, want the second one", r.n.session)
	}
	r.l, r.replid, r.up = NewLedger(), "r2", true
	r.failCall()
	r.wait(p.Hold - 2*time.Second)
	if r.l.open || r.bucketState() != nil && r.bucketState().owned != 0 {
		t.Fatalf("the ledger is open again after less than the slot timeout, the node owns %d", r.bucketState().owned)
	}
	r.wait(p.Hold)
	if !r.l.open || r.bucketState().owned != 4 {
		t.Errorf("later the ledger is open: %t, and the node owns %d", r.l.open, r.bucketState().owned)
	}
}
