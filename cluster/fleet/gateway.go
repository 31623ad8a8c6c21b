package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

// After an upgrade, only the newest process has the gossip and peer ports. It is the gateway of the
// previous processes: it forwards their slot protocol messages and their calls to other nodes, and
// sends them the gossip state.

// The kinds of messages between the gateway and the previous process.
const (
	kindGossip   = "gossip.v1"   // the processes exchange a gossipState
	kindSlots    = "slots.v1"    // a slotMessage
	kindPeerCall = "peercall.v1" // a peerCall
)

// previousKeys are the gossip keys under which a gateway names its previous processes.
var previousKeys = [MaxPrevious]string{"/previous", "/previous/2"}

// MaxPrevious is the largest number of previous processes of a node.
const MaxPrevious = 2

// gatewayInterval is how often a previous process and its gateway exchange their gossipState.
const gatewayInterval = time.Second

// gossipState is what one of a node's processes knows of the fleet.
type gossipState struct {
	Members  []gossip.Member                             `json:"members,omitempty"`
	Statuses map[limits.Process]map[string]keeper.Status `json:"statuses"` // by process and bucket
}

// slotMessage is a message between keepers.
type slotMessage struct {
	From    limits.Process `json:"from"`
	To      limits.Process `json:"to"`
	Message []byte         `json:"message"`
	Renewal bool           `json:"renewal,omitempty"`
}

// peerCall is a call of the previous process to another node.
type peerCall struct {
	To      limits.Process `json:"to"`
	Request []byte         `json:"request"`
	Timeout time.Duration  `json:"timeout"`
}

// serveAsGateway makes this process the gateway of an older one.
func (f *Fleet) serveAsGateway(s *sibling) {
	handover.Handle(s.Link, kindGossip, func(_ context.Context, theirs gossipState) (any, error) {
		g := f.gossip.Load()
		if g == nil {
			return nil, ErrUnreachable
		}
		if s.lastState.Load() == nil {
			f.publishPrevious()
		}
		f.receiveGossipState(s, &theirs)
		own := f.ownGossipState()
		own.Members = g.Members()
		for p, buckets := range f.gossipedStatuses() {
			own.Statuses[p] = map[string]keeper.Status{}
			for name, b := range buckets {
				own.Statuses[p][name] = b.status
			}
		}
		delete(own.Statuses, s.Process)
		return own, nil
	})
	handover.Handle(s.Link, kindPeerCall, func(ctx context.Context, c peerCall) (any, error) {
		l := f.links.Load()
		if l == nil {
			return nil, ErrUnreachable
		}
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		return l.Call(ctx, string(c.To), c.Request)
	})
}

// publishPrevious publishes the names of the previous processes in gossip.
func (f *Fleet) publishPrevious() {
	f.mu.Lock() // so that an older list cannot overtake a newer one
	defer f.mu.Unlock()
	if g := f.gossip.Load(); g != nil {
		for i, p := range f.Previous() {
			if err := g.Publish(previousKeys[i], []byte(p)); err != nil {
				f.log.Warn("failed to name the previous process to other nodes", "err", err)
			}
		}
	}
}

// UseGateway makes this process reach the fleet through p, a newer process of the node, until Close or the next
// UseGateway. Call it after ReleasePeers.
func (f *Fleet) UseGateway(p limits.Process) {
	s := f.overlap.find(p)
	f.overlap.gateway.Store(s)
	if f.standalone || s == nil {
		return
	}
	f.background.Go(func() {
		for running := true; running && f.overlap.gateway.Load() == s; running = sleep.For(f.ctx, gatewayInterval) {
			var theirs gossipState
			if s.Link.Call(f.ctx, kindGossip, f.ownGossipState(), &theirs) == nil {
				f.receiveGossipState(s, &theirs)
			}
		}
	})
}

func (f *Fleet) ownGossipState() gossipState {
	own := map[string]keeper.Status{}
	for _, b := range f.slots.View().Buckets {
		own[b.Bucket] = f.ownStatus(b)
	}
	return gossipState{Statuses: map[limits.Process]map[string]keeper.Status{f.self: own}}
}

func (f *Fleet) receiveGossipState(s *sibling, state *gossipState) {
	s.lastState.Store(state)
	f.sendPeersToKeeper()
	for p, statuses := range state.Statuses {
		_ = f.slots.Deliver(keeper.Hint{From: p, Status: statuses})
	}
}

// sendPeersToKeeper tells the keeper which processes it can reach.
func (f *Fleet) sendPeersToKeeper() {
	f.mu.Lock() // so that an older list cannot overtake a newer one
	defer f.mu.Unlock()
	var peers keeper.Peers
	for _, m := range f.members() {
		if !m.Self && m.State == gossip.Alive && f.overlap.find(limits.Process(m.ID)) == nil {
			peers.Processes = append(peers.Processes, limits.Process(m.ID))
		}
	}
	for _, s := range f.overlap.all() {
		if f.overlap.exchangesSlotMessages(s) {
			peers.Siblings = append(peers.Siblings, s.Process)
		}
	}
	_ = f.slots.Deliver(peers)
}

