package client

import (
	"log/slog"
	"net"
	"sync"

	"sluice.internal/sluice.git/actors/actor"
)

// StandIns makes the dummy connections on which observe mode simulates transaction pooling. They
// have no socket, and a host and bucket whose logs and metrics are discarded. The zero value is ready
// for concurrent use.
type StandIns struct {
	once   sync.Once
	host   *Host
	bucket *Bucket
}

// For returns a Conn with the login and the clock of c. It must not be read, written or closed.
func (s *StandIns) For(c *Conn) *Conn {
	s.once.Do(func() {
		s.host = &Host{
			Log:     slog.New(slog.DiscardHandler),
			Metrics: new(Metrics),
			Terms:   func() (func(Client) Terms, uint64) { return nil, 0 },
		}
		s.bucket = &Bucket{Metrics: &BucketMetrics{Errors: func(string) Counter { return noopCounter{} }}}
	})
	standIn := New(s.host, idOnlyOwner{id: c.owner.ID()}, nil)
	standIn.acceptedAt = c.acceptedAt
	standIn.hello = c.hello
	standIn.hello.lane = nil
	standIn.hello.from = new(net.TCPAddr)
	standIn.greeted.Store(true)
	standIn.Route(s.bucket)
	return standIn
}

// idOnlyOwner is an Owner whose other methods panic, so that a dummy connection can never end the real session.
type idOnlyOwner struct {
	Owner
	id actor.ID
}

func (o idOnlyOwner) ID() actor.ID { return o.id }

type noopCounter struct{}

func (noopCounter) Inc() {}
