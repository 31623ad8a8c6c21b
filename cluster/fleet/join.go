package fleet

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

// Start joins the other nodes. In an upgrade it only verifies that joining is possible, because the
// old process owns the ports until TakePeers.
//
// Other nodes can call every handler once the ports are open, so the node must be complete. For the same reason the
// guard starts first: a FLEET RELOAD sends it new settings.
func (f *Fleet) Start(cfg *configs.Config) error {
	if f.standalone {
		return nil
	}
	var err error
	if cfg.Limits.Guard {
		if f.guard, err = startGuard(instructionsFor(cfg, f.state).with(f.redis), f.state); err != nil {
			f.log.Warn("failed to start watchdog process; after a crash, slots stay reserved for limits.hold_time", "err", err)
		}
	}
	if p := f.overlap.predecessor; p != nil {
		err = f.tryPeerPorts(cfg.Gossip, p.Offer)
	} else {
		f.releaseOtherStateFiles(cfg)
		err = f.joinPeers(cfg.Gossip)
	}
	if err != nil {
		return err
	}
	f.state.reportPredecessorExit(f.ctx, f)
	return nil
}

// joinPeers opens the ports for other nodes, and starts to gossip.
func (f *Fleet) joinPeers(c configs.Gossip) error {
	l, g, err := f.openPeerPorts(c)
	if err != nil {
		return err
	}
	f.links.Store(l)
	f.gossip.Store(g)
	ctx, cancel := context.WithCancel(f.ctx)
	done := make(chan struct{})
	f.stopListen = func() {
		cancel()
		<-done
	}
	f.background.Go(func() {
		defer close(done)
		f.listen(ctx)
	})
	return nil
}

func (f *Fleet) openPeerPorts(c configs.Gossip) (*gossip.Links, *gossip.Gossip, error) {
	key, err := base64.StdEncoding.DecodeString(c.SecretKey.Reveal())
	if err != nil {
		return nil, nil, fmt.Errorf("gossip.secret_key: %w", err)
	}
	l, err := f.openLinks(c, key)
	if err != nil {
		return nil, nil, fmt.Errorf("listen for other nodes: %w", err)
	}
	g, err := f.startGossip(c, key, l)
	if err != nil {
		_ = l.Close()
		return nil, nil, fmt.Errorf("start gossip: %w", err)
	}
	return l, g, nil
}

// openLinks listens for messages that other nodes send directly to this one.
func (f *Fleet) openLinks(c configs.Gossip, key []byte) (*gossip.Links, error) {
	return gossip.Listen(gossip.LinkConfig{
		ID: string(f.self), Cluster: c.ClusterName, Protocol: f.Protocol, SecretKey: key, BindAddr: c.BindAddr, Port: c.PeerPort,
		Resolve: func(id string) (string, bool) {
			if g := f.gossip.Load(); g != nil {
				return g.Resolve(id)
			}
			return "", false
		},
		Alive: func(id string) bool {
			g := f.gossip.Load()
			return g != nil && g.Alive(id)
		},
		Handle: f.receiveFromPeer,
		Answer: f.serveCall,
		Log:    f.log,
	})
}

func (f *Fleet) startGossip(c configs.Gossip, key []byte, l *gossip.Links) (*gossip.Gossip, error) {
	return gossip.Start(gossip.Config{
		ID: string(f.self), Name: f.self.Name(), Cluster: c.ClusterName, Protocol: f.Protocol, CheckVersion: CheckVersion,
		Info: gossip.Info{
			PeerAddr: peerAddr(c, l), Version: f.version, Config: fmt.Sprintf("hold=%s loan=%s", f.params.Hold, f.params.Loan),
			Witnesses: strings.Join(slices.Sorted(slices.Values(f.params.Witnesses)), ","),
			Settings:  fmt.Sprintf("limits.failover_lag=%s pool.server_keep_alive=%s %s", f.params.Lag, f.params.KeepAlive, callFeature),
		},
		BindAddr: c.BindAddr, BindPort: c.BindPort, AdvertiseAddr: c.AdvertiseAddr, Join: c.Join,
		Preset: gossip.Preset(c.Preset), SecretKey: key, Log: f.log,
		OnChange: func() { sleep.Wake(f.changed) },
	})
}

