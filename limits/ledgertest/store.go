// Package ledgertest is the conformance suite for ledgers of package limits. It has
// scenarios for the contract of each op, and random walks that compare a ledger with
// the in-memory one.
package ledgertest

import (
	"encoding/json"
	"fmt"
	"testing"

	"sluice.internal/sluice.git/limits"
)

// Store is a ledger whose storage can be made to lose data.
type Store interface {
	// Do executes op, and fails the test if there is no reply.
	Do(t testing.TB, op limits.Op) limits.Reply
	// Replid returns the store's current replication ID.
	Replid(t testing.TB) string
	// Save takes a snapshot for a later Restart, replacing the previous one.
	Save(t testing.TB)
	// Restart gives the store a new replication ID and the content that c selects.
	Restart(t testing.TB, c Content)
	// Wipe deletes all data but keeps the replication ID.
	Wipe(t testing.TB)
}

// Content selects what survives a restart.
type Content int

// The contents a restarted store may have.
const (
	Kept  Content = iota // all data survives
	Empty                // no data survives
	Saved                // the last snapshot, or nothing if there is none
)

func (c Content) String() string { return [...]string{"kept", "empty", "saved"}[c] }

// Memory is the in-memory ledger as a Store.
type Memory struct {
	replid string
	starts int
	ledger *limits.Ledger
	log    []call // replaying these calls reproduces the current content
	saved  []call
}

type call struct {
	op     limits.Op
	replid string
}

// NewMemory returns an empty ledger.
func NewMemory() *Memory { return &Memory{replid: "memory-0", ledger: limits.NewLedger()} }

// Do implements Store.
func (m *Memory) Do(_ testing.TB, op limits.Op) limits.Reply {
	m.log = append(m.log, call{op, m.replid})
	return m.ledger.Do(op, m.replid)
}

// Replid implements Store.
func (m *Memory) Replid(testing.TB) string { return m.replid }

// Save implements Store.
func (m *Memory) Save(testing.TB) { m.saved = m.log[:len(m.log):len(m.log)] }

// Restart implements Store.
func (m *Memory) Restart(_ testing.TB, c Content) {
	m.starts++
	m.restart(c, fmt.Sprintf("memory-%d", m.starts))
}

func (m *Memory) restart(c Content, replid string) {
	m.replid = replid
	switch c {
	case Kept:
		return
	case Empty:
		m.log = nil
	case Saved:
		m.log = m.saved
	}
	m.ledger = limits.NewLedger()
	for _, c := range m.log {
		m.ledger.Do(c.op, c.replid)
	}
}

// Wipe implements Store.
func (m *Memory) Wipe(testing.TB) {
	m.log = nil
	m.ledger = limits.NewLedger()
}

// text serializes a reply for comparison. Nil and empty lists give the same text.
func text(t testing.TB, r limits.Reply) string {
	t.Helper()
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
