package serversession

import (
	"errors"
	"os"
	"slices"
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/forecast"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// server is the Wire and the Supervisor of a Link. It records batches, and answers each with the
// next of its replies, or else with success.
type server struct {
	receivedBatches []string // "reset: " precedes a batch with the reset bit
	replies         [][]byte // the tokens of each response; nil: no response until an attention
	buffer          []byte
	omitsResetAck   bool // the server does not acknowledge resets
	ended           []error
}

func (s *server) Send(b []byte) error {
	h, err := tds.ParseHeader(b)
	if err != nil {
		return err
	}
	var tokens []byte
	done := tds.Done{Status: tds.DoneAttention}
	if h.Type != tds.PacketAttention {
		batch, err := tds.DecodeSQLBatch(b[tds.HeaderSize:], tds.V74)
		if done.Status = 0; err != nil {
			return err
		}
		if h.Status&tds.StatusReset != 0 {
			if batch.Text = "reset: " + batch.Text; !s.omitsResetAck {
				tokens = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
			}
		}
		if s.receivedBatches = append(s.receivedBatches, batch.Text); len(s.replies) > 0 {
			reply := s.replies[0]
			if s.replies = s.replies[1:]; reply == nil {
				return nil
			}
			tokens = append(tokens, reply...)
		}
	}
	s.buffer = tds.AppendMessage(s.buffer, tds.PacketReply, 0, 0, tds.DefaultPacketSize, done.Append(tokens, tds.V74))
	return nil
}

func (s *server) Next() (tds.Header, []byte, error) {
	if len(s.buffer) == 0 {
		return tds.Header{}, nil, os.ErrDeadlineExceeded
	}
	h, err := tds.ParseHeader(s.buffer)
	return h, s.buffer[:h.Length], err
}

func (s *server) Take(n int)                                  { s.buffer = s.buffer[n:] }
func (s *server) Ask(b []byte, _ bool, _ packets.Asker) error { return s.Send(b) }

func (s *server) Buffered() []byte { return s.buffer }
func (s *server) Begin(bool) error { return nil }

func (s *server) Overdue(cancelled bool) (bool, error) {
	if cancelled {
		return false, os.ErrDeadlineExceeded
	}
	return true, nil
}

func (s *server) End(_ roundtrip.Kind, _ *query.Result, _ bool, err error) {
	s.ended = append(s.ended, err)
}

// rig is a link to a session whose connection has logged in to a given database.
type rig struct {
	*Link
	*server
	t         *testing.T
	login     Login
	forecasts forecast.Pools
}

func newRig(t *testing.T, database string) *rig {
	conn := &backend.Conn{Key: backend.Key{Database: database}, Answer: new(backend.Answer)}
	r := &rig{t: t, server: new(server), login: Login{Format: response.Format{Version: tds.V74}, Base: statement.LoginDefaults(true).WithDatabase("app1")}}
	session := Of(conn, prepared.NewStore(prepared.Limits{}), &r.forecasts)
	r.Link = &Link{Session: session, Wire: r.server, Supervisor: r.server, PacketSize: tds.DefaultPacketSize, Walker: new(tds.Walker)}
	return r
}

func (r *rig) claim(id uint64, user uint32, want statement.Settings) {
	values := lastvalues.New()
	r.Session.Claim(Owner{ID: id, User: user, Database: "app1", Login: &r.login, Values: &values}, &want)
}

func (r *rig) restore(want statement.Settings, begins bool) error {
	return r.Apply(r.Session.Plan(&want, 0), &want, begins)
}

func (r *rig) expect(want ...string) {
	r.t.Helper()
	if !slices.Equal(r.receivedBatches, want) {
		r.t.Errorf("the server heard %q, want %q", r.receivedBatches, want)
	}
	r.receivedBatches = nil
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

const (
	serializable    = 4
	setSerializable = "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"
)

var (
	plain  statement.Settings
	inApp2 = plain.WithDatabase("app2")
	strict = plain.WithIsolation(serializable)
	began  = tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(7)}.Append(nil)
	ended  = tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: tds.TransactionBytes(7)}.Append(nil)
)