// members returns the gossip members. In a previous process they come from the gateway, so Self marks the gateway.
func (f *Fleet) members() []gossip.Member {
	if g := f.gossip.Load(); g != nil {
		return g.Members()
	}
	if state := f.overlap.gateway.Load().lastGossipState(); state != nil {
		return state.Members
	}
	return nil
}

// lastGossipState returns the sibling's latest gossipState. It is nil if s is nil, or if neither process is the
// other's gateway.
func (s *sibling) lastGossipState() *gossipState {
	if s == nil {
		return nil
	}
	return s.lastState.Load()
}

// gossipSources returns the siblings whose gossipState is current. In a previous process that is the gateway, and
// in the gateway it is all siblings.
func (o *overlap) gossipSources() []*sibling {
	if s := o.gateway.Load(); s != nil {
		return []*sibling{s}
	}
	return o.all()
}

// exchangesSlotMessages reports whether this process's keeper and that of s can exchange all slot messages, and not only hints to
// synchronize with the ledger.
func (o *overlap) exchangesSlotMessages(s *sibling) bool {
	return slices.ContainsFunc(o.gossipSources(), func(from *sibling) bool {
		state := from.lastGossipState()
		return state != nil && (from == s || state.Statuses[s.Process] != nil)
	})
}

// portOwner returns the sibling that has the gossip and peer ports, or nil. Call it only if this process does not
// have them.
func (o *overlap) portOwner() *sibling {
	s, all := o.gateway.Load(), o.all()
	if s == nil && len(all) > 0 { // no gateway yet: an upgrade is in progress, and the newest sibling has the ports
		return all[len(all)-1]
	}
	return s
}

// routeSlotMessage sends a message of this process's keeper.
func (f *Fleet) routeSlotMessage(m slotMessage) {
	s := f.overlap.find(m.To)
	if s == nil && f.links.Load() == nil {
		s = f.overlap.portOwner()
	}
	switch {
	case s == nil:
		f.sendToPeer(m)
	case f.overlap.exchangesSlotMessages(s):
		s.Link.Notify(kindSlots, m)
	default:
		s.sendSyncHint(m.To, m.Message)
	}
}

func (f *Fleet) receiveFromSibling(s *sibling, m slotMessage) error {
	if m.To == f.self {
		return f.slots.Deliver(keeper.Received{From: m.From, Bytes: m.Message})
	}
	if s.forwarder == nil {
		return nil
	}
	if forwarded, ok := s.forwarder.Request(m.Message); ok {
		m.Message = forwarded
		f.sendToPeer(m)
	}
	return nil
}

func (f *Fleet) receiveFromPeer(from string, msg []byte) {
	f.heartbeats.receive(limits.Process(from), msg)
	siblings := f.overlap.all()
	for _, s := range siblings {
		if s.forwarder == nil || s.lastGossipState() == nil {
			continue
		}
		if reply, ok := s.forwarder.Reply(msg); ok {
			s.Link.Notify(kindSlots, slotMessage{From: limits.Process(from), To: s.Process, Message: reply})
			return
		}
	}
	_ = f.slots.Deliver(keeper.Received{From: limits.Process(from), Bytes: msg}) // a full queue drops the message, as a network might
	for _, s := range siblings {
		s.sendSyncHint(s.Process, msg)
	}
}

// callPeer calls another node through s, the gateway.
func (s *sibling) callPeer(ctx context.Context, to limits.Process, request []byte) (reply []byte, err error) {
	c := peerCall{To: to, Request: request, Timeout: defaultCallTimeout}
	if deadline, ok := ctx.Deadline(); ok {
		c.Timeout = time.Until(deadline)
	}
	err = s.Link.Call(ctx, kindPeerCall, c, &reply)
	return reply, err
}

// ErrNoPrevious means that a previous process has ended.
var ErrNoPrevious = errors.New("the node has no such previous process")

// Previous returns the node's running processes that are older than this one, the oldest first.
func (f *Fleet) Previous() (all []limits.Process) {
	for _, s := range f.overlap.all() {
		if s.forwarder != nil {
			all = append(all, s.Process)
		}
	}
	return all
}

// CallPrevious calls the handler of topic in a previous process.
func (f *Fleet) CallPrevious(ctx context.Context, p limits.Process, topic string, payload []byte) ([]byte, error) {
	if f.overlap.find(p) == nil {
		return nil, ErrNoPrevious
	}
	reply, err := f.call(ctx, p, topic, payload)
	if err != nil && (errors.Is(err, handover.ErrClosed) || f.overlap.find(p) == nil) {
		return nil, ErrNoPrevious
	}
	return reply, err
}
