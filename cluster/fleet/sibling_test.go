package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"testing"

	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// A previous process exits with its last client, which may be during any console command.
func TestSiblingEndsDuringACall(t *testing.T) {
	for _, c := range []struct {
		name       string
		beforeCall bool // it is removed between the listing and the call
		keepsSlots bool
		wantFailed bool
	}{
		{name: "while it handles the call"},
		{name: "before it is called", beforeCall: true},
		{name: "with slots in the ledger", keepsSlots: true, wantFailed: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			near, far := net.Pipe()
			previous := &sibling{Sibling: Sibling{Process: "a#1", Link: handover.NewLink(near)}}
			defer previous.Link.Close()
			other := handover.NewLink(far)
			defer other.Close()
			handover.Handle(other, kindCall, func(context.Context, []byte) (any, error) { return nil, far.Close() })
			other.Serve()

			calls := &Calls{self: "a#2", overlap: new(overlap), callSemaphore: make(chan struct{}, 1), links: func() *gossip.Links { return nil }}
			calls.overlap.add(previous)
			calls.callees = func(context.Context) []Result {
				r := roster{self: calls.self, siblings: calls.overlap.linked(), current: true}
				if c.keepsSlots {
					r.sessions = append(r.sessions, "a#1/1")
				}
				if c.beforeCall {
					calls.overlap.remove(previous)
				}
				return r.callees()
			}
			calls.Handle("topic", func(context.Context, string, []byte) ([]byte, error) { return nil, nil })

			results := calls.CallAll(t.Context(), "topic", nil)
			if failed := Failures(results) != ""; failed != c.wantFailed || !results[len(results)-1].Self {
				t.Errorf("results: %+v", results)
			}
		})
	}
}

// Of three processes, the newest may notice the end of the oldest before the middle one does.
func TestNewerSiblingGetsNoListFromAnEndingLedger(t *testing.T) {
	near, far := net.Pipe()
	toOldest, oldest := handover.NewLink(near), handover.NewLink(far)
	defer oldest.Close()
	handover.Handle(oldest, kindLedger, func(context.Context, json.RawMessage) (any, error) {
		return limits.Reply{Status: limits.OK, Open: true}, nil
	})
	oldest.Serve()
	middle := memoryLedger(&Predecessor{Link: toOldest})
	request, err := limits.EncodeOp(limits.List{})
	if err != nil {
		t.Fatal(err)
	}
	list, err := limits.DecodeOp(request)
	if err != nil {
		t.Fatal(err)
	}

	if reply, err := serveSiblingOp(t.Context(), middle, list); !errors.Is(err, errLedgerMoving) {
		t.Errorf("while the oldest process is linked: %+v, %v", reply, err)
	}
	toOldest.Close()
	if reply, err := serveSiblingOp(t.Context(), middle, list); err != nil || reply.Open {
		t.Errorf("after its end: %+v, %v", reply, err)
	}
}