func refusal(number int32) []byte {
	return (&tds.ServerError{Number: number, Class: 16}).Append(nil, tds.V74)
}

func TestEveryNewOwnerNeedsAReset(t *testing.T) {
	r := newRig(t, "app1")
	for i, c := range []struct {
		id     uint64
		user   uint32
		resets bool
	}{{1, 0, false}, {1, 0, false}, {2, 0, true}, {2, 1, true}, {2, 1, false}} {
		r.claim(c.id, c.user, plain)
		if r.Session.NeedsReset() != c.resets {
			t.Errorf("claim %d: reset due: %v", i, !c.resets)
		}
		_, err := r.Run(query.Batch(roundtrip.EmptyBatch, EmptyBatch, tds.V74))
		r.must(err)
		r.expect(map[bool]string{true: "reset: "}[c.resets] + EmptyBatch)
	}
}

func TestResetStaysDueWithoutAnAcknowledgement(t *testing.T) {
	r := newRig(t, "app1")
	r.claim(1, 0, plain)
	r.claim(2, 0, inApp2)
	r.omitsResetAck = true
	if err := r.restore(inApp2, false); !errors.Is(err, ErrNotReset) || !r.Session.NeedsReset() {
		t.Errorf("%v, reset due: %v", err, r.Session.NeedsReset())
	}
}

func TestPlanHasOnlyWhatDiffers(t *testing.T) {
	r := newRig(t, "app1")
	r.claim(1, 0, inApp2)
	r.must(r.restore(inApp2, false))
	r.expect("USE [app2]")
	s := r.Session
	if sql := s.Plan(&inApp2, 0); sql != "" {
		t.Errorf("a session that has the settings needs %q", sql)
	}
	s.RequireReset()
	if s.Plan(&inApp2, 0) != "USE [app2]" {
		t.Errorf("after a reset it needs %q", s.Plan(&inApp2, 0))
	}
	if sql := s.Plan(&strict, serializable); sql != "" {
		t.Errorf("a level that BEGIN sets needs %q", sql)
	}
}

// If a server's reset is not known to restore the database, the node sends an explicit USE.
func TestDatabaseAfterReset(t *testing.T) {
	for keeps, want := range map[bool]string{true: "USE [app1]", false: ""} {
		r := newRig(t, "app1")
		r.login.Traits.Keeps = keeps
		r.claim(1, 0, plain)
		r.claim(2, 0, plain)
		if r.Session.Plan(&plain, 0) != "" {
			t.Errorf("keeps %v: a USE where nobody has changed the database", keeps)
		}
		r.Session.SetSettings(inApp2)
		if r.Session.Plan(&plain, 0) != want {
			t.Errorf("keeps %v: %q, want %q", keeps, r.Session.Plan(&plain, 0), want)
		}
	}
}

func TestClosedDatabase(t *testing.T) {
	for number, closed := range map[int32]bool{911: true, 942: true, 102: false} {
		r := newRig(t, "app1")
		r.claim(1, 0, inApp2)
		r.replies = [][]byte{refusal(number)}
		if err := r.restore(inApp2, false); !errors.Is(err, ErrSettingsRefused) || (ClosedDatabase(err) != nil) != closed || r.Session.Has(&inApp2) {
			t.Errorf("error %d: %v, settings %+v", number, err, r.Session.Settings())
		}
	}
}

func TestNeutralSessionNeedsAConfirmedUse(t *testing.T) {
	r := newRig(t, backend.NeutralDatabase)
	r.claim(1, 0, plain)
	if err := r.restore(plain, false); !errors.Is(err, ErrNotEntered) || r.Session.InDatabase(&plain) {
		t.Errorf("without a confirmation: %v", err)
	}
	r.replies = [][]byte{tds.EnvChange{Type: tds.EnvDatabase, New: "app1"}.Append(nil)}
	if err := r.restore(plain, false); err != nil || !r.Session.InDatabase(&plain) {
		t.Errorf("with one: %v", err)
	}
	r.expect("USE [app1]", "USE [app1]")
}

