// Package report turns the state of a client's connection into views for operators, metrics and
// the log. Each view is a pure function of a Status.
package report

import (
	"log/slog"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/observation/workload"
)

// blockedWriteThreshold is how long a write must block before the client is reported as not reading.
const blockedWriteThreshold = 100 * time.Millisecond

// Status is a client's connection at one moment.
type Status struct {
	At        time.Time
	Age       time.Duration
	Tenant    tenantstats.Tenant // has no bucket until the login is routed
	UserAlias string
	Host      string // the client's host name
	Process   uint32 // identifies the client's process
	SPIDAlias uint16 // the number that the client sees as its @@SPID, or 0

	Phase      phase.Phase
	PhaseFor   time.Duration
	Receiving  bool          // the client is sending a request that has yet to pass the pause gate
	Times      phase.Times   // time spent in earlier phases
	Unread     time.Duration // how long a write of the response has waited for the client
	Served     bool          // the request has ended on the server
	Unbuffered bool          // the response would be buffered if there were memory for it
	// InactiveSince is when the client became idle or a write began to wait for it, in Unix milliseconds, or 0.
	InactiveSince int64

	Transaction      time.Duration // age of the open transaction; 0 if there is none, or nothing has run in it
	EmptyTransaction bool
	TransactionWrote bool // the open transaction may have written; known only in transaction pooling
	// ReleasedTransaction means that the transaction is empty because the node has released it.
	ReleasedTransaction   bool
	IncompleteTransaction bool              // the client must roll back, because a request was skipped
	Obstacle              readonly.Obstacle // why the open transaction cannot be released

	Usage usage.Reading
	Pins  *pins.Snapshot // never nil

	Requests, BytesIn, BytesOut uint64
	Branches                    int // number of MARS requests running concurrently with the main request
	UnservedBranches            int // number of such requests that may yet use a server

	Console          bool // the node itself serves the client
	LeasesPerRequest bool // the client uses transaction pooling
	Closed           bool
	Terminated       bool // a KILL or a timeout has ended the session, and the next request gets the error
	Parked           bool // the connection has no goroutine
	Draining         bool
	// Movable means that the client is idle, can recover its session on another node, and is not
	// being drained yet.
	Movable bool
}

// Info describes the session, given its ID and client address. request is the stage of its current
// request.
func (s Status) Info(id actor.ID, address, request string) Info {
	b := s.Usage.Backend
	i := Info{
		ID: id, Client: address, Phase: s.Phase.String(), For: s.PhaseFor, Age: s.Age, Wait: s.Wait(),
		Bucket: s.Tenant.Bucket, User: s.Tenant.Login, UserAlias: s.UserAlias, Database: s.Tenant.Database, App: s.Tenant.App, Host: s.Host,
		BackendPID: b.SPID, Warm: b.Warm, Waited: b.Waited, Requests: s.Requests, InTx: s.Transaction > 0, EmptyTx: s.EmptyTransaction,
		Request: request, Pins: s.Pins.All(s.At), Console: s.Console, Beside: s.Branches, TxWrote: s.TransactionWrote,
		IncompleteTx: s.IncompleteTransaction, Process: s.Process, SPIDAlias: s.SPIDAlias, Tables: s.Pins.Tables(),
	}
	if s.Branches == 0 && (i.Wait.For == WaitClient || i.Wait.For == WaitReader) {
		i.InactiveSince = s.InactiveSince
	}
	if s.Terminated && s.Phase != phase.Done {
		i.Phase = "terminated"
	}
	if s.LeasesPerRequest {
		i.Pooling = "transaction"
	}
	if shape := s.Usage.Statement.Shape; shape != nil {
		i.Statement = shape.Text
	}
	return i
}

// Wait returns what the session waits for.
func (s Status) Wait() Wait {
	w := Wait{Time: s.PhaseFor}
	switch {
	case s.Phase == phase.Done:
		w.For = WaitNothing
	case s.Usage.Reason == wait.ClientPaused:
		w.For, w.Time = WaitResume, s.Usage.WaitingFor
		w.Reason, w.Why = wait.ClientPaused, wait.ClientPaused.Text()
	case s.Terminated:
		w.For, w.Why = WaitClient, "it was killed or has timed out; its next request gets the error, and disconnects it"
	case s.Usage.Reason == wait.ServerError, s.Usage.Reason == wait.Lock: // the wait consists of many pauses, so its time is the request's
		w = Wait{For: WaitBackend, Time: s.PhaseFor, Reason: s.Usage.Reason, Why: s.Usage.Reason.Text()}
	case s.Usage.Waiting:
		w = Wait{For: WaitBackend, Time: s.Usage.WaitingFor, Reason: s.Usage.Reason, Why: s.Usage.Reason.Text()}
	case s.Unread >= blockedWriteThreshold:
		w = Wait{For: WaitReader, Time: s.Unread, Buffered: s.Served}
	case s.Receiving:
		w.For = WaitClient
		w.Why = "it is sending a request"
	case s.Phase == phase.Idle:
		w.For = WaitClient
		w.Why = s.describeIdleTransaction()
	case s.Console:
		w.For = WaitConsole
	case s.Phase == phase.Login && s.Tenant.Bucket == "":
		w.For = WaitLogin
	default:
		w.For = WaitServer
	}
	return w
}

// Queued reports whether the session waits for a backend or for the end of a pause.
func (w Wait) Queued() bool { return w.For == WaitBackend || w.For == WaitResume }

// idleOnServer reports whether the client is idle, or only has yet to read a result that the node has in full.
func (s Status) idleOnServer() bool { return s.Phase == phase.Idle || s.Wait().Buffered }

