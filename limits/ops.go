package limits

// Op is a ledger operation. Every op is safe if it is delayed, duplicated or lost.
type Op interface{ name() string }

// Hello asks for the ledger's epoch and state.
type Hello struct{}

// Join opens a session that owns no slots, in the epoch that a Hello returned (R14). A
// recovering ledger refuses the Join of a session that it is waiting for, because a
// delayed Join must not take the place of that session's Reassert.
type Join struct {
	Epoch    Epoch   `json:"epoch"`
	Session  Session `json:"session"`
	Config   string  `json:"config"`   // must be equal on all nodes; see Params.Fingerprint
	Declared Counts  `json:"declared"` // configured max_connections; negative for a bucket no longer served
}

// Sync renews a session, returns slots and requests more. Repeating the last Seq
// returns the same reply, and a lower Seq is stale (R4).
type Sync struct {
	Epoch   Epoch             `json:"epoch"`
	Session Session           `json:"session"`
	Seq     uint64            `json:"seq"`
	Ack     uint64            `json:"ack"`  // version of the member list that the node has
	Pins    map[string]string `json:"pins"` // boot IDs of the witnesses that the node relies on
	Items   []Item            `json:"items"`
	// Forgets tells the ledger that it may remove unused buckets. The node promises that, in a
	// recovery, it will restore a bucket's limit only if it serves the bucket or owns slots in it.
	// It is always set, because the scripts of 0.20.0 remove no bucket without it.
	Forgets bool `json:"forgets"`
}

// Item is the part of a Sync for one bucket. All numbers but Return are absolute values that
// replace earlier ones.
type Item struct {
	Bucket string `json:"b"`
	Return int    `json:"ret,omitempty"`
	Demand int    `json:"dem,omitempty"` // slots that the session asks to own; see bucketState.demand
	Age    int64  `json:"age,omitempty"` // how long the oldest queued request has waited, in milliseconds
	Ahead  int    `json:"ahead,omitempty"`
	Moves  []Move `json:"moves,omitempty"`
	// Fixed is the part of Demand that does not turn over: slots that have been leased for longer than Patience, and
	// reserved or lent ones. It includes reserved slots that the session still lacks.
	Fixed int `json:"fixed,omitempty"`
	// Spare is the part of Demand that no request needs yet; see headroom.go.
	Spare int `json:"spare,omitempty"`
	// Unserved is how long the session has lacked a slot without serving any waiting request, in milliseconds.
	Unserved int64 `json:"unserved,omitempty"`
	// Patience is the time within which the session's slots usually turn over, in milliseconds. It is never 0.
	Patience int64 `json:"patience,omitempty"`
	// Overtakes means that a free slot has waited too long for the sessions with earlier turns, which may be dead.
	Overtakes bool `json:"overtakes,omitempty"`
}

// Move transfers ownership of lent slots to the borrower.
type Move struct {
	Loan string  `json:"loan"`
	To   Session `json:"to"`
	N    int     `json:"n"`
}

// Reassert tells a recovering ledger what a session owns.
type Reassert struct {
	Epoch    Epoch             `json:"epoch"`
	Session  Session           `json:"session"`
	Config   string            `json:"config"`
	Seq      uint64            `json:"seq"`
	Pins     map[string]string `json:"pins"`
	Owned    Counts            `json:"own"`
	Declared Counts            `json:"declared"`
	Limits   map[string]Limit  `json:"limits"` // the last limits received from the ledger
	Memory   bool              `json:"memory"`
	Members  []Session         `json:"members"` // if Memory is set, includes every session that owns slots (R13)
}

// Recover begins a new epoch. It takes effect only if the ledger is empty, the store's replication
// ID has changed, or the ledger's epoch is behind Recover.Have.
type Recover struct {
	Have    Epoch            `json:"have"`
	Memory  bool             `json:"memory"` // true if Members includes every session that owns slots
	Replid  string           `json:"replid"` // replication ID of the intended store
	Tag     string           `json:"tag"`    // tag of the new epoch
	Config  string           `json:"config"`
	Members []Session        `json:"members"`
	Limits  map[string]Limit `json:"limits"`
	Open    bool             `json:"open"` // skip recovery: an operator asserts that no node holds slots
}

// Close ends a recovery although the sessions in Missing have not reported (R12b). Booked lists the
// sessions that may still be alive according to the witnesses. The ledger credits each of those
// with the slots in its last heartbeat. A quorum of witnesses has declared the other missing
// sessions dead.
type Close struct {
	Epoch   Epoch              `json:"epoch"`
	Missing []Session          `json:"missing"`
	Booked  map[Session]Counts `json:"booked"`
}

