package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

// Accounting identifies the ledger and bucket names under which a process counts its connections.
// Two processes share the limits only if they count in the same ledger and under the same names.
type Accounting struct {
	Ledger  string            `json:"ledger"`
	Servers map[string]string `json:"servers"` // address by the bucket's name in the ledger
}

// AccountingOf returns the Accounting of a process that starts with cfg.
func AccountingOf(cfg *configs.Config) Accounting { return accounting(cfg, &slotNames{}) }

// Accounting returns this process's Accounting. cfg is its running configuration.
func (f *Fleet) Accounting(cfg *configs.Config) Accounting { return accounting(cfg, &f.names) }

func accounting(cfg *configs.Config, names *slotNames) Accounting {
	a := Accounting{Ledger: fmt.Sprintf("%q %s", cfg.Proxy.InstanceID, paramsOf(cfg).Fingerprint()), Servers: map[string]string{}}
	if r := cfg.Redis; cfg.Fleet() {
		a.Ledger += fmt.Sprintf(" redis=%q db=%d master=%q state=%q", slices.Sorted(slices.Values(r.Seeds())), r.DB, r.MasterName, statePath(cfg))
	}
	for _, b := range cfg.EffectiveBuckets() {
		a.Servers[names.ledgerName(b)] = strings.ToLower(b.Addr())
	}
	return a
}

// Conflict returns why a process with the given Accounting would not share the limits with this one, or nil.
func (a Accounting) Conflict(next Accounting) error {
	if a.Ledger != next.Ledger {
		return errors.New("proxy.instance_id, gossip.cluster_name, limits.state_dir or the Redis address has changed")
	}
	for _, old := range slices.Sorted(maps.Keys(a.Servers)) {
		if _, kept := next.Servers[old]; kept {
			continue
		}
		for name, address := range next.Servers {
			if _, known := a.Servers[name]; !known && address == a.Servers[old] {
				return fmt.Errorf("bucket %s was renamed without former_id", old)
			}
		}
	}
	return nil
}

// Offer is the message that the old process of an upgrade sends to the new one.
type Offer struct {
	Process    limits.Process `json:"process"`   // the old process
	Successor  limits.Process `json:"successor"` // the name for the new process
	StateFile  string         `json:"state_file,omitempty"`
	GossipPort int            `json:"gossip_port,omitempty"`
	PeerPort   int            `json:"peer_port,omitempty"`
	// Earlier are the previous processes of earlier upgrades that keep running, the oldest first.
	Earlier []Sibling `json:"earlier,omitempty"`
}

// Predecessor is the old process of an upgrade. Each process in Earlier has a Link, unless it has ended and its
// slots are released.
type Predecessor struct {
	Offer
	Link *handover.Link
}

// olderSiblings returns the node's other processes, the oldest first.
func (p *Predecessor) olderSiblings() []Sibling {
	earlier := slices.DeleteFunc(slices.Clone(p.Earlier), func(s Sibling) bool { return s.Link == nil })
	return append(earlier, Sibling{p.Process, p.StateFile, p.Link})
}

// attachOlderSiblings makes this process the sibling of the older ones, and later their gateway.
func (f *Fleet) attachOlderSiblings(older []Sibling) {
	for i, p := range older {
		s := &sibling{Sibling: p, forwarder: &keeper.Forwarder{Previous: p.Process, Second: i > 0}}
		f.attachSibling(s)
		f.serveAsGateway(s)
	}
}

// Offer registers the new process of an upgrade, and returns the message to send to it. earlier are the previous
// processes that keep running. First call AwaitSlotsReleased for the previous processes that do not.
func (f *Fleet) Offer(cfg *configs.Config, l *handover.Link, earlier []Sibling) Offer {
	o := Offer{Process: f.self, Successor: limits.NewProcess(f.self.Name(), random64()), Earlier: earlier}
	next := Sibling{Process: o.Successor, Link: l}
	if !f.standalone {
		o.StateFile = f.state.path
		o.GossipPort = cfg.Gossip.BindPort
		o.PeerPort = cfg.Gossip.PeerPort
		next.StateFile = o.freeStatePath(cfg)
	}
	f.attachSibling(&sibling{Sibling: next})
	return o
}

