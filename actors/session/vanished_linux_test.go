package session

import (
	"net"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
	"sluice.internal/sluice.git/tds/tdstest"
)

// vanishTime is how long a node with shortKeepAlive waits for a client's acknowledgement.
const vanishTime = 3 * time.Second

func shortKeepAlive(o *setup) {
	o.keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2}
}

// socketOf returns the socket below a test client's connection.
func socketOf(c net.Conn) *net.TCPConn {
	for {
		switch layer := c.(type) {
		case progressConn:
			c = layer.tcpConn
		case interface{ NetConn() net.Conn }:
			c = layer.NetConn()
		default:
			return c.(*net.TCPConn)
		}
	}
}

// vanish drops all further packets to a client. It first waits until the client has nothing to retransmit.
func vanish(t *testing.T, c net.Conn) {
	t.Helper()
	socket := socketOf(c)
	eventually(t, "the request is acknowledged", func() bool {
		s, _ := liveness.Of(socket)
		return !s.Undelivered
	})
	tdstest.Deafen(t, socket, true)
}

// awaitVanished waits until the node has the given number of clients, and all connections and memory are free.
func (n *node) awaitVanished(remaining int) {
	n.t.Helper()
	eventually(n.t, "the client is disconnected", func() bool { return n.srv.Connections() == remaining })
	eventually(n.t, "its connection and memory are free", func() bool { return n.governor.Gauges.InUse() == 0 && n.srv.MARS.Used() == 0 })
}

// linkCases are cases that mostly wait. Each starts a node and cuts a link, and returns the check of the
// outcome. All cases start before the first check, so that their waits overlap.
type linkCases map[string]func(*testing.T) (check func())

func (cases linkCases) run(t *testing.T) {
	checks := map[string]func(){}
	for name, start := range cases {
		t.Log("starting:", name)
		checks[name] = start(t)
	}
	for name, check := range checks {
		t.Log("checking:", name)
		check()
	}
}

// connectAs logs a client in, with TLS if the node offers it, and with MARS if asked. It also returns
// the connection below any MARS streams.
func (n *node) connectAs(mars bool) (*tdstest.Client, net.Conn) {
	if mars {
		conn := n.loginWithMARS()
		mux := smp.New(conn, smp.Client, 0)
		n.t.Cleanup(func() { _ = mux.Close() })
		return openStream(n.t, mux), conn
	}
	cfg := credentials()
	if n.cert.Certificate != nil {
		cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
	}
	c := n.connect(cfg)
	return c, c.Conn()
}

// linkKind is a way in which a client is connected to a node with one server connection.
type linkKind struct{ session, tls, mars bool }

var linkKinds = map[string]linkKind{"plain": {}, "session pooling": {session: true}, "TLS": {tls: true}, "MARS": {mars: true}}

func (k linkKind) start(t *testing.T) (*node, *sandbox.Server) {
	n, srv, _ := startPrepared(t, 1, shortKeepAlive, func(o *setup) {
		o.tls = k.tls
		if k.session {
			o.transaction = nil
		}
	})
	return n, srv
}

// Each client vanishes in a transaction, while its request waits for a lock. The request then either stays blocked,
// or runs and gets a response that is never acknowledged.
func TestClientThatVanishesInARequestLosesItsLocks(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	cases := linkCases{}
	for name, kind := range linkKinds {
		for state, unblocks := range map[string]bool{"blocked": false, "running": true} {
			cases[name+", "+state] = func(t *testing.T) func() {
				n, srv := kind.start(t)
				blocker := connectDirectly(t, srv)
				query(t, blocker, "CREATE TABLE stock (n int) INSERT stock VALUES (0)")
				c, link := n.connectAs(kind.mars)
				query(t, blocker, "BEGIN TRAN UPDATE stock SET n = 1")
				sendBatch(t, c, "BEGIN TRAN UPDATE stock SET n = n + 10")
				eventually(t, "the request is sent", func() bool { return n.srv.sessions.conns()[0].Usage.SentAt() > 0 })
				vanish(t, link)
				if unblocks {
					query(t, blocker, "COMMIT")
				}
				return func() {
					n.awaitVanished(0)
					query(t, blocker, "IF @@TRANCOUNT > 0 COMMIT UPDATE stock SET n = n + 1")
					expectTrue(t, blocker, "(SELECT n FROM stock) = 2")
				}
			}
		}
	}
	cases.run(t)
}

