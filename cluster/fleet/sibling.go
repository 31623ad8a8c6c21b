package fleet

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/limits"
)

// After upgrades a node has up to three processes, called siblings, and each has a link to the others. Each has its
// own session with the same ledger, so the slot protocol keeps them within the limits as if they were separate nodes.

// The kinds of messages between siblings.
const (
	kindNudge  = "nudge"
	kindLedger = "ledger" // a call to an older process's in-memory ledger
	kindCall   = "call"   // a call made by CallAll
)

// overlap is this process's record of its siblings.
type overlap struct {
	predecessor *Predecessor               // the process that started this one, or nil
	siblings    atomic.Pointer[[]*sibling] // the oldest first; replaced, never modified
	gateway     atomic.Pointer[sibling]    // the sibling that forwards to other nodes; nil unless this process has been replaced

	mu         sync.Mutex               // guards unreleased, and changes of siblings
	unreleased map[string]chan struct{} // the other processes and state files that may hold slots
}

// Sibling is another process of the node.
type Sibling struct {
	Process   limits.Process `json:"process"`
	StateFile string         `json:"state_file,omitempty"`
	Link      *handover.Link `json:"-"`
}

type sibling struct {
	Sibling
	forwarder *keeper.Forwarder           // nil unless the sibling is older than this process
	lastState atomic.Pointer[gossipState] // the latest gossipState that the sibling has sent
}

// all returns the running siblings, the oldest first. The caller must not change the list.
func (o *overlap) all() []*sibling {
	if all := o.siblings.Load(); all != nil {
		return *all
	}
	return nil
}

// find returns a running sibling, or nil.
func (o *overlap) find(p limits.Process) *sibling {
	for _, s := range o.all() {
		if s.Process == p {
			return s
		}
	}
	return nil
}

func (o *overlap) processes() (all []limits.Process) {
	for _, s := range o.all() {
		all = append(all, s.Process)
	}
	return all
}

// linked returns the siblings whose links have not ended. SiblingEnded removes the others a moment later.
func (o *overlap) linked() (all []limits.Process) {
	for _, s := range o.all() {
		if !s.Link.Ended() {
			all = append(all, s.Process)
		}
	}
	return all
}

func (o *overlap) add(s *sibling) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.siblings.Store(new(append(slices.Clone(o.all()), s)))
}

func (o *overlap) remove(s *sibling) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.siblings.Store(new(slices.DeleteFunc(slices.Clone(o.all()), func(other *sibling) bool { return other == s })))
}

type nudge struct {
	To      limits.Process `json:"to"`
	Message []byte         `json:"message"`
}

// sendSyncHint passes msg to the sibling if it is a sync hint (keeper.Nudge), which asks a process to synchronize
// with the ledger now. The sibling handles the hint if it is the addressee, and otherwise forwards it.
//
// Any other message is dropped, because only a gateway can deliver it.
func (s *sibling) sendSyncHint(to limits.Process, msg []byte) {
	if keeper.IsNudge(msg) {
		s.Link.Notify(kindNudge, nudge{to, msg})
	}
}

// Overlapping reports whether the node has another running process, during or after an upgrade.
func (f *Fleet) Overlapping() bool { return len(f.overlap.all()) > 0 }

// attachSibling registers another process of the node, until SiblingEnded.
func (f *Fleet) attachSibling(s *sibling) {
	l, p := s.Link, s.Process
	handover.Handle(l, kindSlots, func(_ context.Context, m slotMessage) (any, error) { return nil, f.receiveFromSibling(s, m) })
	handover.Handle(l, kindNudge, func(_ context.Context, n nudge) (any, error) {
		if n.To == f.self {
			return nil, f.slots.Deliver(keeper.Received{From: p, Bytes: n.Message})
		}
		f.sendToPeer(slotMessage{To: n.To, Message: n.Message})
		return nil, nil
	})
	handover.Handle(l, kindLedger, func(ctx context.Context, request json.RawMessage) (any, error) {
		op, err := limits.DecodeOp(request)
		if err != nil {
			return nil, err
		}
		return serveSiblingOp(ctx, f.ledger, op)
	})
	handover.Handle(l, kindCall, func(ctx context.Context, request []byte) (any, error) {
		return f.serveTrustedCall(ctx, string(p), request), nil
	})
	if !f.life.Phase().Retired() {
		f.overlap.markUnreleased(string(p))
	}
	f.overlap.add(s)
}

// AddSuccessor is called in a previous process, and registers the new process of a later upgrade as a sibling.
func (f *Fleet) AddSuccessor(p limits.Process, l *handover.Link) {
	f.attachSibling(&sibling{Sibling: Sibling{Process: p, Link: l}})
}
