package limits

import (
	"maps"
	"time"
)

// Event is an input to [Node.Step].
type Event interface{ event() }

// Tick signals that time has passed. The next one is due at [Node.Wake].
type Tick struct{}

// Answer is the result of a ledger call. Failed means that no reply arrived in time;
// the operation may still take effect, now or later.
type Answer struct {
	Call   uint64
	Reply  Reply
	Failed bool
}

// Received is a message from another process.
type Received struct {
	From Process
	Msg  Msg
}

// Usage is a report from a bucket's governor (its pool manager). Version identifies the last
// [Entitle] that the governor has applied. The report is also a guarantee: from now on, the
// governor's connections will not exceed the largest of Open, Slots and that Entitle's Slots.
type Usage struct {
	Bucket  string
	Version uint64
	Open    int // connections, counted from before the dial until they are closed
	InUse   int // open connections that are leased or being opened for a request
	Waiting int // requests in the queue
	Age     time.Duration
	Tenants int           // total weight of active tenants; see Need.Tenants
	Keys    int           // number of pool keys in regular use; see Need.Keys
	Rate    int           // clients' requests per second with those keys
	Kept    int           // the part of InUse that will not serve another request soon; see Need.Kept
	Stalled time.Duration // how long requests have waited without any connection being released
	Slots   int           // the governor's limit, which is above the Entitle's while it retains slots
	Reserve ReserveState
	Fixed   int // the part of InUse and Waiting that has been leased for longer than Patience, or is reserved
	// Patience is the time within which leases usually end while requests wait.
	Patience time.Duration
	// Unserved is how long no waiting request has been served. It is 0 unless a further slot would serve one.
	Unserved time.Duration
}

// Peers lists the other processes that gossip considers alive. Safety does not depend
// on it.
type Peers struct {
	Processes []Process
	// Siblings are the node's other processes after an upgrade. They are further peers, which may have
	// this process's name because only one of them acts as a witness; see [Witnessing].
	Siblings []Process
}

// Hint carries another process's spare slots and needs, by bucket. The sender must not modify the
// maps afterwards.
type Hint struct {
	From  Process
	Spare Counts
	Needs map[string]Need
	// Partial means that the hint concerns only the buckets in Needs. The others are unchanged.
	Partial bool
}

// after returns one hint that has the effect of an earlier hint followed by h.
func (h Hint) after(earlier Hint) Hint {
	if !h.Partial {
		return h
	}
	spare := maps.Clone(earlier.Spare)
	for bucket := range h.Needs {
		delete(spare, bucket)
	}
	return Hint{h.From, merged(spare, h.Spare), merged(maps.Clone(earlier.Needs), h.Needs), earlier.Partial}
}

// Configure carries this node's configured max_connections, and the buckets for which
// an operator has just changed it.
type Configure struct {
	Declared Counts
	Changed  []string
}

// Drain tells the node that it will stop. It recalls its loans, and makes no new ones.
type Drain struct{}

// Quit reports that all governors have permanently closed all connections.
type Quit struct{}

// Witnessing turns the node's witness off or on, so that only one of a node's two
// processes is the witness during an upgrade. A witness that is turned on starts empty,
// as after a restart. A process whose witness has acknowledged heartbeats must not turn
// the witness on again.
type Witnessing struct{ On bool }

func (Witnessing) event() {}
func (Tick) event()       {}
func (Answer) event()     {}
func (Received) event()   {}
func (Usage) event()      {}
func (Peers) event()      {}
func (Hint) event()       {}
func (Configure) event()  {}
func (Drain) event()      {}
func (Quit) event()       {}

// Effect is an action that the node's owner must execute.
type Effect interface{ effect() }

// CallLedger requests a ledger call, which is relayed through Via if that is not empty.
// The owner reports the result with one [Answer].
type CallLedger struct {
	Call uint64
	Op   Op
	Via  Process
}

// Send is a message for another process.
type Send struct {
	To  Process
	Msg Msg
}

// Entitle tells a bucket's governor how many connections it may have open. With Force,
// excess connections must be closed immediately. Without it, those in use may stay open
// until they are released.
type Entitle struct {
	Bucket  string
	Version uint64
	Slots   int
	Force   bool
	// LendReserve tells the governor not to retain any slot, because a peer needs one more urgently.
	LendReserve bool
	// LastSlot tells the governor that it may serve requests with an added slot, instead of reserving it for inspection.
	LastSlot bool
}

// Began means that the process has a new session.
type Began struct{ Session Session }

// Note is an event to log for operators.
type Note struct {
	Kind NoteKind
	Text string
}

// Left means that the ledger has recorded this process's departure. It is the last
// effect.
type Left struct{}

func (CallLedger) effect() {}
func (Send) effect()       {}
func (Entitle) effect()    {}
func (Began) effect()      {}
func (Note) effect()       {}
func (Left) effect()       {}

// NoteKind classifies a Note.
type NoteKind string

// The kinds of notes.
const (
	NoteJoined    NoteKind = "joined"
	NoteSettled   NoteKind = "serving"
	NoteLost      NoteKind = "ledger unreachable"
	NoteFound     NoteKind = "ledger reached"
	NoteRecover   NoteKind = "ledger recovers"
	NoteOpen      NoteKind = "ledger open"
	NoteFence     NoteKind = "fenced"
	NoteReaped    NoteKind = "session reaped"
	NoteConflict  NoteKind = "configuration conflict"
	NoteLoanLost  NoteKind = "loan ended"
	NoteDuplicate NoteKind = "name taken"
)
