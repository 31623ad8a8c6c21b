package passing

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
	"sluice.internal/sluice.git/internal/platform/descriptors"
	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestMain(m *testing.M) { testleak.Main(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pair(t *testing.T) (a, b *net.UnixConn) {
	t.Helper()
	a, fd, err := descriptors.Pair()
	must(t, err)
	b, err = descriptors.UnixConn(fd)
	must(t, err)
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// stopped is a suspended client in the old process. Its application has sent one request, whose bytes are also its
// session state.
type stopped struct {
	state   string
	app     net.Conn
	socket  net.Conn
	secure  *tls.Conn
	killed  bool
	outcome chan string
}

func (s *stopped) decide(outcome string) {
	s.outcome <- outcome
	close(s.outcome) // a second decision panics
}

func (s *stopped) Decline(why string) { s.decide("declined: " + why) }
func (s *stopped) Resume()            { s.decide("resumed") }

func (s *stopped) Commit() bool {
	s.decide("committed")
	return !s.killed
}

func (s *stopped) expect(t *testing.T, want string) {
	t.Helper()
	testwait.Until(t, s.state+" is decided", func() bool { return len(s.outcome) > 0 })
	if got := <-s.outcome; got != want {
		t.Fatalf("%s: %s, want %s", s.state, got, want)
	}
}

// expectKept checks that the old process can go on serving the client.
func (s *stopped) expectKept(t *testing.T, outcome string) {
	t.Helper()
	s.expect(t, outcome)
	if s.secure != nil {
		s.expectRequest(t, s.secure)
	} else {
		s.expectRequest(t, s.socket)
	}
}

func (s *stopped) expectRequest(t *testing.T, from net.Conn) {
	t.Helper()
	got := make([]byte, len(s.state))
	if _, err := io.ReadFull(from, got); err != nil || string(got) != s.state {
		t.Fatalf("the socket of %s has the request %q, %v", s.state, got, err)
	}
}

// expectDisconnect checks that no descriptor of the client's connection remains.
func (s *stopped) expectDisconnect(t *testing.T) {
	t.Helper()
	testwait.Returns(t, s.state+" is disconnected", func() { _, _ = io.Copy(io.Discard, s.app) })
}

// connect returns n clients. The first has TLS.
func connect(t *testing.T, n int) (clients []*stopped) {
	for i := range n {
		app, socket := tdstest.Pair(t)
		s := &stopped{state: fmt.Sprintf("client %03d", i), app: app, socket: socket, outcome: make(chan string, 1)}
		shaken := make(chan error, 1)
		if i == 0 {
			s.app = tls.Client(app, &tls.Config{InsecureSkipVerify: true})
			s.secure = tls.Server(socket, &tls.Config{Certificates: []tls.Certificate{tdstest.Certificate(t, 0)}})
			go func() { shaken <- s.secure.Handshake() }()
		} else {
			close(shaken)
		}
		_, err := io.WriteString(s.app, s.state)
		must(t, errors.Join(err, <-shaken))
		clients = append(clients, s)
	}
	return clients
}

// upgrade is both sides of the protocol.
type upgrade struct {
	sender   Sender[*stopped]
	receiver Receiver
	ready    chan *stopped
	served   sync.Map // the new process's sockets, by state
	running  sync.WaitGroup
	stop     context.CancelFunc // ends the sender
}

type arrival struct {
	to     *upgrade
	state  string
	socket net.Conn
}

func (a arrival) Commit() { a.to.served.Store(a.state, a.socket) }
func (a arrival) Abort()  { a.socket.Close() }

func (u *upgrade) arrive(state []byte, socket net.Conn) (Arrival, error) {
	return arrival{u, string(state), socket}, nil
}

func newUpgrade(t *testing.T, clients ...*stopped) *upgrade {
	near, far := pair(t)
	relay, err := tlsrelay.New(net.KeepAliveConfig{})
	must(t, err)
	u := &upgrade{ready: make(chan *stopped, len(clients))}
	u.sender = Sender[*stopped]{
		Conn: near, Ready: u.ready, ResponseTimeout: time.Hour, Relay: relay, CanRelay: func() error { return nil },
		Client: func(s *stopped) Client { return Client{s, []byte(s.state), s.socket, s.secure} },
	}
	u.receiver = Receiver{Conn: far, Arrive: u.arrive, Relays: new(tlsrelay.ConnCounts), Totals: new(Totals)}
	for _, c := range clients {
		u.ready <- c
	}
	t.Cleanup(func() {
		u.finish()
		for _, socket := range u.served.Range {
			socket.(net.Conn).Close()
		}
		testwait.Returns(t, "the relay ends", relay.Wait)
	})
	return u
}

func (u *upgrade) start(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	u.stop = stop
	u.running.Go(func() { _, _ = u.sender.Run(ctx) })
	u.running.Go(func() { _ = u.receiver.Run(t.Context()) })
}

func (u *upgrade) finish() {
	u.stop()
	u.running.Wait()
}

// socketOf waits until the new process serves a client.
func (u *upgrade) socketOf(t *testing.T, s *stopped) net.Conn {
	t.Helper()
	s.expect(t, "committed")
	var socket any
	testwait.Until(t, s.state+" is served", func() (ok bool) {
		socket, ok = u.served.Load(s.state)
		return ok
	})
	return socket.(net.Conn)
}

// intercept puts the test between the two sides, and returns its connections to them.
func (u *upgrade) intercept(t *testing.T) (toOld, toNew *net.UnixConn) {
	toOld = u.receiver.Conn
	toNew, u.receiver.Conn = pair(t)
	return toOld, toNew
}

// forward copies a step of the first batch. change returns the bytes and descriptors to send.
func forward(t *testing.T, from, to *net.UnixConn, step string, change func(message, []int) ([]byte, []int)) {
	t.Helper()
	m, fds, err := read(from, step, 1)
	must(t, err)
	defer descriptors.Close(fds...)
	if b, sent := change(m, fds); len(b) > 0 {
		must(t, descriptors.Write(to, b, sent))
	}
}

func unchanged(m message, fds []int) ([]byte, []int) { return m.encode(), fds }
