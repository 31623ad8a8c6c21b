package vacate

import (
	"sync"
	"time"
)

// maxLeases limits the running requests of other processes. Further ones get the fixed period.
const maxLeases = 16 << 10

// leases tracks the running requests of other processes.
type leases struct {
	pool Pool
	mu   sync.Mutex
	byID map[uint64]*lease
}

type lease struct {
	ended  chan struct{}
	expiry *time.Timer
}

// apply applies an item to the pool. It returns the pool's wait function, or nil if the item only
// renews or ends a lease.
func (s *leases) apply(it item) (closed func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch l := s.byID[it.ID]; {
	case l != nil && it.State == stateEnded:
		s.end(it.ID, l)
		return nil
	case l != nil:
		l.expiry.Reset(leaseTime)
		return nil
	case it.State == stateEnded: // the start was missed, or the lease has expired
		ended := make(chan struct{})
		close(ended)
		return s.pool(it.Target, ended)
	case it.State != stateRunning || len(s.byID) >= maxLeases:
		return s.pool(it.Target, nil)
	}
	l := &lease{ended: make(chan struct{})}
	l.expiry = time.AfterFunc(leaseTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.end(it.ID, l)
	})
	s.byID[it.ID] = l
	return s.pool(it.Target, l.ended)
}

// end ends a lease, unless it has already ended. mu must be held.
func (s *leases) end(id uint64, l *lease) {
	if s.byID[id] == l {
		delete(s.byID, id)
		l.expiry.Stop()
		close(l.ended)
	}
}

func (s *leases) endAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, l := range s.byID {
		s.end(id, l)
	}
}
