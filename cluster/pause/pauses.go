package pause

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/routing/rules"
)

// Fleet is the part of *fleet.Fleet that Pauses uses.
type Fleet interface {
	Alone() bool
	Serving() bool
	Lapsed() bool
	Handle(topic string, h fleet.Handler)
	CallAll(ctx context.Context, topic string, payload []byte) []fleet.Result
}

// Options holds the dependencies that a node passes to Pauses.
type Options struct {
	Sessions *session.Server
	Fleet    Fleet
	// Store holds the pauses.
	Store register.Value
	// MovesStore and MovesJournal hold the fleet's moves: a checkpoint, and the moves that the checkpoint lacks. They
	// are nil on a standalone node.
	MovesStore, MovesJournal register.Value
	// Copy and CopyJournal are the node's own copy of the moves. Their Swap ignores the old value.
	Copy, CopyJournal register.Value
	// List is the file that lists the pauses of applications and addresses, which Copy omits. It is
	// nil on a standalone node.
	List    register.Value
	Buckets BucketOptions
	Log     *slog.Logger
	// Vacate closes the node's idle connections in a database, and returns when they are closed.
	Vacate func(database string)
	// KeepVacant keeps buckets from opening min_idle connections in a database for some seconds.
	KeepVacant func(database string)
	// FindDatabase reports whether the mapping names a database, and otherwise returns the most similar name.
	FindDatabase func(name string) (found bool, nearest string)
	// FindUser is like FindDatabase, for a user. Every user is found unless the directory is keyed by user.
	FindUser func(name string) (found bool, nearest string)
	// FindServerName is like FindDatabase, for the server name of a login.
	FindServerName func(name string) (found bool, nearest string)
	// DirectoryUse returns the directory's key, or "", and whether the directory maps a name to a bucket. It may be nil.
	DirectoryUse func(bucket string) (key configs.DirectoryKey, used bool)
	// Explain returns the kind of routing rule that chooses a login's bucket. If the login keeps that bucket only
	// until an operator confirms a removal from the mapping, removed is the removed name.
	Explain func(session.Client) (by rules.RoutedBy, removed string)

	journalLimit, pageLimit int // tests lower maxJournal and maxPage
}

// Pauses is a node's copy of the fleet's pauses and moves. It is safe for concurrent use.
type Pauses struct {
	o           Options
	store       sharedStore
	copy        localCopy
	list        pauseList
	buckets     bucketPauses
	quarantines quarantineCache
	origins     origins
	record      atomic.Pointer[record]
	recordMu    sync.Mutex // serializes writers of record

	current         atomic.Bool // the node's copy of the pauses and moves is known to be up to date
	mu              sync.Mutex
	unverifiedCount uint64    // how often the record was marked as possibly outdated
	failure         error     // the error of the last attempt to bring the record up to date
	waitingSince    time.Time // when catching up began to wait for unresponsive nodes; see repairTimeout
}

const (
	// pollInterval is the normal time between reads of the store. A node that is catching up checks
	// every catchUpPollInterval whether it has joined the fleet, and then polls at once. If other
	// nodes do not respond, it polls again after retryAfter.
	pollInterval, retryAfter, catchUpPollInterval = time.Second, 100 * time.Millisecond, 10 * time.Millisecond
	// repairTimeout is how long this node waits for unreachable nodes to write their pauses and moves back to the
	// store, which may have lost data.
	repairTimeout = 5 * pollInterval
)

var errUnresponsivePeers = errors.New("waiting for other nodes, because Redis may have lost data")

// Attach connects Pauses to its node. Invalidate may be called before Attach. A standalone node reads
// its pauses now; a fleet member reads them in Run.
func (p *Pauses) Attach(o Options) error {
	p.mu.Lock()
	p.o = o
	p.mu.Unlock()
	p.store.pauses.store = o.Store
	p.store.checkpoint.store = o.MovesStore
	p.store.journal.store = o.MovesJournal
	p.copy.checkpoint, p.copy.journal = o.Copy, o.CopyJournal
	p.list.store = o.List
	limit := cmp.Or(o.journalLimit, maxJournal)
	p.store.backlog.limit, p.copy.backlog.limit = limit, limit
	ctx := context.Background()
	saved, err := p.copy.load(ctx)
	if err = errors.Join(err, p.attachBuckets(ctx)); err != nil && o.Fleet.Alone() {
		return fmt.Errorf("limits.state_dir: %w", err)
	} else if err != nil {
		o.Log.Warn("failed to read the saved record of moves; using the fleet's", "err", err)
	}
	p.adopt(ctx, saved)
	o.Fleet.Handle(topicExchange, fleet.JSONHandler(p.handleExchange))
	o.Fleet.Handle(topicPauseList, fleet.JSONHandler(p.quiesce))
	o.Fleet.Handle(topicLogins, fleet.JSONHandler(p.handleLogins))
	o.Fleet.Handle(topicRoutes, fleet.JSONHandler(p.handleRoutes))
	o.Fleet.Handle(topicProgress, fleet.JSONHandler(p.handleProgress))
	if !o.Fleet.Alone() {
		p.Invalidate()
		o.Sessions.WatchMembership(p.checkSlotsExpired)
		return nil
	}
	p.current.Store(true)
	return p.update(ctx, record{})
}

