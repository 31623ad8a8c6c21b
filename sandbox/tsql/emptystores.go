package tsql

import (
	"errors"
	"sync"

	"modernc.org/sqlite"
)

// emptyStores are pooled connections to empty SQLite databases, for statements that read only system
// views. On a session's connection, any DDL would make SQLite compile those long statements again.
type emptyStores struct {
	mu     sync.Mutex
	idle   []*store
	closed bool
}

// maxIdleEmptyStores limits the idle connections, and so the memory of their prepared statements.
const maxIdleEmptyStores = 8

func (p *emptyStores) get(drv *sqlite.Driver) (*store, error) {
	if st := p.pop(); st != nil {
		return st, nil
	}
	return openStore(drv, "file::memory:?_pragma=temp_store(2)&_dqs=0")
}

func (p *emptyStores) pop() *store {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	st := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return st
}

func (p *emptyStores) put(st *store) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle) == maxIdleEmptyStores {
		_ = st.close() // it has no data to lose
		return
	}
	p.idle = append(p.idle, st)
}

func (p *emptyStores) close() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, st := range p.idle {
		err = errors.Join(err, st.close())
	}
	p.idle = nil
	p.closed = true
	return err
}