func TestNothingRunsInASpareTransaction(t *testing.T) {
	r := newRig(t, "app1")
	r.claim(1, 0, plain)
	r.replies = [][]byte{began, ended}
	r.must(r.restore(plain, true))
	if got := r.Session.Spare().Descriptor; got != 7 {
		t.Errorf("spare transaction %d", got)
	}
	_, err := r.Run(query.Batch(roundtrip.EmptyBatch, EmptyBatch, tds.V74))
	r.must(err)
	r.expect("BEGIN TRANSACTION", rollbackSQL, EmptyBatch)
	if err := r.restore(plain, true); !errors.Is(err, ErrSpareUnknown) {
		t.Errorf("a BEGIN that is not announced: %v", err)
	}
}

// After a reset and setup were sent ahead, a client that wants exactly those settings needs no
// second reset. A client with other settings does.
func TestSetupAhead(t *testing.T) {
	for counts, want := range map[bool]statement.Settings{true: strict, false: plain} {
		r := newRig(t, "app1")
		r.serve(1, strict)
		r.claim(2, 0, strict)
		r.must(r.restore(strict, false))
		r.replies, r.receivedBatches = [][]byte{began}, nil
		r.must(r.SendAhead(Departure{Settings: &strict, Begins: func(*statement.Settings) bool { return true }, Idle: true}))
		if len(r.receivedBatches) != 1 || !WasResetAhead(r.Session.conn) {
			t.Fatalf("sent ahead: %q", r.receivedBatches)
		}
		r.claim(3, 0, want)
		r.must(r.ReadAhead(&want))
		if r.Session.NeedsReset() == counts {
			t.Errorf("the reset counts: %v, want %v", !counts, counts)
		}
	}
}

func TestOwedLevelIsSetOnce(t *testing.T) {
	r := newRig(t, "app1")
	r.claim(1, 0, plain)
	r.Session.OweLevel(serializable)
	r.must(r.RestoreLevel(0))
	r.must(r.RestoreLevel(0))
	r.expect(setSerializable)
}

func TestOverdueQueryIsCancelled(t *testing.T) {
	r := newRig(t, "app1")
	r.claim(1, 0, plain)
	r.replies = [][]byte{nil}
	if _, err := r.Run(query.Batch(roundtrip.EmptyBatch, EmptyBatch, tds.V74)); !errors.Is(err, query.ErrCancelled) || len(r.server.ended) != 1 || len(r.buffer) > 0 {
		t.Errorf("%v, %d ends, %d bytes unread", err, len(r.server.ended), len(r.buffer))
	}
}

func TestQueryThatMayBeginATransactionIsNotCancelled(t *testing.T) {
	r := newRig(t, "app1")
	r.claim(1, 0, plain)
	r.replies = [][]byte{nil}
	mayBeImplicit := plain.Forget(1 << statement.ImplicitTransactions)
	if _, err := r.Prober().Restore(query.Restoration{Values: query.Lasting{"1", "1"}, Identities: true}, &mayBeImplicit, 0); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a wait until the last deadline", err)
	}
}

func TestDetach(t *testing.T) {
	r := newRig(t, "app1")
	r.claim(1, 0, plain)
	s := r.Session
	s.SetSettings(inApp2)
	if s.Detach(bucket.Known) != bucket.Known || !s.conn.MayBeIn("app2") {
		t.Error("the bucket is not told the database")
	}
	s.RequireCleaning()
	if s.Detach(bucket.Known) != bucket.Used || s.conn.Kept {
		t.Error("a session that needs cleaning is not cleaned")
	}
	if r.login.Traits.Keeps = true; s.Detach(bucket.Known) != bucket.Used || !s.conn.Kept {
		t.Error("a session whose reset keeps state may be reused")
	}
}
