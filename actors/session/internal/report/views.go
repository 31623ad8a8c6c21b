package report

import (
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/stats/savedstats"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/observation/workload"
)

// Info describes a session.
type Info struct {
	ID         actor.ID      `json:"id"`
	Client     string        `json:"client"`
	Stage      string        `json:"stage,omitempty"` // set only by Inspect
	Phase      string        `json:"phase"`
	For        time.Duration `json:"for_ns"` // the time in this phase
	Bucket     string        `json:"bucket,omitempty"`
	User       string        `json:"user,omitempty"`
	UserAlias  string        `json:"-"` // DOMAIN\user, for filters
	Database   string        `json:"database,omitempty"`
	App        string        `json:"app,omitempty"`
	Host       string        `json:"host,omitempty"`
	BackendPID uint16        `json:"backend_spid,omitempty"`
	SPIDAlias  uint16        `json:"spid_alias,omitempty"` // the number that the client sees as its @@SPID
	Warm       bool          `json:"warm"`
	Waited     time.Duration `json:"waited_ns"` // how long the client waited for its current backend
	Requests   uint64        `json:"requests"`
	InTx       bool          `json:"in_transaction"` // a transaction is open, and a statement has run in it
	EmptyTx    bool          `json:"empty_transaction,omitempty"`
	TxWrote    bool          `json:"-"` // the transaction may have written (transaction pooling only)
	Age        time.Duration `json:"age_ns"`
	// IncompleteTx means that the client must roll back, because a request of its transaction was skipped.
	IncompleteTx bool `json:"incomplete_transaction,omitempty"`
	// Wait is what the session waits for now, and for how long.
	Wait Wait `json:"wait"`
	// Pooling is "transaction" in transaction pooling. Request is then the stage of the current
	// request, and Pins are the reasons why the session keeps its backend.
	Pooling string      `json:"pooling,omitempty"`
	Request string      `json:"request,omitempty"`
	Pins    []pins.Info `json:"pins,omitempty"`
	Console bool        `json:"console,omitempty"` // the node itself serves the client
	// Tables says whether the client's #tables are saved, or why they are not.
	Tables savedstats.Client `json:"tables,omitzero"`
	// Beside is the number of MARS branches: concurrent requests, each with its own backend.
	Beside int `json:"beside,omitempty"`
	// Statement is the last statement without its literals, while the client holds or awaits a
	// backend for it.
	Statement string `json:"statement,omitempty"`
	// Process is a hash of the host name, application name and process ID in the login.
	Process uint32 `json:"-"`
	// InactiveSince is when the client became idle or stopped reading its result, in Unix milliseconds, or 0.
	InactiveSince int64 `json:"-"`
}

// Wait describes what a session is waiting for.
type Wait struct {
	For  string        `json:"for"` // one of the Wait constants
	Time time.Duration `json:"time_ns"`
	// Why and Position explain a wait for a backend; position 1 is served next. Unless Why is
	// set, callers get them from the bucket's governor. For WaitClient, Why describes the transaction.
	Why      string `json:"why,omitempty"`
	Position int    `json:"position,omitempty"`
	// Buffered means that the request of a WaitReader has ended on the server, so its result holds nothing there.
	Buffered bool `json:"buffered,omitempty"`
	// Reason is the stable name of a wait for a backend, or for the end of a pause.
	Reason wait.Reason `json:"wait_type,omitempty"`
}

// The values of Wait.For.
const (
	WaitLogin   = "client: its login"
	WaitBackend = "backend"
	WaitServer  = "server: its answer"
	WaitClient  = "client: its next request"
	WaitReader  = "client: to read its result"
	WaitConsole = "node: its answer"
	WaitNothing = "nothing: it has ended"
	WaitResume  = "operator: RESUME"
)

// emptyTransactionReason describes a client that is idle in a transaction in which nothing has run. It holds no
// backend.
const emptyTransactionReason = "no statement has run in its transaction yet"

// BucketID is the bucket the session belongs to, "" before its login is routed.
func (i Info) BucketID() string { return i.Bucket }

// Standing is a session's state at one moment.
type Standing struct {
	Tenant tenantstats.Tenant // has no bucket until the login is routed
	State  string             // one of session.States
	Asks   bool               // the session waits for a backend, possibly to log in
	// InTransaction is how long a transaction has been open, 0 if none is.
	InTransaction time.Duration
	// Pinned is the age of the oldest pin, 0 if there is none.
	Pinned time.Duration
	// Waited and Held are how long the client has waited for backends and held them, including the
	// current lease. They omit any time that Metrics.Tenants has already counted.
	Waited, Held time.Duration
	IdleHold     string // why the client keeps a backend that it is not using; see Doing.IdleHold
	// KeepsBackend means that the client has its backend until it disconnects, because it logged in without transaction pooling.
	KeepsBackend bool
}

// Doing describes why a client holds or waits for a backend.
type Doing struct {
	workload.Live
	Database    string // the database of the client's login
	Pins        []pins.Info
	WhyNotSaved string // as in savedstats.Client
	NotPooled   string // why the connection is dedicated, "" if it is pooled
	InTx        bool
	Idle        bool          // the client has no request on the server, although it may have yet to read a result
	Has         bool          // the client has a backend
	Held        time.Duration // how long the client has had the backend
	SPID        uint16        // the backend's session id at the server
	Pool        bool          // the client is in transaction pooling
	// ClientWait is how long the node has been waiting for the client. An idle client has yet to
	// send its next request; a busy one has yet to read its result.
	ClientWait time.Duration
	// Unbuffered means that the client's unread result would be buffered if there were memory for it.
	Unbuffered bool
	// IdleHold names the reason why a client in transaction pooling has kept its backend for a second or
	// more, and does not use it now. It is "" for all other clients.
	IdleHold string
	// Obstacle is why an idle client's transaction cannot be released. Blamed is the statement after which
	// the obstacle was found, without literals, or "".
	Obstacle readonly.Obstacle
	Blamed   string
	Process  uint32 // as in Info
	// IgnoresErrors is the client's setting ignores_errors.
	IgnoresErrors bool
}

// Activity is the part of a client's state that matters to a pause.
type Activity struct {
	Active     bool // the client has an open transaction, or a request that is past the pause check and has not ended on the server
	Unbuffered bool // the request cannot end, because there is no memory for its unread result
	Waiting    bool // the client waits for a pause to end
	Holds      bool // the client has a backend
}