// tryPeerPorts tests the gossip settings by opening the peer ports and closing them again, without
// joining the fleet. Where the old process still occupies a port, it uses any free port instead.
func (f *Fleet) tryPeerPorts(c configs.Gossip, old Offer) error {
	for _, port := range []*int{&c.BindPort, &c.PeerPort} {
		if *port == old.GossipPort || *port == old.PeerPort {
			*port = 0
		}
	}
	c.Join = nil
	l, g, err := f.openPeerPorts(c)
	if err != nil {
		return err
	}
	return errors.Join(g.Close(), l.Close())
}

// AwaitAdmission waits until the ledger may grant slots to this process, and has recorded its witnesses.
// It returns false if ctx ends first. Every other ledger session must acknowledge the new one before
// that. To speed this up, AwaitAdmission keeps asking the other processes to synchronize with the
// ledger.
func (f *Fleet) AwaitAdmission(ctx context.Context) bool {
	for pause := reclaimPoll; ; pause = min(pause*3/2, f.params.Heartbeat) {
		v := f.slots.View()
		if v.Settled {
			return true
		}
		if len(v.Buckets) > 0 {
			msg := keeper.Nudge(v.Buckets[0].Bucket)
			for _, s := range v.Sessions {
				if s.Process() != f.self {
					f.send(s.Process(), msg)
				}
			}
			_ = f.slots.Deliver(keeper.Received{From: f.self, Bytes: msg})
		}
		if !sleep.For(ctx, pause) {
			return false
		}
	}
}

// gossipLeaveTimeout is the timeout for the old process's gossip leave message. A node that misses it
// notices the new process at the same address.
const gossipLeaveTimeout = 300 * time.Millisecond

// ReleasePeers permanently gives up the node's role as a witness and its ports for other nodes. It
// returns the gossip addresses of those nodes. The process keeps its session with the ledger.
func (f *Fleet) ReleasePeers() (seeds []string) {
	if f.gossip.Load() == nil {
		return nil
	}
	f.stopListen()
	f.awaitKeeper(func(done actor.Reply[struct{}]) keeper.Msg { return keeper.Connected{Done: done} })
	g := f.gossip.Load()
	for _, m := range g.Members() {
		if !m.Self && m.State == gossip.Alive && len(seeds) < maxSeeds {
			seeds = append(seeds, m.Addr)
		}
	}
	ctx, cancel := context.WithTimeout(f.ctx, gossipLeaveTimeout)
	defer cancel()
	_ = g.Leave(ctx)
	_ = f.gossip.Swap(nil).Close()
	_ = f.links.Swap(nil).Close()
	return seeds
}

// maxSeeds is how many members the new process is given to join. It discovers the rest through them.
const maxSeeds = 3

// TakePeers opens the ports that the old process has released, and takes over its role as a witness.
// It retries until ctx ends; meanwhile the process gets its slots from Redis alone. The pauses grow, so that a
// port that stays taken does not flood the log.
func (f *Fleet) TakePeers(ctx context.Context, c configs.Gossip, seeds []string) {
	if f.standalone {
		return
	}
	for pause := lockRetry; ; pause = min(2*pause, 10*time.Second) {
		err := f.joinPeers(c)
		if err == nil {
			f.gossip.Load().Join(seeds...)
			_ = f.keeper.Send(ctx, keeper.Connected{To: true})
			return
		}
		if pause > time.Second { // do not log the first failures: a killed process takes a moment to release its ports
			f.log.Error("failed to open the ports for other nodes; retrying", "err", err)
		}
		if !sleep.For(ctx, pause) {
			return
		}
	}
}
