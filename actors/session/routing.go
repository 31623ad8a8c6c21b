package session

import (
	"sync/atomic"
	"time"
	"unique"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/workload"
	"sluice.internal/sluice.git/tds"
)

// Routing is the part of a Server that a reload replaces.
type Routing struct {
	// Route returns the id of the bucket that serves a login, "" if none does.
	Route   func(*tds.Login7) string
	Mapping Mapping
	// Placed reports whether a login's database is known to be only where Route sends it: the
	// directory assigns it, or its bucket has changed. Other names may exist on several servers.
	// nil: none is.
	Placed func(*tds.Login7) bool
	// Timeouts returns those of a client; nil: none has any. Clients that share
	// the same may share the value.
	Timeouts        func(Client) *Timeouts
	ShortestTimeout time.Duration // that Timeouts may return
	// Terms returns what a client may have; nil: nothing is bounded.
	Terms        func(Client) Terms
	Generation   uint64        // another one for each Routing
	Console      Console       // nil: there is none
	ClientSample int           // one in N clients is logged when it ends; 0: none
	ClientSlow   time.Duration // one that waited for longer is logged in any case; 0: never
	// Pooling returns how the sessions of a login that goes to a bucket share
	// its backends; nil: as the bucket says.
	Pooling func(*tds.Login7, *Bucket) (*TransactionSettings, *Observing)
	Buckets map[string]*Bucket
	// Directory is the source of Route that changes without a reload; nil: there is none.
	Directory Directory
}

// Bucket is a bucket as sessions see it.
type Bucket struct {
	ID                 string
	Governor           bucket.Ref
	Username, Password string // for mapped logins without credentials of their own
	Metrics            *BucketMetrics
	// Traffic is what the requests have cost; nil: not counted.
	Traffic *workload.Traffic
	// Disabled keeps new clients out, by order of an operator; nil: nobody can order it.
	Disabled *atomic.Bool
	// Transaction makes sessions of pooled logins take backends request by request;
	// nil: each has its own until it ends.
	Transaction *TransactionSettings
	// Pins counts clients that have a connection of their own; nil: not counted.
	Pins PinMetrics
	// Observing counts what transaction pooling would pin; nil: not counted.
	Observing *Observing
	// CodeChanges learns of the DDL of session-pooled clients; it may be nil.
	CodeChanges *CodeChanges
	// Server is the address of the bucket's server; "": it is not known.
	Server string
	// FormerID is the id that the bucket had before it was renamed; "": none.
	FormerID string
	// PauseWait bounds how long a request waits for the end of a Pause, and LoginPauseWait a login.
	PauseWait, LoginPauseWait time.Duration
}

// forClients returns the bucket as its clients' connections see it.
func (b *Bucket) forClients() *client.Bucket {
	return &client.Bucket{ID: b.ID, Server: unique.Make(b.Server), Governor: b.Governor, Metrics: b.Metrics, Traffic: b.Traffic, Pins: b.Pins, CodeChanges: b.CodeChanges}
}
