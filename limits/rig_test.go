package limits

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

// rig is one node with its own ledger and a manual clock.
type rig struct {
	t              *testing.T
	n              *Node
	l              *Ledger
	replid         string
	now            time.Duration
	up             bool // the ledger replies at once; otherwise calls are queued
	calls          []CallLedger
	sent           []Send
	reportedDemand []Note
	slots          map[string]Entitle
	left           bool
}

const bucketB = "b"

func rigParams(witnesses ...string) Params {
	return Params{Hold: 10 * time.Second, Heartbeat: time.Second, Loan: 2 * time.Second, Closing: 400 * time.Millisecond, Witnesses: witnesses, Bootstrap: true}
}

// newRig returns a node "a#1" that has not joined yet.
func newRig(t *testing.T, off ruleSet, p Params, limit int) *rig {
	t.Helper()
	r := &rig{t: t, l: NewLedger(), replid: "r1", now: time.Hour, up: true, slots: map[string]Entitle{}}
	r.l.disabledRules = off
	tags := 0
	r.n = NewNode("a#1", p, func() string { tags++; return fmt.Sprintf("tag%d", tags) }, r.now)
	r.n.disableRules(off)
	r.step(Configure{Declared: Counts{bucketB: limit}})
	return r
}

// newJoinedRig returns a node that has joined the ledger and owns all slots of bucket b.
func newJoinedRig(t *testing.T, off ruleSet, p Params, limit int) *rig {
	t.Helper()
	r := newRig(t, off, p, limit)
	r.wait(2 * p.Heartbeat)
	if r.n.phase != phaseJoined || r.bucketState().owned != limit {
		t.Fatalf("the node is %s and owns %d of %d", r.n.phase, r.bucketState().owned, limit)
	}
	return r
}

// disableRules disables the given protocol rules.
func (n *Node) disableRules(off ruleSet) {
	n.disabledRules, n.lending.disabledRules, n.watching.disabledRules = off, off, off
	if n.witness != nil {
		n.witness.disabledRules = off
	}
}

func (r *rig) bucketState() *bucketState { return r.n.buckets[bucketB] }

func (r *rig) step(e Event) {
	r.t.Helper()
	todo := r.n.Step(r.now, e)
	for len(todo) > 0 {
		x := todo[0]
		todo = todo[1:]
		switch x := x.(type) {
		case CallLedger:
			if !r.up {
				r.calls = append(r.calls, x)
				break
			}
			todo = append(todo, r.n.Step(r.now, Answer{Call: x.Call, Reply: r.l.Do(x.Op, r.replid)})...)
		case Send:
			r.sent = append(r.sent, x)
		case Note:
			r.reportedDemand = append(r.reportedDemand, x)
		case Entitle:
			r.slots[x.Bucket] = x
		case Left:
			r.left = true
		}
	}
}

// wait advances the clock by d, and sends the node ticks meanwhile.
func (r *rig) wait(d time.Duration) {
	r.t.Helper()
	for end := r.now + d; r.now < end; {
		r.now = min(end, r.n.Wake())
		r.step(Tick{})
	}
}

// reportUsage sends the node a usage report, as from a governor that has applied the last Entitle.
func (r *rig) reportUsage(inUse, waiting int) {
	r.t.Helper()
	e := r.slots[bucketB]
	r.step(Usage{Bucket: bucketB, Version: e.Version, Open: inUse, InUse: inUse, Waiting: waiting})
}

// addSession adds a session that exists only in the ledger.
func (r *rig) addSession(s Session) {
	r.t.Helper()
	if got := r.l.Do(Join{Epoch: r.l.epoch, Session: s, Config: r.n.p.Fingerprint(), Declared: r.n.configured.limits}, r.replid); got.Status != OK {
		r.t.Fatalf("join of %s: %s", s, got.Status)
	}
}

// syncSession executes a Sync for s directly in the ledger, with its next sequence number.
func (r *rig) syncSession(s Session, items ...Item) Reply {
	r.t.Helper()
	return r.l.Do(Sync{Epoch: r.l.epoch, Session: s, Seq: r.l.sessions[s].seq + 1, Ack: r.l.version, Items: items}, r.replid)
}

func (r *rig) held(s Session) int {
	if x := r.l.buckets[bucketB].shares[s]; x != nil {
		return x.held
	}
	return 0
}

// takeMessages removes and returns the sent messages of type M.
func takeMessages[M Msg](r *rig) []M {
	var out []M
	r.sent = slices.DeleteFunc(r.sent, func(s Send) bool {
		m, ok := s.Msg.(M)
		if ok {
			out = append(out, m)
		}
		return ok
	})
	return out
}

// pendingOp returns the op of the unanswered call, or nil.
func (r *rig) pendingOp() Op {
	if len(r.calls) == 0 {
		return nil
	}
	return r.calls[len(r.calls)-1].Op
}

// failCall ends the pending call without a reply.
func (r *rig) failCall() {
	r.t.Helper()
	c := r.calls[len(r.calls)-1]
	r.calls = nil
	r.step(Answer{Call: c.Call, Failed: true})
}

// completeCall completes the pending call.
func (r *rig) completeCall() {
	r.t.Helper()
	c := r.calls[len(r.calls)-1]
	r.calls = nil
	r.step(Answer{Call: c.Call, Reply: r.l.Do(c.Op, r.replid)})
}

func (r *rig) notes() map[NoteKind]int {
	out := map[NoteKind]int{}
	for _, n := range r.reportedDemand {
		out[n.Kind]++
	}
	return out
}

// loseLedger empties the ledger.
func (r *rig) loseLedger(replid string) {
	off := r.l.disabledRules
	r.l, r.replid = NewLedger(), replid
	r.l.disabledRules = off
}

func countsOf(n int) Counts { return maps.Clone(Counts{bucketB: n}) }