// Each client vanishes while its request is queued. The request then either stays queued, or is served.
func TestClientThatVanishesInTheQueueIsDisconnected(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	cases := linkCases{}
	for name, served := range map[string]bool{"stays queued": false, "is served": true} {
		cases[name] = func(t *testing.T) func() {
			n, _ := linkKind{}.start(t)
			holder, c := connectPlainly(n), connectPlainly(n)
			query(t, holder, "CREATE TABLE stock (n int)")
			query(t, holder, "BEGIN TRAN INSERT stock VALUES (1)")
			sendBatch(t, c, "BEGIN TRAN INSERT stock VALUES (10)")
			eventually(t, "the request is queued", func() bool { return n.governor.Gauges.Waiting.Load() > 0 })
			vanish(t, c.Conn())
			if served {
				query(t, holder, "COMMIT")
			}
			return func() {
				eventually(t, "the client is disconnected", func() bool { return n.srv.Connections() == 1 })
				query(t, holder, "IF @@TRANCOUNT > 0 COMMIT")
				expectTrue(t, holder, "(SELECT SUM(n) FROM stock) = 1")
			}
		}
	}
	cases.run(t)
}

// stalledBrowses start clients that leave a result unread.
var stalledBrowses = map[string]func(*testing.T) *browse{
	"plain":           linkKind{}.browse,
	"session pooling": linkKind{session: true}.browse,
	"TLS":             linkKind{tls: true}.browse,
	"buffered": func(t *testing.T) *browse {
		b := linkKind{}.browse(t)
		b.displace()
		return b
	},
	"passed": func(t *testing.T) *browse {
		p := startProcesses(t, shortKeepAlive)
		c := connectPlainly(p.from)
		p.pass()
		return browseOn(t, p.from, p.server, func(*node) *tdstest.Client { return c })
	},
}

func (k linkKind) browse(t *testing.T) *browse {
	n, srv := k.start(t)
	return browseOn(t, n, srv, func(n *node) *tdstest.Client {
		c, _ := n.connectAs(false)
		return c
	})
}

// browseWithMARS leaves a result unread on a stream. Unless the client reads frames, its TCP window closes too.
func browseWithMARS(t *testing.T, readsFrames bool) (*node, *tdstest.Client, net.Conn) {
	n, srv := linkKind{}.start(t)
	createDigits(t, srv)
	var c *tdstest.Client
	var link net.Conn
	if readsFrames {
		c, link = n.connectAs(true)
	} else {
		link = n.loginWithMARS()
		c = tdstest.NewClient(&smpStream{Conn: link, got: 1 << 20})
	}
	conn := n.srv.sessions.conns()[0]
	socket, _ := conn.Sockets()
	if err := socket.(*net.TCPConn).SetWriteBuffer(128 << 10); err != nil {
		t.Fatal(err)
	}
	sendBatch(t, c, browseQuery)
	eventually(t, "the client stalls", func() bool { return conn.Status(time.Now()).Unread > 250*time.Millisecond })
	return n, c, link
}

func TestClientThatVanishesWithAnUnreadResultIsDisconnected(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	cases := linkCases{}
	for name, start := range stalledBrowses {
		cases[name] = func(t *testing.T) func() {
			b, log := start(t), new(capturedLog)
			b.n.log.to(log)
			vanish(t, b.Conn())
			return func() {
				b.n.awaitVanished(0)
				eventually(t, "the log has the reason", func() bool { return strings.Contains(log.String(), "reason=client_lost") })
			}
		}
	}
	for name, readsFrames := range map[string]bool{"MARS": true, "MARS with a full socket": false} {
		cases[name] = func(t *testing.T) func() {
			n, _, link := browseWithMARS(t, readsFrames)
			vanish(t, link)
			return func() { n.awaitVanished(0) }
		}
	}
	cases.run(t)
}

func TestLiveClientWithAnUnreadResultStaysConnected(t *testing.T) {
	t.Parallel()
	const stall = 2 * vanishTime
	cases := linkCases{"MARS": func(t *testing.T) func() {
		n, c, _ := browseWithMARS(t, true)
		conn := n.srv.sessions.conns()[0]
		return func() {
			eventually(t, "the stall lasts", func() bool { return conn.Status(time.Now()).Unread > stall })
			if r, err := c.Read(); err != nil || r.Rows != browseRows {
				t.Errorf("%d rows, %v", r.Rows, err)
			}
		}
	}}
	for name, start := range stalledBrowses {
		cases[name] = func(t *testing.T) func() {
			b := start(t)
			return func() {
				eventually(t, "the stall lasts", func() bool { return b.conn.Status(time.Now()).Unread > stall })
				b.readSome()
				b.finish()
			}
		}
	}
	cases.run(t)
}
