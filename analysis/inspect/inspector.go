package inspect

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Options configure an Inspector. Any function may be nil. None is called with a lock held, and none may
// call Close.
type Options struct {
	// Connect returns a connection with the bucket's login, or ErrNoLogin. The Inspector releases it
	// after each round.
	Connect func(ctx context.Context) (storedcode.Conn, error)
	// ConnectNow is like Connect, but returns ErrNotAsked instead of waiting for a slot.
	ConnectNow func(ctx context.Context) (ServerConn, error)
	// Pool returns the number of the bucket's connections that this node may use. If that is 1, the
	// Inspector is inactive. Status also calls it, so it must not block.
	Pool func() (size int)
	// Sharers is like storedcode.Library.Sharers.
	Sharers func() int

	// OnStatus is called after a round that has changed Status.Reason.
	OnStatus func(Status)
	// OnQuery is called for each query that is sent.
	OnQuery func(roundtrip.Kind)
}

// Inspector answers the questions about one bucket's transactions on one node. It has a goroutine only
// during a round. Its methods accept a nil receiver, and are safe for concurrent use.
type Inspector struct {
	options Options
	enabled atomic.Bool // written with mu held
	queries atomic.Uint64
	login   atomic.Pointer[Login]
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	rounds  sync.WaitGroup

	connection       semaphore // a round and AskBlockers share one connection; it guards the next two fields
	testedServer     string    // the identity of the server that has passed the self-test; "" after any failed round
	lastTestedServer string    // the same, but kept unless a failure refutes the test

	mu             sync.Mutex
	pending        map[*Question]struct{}
	timer          *time.Timer // starts the next round; nil if none is scheduled
	timerAt        time.Time
	running        bool
	selfTestWanted bool // AskBlockers needs a round
	pace           pace
	blockersGate   retry.Pacer // paces AskBlockers while its query fails
	problem        error       // the error of the last round
	reportedReason Reason      // the last Reason that was passed to OnStatus
	emptyCount     uint64
	notEmptyCount  uint64
	recent         recentAnswers
}

// New returns an Inspector that is not yet enabled.
func New(o Options) *Inspector {
	ctx, cancel := context.WithCancel(context.Background())
	in := &Inspector{options: o, ctx: ctx, cancel: cancel, connection: make(semaphore, 1), pending: map[*Question]struct{}{}}
	in.SetLogin(Login{})
	return in
}

// Close disables the Inspector permanently, and waits for a running round.
func (in *Inspector) Close() {
	if in == nil {
		return
	}
	in.cancel()
	in.SetEnabled(false)
	in.rounds.Wait()
}

// Enabled returns the setting, whether or not the Inspector is active.
func (in *Inspector) Enabled() bool { return in != nil && in.enabled.Load() }

// SetEnabled changes the setting. While it is off, questions stay Pending.
func (in *Inspector) SetEnabled(on bool) {
	if in == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.enabled.Store(on && in.ctx.Err() == nil)
	in.schedule()
}

// Retry ends the pauses after failures, because an operator may have corrected their cause.
func (in *Inspector) Retry() {
	if in == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.pace.endFailurePause()
	in.blockersGate.EndPause()
	in.schedule()
}

// SetOthersWait reports whether a client or another node waits for a connection. Rounds are then urgent.
func (in *Inspector) SetOthersWait(wait bool) {
	if in == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.pace.othersWait = wait
	in.schedule()
}

// Ask registers the transaction of a session whose last response has been complete for the time idle. Set
// ignoreTempdb if the client cannot notice the loss of its work on #tables. wake is called once, when the
// answer is Empty or NotEmpty, and must not block. The caller must withdraw the question in any case.
func (in *Inspector) Ask(spid uint16, ignoreTempdb bool, idle time.Duration, wake func()) *Question {
	return in.register(&Question{spid: spid, ignoreTempdb: ignoreTempdb, wake: wake}, idle)
}

// AskBesideTables is Ask for a client that can notice only the loss of work on the named #tables. An answer of Empty
// may leave it to Answer.Condition to rule out such work.
func (in *Inspector) AskBesideTables(spid uint16, tables []string, idle time.Duration, wake func()) *Question {
	return in.register(&Question{spid: spid, tables: tables, wake: wake}, idle)
}

func (in *Inspector) register(q *Question, idle time.Duration) *Question {
	if in == nil {
		return nil
	}
	now := time.Now()
	q.inspector, q.askedAt, q.idleSince = in, now, now.Add(-idle)
	in.mu.Lock()
	defer in.mu.Unlock()
	in.pending[q] = struct{}{}
	in.schedule()
	return q
}

// nextRound returns when the next round should start, or false if none is needed. mu is held.
func (in *Inspector) nextRound() (at time.Time, needed bool) {
	if in.running || !in.Enabled() {
		return at, false
	}
	if in.selfTestWanted {
		return in.pace.nextUrgent, true
	}
	for q := range in.pending {
		if start := in.pace.startFor(q); q.misses < maxMisses && (!needed || start.Before(at)) {
			at, needed = start, true
		}
	}
	return at, needed
}

// schedule sets the timer to the next round. mu is held.
func (in *Inspector) schedule() {
	at, needed := in.nextRound()
	if in.timer != nil {
		if needed && at.Equal(in.timerAt) {
			return
		}
		in.timer.Stop()
		in.timer = nil
	}
	if needed {
		in.timerAt = at
		in.timer = time.AfterFunc(time.Until(at), in.onTimer)
	}
}

func (in *Inspector) onTimer() {
	if in.beginRound() {
		defer in.rounds.Done()
		in.runRound()
	}
}

// beginRound reports whether a round is due. The timer may have been replaced after it fired.
func (in *Inspector) beginRound() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.timer != nil {
		in.timer.Stop()
		in.timer = nil
	}
	at, needed := in.nextRound()
	if !needed || time.Now().Before(at) {
		in.schedule()
		return false
	}
	in.running = true
	in.rounds.Add(1)
	return true
}