// describeIdleTransaction says why an idle client's transaction needs a backend, or why it needs none.
func (s Status) describeIdleTransaction() string {
	switch {
	case s.IncompleteTransaction:
		return "its transaction is incomplete, and must be rolled back"
	case s.ReleasedTransaction:
		return "its transaction has only read, and was released"
	case s.EmptyTransaction:
		return emptyTransactionReason
	case s.Transaction == 0 || !s.LeasesPerRequest:
		return ""
	case s.Obstacle == readonly.None:
		return "its transaction has only read, and is about to be released"
	}
	return "its transaction cannot be released: " + s.Obstacle.String()
}

// PinnedFor returns how long the client has been pinned or has had a dedicated connection.
func (s Status) PinnedFor() (d time.Duration, pinned bool) {
	if reason, age := s.Pins.Dedicated(s.At); reason != "" {
		return age, true
	}
	return s.Pins.Oldest(s.At), s.Pins.Any()
}

// Standing returns the session's state for metrics; ok is false for a client of the console.
func (s Status) Standing() (st Standing, ok bool) {
	st = Standing{
		State: "busy", Tenant: s.Tenant, Asks: s.Usage.Waiting, InTransaction: s.Transaction,
		Pinned: s.Pins.Oldest(s.At), Waited: s.Usage.Waited, Held: s.Usage.Held, IdleHold: s.idleHoldReason(),
		KeepsBackend: s.Usage.Attached && !s.LeasesPerRequest,
	}
	if s.convertedToSessionPooling() {
		st.Pinned = 0
	}
	switch {
	case s.Phase == phase.Login, s.Phase == phase.LoginRelay:
		st.State = "login"
	case s.Phase == phase.Done, s.Terminated:
		st.State = "closing"
	case s.Phase == phase.Idle && s.Transaction > 0:
		st.State = "idle_in_transaction"
	case s.Phase == phase.Idle:
		st.State = "idle"
	case st.Asks:
		st.State = "waiting"
	}
	return st, !s.Console
}

// Doing returns why the client holds or awaits a backend; ok is false if it does neither.
func (s Status) Doing() (d Doing, ok bool) {
	u := &s.Usage
	if s.Tenant.Bucket == "" || s.Phase == phase.Done || !u.Attached && (u.Statement.Shape == nil || u.Reason == wait.Lock) {
		return d, false
	}
	d = Doing{
		Live: u.Statement, Database: s.Tenant.Database, Pins: s.Pins.Pins(), InTx: s.Transaction > 0, Idle: s.idleOnServer(),
		Has: u.Attached, Held: u.Backend.Held, SPID: u.Backend.SPID, Pool: s.LeasesPerRequest,
		IdleHold: s.idleHoldReason(), Obstacle: s.obstacle(), Blamed: u.Blamed, Unbuffered: s.Unbuffered, Process: s.Process,
	}
	d.Bucket, d.Who = s.Tenant.Bucket, workload.Who{User: s.Tenant.Login, App: s.Tenant.App}
	if w := s.Wait(); w.For == WaitClient || w.For == WaitReader {
		d.ClientWait = w.Time
	}
	d.NotPooled, _ = s.Pins.Dedicated(s.At)
	d.WhyNotSaved = s.Pins.Tables().WhyNotSaved
	if s.convertedToSessionPooling() {
		d.Pool = false
		d.Pins = nil
		d.Obstacle = readonly.None
	}
	return d, true
}

// Activity returns the part of the client's state that matters to a pause.
func (s Status) Activity() Activity {
	if s.Console {
		return Activity{}
	}
	running := s.Phase == phase.Busy && !s.Receiving && !s.Served && s.Usage.Reason != wait.ClientPaused
	return Activity{
		Active:     running || s.Transaction > 0 || s.UnservedBranches > 0,
		Unbuffered: running && s.Unbuffered,
		Waiting:    s.Usage.Reason == wait.ClientPaused,
		Holds:      s.Usage.Attached && s.Phase != phase.Done,
	}
}

// LogAttrs returns the fields of the log line about a session that has ended for the given reason.
func (s Status) LogAttrs(id actor.ID, address, reason string) []slog.Attr {
	t, w, ms := s.Times, s.Usage.Waits, Milliseconds
	running := t.Busy
	if s.LeasesPerRequest { // in transaction pooling, the busy time includes waits for a backend
		running = max(running-w.Queued-w.Connecting, 0)
	}
	attrs := []slog.Attr{
		slog.String("client", address), slog.Uint64("id", uint64(id)), slog.String("reason", reason),
		ms("lasted", s.Age), slog.Uint64("requests", s.Requests),
		slog.Uint64("bytes_in", s.BytesIn), slog.Uint64("bytes_out", s.BytesOut),
		ms("queued", w.Queued), slog.Uint64("waits", uint64(w.Count)), ms("longest_wait", w.Longest),
		ms("connecting", w.Connecting), ms("running", running), ms("idle", t.Idle), ms("in_transaction", t.InTransaction), ms("pinned", t.Pinned),
	}
	if who := s.Tenant; who.Login != "" {
		attrs = append(attrs, slog.String("user", who.Login), slog.String("database", who.Database), slog.String("app", who.App))
	}
	if why, _ := s.Pins.Dedicated(s.At); why != "" {
		attrs = append(attrs, slog.String("not_pooled", why))
	}
	if s.Tenant.Bucket != "" {
		attrs = append(attrs, slog.String("bucket", s.Tenant.Bucket))
	}
	return attrs
}

// Milliseconds returns a log field with a rounded duration.
func Milliseconds(name string, d time.Duration) slog.Attr {
	return slog.Duration(name, d.Round(time.Millisecond))
}
