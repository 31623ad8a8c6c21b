// Package deferred postpones a client's BEGIN TRANSACTION until its first statement.
//
// Drivers with autocommit off begin a transaction when they connect, and the next with each
// commit or rollback. So that such a client holds no backend while idle, the node answers the
// BEGIN with a descriptor of its own, and translates between that and the server's descriptor
// once a server has begun the transaction. The package does no I/O.
package deferred

import (
	"bytes"
	"errors"
	"unique"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Transaction is a transaction whose BEGIN the node has answered. The zero value means no
// transaction. In TDS 7.1 transactions have no descriptors.
type Transaction struct {
	client    uint64                 // the descriptor that the client uses
	server    uint64                 // the server's descriptor; 0 until a server has begun the transaction
	began     Timestamp              // when the client's transaction began, or a later time; 0 until Announce
	requested unique.Handle[options] // zero for the default options; shared, to keep idle clients small
}

// options are the arguments of a BEGIN, and flags. They are interned, because few values occur.
type options struct {
	isolation byte // isolation level; 0 means the session's level
	name      string
	released  bool // statements ran in the transaction before it was deferred again
	inspected bool // see Transaction.MayLackSavepoint
}

func optionsOf(m *tds.TransMgr) options {
	if m.BeginNext {
		return options{isolation: m.Isolation, name: m.NextName}
	}
	return options{isolation: m.Isolation, name: m.Name}
}

func (o options) intern() (h unique.Handle[options]) {
	if o == (options{}) {
		return h
	}
	return unique.Make(o)
}

func (t *Transaction) options() options {
	if t.requested == (unique.Handle[options]{}) {
		return options{}
	}
	return t.requested.Value()
}

// Requested returns the transaction that a request begins.
func Requested(m *tds.TransMgr) Transaction { return Transaction{requested: optionsOf(m).intern()} }

// Announce assigns the transaction's descriptor, and appends the token that reports it to the client.
func (t *Transaction) Announce(dst []byte, v tds.Version) []byte {
	t.began = nextTimestamp()
	if !v.AtLeast(tds.V72) {
		return dst
	}
	t.client = uint64(t.began)
	return tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(t.client)}.Append(dst)
}

// AppendEnd appends the token that reports the transaction's end to the client.
func (t *Transaction) AppendEnd(dst []byte, how tds.EnvType, v tds.Version) []byte {
	if !v.AtLeast(tds.V72) {
		return dst
	}
	return tds.EnvChange{Type: how, OldBytes: tds.TransactionBytes(t.client)}.Append(dst)
}

// Descriptors returns the descriptors of client and server; 0 for one that does not exist.
func (t *Transaction) Descriptors() (client, server uint64) { return t.client, t.server }

// Isolation returns the level that the client asked for, 0 for the session's.
func (t *Transaction) Isolation() byte { return t.options().isolation }

// ApplyIsolation returns s with the isolation level that Begin sets.
func (t *Transaction) ApplyIsolation(s statement.Settings, v tds.Version) statement.Settings {
	if !v.AtLeast(tds.V72) {
		return s
	}
	return s.WithIsolation(t.options().isolation)
}

var errNotBegun = errors.New("session: failed to begin a transaction")

// Begin starts the transaction on a server, and stores the server's descriptor. If the server
// refuses, the error is a *tds.ServerError.
func (t *Transaction) Begin(server query.Runner, s *statement.Settings, v tds.Version) error {
	q := t.request(0, v)
	if s.MayBe(statement.ImplicitTransactions, false) { // with this option, only a released transaction is deferred
		q = query.Batch(roundtrip.BeginImplicit, BeginText(s, t.options().name), v)
	}
	r, err := server.Run(q)
	switch {
	case err != nil:
		return err
	case r.Error != nil && q.Kind != roundtrip.BeginImplicit: // after an error in that batch, @@TRANCOUNT may be 2
		return r.Error
	case r.Failed, !r.Transaction.Opened() && v.AtLeast(tds.V72):
		return errNotBegun
	}
	t.server = r.Transaction.Descriptor
	return nil
}

// Nest sends the BEGIN inside a transaction that is still open. A driver can commit and begin in
// one request. If @@TRANCOUNT was above 1, that COMMIT leaves the outer transaction open, so the
// new one must nest in it.
func (t *Transaction) Nest(server query.Runner, outer uint64, v tds.Version) error {
	r, err := server.Run(t.request(outer, v))
	switch {
	case err != nil:
		return err
	case r.Transaction.Began:
		return errNotBegun
	case r.Error != nil:
		return r.Error
	}
	return nil
}

func (t *Transaction) request(outer uint64, v tds.Version) query.Request {
	if !v.AtLeast(tds.V72) {
		return query.Batch(roundtrip.BeginBatch, BeginText(new(statement.Settings), t.options().name), v)
	}
	m := tds.TransMgr{Headers: tds.AllHeaders{Transaction: outer}, Type: tds.TMBegin, Isolation: t.options().isolation, Name: t.options().name}
	kind := roundtrip.BeginRequest
	if outer != 0 {
		kind = roundtrip.BeginNested
	}
	return query.Request{Kind: kind, Type: tds.PacketTransMgr, Body: m.Append(nil, v)}
}

// Translate replaces the server's descriptor with the client's, in a response without rows that may
// end the transaction.
func (t *Transaction) Translate(tokens []byte) []byte {
	if t.client == 0 || t.server == 0 {
		return tokens
	}
	ended := func(d uint64) []byte { // the ENVCHANGE data after its type byte
		return append([]byte{0, 8}, tds.TransactionBytes(d)...)
	}
	return bytes.ReplaceAll(tokens, ended(t.server), ended(t.client))
}
