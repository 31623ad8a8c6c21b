package deferred

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

func TestDecide(t *testing.T) {
	none, late, open := State{Named: true, MayDefer: true}, State{Named: true, MayDefer: true, Deferred: true}, State{Named: true, MayDefer: true, Open: true}
	unnamed, nested := late, none
	unnamed.Named, nested.MayDefer = false, false
	req := func(m tds.TransMgr) statement.TransactionText {
		return statement.TransactionText{TransMgr: m}
	}
	begin, commit, rollback := req(tds.TransMgr{Type: tds.TMBegin}), req(tds.TransMgr{Type: tds.TMCommit}), req(tds.TransMgr{Type: tds.TMRollback})
	next := req(tds.TransMgr{Type: tds.TMCommit, BeginNext: true})
	guarded := next
	guarded.Guarded = true
	for _, tc := range []struct {
		what string
		s    State
		m    statement.TransactionText
		want Action
	}{
		{"a first begin", none, begin, Begin},
		{"a begin that could be nested", nested, begin, Forward},
		{"an unknown isolation level", none, req(tds.TransMgr{Type: tds.TMBegin, Isolation: 6}), Forward},
		{"a name that is too long", none, req(tds.TransMgr{Type: tds.TMBegin, Name: strings.Repeat("n", 33)}), Forward},
		{"a nested begin", late, begin, Forward},
		{"a nested begin at a server", open, begin, Forward},
		{"an end of nothing", none, commit, Forward},
		{"an end of nothing with a begin", none, next, Forward},
		{"an end if there is something, and a begin", none, guarded, Begin},
		{"a commit of nothing done", late, commit, End},
		{"a rollback of nothing done", late, rollback, End},
		{"by its name", late, req(tds.TransMgr{Type: tds.TMRollback, Name: "T"}), End},
		{"by its name in another case", late, req(tds.TransMgr{Type: tds.TMRollback, Name: "t"}), Forward},
		{"to a savepoint that is not there", late, req(tds.TransMgr{Type: tds.TMRollback, Name: "s"}), Forward},
		{"a commit by whatever name", late, req(tds.TransMgr{Type: tds.TMCommit, Name: "s"}), End},
		{"a savepoint", late, req(tds.TransMgr{Type: tds.TMSave, Name: "s"}), Forward},
		{"a DTC request", late, req(tds.TransMgr{Type: tds.TMPromote}), Forward},
		{"a request outside of the transaction", unnamed, commit, Forward},
		{"a commit", open, commit, Forward},
		{"a commit and a begin", open, next, EndAndNext},
	} {
		if got := (&Transaction{requested: options{name: "T"}.intern()}).Decide(tc.s, &tc.m.TransMgr, tc.m.Guarded); got != tc.want {
			t.Errorf("%s: %v instead of %v", tc.what, got, tc.want)
		}
	}
}

// server is a query.Runner that always returns the same result.
type server struct {
	result query.Result
	err    error
	got    query.Request
}

func (s *server) Run(q query.Request) (query.Result, error) {
	s.got = q
	return s.result, s.err
}

func TestBegin(t *testing.T) {
	var began, refused query.Result
	began.Transaction = response.Transaction{Changed: true, Began: true, Descriptor: 9}
	refused.Error = &tds.ServerError{Number: 3951}
	for name, c := range map[string]struct {
		server  server
		version tds.Version
		sends   tds.PacketType
		begun   bool
		err     error
	}{
		"begun":         {server{result: began}, tds.V74, tds.PacketTransMgr, true, nil},
		"by text":       {server{}, tds.V71, tds.PacketSQLBatch, true, nil},
		"not announced": {server{}, tds.V74, tds.PacketTransMgr, false, errNotBegun},
		"refused":       {server{result: refused}, tds.V74, tds.PacketTransMgr, false, refused.Error},
		"cancelled":     {server{err: query.ErrCancelled}, tds.V74, tds.PacketTransMgr, false, query.ErrCancelled},
	} {
		var tran Transaction
		err := tran.Begin(&c.server, new(statement.Settings), c.version)
		begun := err == nil
		if _, descriptor := tran.Descriptors(); begun != c.begun || !errors.Is(err, c.err) || c.server.got.Type != c.sends || descriptor != c.server.result.Transaction.Descriptor {
			t.Errorf("%s: %v, %v, descriptor %d, sent %v", name, begun, err, descriptor, c.server.got.Type)
		}
	}
}

func TestClientSeesOnlyItsOwnDescriptor(t *testing.T) {
	tran := Transaction{server: 9}
	tran.Announce(nil, tds.V74)
	fromServer := tds.EnvChange{Type: tds.EnvCommitTransaction, OldBytes: tds.TransactionBytes(9)}.Append(nil)
	want := tran.AppendEnd(nil, tds.EnvCommitTransaction, tds.V74)
	if got := tran.Translate(fromServer); !bytes.Equal(got, want) || bytes.Equal(got, fromServer) {
		t.Errorf("% x, want % x", got, want)
	}
	translator := tran.Translator(9)
	translator.EnvChange(fromServer[3:], 3, nil)
	if !bytes.Equal(fromServer, want) {
		t.Errorf("in place: % x, want % x", fromServer, want)
	}
}
