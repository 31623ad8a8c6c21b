// Package fleet manages a node's membership in the fleet, and its slots in each bucket.
package fleet

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// Fleet combines the keeper (the actor that manages a node's slots), the ledger, and the connections
// to other nodes. A standalone node has only a keeper, and a ledger in memory.
type Fleet struct {
	*Calls
	// Protocol is the version of the protocol between nodes. It may be changed before Start.
	Protocol int
	// Strangers finds nodes that use the ledger but are not gossip members.
	Strangers nonMemberDetector

	log        *slog.Logger
	self       limits.Process
	params     limits.Params
	standalone bool
	version    string // the binary's version
	ledger     keeper.Ledger
	shared     sharedLedger // the same object as ledger; nil on a standalone node
	keeper     keeper.Ref
	names      slotNames
	slots      *keeper.Registry
	gossip     atomic.Pointer[gossip.Gossip] // gossip and links are nil before Start, and on a standalone node
	links      atomic.Pointer[gossip.Links]
	state      *stateFile // nil on a standalone node
	guard      *guardProcess
	heartbeats heartbeatFeed
	overlap    overlap
	life       *lifecycle.Process

	redis         redisSettings // those in use
	redisUntested bool          // a reload applied them while Redis was unreachable, so the next reload tests them

	declareMu sync.Mutex
	declared  limits.Counts // the limits last sent to the keeper

	changed    chan struct{}   // signals a gossip update
	ctx        context.Context // canceled by Close
	stop       context.CancelFunc
	stopListen func() // ends the goroutine that reads gossip, and waits for it
	background sync.WaitGroup

	peers         peerTotals
	pausedClients atomic.Pointer[map[string]int] // by bucket ID

	mu           sync.Mutex
	peerStatuses map[limits.Process]map[string]gossipedStatus   // by process and bucket
	previousOf   map[limits.Process][MaxPrevious]limits.Process // the previous processes that other nodes have published in gossip
}

// Options holds the dependencies that a node passes to its Fleet.
type Options struct {
	System  *actor.System
	Workers *sync.WaitGroup // counts the goroutines of the keeper
	Log     *slog.Logger
	Version string // the binary's version
	// Observe is called for each Redis call.
	Observe func(operation, status string, took time.Duration)
	// Joins is called before the node joins the fleet, and again after it was fenced. It must not
	// block, and may be nil.
	Joins func()
	// Predecessor is the process that this one replaces in an upgrade, or nil.
	Predecessor *Predecessor
	// Life holds the lifecycle phase of this process. It may be nil if the node is never upgraded.
	Life *lifecycle.Process
}

// protocolVersion is the version of the protocol between nodes.
const protocolVersion = 1

// forever is the slot lifetime of a standalone node, whose slots no other node could use.
const forever = 50 * 365 * 24 * time.Hour

func random64() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return binary.BigEndian.Uint64(b[:])
}

func randomTag() string { return fmt.Sprintf("%016x", random64()) }

func paramsOf(cfg *configs.Config) limits.Params {
	if !cfg.Fleet() {
		return limits.Params{Hold: forever, Heartbeat: time.Second, Loan: time.Second, Bootstrap: true}
	}
	return limits.Params{
		Hold: cfg.Limits.HoldTime, Heartbeat: cfg.Redis.HeartbeatInterval, Loan: cfg.Limits.LoanTime, Lag: cfg.Limits.FailoverLag, KeepAlive: cfg.Pool.ServerKeepAlive,
		Witnesses: cfg.Limits.Witnesses, Bootstrap: cfg.Limits.Bootstrap,
	}
}

// New starts the keeper. The ports for other nodes open with Start.
func New(cfg *configs.Config, o Options) (*Fleet, error) {
	f := &Fleet{
		log: o.Log, self: limits.NewProcess(cfg.Proxy.InstanceID, random64()), params: paramsOf(cfg), standalone: !cfg.Fleet(),
		version: o.Version, Protocol: protocolVersion, changed: make(chan struct{}, 1),
		peerStatuses: map[limits.Process]map[string]gossipedStatus{},
		previousOf:   map[limits.Process][MaxPrevious]limits.Process{}, life: o.Life,
	}
	f.ctx, f.stop = context.WithCancel(context.Background())
	if o.Predecessor != nil {
		// Ignore limits.bootstrap, because the predecessor may hold slots.
		f.self, f.params.Bootstrap = o.Predecessor.Successor, false
		f.params.Predecessor = o.Predecessor.Process
	}
	f.Calls = &Calls{
		self: f.self, trusted: trustsPeers(cfg.Gossip), callSemaphore: make(chan struct{}, maxConcurrentCalls),
		callees: f.callees, links: f.links.Load, overlap: &f.overlap,
	}
	f.Handle(topicSibling, f.forwardToSibling)
	kc := keeper.Config{
		Self: f.self, Params: f.params, Clock: monotonic, Tag: randomTag, CallTimeout: callTimeout(f.params), Log: o.Log,
		Send: f.send, SendRenewal: f.sendRenewal, Paused: f.pausedClientsOf,
	}
	f.Strangers.After = 2*f.params.Hold + f.params.KeepAlive + 15*time.Second
	if f.standalone {
		f.ledger = memoryLedger(o.Predecessor)
		kc.Ledger = f.ledger
	} else {
		var err error
		if f.redis, err = loadRedisSettings(cfg); err != nil {
			return nil, err
		}
		if f.shared, err = f.redis.open(o.Observe); err != nil {
			return nil, err
		}
		f.ledger, kc.Ledger = f.shared, f.shared.Renewals()
		if f.state, err = openOwnState(cfg, o.Predecessor); err != nil {
			_ = f.shared.Close()
			return nil, err
		}
		kc.Publish, kc.Remember = f.publish, announceJoins(f.state.remember, o.Joins)
	}
	f.keeper, f.slots = keeper.Spawn(o.System, kc, o.Workers)
	if p := o.Predecessor; p != nil {
		// The old process is still the node's witness, so this process must not act as one yet. The
		// keeper gets this message in time: it does not join the ledger until f.declareLimits below.
		_ = f.keeper.Tell(keeper.Connected{To: false})
		f.overlap.predecessor = p
		f.attachOlderSiblings(p.olderSiblings())
	}
	f.declareLimits(cfg, nil)
	return f, nil
}

