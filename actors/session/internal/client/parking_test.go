package client

import (
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// sink is a Service that ends each request without a response.
type sink struct {
	NoService
	conn     *Conn
	shape    *workload.Shape
	received chan struct{}
}

func (s *sink) Receive(m Message) bool {
	s.conn.Wire.Input().Take(len(m.Packet))
	s.conn.Running(Statement{Shape: s.shape}, m.At)
	next := s.conn.EndRequest(Result{At: m.At})
	s.received <- struct{}{}
	return next == NextRead
}

// BenchmarkWakeAndPark measures a Conn's overhead per request for a mostly idle client.
func BenchmarkWakeAndPark(b *testing.B) {
	if !idle.Supported {
		b.Skip("clients are not parked on this system")
	}
	poller, err := idle.NewPoller()
	if err != nil {
		b.Fatal(err)
	}
	defer poller.Close()
	ours, theirs := tdstest.Pair(b)
	c := idleConn(ours)
	defer c.Close(bucket.Unused, nil)
	c.host.Poller, c.host.Serving = poller, new(sync.WaitGroup)
	s := &sink{conn: c, shape: workload.Named("one"), received: make(chan struct{})}
	c.Serve(s)
	c.StartReading()
	request := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 512, tds.AppendAllHeaders(nil, 0, tds.V74))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := theirs.Write(request); err != nil {
			b.Fatal(err)
		}
		<-s.received
		c.Park(time.Now(), 0)
		c.host.Serving.Wait()
	}
}
