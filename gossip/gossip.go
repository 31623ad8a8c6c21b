package gossip

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// Gossip is this process's membership in a cluster. It is safe for concurrent use.
type Gossip struct {
	cfg              Config
	predecessorGrace time.Duration // see Preset.settings
	retransmitMult   int           // memberlist's RetransmitMult
	log              *slog.Logger
	list             *memberlist.Memberlist
	net              *transport
	members          *members
	store            *store
	queue            *queue
	problems         *problemSet

	meta      []byte        // this member's encoded metadata
	wake      chan struct{} // capacity 1: members, values or problems have changed
	malformed atomic.Uint64

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	// leaveMu is held during Leave, so that Close waits for it.
	leaveMu      sync.Mutex
	left, closed atomic.Bool
	// compareAgain means that the member list has changed since it was last
	// checked for duplicate names and mismatched settings.
	compareAgain atomic.Bool
}

// Start opens the port and looks for other members until Close. Finding none is not an
// error; Problems reports the reasons.
func Start(cfg Config) (*Gossip, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	ml, grace, err := cfg.Preset.settings()
	if err != nil {
		return nil, err
	}
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	if cfg.Lookup == nil {
		cfg.Lookup = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	cfg.SecretKey, cfg.Join = slices.Clone(cfg.SecretKey), slices.Clone(cfg.Join)
	now := time.Now()
	g := &Gossip{
		cfg: cfg, predecessorGrace: grace, retransmitMult: ml.RetransmitMult, log: cfg.Log,
		members: newMembers(Member{ID: cfg.ID, Name: cfg.Name, Self: true, State: Alive, Info: cfg.Info, Joined: now, Since: now}),
		store:   newStore(), queue: newQueue(), problems: newProblemSet(),
		wake: make(chan struct{}, 1),
	}
	if g.meta, err = (meta{protocol: cfg.Protocol, name: cfg.Name, info: cfg.Info}).encode(); err != nil {
		return nil, err
	}
	if err := g.open(ml); err != nil {
		return nil, err
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.wg.Go(g.maintain)
	g.wg.Go(g.keepJoined)
	return g, nil
}

// open creates the transport and starts memberlist.
func (g *Gossip) open(ml *memberlist.Config) error {
	cfg := &g.cfg
	logger := libraryLogger(g.log, g.noteProblem)
	var inner endpoint = cfg.Transport
	if inner == nil {
		t, err := openSockets(cfg.BindAddr, cfg.BindPort, logger)
		if err != nil {
			return err
		}
		cfg.BindPort = t.addr().Port
		inner = t
	}
	g.net = wrapTransport(inner)
	cfg.AdvertisePort = cmp.Or(cfg.AdvertisePort, cfg.BindPort)
	d := delegate{g}
	ml.Name = cfg.ID
	ml.Label = cfg.Cluster
	ml.Transport = g.net
	ml.Logger = logger
	ml.BindAddr, ml.BindPort = cfg.BindAddr, cfg.BindPort
	ml.AdvertiseAddr, ml.AdvertisePort = cfg.AdvertiseAddr, cfg.AdvertisePort
	ml.Delegate = d
	ml.Events = d
	ml.Alive = d
	ml.Conflict = d
	ml.Ping = d
	ml.SecretKey = cfg.SecretKey
	ml.DeadNodeReclaimTime = 10 * time.Second
	// memberlist's LZW needs a 64 KiB table per packet, and gains little on binary
	// values.
	ml.EnableCompression = false
	// This package resolves names itself.
	ml.DNSConfigPath = ""
	list, err := memberlist.Create(ml)
	if err != nil {
		_ = g.net.Shutdown()
		return fmt.Errorf("gossip: start: %w", err)
	}
	g.list = list
	g.members.setOwnAddr(g.net.addr.Load())
	return nil
}

// Addr returns the advertised host:port.
func (g *Gossip) Addr() string { return g.net.addr.Load().String() }

// Members returns this member and then the others, sorted by ID. It includes those that
// left or failed within the last minute.
func (g *Gossip) Members() []Member { return g.members.list() }

// CountAlive returns how many of the Members are alive.
func (g *Gossip) CountAlive() int { return int(g.members.live.Load()) }

// Missing returns the names of the members that failed within the last 15 minutes, unless a member
// with that name has been alive since.
func (g *Gossip) Missing() []string { return g.members.missingNames() }

// Resolve returns the address of a member's Links. A failed member still resolves for a
// minute, because it may in fact be alive.
func (g *Gossip) Resolve(id string) (addr string, ok bool) {
	m, ok := g.members.get(id)
	if !ok || m.State == Left || m.Info.PeerAddr == "" {
		return "", false
	}
	return m.Info.PeerAddr, true
}

// Alive reports whether a member is known and has neither left nor failed.
func (g *Gossip) Alive(id string) bool {
	m, ok := g.members.get(id)
	return ok && m.State == Alive
}

// Publish sets this member's value for key, and does not block. The value must be
// complete in itself, because other members may never see earlier versions. Publish
// takes ownership of value; the caller must not modify it.
func (g *Gossip) Publish(key string, value []byte) error {
	switch {
	case g.closed.Load():
		return errClosed
	case key == "" || len(key) > maxKey:
		return fmt.Errorf("%w: key has %d bytes, not 1 to %d", errConfig, len(key), maxKey)
	case len(key)+len(value) > maxEntry:
		return fmt.Errorf("value of %.40q has %d bytes with its key, limit %d: %w", key, len(key)+len(value), maxEntry, errTooLarge)
	}
	e, err := g.store.put(g.cfg.ID, key, value, time.Now())
	if err != nil {
		return err
	}
	g.queue.add(g.cfg.ID, key, e, 0)
	return nil
}

// Each calls f for every known value of another member. A key's version increases by
// one with each Publish. The age is the time since that Publish, excluding time in
// transit. f must not modify value. Values remain for a minute after their member has
// left or failed.
func (g *Gossip) Each(f func(from, key string, version uint64, value []byte, age time.Duration)) {
	g.each(g.store.appendEntries, f)
}

// EachNew is like Each, for the values that have arrived since the last call of EachNew.
func (g *Gossip) EachNew(f func(from, key string, version uint64, value []byte, age time.Duration)) {
	g.each(g.store.takeUnread, f)
}

func (g *Gossip) each(read func(*origin, []keyedEntry) []keyedEntry, f func(from, key string, version uint64, value []byte, age time.Duration)) {
	var buf []keyedEntry
	for _, o := range g.store.list() {
		if o.id == g.cfg.ID || !g.members.known(o.id) {
			continue
		}
		buf = read(o, buf[:0])
		now := time.Now()
		for _, e := range buf {
			if e.key != departureKey {
				f(o.id, e.key, e.version, e.value, max(now.Sub(e.at), 0))
			}
		}
	}
}

// Problems returns the current problems, oldest first.
func (g *Gossip) Problems() []Problem {
	live := g.members.liveAddrs()
	// The member may have joined on its own since the failed attempt.
	return slices.DeleteFunc(g.problems.list(), func(p Problem) bool { return p.Kind == JoinFailed && live[p.Subject] })
}

// Stats holds current gauges and totals since Start.
type Stats struct {
	Live        int    // live members, including this one
	Queued      int    // values waiting to be sent or sent again
	PacketsSent uint64 // packets of all kinds
	BytesSent   uint64 // packet bytes, excluding exchanges of full state
	Malformed   uint64 // messages that could not be decoded
	// Health is memberlist's health score: 0 if this process meets its protocol
	// deadlines, and up to 7 if it does not.
	Health int
}

// Stats returns the current statistics.
func (g *Gossip) Stats() Stats {
	return Stats{
		Live: g.CountAlive(), Queued: g.queue.len(),
		PacketsSent: g.net.packets.Load(), BytesSent: g.net.bytes.Load(),
		Malformed: g.malformed.Load(), Health: g.list.GetHealthScore(),
	}
}

// extraTransmits is added to memberlist's retransmit count. With that count alone, a
// value misses a member (until the next exchange of full state) once in 130 times with
// 3 members, and once in 5,000 with 16. With the addition, a miss occurs at most once
// in 30,000 times. This costs nothing under load, because values with fewer
// transmissions go first.
const extraTransmits = 4

// transmitCount returns how many times each member sends a value.
func (g *Gossip) transmitCount() int {
	return g.retransmitMult*int(math.Ceil(math.Log10(float64(g.members.live.Load()+1)))) + extraTransmits
}

func (g *Gossip) noteProblem(kind Kind, subject, text string) {
	if (Problem{Kind: kind, Subject: subject}).Unidentified() {
		g.problems.rejected.Add(1)
	}
	if g.problems.note(kind, subject, text, time.Now()) {
		g.signalChange()
	}
}

// signalChange wakes maintain without blocking.
func (g *Gossip) signalChange() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

func (g *Gossip) membersChanged() {
	g.compareAgain.Store(true)
	g.signalChange()
}

// leaveTimeout is the longest time that Leave waits, and leavePoll is its polling
// interval.
const (
	leaveTimeout = 5 * time.Second
	leavePoll    = 20 * time.Millisecond
)

// Leave announces this member's departure, and waits until the announcement has been
// sent. The caller must still call Close.
func (g *Gossip) Leave(ctx context.Context) error {
	g.leaveMu.Lock()
	defer g.leaveMu.Unlock()
	if g.closed.Load() {
		return errClosed
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	if g.left.Swap(true) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	e, err := g.store.put(g.cfg.ID, departureKey, nil, time.Now())
	if err != nil {
		return err
	}
	g.queue.addFirst(g.cfg.ID, departureKey, e)
	// Use a short timeout: memberlist would keep waiting to send its own notice even after the last other
	// member has left. That notice travels in the same packets as the departureKey value, ahead of it.
	_ = g.list.Leave(leavePoll)
	tick := time.NewTicker(leavePoll)
	defer tick.Stop()
	for g.queue.has(g.cfg.ID, departureKey) && g.members.live.Load() > 1 {
		if !await(ctx, tick.C) {
			return fmt.Errorf("gossip: leave: %w", ctx.Err())
		}
	}
	return nil
}

// Close stops gossiping and closes the port. Without a preceding Leave, other members
// see this one as failed.
func (g *Gossip) Close() error {
	if g.closed.Swap(true) {
		return nil
	}
	g.cancel()
	g.net.cancel()
	g.leaveMu.Lock() // waits for Leave
	defer g.leaveMu.Unlock()
	err := g.list.Shutdown()
	g.wg.Wait()
	return err
}
