// Package keeper implements the actor that manages a node's slots: the I/O shell around
// [limits.Node]. It tells each bucket's governor how many connections it may have open.
// It communicates with the ledger and with other nodes, so that the fleet stays within
// each bucket's max_connections.
package keeper

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/limits"
)

// Ledger executes ledger operations. An error means that no reply arrived; the
// operation may still take effect.
type Ledger interface {
	Do(ctx context.Context, op limits.Op) (limits.Reply, error)
}

// Config holds a keeper's settings and dependencies.
type Config struct {
	Self   limits.Process
	Params limits.Params
	Ledger Ledger
	// Send sends a message to another process. It must not block, and drops a message
	// that it cannot send.
	Send func(to limits.Process, msg []byte)
	// SendRenewal is like Send, for heartbeats, their acknowledgments and relayed ledger calls. They
	// should overtake the messages that Send has queued. If it is nil, Send is used.
	SendRenewal func(to limits.Process, msg []byte)
	// Publish announces a bucket's status to the fleet, at most once per second per
	// bucket. It must not block, and may be nil.
	Publish func(bucket string, s Status)
	// Paused returns Status.Paused for a bucket. It must not block, and may be nil.
	Paused func(bucket string) int
	// Remember saves two things: the ledger sessions that this process may have registered, and the
	// time until which other nodes may use slots borrowed from it. The keeper calls Remember before
	// it tells another process of a new session or loan. If Remember fails, the keeper logs the
	// error and suspends lending. Remember may be nil.
	Remember func(sessions []limits.Session, lentUntil time.Duration) error
	// Clock is monotonic, and keeps running while the machine is suspended.
	Clock func() time.Duration
	// Tag returns a new random string on each call.
	Tag func() string
	// CallTimeout is the timeout of a ledger call.
	CallTimeout time.Duration
	Log         *slog.Logger
}

// Keeper is the actor around a [limits.Node].
type Keeper struct {
	cfg      Config
	node     *limits.Node
	self     actor.Ref[Msg]
	ctx      context.Context // canceled when the keeper stops
	cancel   context.CancelFunc
	workers  *sync.WaitGroup
	registry *Registry

	timer          *actor.Timer
	wakeAt         time.Duration
	persisted      persistedState
	persistFailed  bool                   // the last Config.Remember failed, so no slots may be lent
	callsViaPeers  map[uint64]bool        // this node's pending calls through peers, by call number
	relayedPerPeer map[limits.Process]int // number of calls being relayed for each peer
	quitReplies    []actor.Reply[struct{}]
	hasLeftLedger  bool
	published      map[string]Status
	publishAt      time.Duration
	viewAt         time.Duration
	loggedCauses   map[string]bool // why ledger calls have failed since the last success
}

type persistedState struct {
	sessions  int
	newest    limits.Session
	lentUntil time.Duration
}

// Msg is a message to a keeper.
type Msg interface{ keeperMsg() }

type (
	// Received is a message that another process sent with Config.Send.
	Received struct {
		From  limits.Process
		Bytes []byte
	}
	// Peers are the other processes that are believed to be alive.
	Peers struct {
		Processes []limits.Process
		Siblings  []limits.Process // see limits.Peers
	}
	// Hint is the status of each bucket as another process has published it.
	Hint struct {
		From   limits.Process
		Status map[string]Status
		// Partial means that Status has only the buckets that have changed since the last Hint.
		Partial bool
	}
	// Configure tells the keeper this node's configured limits. Declared has each bucket's
	// max_connections. Changed lists the buckets whose limit an operator has just changed.
	Configure struct {
		Declared limits.Counts
		Changed  []string
	}
	// Drain makes the node recall its loans and refuse new ones. From when Done is called,
	// limits.View.Lending tells whether any loan remains.
	Drain struct{ Done actor.Reply[struct{}] }
	// Quit reports that all governors have stopped and all connections are closed.
	// Done is called once the ledger has recorded that the node has left.
	Quit struct{ Done actor.Reply[struct{}] }
	// Connected sets whether this process owns the ports on which the node talks to its fleet. By
	// default it does. Without the ports it forgets its peers and is not a witness. Done may be nil.
	Connected struct {
		To   bool
		Done actor.Reply[struct{}]
	}

	inboxReady struct{}
	// ledgerResult reports the end of a call. The answer to a direct call of our own is in the inbox already.
	ledgerResult struct {
		answer         limits.Answer
		relay          limits.Process // the peer for which the call was relayed; empty for our own call
		calledDirectly bool           // this process called the ledger itself
		err            error          // why the ledger did not reply
	}
	wake struct{}
)