// Invalidate makes all requests wait, because the node may have missed a pause. It is called before
// the node joins or rejoins the fleet. Requests run again once the node has joined and then read the
// current pauses.
func (p *Pauses) Invalidate() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.markUnverified()
}

// markUnverified marks the record as possibly outdated. mu must be held.
func (p *Pauses) markUnverified() {
	p.unverifiedCount++
	p.waitingSince = time.Time{}
	p.current.Store(false)
	if p.o.Sessions != nil {
		p.o.Sessions.DoubtPauses(p.o.Fleet.Serving)
	}
}

// checkSlotsExpired reports whether this node's slot timeout has expired. If so, a PAUSE may have
// skipped this node, so it also makes requests wait, as Invalidate does. Without this check, a process
// that resumes after a freeze would run requests before it noticed that the fleet had dropped it.
func (p *Pauses) checkSlotsExpired() bool {
	if !p.o.Fleet.Lapsed() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current.Load() {
		p.markUnverified()
	}
	return true
}

func (p *Pauses) isCurrent() bool { return !p.checkSlotsExpired() && p.current.Load() }

// NotReadyReason returns why the node must not serve clients, "" if it may.
func (p *Pauses) NotReadyReason() string {
	if p.current.Load() {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure != nil {
		return "cannot read the fleet's pauses: " + p.failure.Error()
	}
	return "reading the fleet's pauses"
}

// Run keeps the node's copy of the pauses and moves up to date until ctx ends.
func (p *Pauses) Run(ctx context.Context) {
	var due, checkpointDue time.Time
	for tried := uint64(0); ; {
		if doubts, member := p.membership(); member && doubts != tried || !time.Now().Before(due) {
			if member {
				tried = doubts
			}
			due = time.Now().Add(pollInterval)
			if err := p.poll(ctx); errors.Is(err, errUnresponsivePeers) {
				due = time.Now().Add(retryAfter)
			}
		}
		if p.current.Load() && !time.Now().Before(checkpointDue) && !p.checkpoint(ctx) {
			checkpointDue = time.Now().Add(checkpointRetry)
		}
		wait := time.Until(due)
		if !p.current.Load() {
			wait = catchUpPollInterval
		}
		if !sleep.For(ctx, wait) {
			return
		}
	}
}

// membership reports whether this node is a fleet member, which every PAUSE calls. A member cannot
// miss a pause: earlier ones are in the store, and later ones arrive by call. doubts is the current
// p.unverifiedCount, which finishCatchUp uses to detect an Invalidate during the poll.
func (p *Pauses) membership() (doubts uint64, member bool) {
	p.mu.Lock()
	doubts = p.unverifiedCount
	p.mu.Unlock()
	return doubts, !p.checkSlotsExpired() && p.o.Fleet.Serving()
}

// poll synchronizes the node's pauses and moves with the store. It also asks the other nodes if this
// node is catching up, or if the store fails while a pause or quarantine is in force. It then logs
// changes in quarantines, and keeps min_idle connections out of paused databases. It returns an error
// only if the node has joined the fleet but could not catch up.
func (p *Pauses) poll(ctx context.Context) error {
	doubts, member := p.membership()
	var storeErr error
	if p.o.Fleet.Alone() {
		p.adopt(ctx, record{}) // an empty update retries a failed save
	} else {
		storeErr = p.update(ctx, record{})
	}
	if storeErr == nil {
		storeErr = p.shareBuckets(ctx)
	}
	var peers peerCounts
	catchingUp := member && !p.current.Load()
	if catchingUp || storeErr != nil && p.holdsClients() {
		peers = p.exchange(ctx, storeTimeout, nil).peers()
	}
	_ = p.saveBuckets(ctx) // it logs a failure
	if member {
		p.settleInherited(ctx)
	}
	p.quarantines.logChanges(p.o.Log, p.quarantinedTenants())
	for _, e := range p.snapshot().pauses {
		if !e.Resumed && e.Kind == session.PauseDatabase {
			p.o.KeepVacant(e.Name)
		}
	}
	if !catchingUp {
		return nil
	}
	if storeErr == nil || peers.current+peers.unsupported > 0 {
		p.adopt(ctx, record{pauses: p.list.restore(ctx, p.o.Log, p.snapshot().pauses)})
	}
	return p.finishCatchUp(doubts, storeErr, peers)
}

// holdsClients reports whether a pause or a quarantine is in force.
func (p *Pauses) holdsClients() bool {
	return p.snapshot().pauses.activeCount() > 0 || len(p.quarantinedTenants()) > 0 || p.bucketSnapshot().hasPause()
}

// finishCatchUp decides whether a poll has obtained all pauses and moves. If so, it marks the node as
// up to date, and lets requests run. The store may have lost data, so the other nodes' answers count
// too; DESIGN.md explains the rule.
//
// doubts is p.unverifiedCount from before the poll. If the count has changed since, the poll may have
// missed a pause, and finishCatchUp does nothing.
func (p *Pauses) finishCatchUp(doubts uint64, storeErr error, peers peerCounts) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if doubts != p.unverifiedCount {
		return nil
	}
	switch {
	case peers.current > 0, peers.unsupported > 0 && peers.outdated+peers.unresponsive == 0:
	case storeErr != nil:
		err, p.waitingSince = storeErr, (time.Time{})
		if p.failure == nil || errors.Is(p.failure, errUnresponsivePeers) {
			p.o.Log.Warn("failed to read the fleet's pauses; not serving clients", "err", err)
		}
	case peers.unresponsive == 0:
	case p.waitingSince.IsZero():
		p.waitingSince = time.Now()
		fallthrough
	case time.Since(p.waitingSince) < repairTimeout:
		err = errUnresponsivePeers
	default:
		p.o.Log.Warn("other nodes did not answer; relying on the pauses and moves in Redis", "nodes", peers.unresponsive)
	}
	p.failure = err
	if err == nil {
		p.o.Sessions.DoubtPauses(nil)
		p.current.Store(true)
	}
	return err
}

