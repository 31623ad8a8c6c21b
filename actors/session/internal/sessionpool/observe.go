package sessionpool

import (
	"cmp"
	"math"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/modules" //nolint:staticcheck // for the deprecated field
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/clientstate"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readiness"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
)

// Observing records, in session pooling, what transaction pooling would do. Its functions may be
// called by any goroutine.
type Observing struct {
	Judge    statement.Judge // if Judge.Code is set, Calls counts procedure calls
	Requests func(app string) client.Counter
	Pins     func(app string, r statement.Reason) client.Counter
	Unpooled func(app, reason string) client.Counter // counts clients that would not be pooled at all
	Calls    func(app string) client.Counter         // counts clients that have called stored procedures
	Silenced statement.ReasonSet                     // the reasons that are not counted

	Recorder *readiness.Recorder // nil: only the counters are kept
	// IdentityHold is how long a client would keep its connection after an INSERT.
	IdentityHold time.Duration
	// Linger is used if IdentityHold is 0.
	//
	// Deprecated: set IdentityHold.
	Linger time.Duration
	// StoredCode replaces Judge.Code while it can read code with the bucket's own login. It may be nil.
	StoredCode *storedcode.Library
	// Code is used if StoredCode is nil.
	//
	// Deprecated: set StoredCode.
	Code *modules.Library
	// MayRead reports whether the bucket can spare a connection for reading stored code.
	MayRead func() bool
}

func (o *Observing) library() *storedcode.Library {
	if o.StoredCode != nil {
		return o.StoredCode
	}
	return o.Code.Core()
}

// observer tracks one session as transaction pooling would, without changing or delaying anything
// that the client or the server sends.
type observer struct {
	config   *Observing
	conn     *client.Conn
	app      string
	unpooled string // why the client would not be pooled; if set, its requests are not analyzed

	mu       sync.Mutex
	record   *readiness.Client
	state    clientstate.Observed
	counted  statement.ReasonSet // the reasons of the current pins that have been counted
	current  observedRequest
	code     observedCode
	prepared observedStatements
	running  bool
	// emptyTransaction means that nothing has run in the open transaction. It is needed for TDS 7.1,
	// where the connection does not track client.EmptyTransaction.
	emptyTransaction bool
	closed           bool
	timer            *time.Timer // calls wake
}

func newObserver(conn *client.Conn, l *Login) *observer {
	w := &observer{config: l.Observing, conn: conn, app: l.Login7.AppName, unpooled: l.Unpooled}
	policy := &clientstate.Policy{Silenced: w.config.Silenced, IdentityHold: cmp.Or(w.config.IdentityHold, w.config.Linger)}
	w.state = clientstate.Observe(policy, &w.code, w.noteFindings)
	w.timer = time.AfterFunc(math.MaxInt64, w.wake)
	return w
}

// recordLogin records an accepted login.
func (w *observer) recordLogin(l *Login) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || w.config.Recorder == nil {
		return
	}
	w.record = w.config.Recorder.Connect(readiness.Login{User: l.Login7.UserName, Database: l.Login7.Database, App: w.app})
	if w.unpooled != "" {
		w.record.Set(readiness.Pinned, []readiness.Cause{{Reason: w.unpooled, Pins: true}})
	} else {
		w.prefetch()
	}
}

func (w *observer) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.code.Close()
	w.timer.Stop()
	w.record.Close()
}

// onResponseEnd handles the end of the response to the client's last request.
func (w *observer) onResponseEnd(s *response.Summary, rolledBack bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finishRequest(statement.Outcome{
		NotCompiled: s.NotCompiled(w.current.typ), RolledBack: rolledBack, ReturnStatus: s.ReturnStatus, NoDocument: s.NoDocument,
		Errors: s.Failed || s.Cancelled,
	})
}

// finishRequest applies the effects of the current request, if there is one.
func (w *observer) finishRequest(o statement.Outcome) {
	if !w.running {
		return
	}
	r := &w.current
	o.Now, o.WasOpen, o.IsOpen = time.Now(), r.wasOpen, w.inTransaction()
	x := clientstate.Exchange{Outcome: o, Manager: r.manager, Commits: r.commits}
	if r.analyzed {
		x.Verdict, x.Cursor = &r.verdict, w.recordHandles()
		if pinsFor(&r.verdict, statement.SessionContext) || pinsFor(&r.verdict, statement.SetOption) {
			r.cost.Queries++ // transaction pooling would read the state back
		}
	}
	if w.state.Apply(&x) {
		r.cost.Queries++ // transaction pooling would save values such as @@IDENTITY
	}
	if r.analyzed {
		w.noteCode(&r.verdict)
	}
	r.cost.Took = o.Now.Sub(r.began)
	w.record.Answered(r.cost)
	w.current, w.running = observedRequest{}, false
	w.publish()
}

// wake is called when the identity hold or a stored-code lookup ends.
func (w *observer) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.publish()
}

// noteFindings records findings that are worth reporting although they do not pin.
func (w *observer) noteFindings(v *statement.Verdict) {
	if v.LoginValues()&statement.LoginHostName != 0 {
		w.record.Note(readiness.Cause{Reason: readiness.ReasonHostName, Statement: v.Digest})
	}
	if v.Effects&(statement.NeedsError|statement.NeedsRowCount) != 0 {
		w.record.Note(readiness.Cause{Reason: readiness.ReasonEarlierValue, Statement: v.Digest})
	}
}

// inTransaction reports whether a transaction would hold a connection. Transaction pooling defers
// one in which nothing has run yet.
func (w *observer) inTransaction() bool {
	return w.conn.Transaction() == client.OpenTransaction && !w.emptyTransaction
}

// publish counts new pins, and records whether the client would hold a connection now.
func (w *observer) publish() {
	if w.running || w.closed {
		return
	}
	if hold, _ := w.state.Rest(w.conn.Age()); hold.Wakes { // must precede readCode, which may set an earlier timer
		w.timer.Reset(hold.After)
	}
	w.readCode()
	rest, pins := w.state.Rest(w.conn.Age())
	var reasons statement.ReasonSet
	var causes []readiness.Cause
	for _, p := range pins {
		if !(w.counted | reasons).Has(p.Reason) {
			w.config.Pins(w.app, p.Reason).Inc()
		}
		reasons |= statement.SetOf(p.Reason)
		if p.Reason != statement.BulkLoad {
			causes = append(causes, readiness.Cause{Reason: p.Reason.String(), Object: objectOf(p), Statement: p.Digest, Pins: true})
		}
	}
	w.counted = reasons
	// A pin that begins and ends inside a transaction does not keep the connection any longer.
	switch {
	case len(causes) > 0 && rest.Reason == clientstate.Pinned:
		w.record.Set(readiness.Pinned, causes)
	case rest.Reason != clientstate.NotKept:
		w.record.Set(readiness.Busy, nil)
	case w.code.hasUnreadCall:
		w.record.Set(readiness.Unsure, nil)
	default:
		w.record.Set(readiness.Idle, nil)
	}
}

// objectOf returns the name of a pin if that is an identifier. Other names, such as those of
// application locks and context keys, are values that the client has sent.
func objectOf(p statement.Pin) string {
	switch p.Reason {
	case statement.TempTable, statement.GlobalTemp, statement.SetOption, statement.IdentityInsert, statement.UnseenCode:
		name, _, _ := strings.Cut(p.Name, "; ") // drop any advice that follows the name
		return name
	}
	return ""
}