func (Received) keeperMsg()     {}
func (Peers) keeperMsg()        {}
func (Hint) keeperMsg()         {}
func (Configure) keeperMsg()    {}
func (Drain) keeperMsg()        {}
func (Quit) keeperMsg()         {}
func (Connected) keeperMsg()    {}
func (inboxReady) keeperMsg()   {}
func (ledgerResult) keeperMsg() {}
func (wake) keeperMsg()         {}

// Ref addresses a keeper.
type Ref = actor.Ref[Msg]

// mailboxSize is the size of the keeper's mailbox: enough for several seconds of a fleet's messages.
const mailboxSize = 16 << 10

// Spawn starts a keeper. workers counts the goroutines that make its ledger calls.
func Spawn(s *actor.System, cfg Config, workers *sync.WaitGroup) (Ref, *Registry) {
	k := newKeeper(cfg, workers)
	ref := actor.Spawn(s, "keeper", func() actor.Actor[Msg] { return k }, actor.With(actor.Mailbox(mailboxSize)))
	k.registry.intake.connect(ref.Tell)
	return ref, k.registry
}

func newKeeper(cfg Config, workers *sync.WaitGroup) *Keeper {
	if cfg.SendRenewal == nil {
		cfg.SendRenewal = cfg.Send
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Keeper{
		cfg: cfg, ctx: ctx, cancel: cancel, workers: workers, registry: newRegistry(cfg.Clock), callsViaPeers: map[uint64]bool{},
		relayedPerPeer: map[limits.Process]int{}, published: map[string]Status{}, loggedCauses: map[string]bool{},
		node: limits.NewNode(cfg.Self, cfg.Params, cfg.Tag, cfg.Clock()),
	}
}

// Started implements actor.Starter.
func (k *Keeper) Started(c *actor.Context[Msg]) {
	k.self = c.Self()
	k.step(c, limits.Tick{})
}

// Stopped implements actor.Stopper. If the keeper stops without leaving the ledger, its
// slots are no longer renewed, so every governor must close its connections
// immediately.
func (k *Keeper) Stopped(reason error) {
	k.cancel()
	if k.hasLeftLedger {
		return
	}
	if reason != nil {
		k.cfg.Log.Error("slot keeper stopped; closing all backend connections", "err", reason)
	}
	k.registry.closeAll()
}

// Receive implements actor.Actor.
func (k *Keeper) Receive(c *actor.Context[Msg], m Msg) {
	switch m := m.(type) {
	case inboxReady:
		k.registry.intake.acknowledge()
		k.step(c)
	case Received:
		if err := k.read(c, m); err != nil {
			k.cfg.Log.Warn("failed to decode message from peer", "from", m.From, "err", err)
		}
	case ledgerResult:
		k.handleLedgerResult(c, m)
	case wake:
		k.timer = nil
		k.step(c, limits.Tick{})
	case Peers, Hint:
		k.step(c, k.registry.eventOf(m))
	case Configure:
		k.step(c, limits.Configure{Declared: m.Declared, Changed: m.Changed})
	case Drain:
		k.step(c, limits.Drain{})
		k.publish(true)
		_ = m.Done(struct{}{})
	case Quit:
		k.quitReplies = append(k.quitReplies, m.Done)
		k.step(c, limits.Quit{})
	case Connected:
		k.setConnected(c, m)
	}
	k.armTickTimer(c)
}

func (k *Keeper) setConnected(c *actor.Context[Msg], m Connected) {
	k.step(c, limits.Witnessing{On: m.To})
	if m.To {
		clear(k.published) // no peer has received these statuses, so publish them again
	} else {
		k.step(c, limits.Peers{})
	}
	if m.Done != nil {
		_ = m.Done(struct{}{})
	}
}

// step adds events to the inbox, passes the inbox's next batch to the limits.Node, and executes the
// resulting effects. That batch includes every command and ledger reply among the events.
func (k *Keeper) step(c *actor.Context[Msg], events ...limits.Event) {
	now, batch := k.registry.intake.take(events...)
	if k.hasLeftLedger || batch == nil {
		return
	}
	effects := k.node.Step(now, batch)
	k.registry.publishSlotExpiry(k.node, k.cfg.Params.Guard())
	k.persist()
	noted := false
	for _, x := range effects {
		noted = k.do(c, x) || noted
	}
	k.publish(noted)
}

// do executes an effect, and reports whether the snapshot for Registry.View should
// be refreshed immediately.
func (k *Keeper) do(c *actor.Context[Msg], x limits.Effect) (noted bool) {
	switch x := x.(type) {
	case limits.Entitle:
		k.registry.entitle(x)
	case limits.Send:
		if l, ok := x.Msg.(limits.Lend); ok && l.N > 0 && k.persistFailed {
			return false // drop the message: the loan is not persisted, so a restart would not wait for its end
		}
		k.send(x)
	case limits.CallLedger:
		k.call(x)
	case limits.Note:
		k.log(x)
		return true
	case limits.Began:
		k.cfg.Log.Debug("ledger session started", "session", x.Session)
	case limits.Left:
		k.hasLeftLedger = true
		for _, done := range k.quitReplies {
			_ = done(struct{}{})
		}
		c.Stop(nil)
	}
	return false
}

// persist passes the ledger sessions and the end of the loans to Config.Remember, if they have
// changed. The guard needs them after a crash. persist runs before a step's effects, so the state
// is saved before any slot depends on it. After a failure, no slots are lent until a save succeeds.
func (k *Keeper) persist() {
	if k.cfg.Remember == nil {
		return
	}
	all := k.node.Sessions()
	m := persistedState{len(all), all[0], k.node.LentUntil()}
	if m == k.persisted {
		return
	}
	err := k.cfg.Remember(all, m.lentUntil)
	if err != nil && !k.persistFailed {
		k.cfg.Log.Error("failed to write state file; lending of slots is suspended", "err", err)
	}
	k.persistFailed = err != nil
	if !k.persistFailed {
		k.persisted = m
	}
}

func (k *Keeper) log(x limits.Note) {
	level := slog.LevelInfo
	switch x.Kind {
	case limits.NoteFence, limits.NoteLost, limits.NoteConflict, limits.NoteLoanLost, limits.NoteDuplicate:
		level = slog.LevelWarn
	}
	if x.Kind == limits.NoteFence {
		k.registry.fences.Add(1)
	}
	k.cfg.Log.Log(k.ctx, level, string(x.Kind), "what", x.Text)
}

// armTickTimer sets the timer for the node's next Tick.
func (k *Keeper) armTickTimer(c *actor.Context[Msg]) {
	at := k.node.Wake()
	if k.timer != nil {
		if at >= k.wakeAt {
			return
		}
		k.timer.Stop()
	}
	k.wakeAt = at
	k.timer = c.After(max(at-k.cfg.Clock(), 0), wake{})
}

const (
	publishInterval     = time.Second
	viewRefreshInterval = 200 * time.Millisecond
)

// publish refreshes the snapshot for Registry.View and publishes changed bucket
// statuses. Both are rate limited; passing true refreshes the snapshot regardless.
func (k *Keeper) publish(now bool) {
	t := k.cfg.Clock()
	due := k.cfg.Publish != nil && t-k.publishAt >= publishInterval
	if now || due || t-k.viewAt >= viewRefreshInterval {
		k.viewAt = t
		v := k.node.View(t)
		k.registry.view.Store(&v)
	}
	if !due {
		return
	}
	k.publishAt = t
	for _, b := range k.registry.View().Buckets {
		s := StatusOf(b)
		if k.cfg.Paused != nil {
			s.Paused = k.cfg.Paused(b.Bucket)
		}
		if s != k.published[b.Bucket] {
			k.published[b.Bucket] = s
			k.cfg.Publish(b.Bucket, s)
		}
	}
}

// Inspect implements actor.Inspector.
func (k *Keeper) Inspect() any { return k.node.View(k.cfg.Clock()) }
