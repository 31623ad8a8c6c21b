package limits

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// checkResting checks that no bucket that needs attention is left out of the steps.
func (p *proc) checkResting() {
	n := p.node
	if n.active.sessions != len(n.members.sessions) {
		return // a new session has just begun, and the next step visits all buckets
	}
	for _, name := range n.names {
		b := n.buckets[name]
		if !b.resting && slices.Contains(n.active.list, b) {
			continue
		}
		if !b.resting || !b.atRest(n.members.equalShare(b.limit.Max)) || !n.quit && b.target != max(b.entitled(), 0) {
			p.h.w.violation("%s skips bucket %s, which is not at rest: %+v", n.self, name, *b)
		}
	}
}

func TestStepVisitsOnlyTheBucketsThatItConcerns(t *testing.T) {
	r := newRig(t, 0, rigParams(), 4)
	declared := Counts{bucketB: 4}
	for i := range 119 {
		declared[fmt.Sprint("other", i)] = 4
	}
	r.step(Configure{Declared: declared})
	r.wait(10 * r.n.p.Heartbeat)
	r.up = false
	for _, c := range []struct {
		event Event
		want  []string
	}{
		{Tick{}, nil},
		{Usage{Bucket: "other7", InUse: 1, Open: 1}, []string{"other7"}},
		{Hint{From: "b#1", Spare: declared}, nil},
		{Usage{Bucket: bucketB, InUse: 4, Open: 4, Waiting: 1}, []string{bucketB}},
		{Tick{}, []string{bucketB}},
	} {
		r.step(c.event)
		if got := slices.Collect(r.n.Active()); !slices.Equal(got, c.want) {
			t.Errorf("%T visited %v, want %v", c.event, got, c.want)
		}
	}
	for range 100 {
		for _, call := range r.calls[:min(len(r.calls), 1)] {
			r.calls = nil
			r.step(Answer{Call: call.Call, Reply: r.l.Do(call.Op, r.replid)})
		}
		if got := len(r.n.active.list); got > maxUnchangedPerSync+2 { // and the two whose demand has changed
			t.Fatalf("a ledger reply visited %d buckets", got)
		}
		r.wait(r.n.p.Heartbeat / 10)
	}
}

// A partial hint has the same effect whether or not it waits in the inbox behind another hint.
func TestPartialHints(t *testing.T) {
	const peer, other = "b#1", "other"
	hints := []Hint{
		{From: peer, Spare: Counts{bucketB: 2, other: 3}, Needs: map[string]Need{bucketB: {Slots: 1}, other: {Slots: 2}}},
		{From: peer, Needs: map[string]Need{bucketB: {Slots: 4}}, Partial: true},
		{From: peer, Spare: Counts{"unknown": 1}, Needs: map[string]Need{"unknown": {}}, Partial: true},
	}
	for queuedFrom := range len(hints) {
		r := newJoinedRig(t, 0, rigParams(), 4)
		r.step(Configure{Declared: Counts{bucketB: 4, other: 4}})
		var in Inbox
		for i, h := range hints {
			in.Put(r.now, h)
			if i < queuedFrom || i == len(hints)-1 {
				r.step(in.Take(r.now))
			}
		}
		offered := func(bucket string) int { return r.n.buckets[bucket].loans.lenders.offers[peer].slots }
		if want := (map[string]Need{bucketB: {Slots: 4}, other: {Slots: 2}, "unknown": {}}); !maps.Equal(r.n.needs[peer], want) || offered(bucketB) != 0 || offered(other) != 3 {
			t.Errorf("queued from hint %d: needs %v, offers %d and %d", queuedFrom, r.n.needs[peer], offered(bucketB), offered(other))
		}
		r.step(Hint{From: peer})
		if len(r.n.needs[peer]) != 0 || offered(other) != 0 {
			t.Errorf("a complete hint left needs %v and an offer of %d", r.n.needs[peer], offered(other))
		}
	}
}
