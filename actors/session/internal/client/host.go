package client

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/backlog"
	"sluice.internal/sluice.git/actors/session/internal/onlookers"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/actors/session/internal/stall"
	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/internal/upload"
	"sluice.internal/sluice.git/actors/session/internal/waittimer"
	"sluice.internal/sluice.git/actors/session/internal/watch"
	"sluice.internal/sluice.git/internal/loglimit"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/netio/sendbudget"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/internal/stats/clienterrors"
	"sluice.internal/sluice.git/internal/stats/outcomes"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/stats/savedstats"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/internal/stats/trace"
	"sluice.internal/sluice.git/observation/workload"
)

// Host holds the state that all connections of a node share. Its fields do not change once it has a
// connection.
type Host struct {
	Node       string
	Log        *slog.Logger
	Metrics    *Metrics
	ErrorStyle refusal.Style
	// Grace limits two waits at the end of a session: for a client to read an error, and for a
	// server to acknowledge a cancel.
	Grace     time.Duration
	Poller    *idle.Poller       // watches idle clients that have no goroutine; see Conn.Park
	Parker    *Parker            // decides when a client is parked
	Admission *admission.Queue   // nil admits everything
	Sends     *sendbudget.Budget // nil means unlimited
	Unread    backlog.Budget     // nil buffers no results; see Conn.Relay
	Uploads   *upload.Budget     // nil streams every large request
	Links     *liveness.Watchdog // nil leaves vanished clients to keep-alive probes
	Stalls    *stall.Detector    // nil detects no stalls
	Serving   *sync.WaitGroup    // counts the goroutines that serve clients
	// TableMemory is the budget for saved tables; nil saves none.
	TableMemory *tablestore.Memory
	// Terms returns a function that looks up a client's limits, or nil if no limits
	// are set. It also returns a generation number that changes with each reload.
	Terms func() (of func(Client) Terms, generation uint64)
	// Vacate closes the idle connections to a database, or of a login, on all nodes. Connections that are
	// released later are closed too, until ended is closed. If reuse is set, the bucket may briefly reuse
	// busy connections instead; see bucket.Vacate. The function waits for a bounded time, and may be nil.
	Vacate func(bucket, database, login string, ended <-chan struct{}, reuse bool)
	// NamesUsed is called before a client is routed, and before it enters another database. It may be nil.
	NamesUsed func(Client)
	// OneClient reports whether a single client is connected, and no other node or process can have any. It may be nil.
	OneClient func() bool
	// CheckNewDatabases returns an error unless the databases that a client creates belong on the client's server.
	// It may be nil, and may wait for a bounded time.
	CheckNewDatabases func(c *Profile, databases []string) *refusal.Error
	// Releasing returns an error while the node cannot serve and its clients should go elsewhere. It may be
	// nil; see session.Server.Releasing.
	Releasing func() *refusal.Error
	// Gate checks requests outside a transaction; nil allows all requests.
	Gate Gate

	// Waits and Acquisitions serve the requests that ask for a backend in transaction pooling. They are not
	// global, because their timer and channels cannot leave the testing/synctest bubble that created them.
	Waits        waittimer.Timer
	Acquisitions sync.Pool

	watches              watch.Timer
	parseErrorLogLimiter loglimit.Limiter[struct{}]
	changes              runningChanges

	collector atomic.Pointer[Collector]
}

func (h *Host) reportNames(who Client) {
	if h.NamesUsed != nil {
		h.NamesUsed(who)
	}
}

// Bucket is the bucket that a connection was routed to.
type Bucket struct {
	ID       string
	Server   unique.Handle[string] // the address of the bucket's server; zero if unknown
	Governor bucket.Ref
	Metrics  *BucketMetrics
	Traffic  *workload.Traffic // nil if traffic is not counted
	Pins     PinMetrics        // nil if pins are not counted

	CodeChanges *CodeChanges        // may be nil
	Onlookers   *onlookers.Registry // may be nil
}

