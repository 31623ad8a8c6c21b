package session

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// reset closes a TCP connection so that its peer gets an RST.
func reset(c net.Conn) {
	_ = c.(tcpConn).SetLinger(0)
	_ = c.Close()
}

var endings = map[string]func(net.Conn){
	"FIN": func(c net.Conn) { _ = c.Close() },
	"RST": reset,
}

// The client leaves during a request: the server is told to stop, the
// connection is cleaned and serves the next client.
func TestClientVanishesWhileRunning(t *testing.T) {
	t.Parallel()
	for name, leave := range endings {
		for how, end := range map[string]func(*tdstest.ServerConn) error{"two messages": cancelInTwoMessages, "merged": reply(tds.DoneError | tds.DoneAttention)} {
			t.Run(name+" "+how, func(t *testing.T) {
				s := newServer(t, sqlServer(interruptible(end)))
				n := startNode(t, s.Addr(), nil)
				c := n.connect(credentials())
				startSlow(t, s, c)
				leave(c.Conn())
				s.WaitReceived(tds.PacketAttention, 1)
				n.awaitGauges(1, 1, 0)
				query(t, n.connect(credentials()), "next")
				if k := len(received(s, tds.PacketLogin7)); k != 1 {
					t.Errorf("%d backend logins", k)
				}
			})
		}
	}
}

// The client disconnects during a streaming response that it does not read. The goroutine that
// writes to it is blocked, and must be unblocked.
func TestClientVanishesWhileItsResponseStreams(t *testing.T) {
	t.Parallel()
	for name, leave := range endings {
		t.Run(name, func(t *testing.T) {
			stop := make(chan struct{})
			s := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
				if _, err := c.Expect(tds.PacketSQLBatch); err != nil {
					return err
				}
				go func() {
					if m, err := c.Receive(); err == nil && m.Type == tds.PacketAttention {
						close(stop)
					}
				}()
				row := tds.Header{Type: tds.PacketReply, Length: 4096}.Append(nil)
				row = append(row, make([]byte, 4096-8)...)
				for {
					select {
					case <-stop:
						if err := cancelInTwoMessages(c); err != nil {
							return err
						}
						return loop(answerAll)(c)
					default:
						if _, err := c.Conn().Write(row); err != nil {
							return ignoreDisconnect(err)
						}
					}
				}
			}})
			n := startNode(t, s.Addr(), nil)
			c := n.connect(credentials())
			if err := c.Batch("SELECT", 0); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(c.Conn(), make([]byte, 4096)); err != nil {
				t.Fatal(err)
			}
			if name == "FIN" {
				// The client's receive buffer stays full, so only the FIN can unblock the writer.
				_ = c.Conn().(tcpConn).CloseWrite()
			} else {
				leave(c.Conn())
			}
			<-stop
			n.awaitGauges(1, 1, 0)
		})
	}
}

func TestClientVanishesBetweenRequests(t *testing.T) {
	t.Parallel()
	for name, leave := range endings {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, sqlServer(answerAll))
			n := startNode(t, s.Addr(), nil)
			c := n.connect(credentials())
			query(t, c, "SELECT n")
			leave(c.Conn())
			n.awaitGauges(1, 1, 0)
			if k := len(received(s, tds.PacketAttention)); k != 0 {
				t.Errorf("%d attentions", k)
			}
		})
	}
}

// If half a request has reached the server, the connection must be closed.
func TestClientVanishesMidRequest(t *testing.T) {
	t.Parallel()
	for name, leave := range endings {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, sqlServer(answerAll))
			n := startNode(t, s.Addr(), nil)
			c := n.connect(credentials())
			half := append(tds.Header{Type: tds.PacketSQLBatch, Length: 12}.Append(nil), 4, 0, 0, 0)
			if _, err := c.Conn().Write(half); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the half is on its way", func() bool {
				return n.srv.Routing.Load().Buckets["b1"].Metrics.ClientPackets[tds.PacketSQLBatch].(*count).get() == 1
			})
			leave(c.Conn())
			n.awaitGauges(0, 0, 0)
			eventually(t, "the server's connection ends", func() bool { return s.Open() == 0 })
			if len(received(s, tds.PacketSQLBatch)) != 0 {
				t.Error("the server got a whole request")
			}
		})
	}
}

// If a partial packet has not reached the server, the connection stays usable.
func TestClientVanishesMidHeader(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	c := n.connect(credentials())
	if _, err := c.Conn().Write([]byte{1, 1, 0}); err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
	n.awaitGauges(1, 1, 0)
}