// Addr returns the gossip address at which other nodes can join, or "" before Start.
func (f *Fleet) Addr() string {
	if g := f.gossip.Load(); g != nil {
		return g.Addr()
	}
	return ""
}

// peerAddr returns the advertised address of the port for direct messages between nodes. An empty
// host means the node's gossip address.
func peerAddr(c configs.Gossip, l *gossip.Links) string {
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		return ""
	}
	return net.JoinHostPort(strings.Trim(c.AdvertiseAddr, "[]"), port)
}

func (f *Fleet) send(to limits.Process, msg []byte) {
	f.routeSlotMessage(slotMessage{From: f.self, To: to, Message: msg})
}

// sendRenewal is like send, but the message overtakes others.
func (f *Fleet) sendRenewal(to limits.Process, msg []byte) {
	f.routeSlotMessage(slotMessage{From: f.self, To: to, Message: msg, Renewal: true})
}

func (f *Fleet) sendToPeer(m slotMessage) {
	l, g := f.links.Load(), f.gossip.Load()
	if l == nil || g == nil {
		return
	}
	to, send := m.To, l.Send
	if m.Renewal {
		send = l.SendUrgent
	} else if !g.Alive(string(to)) && keeper.IsNudge(m.Message) {
		// The addressee may belong to a node that is being upgraded, where only one of the two
		// processes gossips. Send the sync hint (keeper.Nudge) to the gossiping process, which passes
		// it on.
		others := f.livePeers()
		if i := slices.IndexFunc(others, func(p limits.Process) bool { return p.Name() == to.Name() }); i >= 0 {
			to = others[i]
		}
	}
	if err := send(string(to), m.Message); err != nil && !errors.Is(err, gossip.ErrUnknownPeer) {
		f.log.Debug("failed to send message to peer", "to", to, "err", err)
	}
}

func (f *Fleet) publish(b string, s keeper.Status) {
	g := f.gossip.Load()
	if g == nil {
		return
	}
	if err := g.Publish(b, s.Encode()); err != nil {
		f.log.Debug("failed to publish usage", "bucket", b, "err", err)
	}
}

// RecallLoans asks other nodes to return the slots that they have borrowed from this one, and lends no more.
func (f *Fleet) RecallLoans() {
	f.awaitKeeper(func(done actor.Reply[struct{}]) keeper.Msg { return keeper.Drain{Done: done} })
}

// HasLentSlots reports whether another process may be using slots of this one. If this process stopped,
// the clients on those slots would be disconnected.
func (f *Fleet) HasLentSlots() bool { return f.slots.View().Lending }

// awaitKeeper sends a command to the keeper, and waits until the keeper has executed it or stopped.
func (f *Fleet) awaitKeeper(command func(done actor.Reply[struct{}]) keeper.Msg) {
	done := make(chan struct{})
	if f.keeper.Send(f.ctx, command(func(struct{}) error { close(done); return nil })) == nil {
		select {
		case <-done:
		case <-f.keeper.Done():
		}
	}
}

// Leave takes the node out of the fleet, and tells the other nodes. The argument closed says whether
// the servers have confirmed that all backends are closed. If so, Leave releases the node's slots. If
// not, the slots stay reserved until the guard releases them or limits.hold_time expires.
func (f *Fleet) Leave(ctx context.Context, closed bool) {
	if !closed {
		f.log.Warn("servers have not acknowledged all closed connections; their slots will be released later")
	}
	left := make(chan struct{}, 1)
	done := func(struct{}) error {
		sleep.Wake(left)
		return nil
	}
	if closed && f.keeper.Tell(keeper.Quit{Done: done}) == nil {
		select {
		case <-left:
			if f.state != nil {
				f.state.clear()
			}
		case <-f.keeper.Done():
		case <-ctx.Done():
			f.log.Warn("failed to leave the ledger; the watchdog process will retry")
		}
	}
	if g := f.gossip.Load(); g != nil {
		if err := g.Leave(ctx); err != nil {
			f.log.Debug("failed to leave gossip gracefully", "err", err)
		}
	}
}
