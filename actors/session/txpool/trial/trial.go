// Package trial sends the requests of transaction pooling on a connection of its own, for sluice
// verify. A trial plays the part of a client, calls the code that a node calls, and checks the
// outcome. It creates only objects that end with the session.
package trial

import (
	"errors"
	"fmt"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Try runs the trial for one kind of request on a new connection, which must be closed afterwards.
// It sets no deadline: the caller aborts the connection to end it.
func Try(c *backend.Conn, kind roundtrip.Kind, timings *roundtrip.Timings) error {
	run := trialOf(kind)
	if run == nil {
		return roundtrip.ErrNoTrial
	}
	t := &trial{conn: c, timings: timings, values: lastvalues.New(), store: prepared.NewStore(prepared.Limits{Cached: 1})}
	t.login = serversession.Login{
		Format: response.Format{Version: c.Version}, Traits: c.Answer.Traits,
		Base: statement.LoginDefaults(true).WithDatabase(c.Answer.Database).WithLanguage(c.Answer.Language),
	}
	var wire packets.Conn
	wire.Attach(c.Net)
	t.session = serversession.Of(c, t.store, nil)
	t.link = &serversession.Link{Session: t.session, Wire: &wire, PacketSize: c.Answer.PacketSize, Walker: new(tds.Walker), Supervisor: t}
	t.claim(c.Key.Database)
	run(t)
	return t.err
}

func trialOf(kind roundtrip.Kind) func(*trial) {
	return map[roundtrip.Kind]func(*trial){
		roundtrip.SetupBatch:          (*trial).setup,
		roundtrip.SetupBegin:          (*trial).checkBeginInSetup,
		roundtrip.BeginAhead:          (*trial).beginAhead,
		roundtrip.SetupBeginReported:  (*trial).reportedBeginInSetup,
		roundtrip.BeginAheadReported:  (*trial).reportedBeginAhead,
		roundtrip.RollBackSpare:       (*trial).rollBackSpare,
		roundtrip.BeginRequest:        (*trial).begin,
		roundtrip.BeginNested:         (*trial).beginNested,
		roundtrip.BeginBatch:          (*trial).beginByBatch,
		roundtrip.BeginImplicit:       (*trial).beginImplicit,
		roundtrip.EndReadOnly:         (*trial).endReadOnly,
		roundtrip.SaveAndEnd:          trySaveAndEnd,
		roundtrip.PeekRowCount:        (*trial).peekRowCount,
		roundtrip.EnterDatabase:       (*trial).enterDatabase,
		roundtrip.IsolationLevel:      (*trial).isolationLevel,
		roundtrip.EmptyBatch:          (*trial).emptyBatch,
		roundtrip.Attention:           (*trial).attention,
		roundtrip.PrepareStatements:   (*trial).prepare,
		roundtrip.UnprepareStatements: (*trial).unprepare,
		roundtrip.TranCount:           func(t *trial) { t.tranCount(false) },
		roundtrip.TranCountKept:       func(t *trial) { t.tranCount(true) },
		roundtrip.TransactionID:       (*trial).transactionID,
		roundtrip.ReadBack:            func(t *trial) { t.readBack(false) },
		roundtrip.ReadBackNarrow:      func(t *trial) { t.readBack(true) },
		roundtrip.ReadContext:         (*trial).readContext,
		roundtrip.SessionVisibility:   (*trial).sessionVisibility,
		roundtrip.HiddenDefaults:      (*trial).hiddenDefaults,
		roundtrip.SaveIdentity:        (*trial).saveIdentity,
		roundtrip.RestoreIdentity:     (*trial).restoreIdentity,
		roundtrip.SaveRowCount:        (*trial).saveRowCount,
		roundtrip.SaveLast:            (*trial).saveLast,
		roundtrip.RestoreError:        (*trial).restoreError,
		roundtrip.RestoreRowCount:     (*trial).restoreRowCount,
	}[kind]
}

// trial is one client with its backend. The first error is kept and nothing is sent after it, so a
// trial can be written as a straight sequence of steps.
type trial struct {
	conn    *backend.Conn
	login   serversession.Login
	session *serversession.Session
	link    *serversession.Link
	store   *prepared.Store
	values  lastvalues.Client
	state   statement.State // the client's state, as the analyzer predicts it
	// transaction is the server's descriptor of the client's open transaction.
	transaction uint64

	timings  *roundtrip.Timings
	began    time.Time // when the current request began
	asClient bool      // the current request simulates the client, not the node
	err      error
}

func (t *trial) claim(database string) {
	t.session.Claim(serversession.Owner{ID: 1, Database: database, Login: &t.login, Values: &t.values}, &t.state.Settings)
}

// Begin implements serversession.Supervisor.
func (t *trial) Begin(bool) error {
	t.began = time.Now()
	return t.err
}

// Overdue implements serversession.Supervisor.
func (*trial) Overdue(bool) (cancel bool, err error) { return false, os.ErrDeadlineExceeded }

// End implements serversession.Supervisor. Any error in one of the node's own requests fails the
// trial, even an error that a node would only log. Only those that restore @@ERROR are meant to fail.
func (t *trial) End(kind roundtrip.Kind, result *query.Result, _ bool, err error) {
	if !t.asClient {
		t.timings.Add(kind, t.began)
	}
	if e := result.Error; e != nil && (!t.asClient && kind != roundtrip.RestoreError || roundtrip.Transient(e)) {
		t.must(e)
	}
	t.must(err)
}

func (t *trial) must(err error) {
	if t.err == nil {
		t.err = err
	}
}

func (t *trial) require(ok bool, format string, args ...any) {
	if !ok {
		t.must(fmt.Errorf(format, args...))
	}
}

// skipUnless ends the trial unless a node would send the request to this server.
func (t *trial) skipUnless(sent bool, otherwise roundtrip.NotSent) {
	if !sent {
		t.must(otherwise)
	}
}

// send sends a request of the client.
func (t *trial) send(typ tds.PacketType, body []byte) query.Result {
	t.asClient = true
	r, err := t.link.Run(query.Request{Kind: roundtrip.EmptyBatch, Type: typ, Body: body, Keep: 1 << 16}) // the kind is not recorded
	t.asClient = false
	t.must(err)
	if r.Transaction.Changed {
		t.transaction = r.Transaction.Descriptor
	}
	return r
}

func (t *trial) batch(sql string) query.Result {
	return t.send(tds.PacketSQLBatch, tds.SQLBatch{Headers: tds.AllHeaders{Transaction: t.transaction}, Text: sql}.Append(nil, t.conn.Version))
}

// analyze updates the client's state as if it had run a batch.
func (t *trial) analyze(sql string, failed bool) {
	v := statement.Judge{Version: t.conn.Version}.Batch(tds.AppendUTF16(nil, sql), true, t.state.Settings)
	t.state.Apply(&v, statement.Outcome{Errors: failed, Now: time.Now()})
}

// attempt runs a batch as the client, and reports whether the server accepted it. A rejection does
// not fail the trial: if clients cannot set some state on this server, a node never has to restore
// or read that state.
func (t *trial) attempt(sql string) bool {
	if r := t.batch(sql); t.err != nil || r.Error != nil {
		return false
	}
	t.analyze(sql, false)
	t.session.SetSettings(t.state.Settings)
	return true
}

// run runs a batch as the client, to set up the trial. If the server rejects the batch, the trial
// is skipped.
func (t *trial) run(sql string) {
	t.skipUnless(t.attempt(sql), roundtrip.NotSent("the server rejects "+sql))
}

// expect runs a client query and requires its result to equal want.
func (t *trial) expect(when, sql, want string) {
	got, err := t.scalar(t.batch(sql))
	if err != nil {
		t.must(fmt.Errorf("%s, %s failed: %w", when, sql, err))
	}
	t.require(got == want, "%s, %s returned %q, expected %q", when, sql, got, want)
}

func (t *trial) scalar(r query.Result) (string, error) {
	if r.Error != nil {
		return "", r.Error
	}
	return tds.ScalarText(r.Payload, t.conn.Version, false)
}

// runStep calls step. If the trial's first error occurs there, runStep adds the given label to it.
func (t *trial) runStep(what string, step func()) {
	if t.err != nil {
		return
	}
	step()
	if t.err != nil && !errors.As(t.err, new(roundtrip.NotSent)) {
		t.err = fmt.Errorf("%s: %w", what, t.err)
	}
}