// Consent is a witness's agreement that a session may be declared dead.
type Consent struct {
	Boot string `json:"boot"`
	Old  bool   `json:"old"` // the witness has been running for longer than any promise lasts
}

// Reap declares a silent session dead and frees its slots (R10).
type Reap struct {
	Epoch    Epoch              `json:"epoch"`
	Session  Session            `json:"session"`
	Renewals uint64             `json:"renewals"` // the renewal count observed throughout the silence
	Quorum   int                `json:"quorum"`
	Consents map[string]Consent `json:"consents"` // keyed by witness name
}

// Leave ends a session that is proven to have no open connections and no lent slots.
type Leave struct {
	Session Session `json:"session"`
}

// Declare reports a node's configured max_connections. If Change is set, an operator
// has just edited the values, and they take effect immediately. Otherwise a value takes
// effect when all sessions agree on it.
type Declare struct {
	Epoch    Epoch   `json:"epoch"`
	Session  Session `json:"session"`
	No       uint64  `json:"no"` // sequence number; an outdated Declare is ignored
	Declared Counts  `json:"declared"`
	Change   bool    `json:"change"`
}

// List returns the state of every session.
type List struct {
	// Brief omits State.Held, whose size grows with sessions times buckets.
	Brief bool `json:"brief,omitempty"`
}

func (Hello) name() string    { return "hello" }
func (Join) name() string     { return "join" }
func (Sync) name() string     { return "sync" }
func (Reassert) name() string { return "reassert" }
func (Recover) name() string  { return "recover" }
func (Close) name() string    { return "close" }
func (Reap) name() string     { return "reap" }
func (Leave) name() string    { return "leave" }
func (Declare) name() string  { return "declare" }
func (List) name() string     { return "list" }

// Limit is a bucket's max_connections in the ledger. Ver increases with each change.
type Limit struct {
	Max int    `json:"max"`
	Ver uint64 `json:"ver"`
}

// Status is the outcome of a call.
type Status string

// A call with a status other than OK has changed nothing, except that a store found to
// have lost data is distrusted until the next Recover.
const (
	OK          Status = "OK"
	Empty       Status = "EMPTY"   // there is no ledger in the store
	Discont     Status = "DISCONT" // the store may have lost data: it was restarted, replaced or rolled back
	OtherEpoch  Status = "EPOCH"
	NoSession   Status = "NOSESS"
	Stale       Status = "STALE"
	Refused     Status = "REFUSED" // a precondition of the op does not hold
	OtherConfig Status = "CONFIG"  // the fleet has another fingerprint, given in Reply.Config
	WrongType   Status = "WRONGTYPE"
)

// Reply is the ledger's response to any op. Replid, Epoch, Open and Version are always
// set unless the ledger is empty.
type Reply struct {
	Status   Status            `json:"status"`
	Replid   string            `json:"replid"`
	Epoch    Epoch             `json:"epoch"`
	Open     bool              `json:"open"`    // the ledger is not recovering
	Version  uint64            `json:"version"` // version of the member list
	Config   string            `json:"config,omitempty"`
	Clear    bool              `json:"clear,omitempty"`    // Sync: the session may get grants (R13)
	Members  []Session         `json:"members,omitempty"`  // set for Join and Reassert, and for Sync if the list is newer than Ack
	Buckets  map[string]Share  `json:"buckets,omitempty"`  // set for Sync, Declare, Join and Reassert
	Moved    []string          `json:"moved,omitempty"`    // Sync: borrowed loans that the session now owns
	Sessions map[Session]State `json:"sessions,omitempty"` // set for List
	Missing  []Session         `json:"missing,omitempty"`  // List: known sessions that have not reasserted in this recovery
}

// Share is the part of a Reply for one bucket.
type Share struct {
	Held     int       `json:"held"` // total slots that the session now owns
	Owe      int       `json:"owe,omitempty"`
	Limit    Limit     `json:"limit"`
	Free     int       `json:"free,omitempty"`
	Unmet    int       `json:"unmet,omitempty"`    // total shortfall of the sessions below their fair share
	Peers    []Session `json:"peers,omitempty"`    // sessions that should get a Nudge: they have excess slots, or are waiting for returned slots
	Moved    []string  `json:"moved,omitempty"`    // the loans in this Sync's Moves whose slots now belong to the borrower
	Conflict bool      `json:"conflict,omitempty"` // sessions declare different limits
}

// State is a session's entry in the reply to List.
type State struct {
	Renewals uint64            `json:"renewals"`
	Booked   bool              `json:"booked,omitempty"` // known only from witness reports; see Close
	Pins     map[string]string `json:"pins,omitempty"`
	Held     Counts            `json:"held,omitempty"`
	Clear    bool              `json:"clear,omitempty"` // the session may be granted slots (R13)
}