// PinMetrics count pinned sessions.
type PinMetrics = pins.Metrics

// Owner is the actor that a connection belongs to. No method blocks.
type Owner interface {
	ID() actor.ID
	// Closed reports that the connection is closed, and the state of its backend.
	Closed(how bucket.GiveBack, err error)
	// RolledBack reports that a timeout took the backend from a client that stays connected.
	RolledBack(how bucket.GiveBack, why error)
	// Expired asks for a drain because of the session timeout. It returns false if the actor's
	// mailbox is full.
	Expired() bool
	// BackendDied reports that the connection of a lease has closed.
	BackendDied(l *bucket.Lease)
	// Stop stops the actor. The bucket then takes its lease back.
	Stop(reason error)
	// Watch lets a bucket's governor watch the actor, and returns a function that cancels the watch.
	Watch(governor *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func()
}

// Counter and Summary are the metric types that sessions use.
type (
	Counter interface{ Inc() }
	Summary interface{ Update(v float64) }
)

// Inc increments a counter that may be nil.
func Inc(c Counter) {
	if c != nil {
		c.Inc()
	}
}

// Metrics are a node's instruments for sessions.
type Metrics struct {
	LoginSeconds Summary // the time from accept to the login response
	// Dropped counts clients that were disconnected before their login, by reason.
	Dropped func(reason string) Counter
	Clients atomic.Int64 // the number of connected clients
	// MARS counts logins that request MARS; nil: not counted.
	MARS Counter
	// Handshakes counts TLS handshakes by version, "" for failed ones; nil: not counted.
	Handshakes func(version string) Counter
	// Tenants records how long tenants wait for and hold connections; nil: not counted.
	Tenants *tenantstats.Table
	// Statements records which statements hold connections; nil: not counted.
	Statements *workload.Table
	// Errors records failed logins and the errors that Sluice has sent.
	Errors clienterrors.Log
	// Traces receives the events of clients that an operator is tracing.
	Traces trace.Hub
	// Panics reports the panics that have ended a session; nil: not reported.
	Panics *panics.Reporter
}

// BucketMetrics are a bucket's instruments for sessions. QuerySeconds, ServerPackets and Errors
// must be set; the others may be nil.
type BucketMetrics struct {
	QuerySeconds Summary
	Requests     [256]Counter // indexed by packet type
	// Cancels counts attentions from clients. Abandoned counts attentions that the
	// node sent for disconnected clients.
	Cancels, Abandoned Counter
	// EmptyCommits counts the commits that have succeeded although their transaction was incomplete.
	EmptyCommits Counter
	// Outcomes records how the recent requests have ended.
	Outcomes outcomes.Window
	// Replays counts batches that restored a client's settings. Resets counts the
	// resets that the node requested.
	Replays, Resets Counter
	// CodeWait gets the duration, in seconds, of each wait for a lookup of stored code without a backend.
	CodeWait bucket.Summary
	// RoundTrips counts the node's own requests.
	RoundTrips *roundtrip.Counters
	// Failures counts and logs the node's own requests that fail.
	Failures *roundtrip.Failures
	// Failing counts backends that were closed because successive clients got nothing but the
	// same error from them.
	Failing       Counter
	ClientPackets [256]Counter // indexed by packet type
	ServerPackets Counter
	Errors        func(kind string) Counter
	// Setups paces the requests that try again after the setup of a backend has failed.
	Setups retry.Group
	// SavedTables counts the saves and restores of #tables.
	SavedTables savedstats.Bucket
	// Pool is the state of the bucket's governor.
	Pool *bucket.Gauges

	paused        pausedWaits
	delayed       atomic.Int64 // see BeginDelay
	lockWaits     lockWaits
	extendedWaits atomic.Int64 // requests that wait beyond queue_timeout outside the bucket's queue
}

// NodeClients returns the node's count of connected clients.
func (p *Profile) NodeClients() *atomic.Int64 { return &p.host.Metrics.Clients }
