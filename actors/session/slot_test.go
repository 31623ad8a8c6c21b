package session

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// sockets returns the kernel's count of this process's established connections to a server's port.
func sockets(t *testing.T, s *tdstest.Server) int {
	t.Helper()
	file, err := os.ReadFile("/proc/self/net/tcp")
	if err != nil {
		t.Skip("no list of sockets here:", err)
	}
	var port int
	if _, err := fmt.Sscanf(s.Addr()[strings.LastIndex(s.Addr(), ":"):], ":%d", &port); err != nil {
		t.Fatal(err)
	}
	local := map[string]bool{} // the kernel repeats lines if the list changes between reads
	for line := range strings.Lines(string(file)) {
		f := strings.Fields(line)
		if len(f) > 3 && strings.HasSuffix(f[2], fmt.Sprintf(":%04X", port)) && f[3] == "01" {
			local[f[1]] = true
		}
	}
	return len(local)
}

// startWithSlots starts a node with the given number of slots. At each usage report, it checks that the
// connections counted as closed really are closed.
func startWithSlots(t *testing.T, s *tdstest.Server, slots int, change func(*setup)) *node {
	t.Helper()
	n := startNode(t, s.Addr(), func(o *setup) {
		abortsSilentServers(o)
		o.bucket = func(c *bucket.Config) {
			c.Governed = true
			c.Report = func(u bucket.Usage) {
				if u.Slots > 0 { // the kernel's socket list is slow to read
					return
				}
				if k := sockets(t, s); k > u.Open {
					t.Errorf("%d sockets are open, the bucket counts %d", k, u.Open)
				}
			}
		}
		if change != nil {
			change(o)
		}
	})
	n.setSlots(1, slots, false)
	return n
}

func (n *node) setSlots(version uint64, slots int, force bool) {
	n.t.Helper()
	if err := n.srv.Routing.Load().Buckets["b1"].Governor.Tell(bucket.Entitle{Version: version, Slots: slots, Force: force}); err != nil {
		n.t.Fatal(err)
	}
}

// revokeTimeout is how long the node may take to stop using revoked slots, whatever clients and server
// do. That takes less than a second on an idle machine, and must fit within [limits.Params.Guard].
// Other load on the machine is not counted.
const revokeTimeout = 5 * time.Second

// revokeSlots takes all slots away, and waits until none is in use.
func (n *node) revokeSlots() {
	n.t.Helper()
	began, withheld := time.Now(), tdstest.Withheld()
	n.setSlots(100, 0, true)
	eventually(n.t, "all slots are free", func() bool {
		g := &n.governor.Gauges
		return g.Open.Load() == 0 && g.Slots.Load() == 0
	})
	if d := time.Since(began) - (tdstest.Withheld() - withheld); d > revokeTimeout {
		n.t.Errorf("it took %v", d)
	}
}

func pooledLogin() tds.Login7 {
	l := credentials().Login
	l.Version = tds.V74
	return l
}

// expectSlotLost checks that the client receives the slot-lost error and nothing else.
func expectSlotLost(t *testing.T, c *tdstest.Client) {
	t.Helper()
	if r, err := c.Read(); err != nil || !slices.Equal(errorNumbers(r), []int32{50016}) {
		t.Fatalf("got %v, %v", errorNumbers(r), err)
	}
	expectClosed(t, c)
}