// callTimeout returns the timeout for one ledger call. Waiting is better than retrying: a late reply
// still renews the node's slots, while a retry adds load to a Redis that is already slow. But three
// calls must fit into half of the slot timeout (p.Hold): two that fail, and one relayed through
// another node.
func callTimeout(p limits.Params) time.Duration { return min(3*time.Second, p.Hold/6) }

// ConfigureGovernor configures the governor of b to get its slots from this fleet.
func (f *Fleet) ConfigureGovernor(c *bucket.Config, b configs.EffectiveBucket) {
	name := f.names.ledgerName(b)
	c.Governed = true
	c.Report = func(u bucket.Usage) {
		u.Bucket = name
		f.slots.Report(u)
	}
	c.Admit, c.Why = f.slots.Admit(name), f.slots.Why
	c.PeerStall = func() time.Duration { return f.longestPeerStall(name) }
}

// RecordServerPort saves a server's TCP port in the state file. Call it before connecting to that
// port. If the node crashes, the guard watches the sockets to these ports, to see when the servers
// have closed their ends.
func (f *Fleet) RecordServerPort(port int) {
	if f.state != nil {
		f.state.notePort(port)
	}
}

// Reload applies a new configuration, except for what ApplyRedisReload applies. changes is its difference from the previous one.
func (f *Fleet) Reload(cfg *configs.Config, changes configs.Diff) {
	var limitChanged []string
	for _, c := range changes.Changed {
		if c.Limit {
			limitChanged = append(limitChanged, f.names.ledgerName(c.New))
		}
	}
	f.declareLimits(cfg, limitChanged)
	if f.state != nil {
		f.state.reload(cfg)
	}
}

// declareLimits tells the keeper the limit of each bucket, and which of them an
// operator has just changed.
func (f *Fleet) declareLimits(cfg *configs.Config, changed []string) {
	declared, all := limits.Counts{}, cfg.EffectiveBuckets()
	f.names.retainOnly(all)
	for _, b := range all {
		declared[f.names.ledgerName(b)] = b.MaxConnections
	}
	f.declareMu.Lock()
	defer f.declareMu.Unlock()
	f.declared = declared
	if err := f.keeper.Tell(keeper.Configure{Declared: declared, Changed: changed}); err != nil {
		f.log.Error("slot keeper rejected the configuration", "err", err)
	}
}

// Attach lets governor g use the slots of bucket b, and takes them back in the background when g
// stops. A governor that stops normally has closed all its connections. After a crash, canceled logins
// may stay open a little longer. So if crashed returns true, the slots are taken back only after
// crashCloseDelay.
func (f *Fleet) Attach(b configs.EffectiveBucket, g bucket.Ref, crashed func() bool) {
	name := f.names.ledgerName(b)
	f.slots.Register(name, g)
	f.background.Go(func() {
		select {
		case <-g.Done():
		case <-f.keeper.Done():
			return
		}
		if crashed() {
			select {
			case <-time.After(crashCloseDelay):
			case <-f.keeper.Done():
				return
			}
		}
		f.slots.Unregister(name, g)
	})
}

// crashCloseDelay is how long the sockets of a crashed governor may stay open.
const crashCloseDelay = 2 * time.Second

// Alone reports whether the node has no fleet, and so enforces the limits by itself.
func (f *Fleet) Alone() bool { return f.standalone }

// String describes the ledger's location, for the log.
func (f *Fleet) String() string {
	if f.standalone {
		return "in memory: this node alone keeps the limits"
	}
	return "shared: the fleet keeps the limits together"
}

// Close releases the remaining resources. The keeper's actor must have stopped.
func (f *Fleet) Close() {
	f.stop()
	if g := f.gossip.Load(); g != nil {
		_ = g.Close()
	}
	if l := f.links.Load(); l != nil {
		_ = l.Close()
	}
	f.background.Wait()
	if f.shared != nil {
		_ = f.shared.Close()
	}
	if f.guard != nil {
		f.guard.release(f.life.Phase().Retired())
	}
	if f.state != nil {
		f.state.close()
	}
}
