package session

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
	"sluice.internal/sluice.git/tds/tdstest"
)

// smpStream is one stream of a client with MARS, without a goroutine of its own. Callers
// must know how many bytes to read.
type smpStream struct {
	net.Conn
	seq, got uint32
	frame    []byte
}

func (f *smpStream) Write(packet []byte) (int, error) {
	f.frame = f.frame[:0]
	if f.seq == 0 {
		f.frame = smp.Header{Flag: smp.Syn, Length: smp.HeaderSize, Window: smp.Window}.Append(f.frame)
	}
	f.seq++
	f.frame = smp.Header{Flag: smp.Data, Length: smp.HeaderSize + len(packet), Seq: f.seq, Window: f.got + smp.Window}.Append(f.frame)
	_, err := f.Conn.Write(append(f.frame, packet...))
	return len(packet), err
}

func (f *smpStream) Read(b []byte) (int, error) {
	for {
		var head [smp.HeaderSize]byte
		h, err := smp.ReadHeader(f.Conn, &head)
		if err != nil {
			return 0, err
		}
		if h.Flag == smp.Data {
			f.got++
			return io.ReadFull(f.Conn, b[:h.Length-smp.HeaderSize])
		}
	}
}

// connectMux logs a client in with MARS.
func (n *node) connectMux() *smp.Mux {
	m := smp.New(n.loginWithMARS(), smp.Client, 0)
	n.t.Cleanup(func() { _ = m.Close() })
	return m
}

// loginWithMARS logs in a client that sends SMP frames from then on.
func (n *node) loginWithMARS() net.Conn {
	n.t.Helper()
	c := n.dial()
	h := tds.ClientHandshake{Encryption: tds.EncryptNotSupported, MARS: true, Budget: 1 << 16}
	if n.cert.Certificate != nil {
		h.Encryption, h.TLS = tds.EncryptOn, n.clientTLS()
	}
	g, err := h.Greet(c.Conn())
	if err != nil || g.Server.MARS == 0 {
		n.t.Fatalf("%+v, %v", g.Server, err)
	}
	l := credentials().Login
	l.Version = tds.V74
	if r, err := tdstest.NewClient(g.Conn).SendLogin(l); err != nil || r.Err() != nil {
		n.t.Fatal(err, r.Err())
	}
	conn := g.Conn
	if secure, ok := conn.(*tds.PacketConn); ok {
		conn = secure.Conn // the frames are sent over TLS
	}
	return conn
}

func openStream(t testing.TB, m *smp.Mux) *tdstest.Client {
	t.Helper()
	s, err := m.Open()
	if err != nil {
		t.Fatal(err)
	}
	return tdstest.NewClient(s)
}

func withMARS(o *setup) { o.limit = 10 }

func TestIdleClientsWithMARSAreParked(t *testing.T) {
	t.Parallel()
	for _, withTLS := range []bool{false, true} {
		t.Run(fmt.Sprint("tls=", withTLS), func(t *testing.T) {
			s := newServer(t, sqlServer(answerAll))
			n := startNode(t, s.Addr(), func(o *setup) { withMARS(o); o.tls = withTLS })
			n.park(10 * time.Millisecond)
			var clients []*smp.Mux
			for range 4 {
				clients = append(clients, n.connectMux())
			}
			for range 3 {
				eventually(t, "all are parked", func() bool { return n.parkedSessions() == len(clients) })
				for _, p := range n.srv.sessions.conns() {
					if !p.Lane().Rest() {
						t.Error("somebody reads a parked client")
					}
				}
				for _, m := range clients {
					for range 2 {
						c := openStream(t, m)
						query(t, c, "SELECT n")
						_ = c.Close()
					}
				}
			}
			_ = clients[0].Close()
			eventually(t, "the one that left is gone", func() bool { return n.srv.Connections() == 3 })
			eventually(t, "the others are parked", func() bool { return n.parkedSessions() == 3 })
			n.srv.Kill(n.srv.sessions.all()[0].ID(), refusal.Killed)
			eventually(t, "the one that was killed is gone", func() bool { return n.srv.Connections() == 2 })
			n.srv.Drain()
			n.awaitNoClients()
		})
	}
}

func TestParkingRacesRequestsOfStreams(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { withMARS(o); o.tls = true })
	n.park(2 * time.Millisecond)
	var wg sync.WaitGroup
	for i := range 4 {
		m := n.connectMux()
		for k := range 2 {
			c := openStream(t, m)
			wg.Go(func() {
				for j := range 60 {
					query(t, c, "SELECT n")
					if (i+j+k)%4 == 0 {
						testwait.Pause(t.Context(), time.Duration(1+(i*j)%4)*time.Millisecond)
					}
				}
			})
		}
	}
	wg.Wait()
	if n.srv.Connections() != 4 {
		t.Errorf("%d of 4 sessions are left", n.srv.Connections())
	}
}

// A client whose request waits for a connection on a branch is not idle.
func TestClientThatWaitsOnABranchIsNotIdle(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	open := sync.OnceFunc(func() { close(gate) })
	s := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if strings.Contains(text, "slow") {
			<-gate
		}
		var body []byte
		if m.Status&tds.StatusReset != 0 {
			body = tds.EnvChange{Type: tds.EnvResetConnection}.Append(body)
		}
		return c.Reply(append(body, tdstest.IntRows(1)(c, m)...))
	}))
	n := startNode(t, s.Addr(), func(o *setup) {
		withMARS(o)
		transactionPooled(1)(o)
		o.timeouts.ClientIdle = time.Hour
	})
	n.srv.KeepTime()
	defer open()
	client := n.connectMux()
	a, b := openStream(t, client), openStream(t, client)
	if err := a.Batch("SELECT slow FROM t", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it runs", func() bool { return n.governor.Gauges.InUse() == 1 })
	if err := b.Batch("SELECT n FROM t", 0); err != nil {
		t.Fatal(err)
	}
	waits := false
	eventually(t, "the other one waits", func() bool {
		n.srv.branches.each(func(m member) {
			waits = true
			m.conn.EnforceTimeouts(time.Now().Add(2 * time.Hour))
		})
		return waits
	})
	open()
	for _, c := range []*tdstest.Client{a, b} {
		if r, err := c.Read(); err != nil || r.Err() != nil {
			t.Error(err, r.Err())
		}
	}
	eventually(t, "no branch is left", func() bool { return len(n.srv.branches.all()) == 0 })
	query(t, b, "SELECT n FROM t")
	if got := n.errors.get(refusal.ClientIdleTimeout.String()); got != 0 {
		t.Errorf("%d clients were idle", got)
	}
}