// A client that awaits a response gets an error. An idle client, and one whose response has begun, is
// disconnected.
func TestSlotLost(t *testing.T) {
	t.Parallel()
	part := tds.AppendMessage(nil, tds.PacketReply, 0, 51, 4096, make([]byte, 5000))[:4096]
	s := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		switch text {
		case "slow":
			return nil
		case "part":
			_, err := c.Conn().Write(part)
			return err
		}
		return answerAll(c, m, text)
	}))
	for _, tls := range []bool{false, true} {
		t.Run(fmt.Sprintf("tls %t", tls), func(t *testing.T) {
			n := startWithSlots(t, s, 3, func(o *setup) { o.tls = tls })
			connect := func() *tdstest.Client {
				cfg := credentials()
				if tls {
					cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
				}
				return n.connect(cfg)
			}
			busy, idle, reading := connect(), connect(), connect()
			query(t, idle, "SELECT n")
			startSlow(t, s, busy)
			if err := reading.Batch("part", 0); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(reading.Conn(), make([]byte, len(part))); err != nil {
				t.Fatal(err)
			}
			n.revokeSlots()
			if k := sockets(t, s); k != 0 {
				t.Errorf("%d sockets are open", k)
			}
			expectSlotLost(t, busy)
			expectClosed(t, idle)
			expectClosed(t, reading)
			n.awaitNoClients()
			if k := n.errors.get("slot_lost"); k != 3 || n.errors.total() != k {
				t.Errorf("counted %d times, with others %d", k, n.errors.total())
			}
			// Once the slots are restored, requests are served again.
			n.setSlots(101, 1, false)
			query(t, connect(), "SELECT n")
		})
	}
}

// The server reads nothing of a request that exceeds the socket buffers. The client can finish
// writing, and then reads the error.
func TestSlotLostMidRequest(t *testing.T) {
	t.Parallel()
	stall := make(chan struct{})
	reached := make(chan struct{})
	s := newServer(t, tdstest.Script{plainBegin(), checkedLogin, func(c *tdstest.ServerConn) error {
		_, err := io.ReadFull(c.Conn(), make([]byte, 100))
		close(reached)
		<-stall
		return ignoreDisconnect(err)
	}})
	defer close(stall)
	n := startWithSlots(t, s, 1, nil)
	c := n.connect(credentials())
	sent := make(chan error, 1)
	go func() { sent <- c.Send(tds.PacketSQLBatch, 0, append([]byte{4, 0, 0, 0}, make([]byte, 16<<20)...)) }()
	<-reached
	n.revokeSlots()
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	expectSlotLost(t, c)
}

// A login whose connection is being opened is canceled. Unless it is relayed, it waits for another slot.
func TestSlotLostWhileDialling(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]tdstest.Step{
		"prelogin": func(c *tdstest.ServerConn) error { _, err := c.Receive(); return ignoreDisconnect(err) },
		"login":    plainBegin(),
	} {
		for _, dedicated := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s dedicated %t", name, dedicated), func(t *testing.T) {
				reached, stall := make(chan struct{}), make(chan struct{})
				defer close(stall)
				s := newServer(t, tdstest.Script{begin, func(*tdstest.ServerConn) error {
					close(reached)
					<-stall
					return nil
				}}, sqlServer(nil))
				n := startWithSlots(t, s, 1, nil)
				c := n.dial()
				sendPreLogin(t, c)
				answer := make(chan []int32, 1)
				go func() {
					l := pooledLogin()
					if dedicated {
						l = integrated()
					}
					r, err := c.SendLogin(l)
					if err != nil {
						t.Error(err)
					}
					answer <- errorNumbers(r)
				}()
				<-reached
				n.revokeSlots()
				if !dedicated {
					n.setSlots(101, 1, false)
					if got := <-answer; len(got) > 0 {
						t.Errorf("got %v", got)
					}
					return
				}
				if got := <-answer; !slices.Equal(got, []int32{50016}) {
					t.Errorf("got %v", got)
				}
				expectClosed(t, c)
			})
		}
	}
}

