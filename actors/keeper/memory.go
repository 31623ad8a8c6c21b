package keeper

import (
	"context"
	"sync"

	"sluice.internal/sluice.git/limits"
)

// Memory is the in-process ledger of a standalone node.
type Memory struct {
	mu     sync.Mutex
	ledger *limits.Ledger
}

// NewMemory returns an empty ledger.
func NewMemory() *Memory { return &Memory{ledger: limits.NewLedger()} }

// Do implements Ledger.
func (m *Memory) Do(_ context.Context, op limits.Op) (limits.Reply, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ledger.Do(op, "memory"), nil
}