// When the server dies, the client gets an error if no response has begun, and is disconnected
// otherwise.
func TestBackendDies(t *testing.T) {
	t.Parallel()
	part := tds.AppendMessage(nil, tds.PacketReply, 0, 51, 4096, make([]byte, 5000))[:4096] // the first packet of a longer response
	for _, tc := range []struct {
		name  string
		first []byte
		told  bool
	}{
		{"before the response", nil, true},
		{"within a packet header", []byte{4, 1, 0}, true},
		{"within the first packet", part[:100], true},
		{"after the first packet", part, false},
		{"with garbage", []byte("HTTP/1.1 400 Bad Request\r\n"), true},
	} {
		for name, end := range endings {
			t.Run(tc.name+" "+name, func(t *testing.T) {
				read := make(chan struct{})
				s := newServer(t, sqlServer(func(c *tdstest.ServerConn, _ tds.Message, _ string) error {
					if _, err := c.Conn().Write(tc.first); err != nil {
						return err
					}
					if !tc.told {
						<-read // an RST would discard the unread data
					}
					end(c.Conn())
					return io.EOF
				}))
				n := startNode(t, s.Addr(), nil)
				c := n.connect(credentials())
				if err := c.Batch("SELECT", 0); err != nil {
					t.Fatal(err)
				}
				if !tc.told {
					if _, err := io.ReadFull(c.Conn(), make([]byte, len(tc.first))); err != nil {
						t.Fatal(err)
					}
					close(read)
				} else if r, err := c.Read(); err != nil || !slices.Equal(errorNumbers(r), []int32{50007}) {
					t.Fatalf("got %v, %v", errorNumbers(r), err)
				}
				expectClosed(t, c)
				n.awaitGauges(0, 0, 0)
				n.awaitNoClients()
				if n.errors.get("backend_lost") != 1 {
					t.Errorf("counted %d times", n.errors.get("backend_lost"))
				}
			})
		}
	}
}

// If the server disconnects while the session is idle, the client must notice
// before its driver's pool reuses the connection.
func TestBackendDiesWhileIdle(t *testing.T) {
	t.Parallel()
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			die := make(chan struct{})
			s := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), tdstest.Expect(tds.PacketSQLBatch, tdstest.DoneAnswer), tdstest.WaitFor(die), func(c *tdstest.ServerConn) error {
				end(c.Conn())
				return io.EOF
			}})
			n := startNode(t, s.Addr(), nil)
			c := n.connect(credentials())
			query(t, c, "SELECT n")
			close(die)
			expectClosed(t, c)
			n.awaitGauges(0, 0, 0)
			if n.errors.get("backend_lost") != 1 {
				t.Errorf("counted %d times", n.errors.get("backend_lost"))
			}
		})
	}
}

// If the server closes an idle pooled connection, the next login gets another one without an error.
func TestBackendDiesInThePool(t *testing.T) {
	t.Parallel()
	die, dead := make(chan struct{}), make(chan struct{})
	s := newServer(t, tdstest.Script{plainBegin(), checkedLogin, tdstest.WaitFor(die), func(c *tdstest.ServerConn) error {
		defer close(dead)
		return c.Conn().Close()
	}}, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	_ = n.connect(credentials()).Close()
	n.awaitGauges(1, 1, 0)
	close(die)
	<-dead
	query(t, n.connect(credentials()), "SELECT n")
	n.awaitGauges(1, 0, 1)
}

// The server dies without reading a request that exceeds the socket buffers. The client can finish
// writing, and then reads the error.
func TestBackendDiesMidRequest(t *testing.T) {
	t.Parallel()
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, tdstest.Script{plainBegin(), checkedLogin, func(c *tdstest.ServerConn) error {
				if _, err := io.ReadFull(c.Conn(), make([]byte, 100)); err != nil {
					return err
				}
				end(c.Conn())
				return io.EOF
			}})
			n := startNode(t, s.Addr(), nil)
			c := n.connect(credentials())
			body := append([]byte{4, 0, 0, 0}, make([]byte, 8<<20)...)
			if err := c.Send(tds.PacketSQLBatch, 0, body); err != nil {
				t.Fatal(err)
			}
			r, err := c.Read()
			if err != nil || !slices.Equal(errorNumbers(r), []int32{50007}) {
				t.Fatalf("got %v, %v", errorNumbers(r), err)
			}
			expectClosed(t, c)
			n.awaitGauges(0, 0, 0)
		})
	}
}

// If a server ignores the attention for a disconnected client, the connection is closed and its slot
// freed.
func TestStalledDrain(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newServer(t, sqlServer(interruptible(func(*tdstest.ServerConn) error { return nil })))
		n := startNode(t, s.Addr(), func(o *setup) { o.cleanTimeout, o.limit = 50*time.Millisecond, 1 })
		c := n.connect(credentials())
		startSlow(t, s, c)
		_ = c.Close()
		s.WaitReceived(tds.PacketAttention, 1)
		n.awaitGauges(0, 0, 0)
		query(t, n.connect(credentials()), "next")
		n.awaitGauges(1, 0, 1)
	})
}

// The server dies after the client has disconnected.
func TestBackendDiesDuringDrain(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(interruptible(func(c *tdstest.ServerConn) error { return c.Conn().Close() })))
	n := startNode(t, s.Addr(), nil)
	c := n.connect(credentials())
	startSlow(t, s, c)
	_ = c.Close()
	n.awaitGauges(0, 0, 0)
}