// A dedicated connection is revoked in every phase.
func TestSlotLostWithAnOwnConnection(t *testing.T) {
	t.Parallel()
	relayed := func(t *testing.T, n *node) *tdstest.Client {
		c := n.dial()
		sendPreLogin(t, c)
		r, err := c.SendLogin(integrated())
		if got := sspi(t, r, err); got != "challenge" {
			t.Fatalf("got %q", got)
		}
		return c
	}
	login := func(t *testing.T, c *tdstest.Client) {
		if err := c.Send(tds.PacketSSPI, 0, []byte("response")); err != nil {
			t.Fatal(err)
		}
		r, err := c.Read()
		if _, ok := r.LoginAck(); err != nil || !ok {
			t.Fatalf("got %+v, %v", r, err)
		}
	}
	serve := tdstest.Script{plainBegin(), sspiStep("challenge"), tdstest.Expect(tds.PacketSSPI, nil), tdstest.LoginOK(), loop(interruptible(cancelInTwoMessages))}
	t.Run("login", func(t *testing.T) {
		s := newServer(t, tdstest.Script{plainBegin(), sspiStep("challenge"), func(c *tdstest.ServerConn) error {
			_, err := c.Receive()
			return ignoreDisconnect(err)
		}})
		n := startWithSlots(t, s, 1, nil)
		c := relayed(t, n)
		n.revokeSlots()
		expectSlotLost(t, c)
	})
	t.Run("idle", func(t *testing.T) {
		s := newServer(t, serve)
		n := startWithSlots(t, s, 1, nil)
		c := relayed(t, n)
		login(t, c)
		query(t, c, "SELECT n")
		n.revokeSlots()
		expectClosed(t, c)
	})
	t.Run("busy", func(t *testing.T) {
		s := newServer(t, serve)
		n := startWithSlots(t, s, 1, nil)
		c := relayed(t, n)
		login(t, c)
		startSlow(t, s, c)
		n.revokeSlots()
		expectSlotLost(t, c)
	})
}

// A client that does not read its streaming response cannot keep a revoked slot.
func TestSlotLostWithAClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	row := tds.AppendMessage(nil, tds.PacketReply, 0, 51, 4096, make([]byte, 8000))[:4096]
	for _, dedicated := range []bool{false, true} {
		t.Run(fmt.Sprintf("dedicated %t", dedicated), func(t *testing.T) {
			var written atomic.Int64
			stream := func(c *tdstest.ServerConn) error {
				if _, err := c.Expect(tds.PacketSQLBatch); err != nil {
					return err
				}
				for {
					if _, err := c.Conn().Write(row); err != nil {
						return ignoreDisconnect(err)
					}
					written.Add(1)
				}
			}
			s := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), stream})
			n := startWithSlots(t, s, 1, nil)
			l := pooledLogin()
			if dedicated {
				l = integrated()
			}
			c := n.dial()
			sendPreLogin(t, c)
			if r, err := c.SendLogin(l); err != nil || r.Err() != nil {
				t.Fatal(r.Err(), err)
			}
			if err := c.Batch("SELECT", 0); err != nil {
				t.Fatal(err)
			}
			last, still := int64(-1), time.Now()
			eventually(t, "everybody's buffers are full", func() bool {
				if w := written.Load(); w != last {
					last, still = w, time.Now()
				}
				return last > 0 && time.Since(still) > 50*time.Millisecond
			})
			n.revokeSlots()
			_ = c.Close()
			n.awaitNoClients()
		})
	}
}

// No connection is opened while the bucket is not permitted to dial.
func TestNoRightToDial(t *testing.T) { inVirtualTime(t, testNoRightToDial) }

func testNoRightToDial(t *testing.T) {
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) {
		o.style = refusal.StyleDrivers
		o.bucket = func(c *bucket.Config) { c.Admit = func() bool { return false } }
	})
	for _, l := range []tds.Login7{pooledLogin(), integrated()} {
		c := n.dial()
		sendPreLogin(t, c)
		r, err := c.SendLogin(l)
		if err != nil || !slices.Equal(errorNumbers(r), []int32{40613, 50016}) {
			t.Errorf("got %v, %v", errorNumbers(r), err)
		}
		expectClosed(t, c)
		n.awaitGauges(0, 0, 0)
	}
	if len(s.Received()) != 0 {
		t.Error("the server was dialled")
	}
}
