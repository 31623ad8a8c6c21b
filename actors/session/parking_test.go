package session

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func (g *registry) conns() (conns []*client.Conn) {
	g.each(func(m member) { conns = append(conns, m.conn) })
	return conns
}

// parkedSessions counts the sessions that have no goroutine.
func (n *node) parkedSessions() (sum int) {
	n.srv.sessions.each(func(m member) {
		if m.conn.Status(time.Now()).Parked {
			sum++
		}
	})
	return sum
}

func (n *node) park(after time.Duration) {
	n.t.Helper()
	if runtime.GOOS != "linux" {
		n.t.Skip("sessions are parked on Linux only")
	}
	n.srv.StartParking(after)
	n.t.Cleanup(n.srv.StopParking)
}

func TestIdleSessionsAreParked(t *testing.T) {
	t.Parallel()
	for _, withTLS := range []bool{false, true} {
		t.Run(fmt.Sprint("tls=", withTLS), func(t *testing.T) {
			s := newServer(t, sqlServer(answerAll))
			n := startNode(t, s.Addr(), func(o *setup) { o.limit, o.tls = 10, withTLS })
			n.park(10 * time.Millisecond)
			var clients []*tdstest.Client
			for range 6 {
				c := n.connect(credentials())
				query(t, c, "SELECT n")
				clients = append(clients, c)
			}
			eventually(t, "all are parked", func() bool { return n.parkedSessions() == 6 })
			for range 3 { // the sessions serve requests, and are parked again
				for _, c := range clients {
					query(t, c, "SELECT n")
				}
				eventually(t, "all are parked again", func() bool { return n.parkedSessions() == 6 })
			}
			_ = clients[0].Close()
			eventually(t, "the one that left is gone", func() bool { return n.srv.Connections() == 5 })
			n.srv.Kill(n.srv.sessions.all()[0].ID(), refusal.Killed)
			eventually(t, "the one that was killed is gone", func() bool { return n.srv.Connections() == 4 })
			n.srv.Drain()
			n.awaitNoClients()
			eventually(t, "nobody but the servers of idle backends is waited for", func() bool {
				return int64(n.srv.Poller.Len()) == n.governor.Gauges.Open.Load()
			})
		})
	}
}

func TestBackendDiesWhileItsClientIsParked(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	n.park(5 * time.Millisecond)
	c := n.connect(credentials())
	query(t, c, "SELECT n")
	eventually(t, "it is parked", func() bool { return n.parkedSessions() == 1 })
	s.Close()
	expectClosed(t, c)
	n.awaitNoClients()
}

// Clients are unaffected if their sessions are parked repeatedly.
func TestParkingRacesRequests(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { o.limit, o.tls = 8, true })
	n.park(2 * time.Millisecond)
	var wg sync.WaitGroup
	for i := range 8 {
		c := n.connect(credentials())
		wg.Go(func() {
			for j := range 60 {
				query(t, c, "SELECT n")
				if (i+j)%4 == 0 {
					// Wait about as long as it takes for a session to be parked.
					testwait.Pause(t.Context(), time.Duration(1+(i*j)%4)*time.Millisecond)
				}
			}
		})
	}
	wg.Wait()
	if n.srv.Connections() != 8 {
		t.Errorf("%d of 8 sessions are left", n.srv.Connections())
	}
}

// A client whose request has begun to arrive is neither parked nor drained, however long it was idle
// before.
func TestWhoseRequestHasComeIsNotIdle(t *testing.T) {
	t.Parallel()
	n := startNode(t, newServer(t, (&txServer{}).script()).Addr(), transactionPooled(1))
	c := n.connect(credentials())
	query(t, c, "SELECT 1")
	p := n.srv.sessions.conns()[0]
	eventually(t, "it is idle", func() bool { return p.Info().Phase == "idle" })
	message := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, tds.MinPacketSize, tds.SQLBatch{Text: "SELECT 1" + strings.Repeat(" ", tds.MinPacketSize/2)}.Append(nil, tds.V74))
	if _, err := c.Conn().Write(message[:tds.MinPacketSize]); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the request has begun", func() bool { return p.Info().Phase == "busy" })
	p.Park(time.Now().Add(time.Hour), time.Minute)
	p.Drain(0, time.Time{})
	if _, err := c.Conn().Write(message[tds.MinPacketSize:]); err != nil {
		t.Fatal(err)
	}
	if r, err := c.Read(); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	expectClosed(t, c)
}

func TestMostlyIdleClientIsParkedAfterItsResponse(t *testing.T) {
	t.Parallel()
	for _, withTLS := range []bool{false, true} {
		n := startNode(t, newServer(t, (&txServer{}).script()).Addr(), func(o *setup) {
			transactionPooled(1)(o)
			o.tls = withTLS
		})
		n.parkEarly()
		cfg := credentials()
		if withTLS {
			cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
		}
		c := n.connect(cfg)
		for range 3 {
			query(t, c, "SELECT 1")
			eventually(t, "it is parked without a sweep", func() bool { return n.parkedSessions() == 1 })
		}
		eventually(t, "its lease rests", func() bool { return n.governor.Gauges.Resting.Load() == 1 })
		later := time.Now().Add(time.Hour)
		if first, second := n.srv.parker.Sweep(later), n.srv.parker.Sweep(later); first != 1 || second != 0 {
			t.Errorf("two sweeps visited %d and %d clients, want 1 and 0", first, second)
		}
		eventually(t, "the sweep has returned its lease", func() bool { return n.governor.Gauges.Idle.Load() == 1 })
	}
}
