package forecast

import (
	"sync"

	"sluice.internal/sluice.git/backend"
)

// Pools has the forecasts of one bucket, each for as long as its pool has a connection. The zero value is ready
// for use, and the type is safe for concurrent use.
type Pools struct {
	mu    sync.Mutex
	byKey map[backend.Key]*pool
}

type pool struct {
	forecast
	key backend.Key
}

// Member is one connection's part in a forecast. A nil Member never predicts a setup. Only the connection's holder may
// call its methods, except for Leave.
type Member struct {
	pools   *Pools
	offered bool // Offer was called after the last Withdraw

	// The mutex of Pools guards the remaining fields.
	pool     *pool  // nil after Leave
	supplies *tally // nil while the connection is in use
}

// Join adds a connection to the forecast for key. Connections with the same key must be interchangeable.
func (p *Pools) Join(key backend.Key) *Member {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKey == nil {
		p.byKey = map[backend.Key]*pool{}
	}
	joined := p.byKey[key]
	if joined == nil {
		joined = &pool{key: key}
		p.byKey[key] = joined
	}
	joined.conns++
	return &Member{pools: p, pool: joined}
}

// Offer records that a client has released the connection, and returns the setup to send. needed is what that client
// needs for its next request, or nil if that cannot be sent in advance. Unless mayReset is true, the result is the zero Setup.
func (m *Member) Offer(needed *Setup, mayReset bool) Setup {
	if m == nil {
		return Setup{}
	}
	m.pools.mu.Lock()
	defer m.pools.mu.Unlock()
	if m.pool == nil {
		return Setup{}
	}
	m.endSupply()
	m.pool.record(needed)
	m.offered, m.supplies = true, &m.pool.none
	if mayReset {
		m.supplies = m.pool.scarcest()
	}
	m.supplies.supply++
	return m.supplies.setup()
}

// Withdraw records that the connection is in use again, or lacks the setup that Offer has returned.
func (m *Member) Withdraw() {
	if m == nil || !m.offered { // a client that keeps resuming its connection takes no lock
		return
	}
	m.offered = false
	m.pools.mu.Lock()
	defer m.pools.mu.Unlock()
	m.endSupply()
}

// Leave removes a closed connection. Any goroutine may call it, once.
func (m *Member) Leave() {
	if m == nil {
		return
	}
	m.pools.mu.Lock()
	defer m.pools.mu.Unlock()
	m.endSupply()
	if m.pool.conns--; m.pool.conns == 0 {
		delete(m.pools.byKey, m.pool.key)
	}
	m.pool = nil
}

func (m *Member) endSupply() {
	if m.supplies != nil {
		m.supplies.supply--
		m.supplies = nil
	}
}
