package report

import (
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/actors/tenantstats"
	"sluice.internal/sluice.git/actors/workload"
)

// Info describes a session.
type Info struct {
	ID         actor.ID      `json:"id"`
	Client     string        `json:"client"`
	Stage      string        `json:"stage,omitempty"` // Inspect only
	Phase      string        `json:"phase"`
	For        time.Duration `json:"for_ns"` // in this phase
	Bucket     string        `json:"bucket,omitempty"`
	User       string        `json:"user,omitempty"`
	Database   string        `json:"database,omitempty"`
	App        string        `json:"app,omitempty"`
	Host       string        `json:"host,omitempty"`
	BackendPID uint16        `json:"backend_spid,omitempty"`
	Warm       bool          `json:"warm"`
	Waited     time.Duration `json:"waited_ns"` // for the backend it has
	Requests   uint64        `json:"requests"`
	InTx       bool          `json:"in_transaction"` // one in which something has run
	EmptyTx    bool          `json:"empty_transaction,omitempty"`
	Age        time.Duration `json:"age_ns"`
	// Wait is what the session waits for now, and since when.
	Wait Wait `json:"wait"`
	// Pooling is "transaction" where backends are taken request by request. Then
	// Request is where one is, and Pins why the session keeps its backend.
	Pooling string      `json:"pooling,omitempty"`
	Request string      `json:"request,omitempty"`
	Pins    []pins.Info `json:"pins,omitempty"`
	Console bool        `json:"console,omitempty"` // the node itself serves it
	// Beside is how many more requests a client with MARS has under way, each with a
	// connection of its own.
	Beside int `json:"beside,omitempty"`
	// Statement is the last one without its values, while the client has a connection
	// for it or waits for one.
	Statement string `json:"statement,omitempty"`
}

// Wait is a wait that is going on.
type Wait struct {
	For  string        `json:"for"` // one of the texts below
	Time time.Duration `json:"time_ns"`
	// Why is there for backends, and Position as well where it is known: 1 is
	// served next. They are filled in by callers that ask the bucket's
	// governor. A client may have whyEmpty.
	Why      string `json:"why,omitempty"`
	Position int    `json:"position,omitempty"`
}

// What a session can wait for.
const (
	WaitLogin   = "client: its login"
	WaitBackend = "backend"
	WaitServer  = "server: its answer"
	WaitClient  = "client: its next request"
	WaitConsole = "node: its answer"
	WaitNothing = "nothing: it has ended"
	WaitResume  = "operator: RESUME"
)

// whyEmpty is for a client that has begun a transaction in which nothing has run:
// it is idle, and holds nothing for it.
const whyEmpty = "no statement has run in its transaction yet"

// BucketID is the bucket the session belongs to, "" before its login is routed.
func (i Info) BucketID() string { return i.Bucket }

// Standing is a session's state at one moment.
type Standing struct {
	Tenant tenantstats.Tenant // without a bucket until the login is routed
	State  string             // one of session.States
	Asks   bool               // it waits for a backend, perhaps for its login
	// InTransaction is how long a transaction has been open, 0 if none is.
	InTransaction time.Duration
	// Pinned is the age of the oldest pin, 0 if there is none.
	Pinned time.Duration
	// Waited and Held are the cost of leases that Metrics.Tenants does not have yet, including
	// the current one.
	Waited, Held time.Duration
}

// Doing is a client that has a backend or waits for one, and why.
type Doing struct {
	workload.Live
	Pins      []pins.Info
	NotPooled string // why the connection is dedicated, "" if it is pooled
	InTx      bool
	Idle      bool
	Has       bool          // a backend
	Held      time.Duration // how long it has had that
	Pool      bool          // the client is in transaction pooling
}

// Activity is what a pause needs to know of a client.
type Activity struct {
	Active  bool // it has a request that has passed the gate, or an open transaction
	Waiting bool // at the gate
	Holds   bool // a backend
}
