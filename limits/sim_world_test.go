package limits

import (
	"container/heap"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"
)

// This file is the simulator. It runs nodes, their governors, the ledger's store and the network on a
// virtual clock, from one seed.

// simEvent is a scheduled event.
type simEvent struct {
	at  time.Duration
	seq int
	do  func()
}

type simHeap []simEvent

func (h simHeap) Len() int { return len(h) }
func (h simHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].seq < h[j].seq
}
func (h simHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *simHeap) Push(x any)   { *h = append(*h, x.(simEvent)) }
func (h *simHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = simEvent{}
	*h = (*h)[:last]
	return e
}

// world is one simulated fleet.
type world struct {
	rnd           *rand.Rand
	now           time.Duration
	events        simHeap
	count         int
	disabledRules ruleSet
	size          int // the initial limit
	pace          time.Duration
	kinds         []int

	p     Params
	limit map[string]int // max_connections of the buckets
	// bound is the connection count that each bucket is checked against. After a limit is
	// lowered, it stays higher until the excess connections have closed.
	bound   map[string]int
	hosts   []*host
	servers map[string]*server
	// keepAlive is how long servers keep the connections of a silent host.
	keepAlive       time.Duration
	store           *store
	oldMaster       *store // a replaced master that still responds
	oldMasterUntil  time.Duration
	cut             map[[2]int]bool // one-way network partitions between hosts
	noStore         map[int]bool    // hosts that cannot reach the store
	slowUntil       time.Duration   // the store is slow until this time
	storeRefuses    bool            // while the store is down, calls fail at once instead of timing out
	loss            float64
	aborted         int // connections in use that were closed by force
	logins          int
	calm            bool
	noReports       bool    // gossip delivers no reports of spare slots
	lacksTurns      bool    // hosts report no unserved time, and count no running request as fixed
	wrongFixed      bool    // until the fleet is calm, governors report arbitrary fixed slots and waits
	cpu             float64 // the share of a core that each keeper gets; 0 means unlimited
	stopAtViolation bool    // stop at the first violation
	checksOnlyLimit bool    // skip the checks after each step, which are slow with many buckets
	peak            map[string]int

	log        []string // the injected faults, for the failure report
	violations []string
	paused     time.Duration // violations before this time may be due to a paused process
	excused    int
	tags       uint64
	steps      map[string]int
	trace      func(format string, args ...any) // logs each message; may be nil
	executed   func(Op)                         // gets each call that a store executes; may be nil
}

// store is a simulated Redis server.
type store struct {
	up         bool
	replid     string
	ledger     *Ledger
	snapshots  []*Ledger
	rolledBack Epoch // the epoch in which the store was rolled back
}

// host is a machine that runs one process of a node at a time.
type host struct {
	w     *world
	index int
	name  string
	rate  float64       // speed of the host's clock
	base  time.Duration // offset of the host's clock

	unseen    map[*host]bool // peers that gossip omits on this host, and that it cannot send to
	outdated  map[*host]bool // peers whose reports no longer reach this host
	successor *host          // if set, this host stands for a previous process of that one
	busy      int            // the kept connections of b0 whose clients keep running requests
	longShare float64        // the probability that a request is a long report or transaction
	queryTime time.Duration  // typical length of a request, in a world that calls runQueries

	proc *proc
	want map[string]int // demand by bucket
	kept map[string]int // the part of want that keeps its connections
	conf map[string]int // max_connections in the host's configuration
	lost time.Duration  // time that passed while the host's clock was stopped
}

// proc is one process of a node.
type proc struct {
	h           *host
	node        *Node
	alive       bool
	frozenUntil time.Duration // the process is paused until this time
	// clockPause is the length of a pause during which the process's clock stops too.
	clockPause time.Duration
	govs       map[string]*gov
	quitting   bool
	left       bool

	inbox  Inbox
	busy   bool          // the keeper is using its CPU time for the last batch
	wakeAt time.Duration // when the keeper's timer fires, by the host's clock; 0 if it is not set
	sent   int           // number of ledger calls, and of messages to simulated nodes
	notes  map[NoteKind]int
}

func (h *host) clock() time.Duration { return h.base + time.Duration(float64(h.w.now)*h.rate) - h.lost }

// simSetup configures a world.
type simSetup struct {
	hosts, buckets, limit int // numbers of hosts and buckets, and the limit of each bucket
	witnesses             int
	pace                  time.Duration // maximum time between two faults
	kinds                 []int         // the kinds of faults to inject (see injectFaults); empty means all
	cpu                   float64       // see world.cpu
	p                     Params
}

func simParams(witnesses int) Params {
	p := Params{Hold: 8 * time.Second, Heartbeat: time.Second, Loan: 2 * time.Second, Closing: 500 * time.Millisecond, Lag: time.Second, KeepAlive: 5 * time.Second}
	for i := range witnesses {
		p.Witnesses = append(p.Witnesses, hostName(i))
	}
	return p
}

func hostName(i int) string { return fmt.Sprintf("n%d", i) }

func newWorld(seed uint64, s simSetup, off ruleSet) *world {
	w := &world{
		size: s.limit, pace: s.pace, kinds: s.kinds, cpu: s.cpu,
		rnd: rand.New(rand.NewPCG(seed, 1)), disabledRules: off, p: s.p, limit: map[string]int{}, bound: map[string]int{}, cut: map[[2]int]bool{}, noStore: map[int]bool{},
		peak: map[string]int{}, loss: 0.01, servers: map[string]*server{}, keepAlive: s.p.KeepAlive,
	}
	for b := range s.buckets {
		name := fmt.Sprintf("b%d", b)
		w.limit[name], w.bound[name] = s.limit, s.limit
		w.servers[name] = newServer(w, name)
	}
	w.store = &store{up: true, replid: w.tag(), ledger: w.emptyLedger()}
	for i := range s.hosts {
		h := &host{w: w, index: i, name: hostName(i), rate: 1 + (w.rnd.Float64()-0.5)*0.004, base: time.Duration(w.rnd.Int64N(int64(time.Hour))), want: map[string]int{}, kept: map[string]int{}, conf: maps.Clone(w.limit)}
		w.hosts = append(w.hosts, h)
	}
	for _, h := range w.hosts {
		w.after(w.upTo(2*time.Second), h.start)
	}
	w.snapshot()
	return w
}

func (w *world) emptyLedger() *Ledger {
	l := NewLedger()
	l.disabledRules = w.disabledRules
	return l
}

func (w *world) tag() string {
	w.tags++
	return fmt.Sprintf("t%d", w.tags)
}

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.rnd.Int64N(int64(d) + 1)) }
func (w *world) chance(p float64) bool              { return w.rnd.Float64() < p }

func (w *world) after(d time.Duration, f func()) {
	w.count++
	heap.Push(&w.events, simEvent{w.now + d, w.count, f})
}

func (w *world) run(until time.Duration) {
	for len(w.events) > 0 && w.events[0].at <= until && !w.shouldStop() {
		e := heap.Pop(&w.events).(simEvent)
		w.now = e.at
		e.do()
	}
	w.now = until
}

// shouldStop reports whether the run can stop.
func (w *world) shouldStop() bool { return w.stopAtViolation && len(w.violations) > 0 }

func (w *world) fault(format string, args ...any) {
	if len(w.violations) > 0 {
		return // only the events before the violation matter
	}
	w.log = append(w.log, fmt.Sprintf("%8.3f ", w.now.Seconds())+fmt.Sprintf(format, args...))
}
