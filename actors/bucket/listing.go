package bucket

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/backend"
)

// ListConnections asks for all pooled connections. Reply runs in the governor's turn, and must not block.
type ListConnections struct{ Reply func(Listing) }

func (ListConnections) bucketMsg() {}

// Listing is the reply to ListConnections.
type Listing struct {
	Waiting     int // clients that wait for a connection; 0 during a pause
	AtOwnLimit  int // those of Waiting whose tenant or user has reached its connection limit
	Connections []ListedConnection
}

// ListedConnection is an open server connection.
type ListedConnection struct {
	SPID     uint16
	Address  string   // the server's IP address and port
	Database string   // the database of its login
	Session  actor.ID // the client that uses it; 0 if none does
	Held     time.Duration
	Run      *lockqueue.Run // nil if no client uses it
}

// List sends ListConnections, and waits for the reply.
func List(ctx context.Context, governor Ref) (Listing, error) {
	reply := make(chan Listing, 1)
	if err := governor.Tell(ListConnections{Reply: func(l Listing) { reply <- l }}); err != nil {
		return Listing{}, err
	}
	select {
	case l := <-reply:
		return l, nil
	case <-governor.Done():
		return Listing{}, errClosed
	case <-ctx.Done():
		return Listing{}, ctx.Err()
	}
}

func (g *governor) listConnections(now time.Time) (all Listing) {
	s := g.state
	if !s.paused {
		all.Waiting = max(s.queue.waiting-len(s.queue.background), 0)
		all.AtOwnLimit = s.countWaitersAtOwnLimit()
	}
	inUse := make(map[*backend.Conn]*Lease, len(s.conns.leases))
	for _, l := range s.conns.leases {
		if !l.background && l.phase.Load() != resting {
			inUse[l.Conn] = l
		}
	}
	for conn := range g.conns {
		listed := ListedConnection{SPID: conn.SPID, Address: conn.Net.RemoteAddr().String(), Database: conn.Key.Database}
		if l := inUse[conn]; l != nil {
			since, _ := l.Held()
			listed.Session = l.session
			listed.Run = &l.Run
			listed.Held = now.Sub(since)
		}
		all.Connections = append(all.Connections, listed)
	}
	return all
}

// countWaitersAtOwnLimit counts the clients that would wait for their tenant or user even if a connection were free.
func (s *state) countWaitersAtOwnLimit() (n int) {
	for _, r := range s.pending {
		if r.queued && !r.Background && s.atTenantLimit(r) {
			n++
		}
	}
	return n
}