// update merges a command's changes (order) with this node's record and the stored record. It writes
// the result to the store, and then applies it on this node. If the store fails, the node's record
// stays unchanged.
func (p *Pauses) update(ctx context.Context, order record) error {
	merged, err := p.store.sync(ctx, p.snapshot().merge(order))
	if err == nil {
		p.adopt(ctx, merged)
	}
	return err
}

// Export returns the pauses and the moves for the new process of an upgrade.
func (p *Pauses) Export() (pauses, moves []byte) {
	r := p.snapshot()
	return r.pauses.encode(), r.moves.encode()
}

// Import merges the pauses and moves that Export returned in the old process.
func (p *Pauses) Import(pauses, moves []byte) error {
	s, pausesErr := decode(pauses)
	m, movesErr := decodeMoves(moves)
	p.adopt(context.Background(), record{s, m})
	return errors.Join(pausesErr, movesErr)
}

func (p *Pauses) snapshot() record {
	if r := p.record.Load(); r != nil {
		return *r
	}
	return record{}
}

// adopt merges news into this node's record, and returns the merged record. Changes take effect on the
// sessions at once. The record is also saved to the node's disk; a failure to save is only logged.
func (p *Pauses) adopt(ctx context.Context, news record) record {
	p.recordMu.Lock()
	before := p.snapshot()
	now := before.merge(news)
	if !now.equal(before) {
		p.enforce(before, now)
		p.record.Store(&now)
	}
	p.recordMu.Unlock()
	if err := p.copy.save(ctx, p.snapshot); err != nil {
		p.o.Log.Error("failed to save the record of moves in limits.state_dir", "err", err)
	}
	p.list.update(ctx, p.o.Log, p.snapshot)
	return now
}

// enforce applies new pauses and moves to the sessions, and logs the pauses that have started and ended.
func (p *Pauses) enforce(before, now record) {
	var pauses []session.Pause
	was, is := before.pauses.byKey(), now.pauses.byKey()
	for _, e := range now.pauses {
		if e.Resumed {
			continue
		}
		pauses = append(pauses, e.Pause)
		if last, known := was[e.Key()]; !known || last.Resumed {
			p.o.Log.Info("pause started", "kind", e.Kind, "name", e.Name, "by", e.By)
		}
	}
	for _, e := range before.pauses {
		if end, known := is[e.Key()]; !e.Resumed && (!known || end.Resumed) {
			p.o.Log.Info("pause ended", "kind", e.Kind, "name", e.Name, "by", end.By)
		}
	}
	var homes session.Homes
	if now.moves.recorded > 0 {
		homes = now.moves.home
	}
	p.o.Sessions.SetHolds(pauses, homes)
}
