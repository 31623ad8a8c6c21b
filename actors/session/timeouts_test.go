package session

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// The timeout sweep after a reload also visits clients that have not logged in yet.
func TestTimekeepingMeetsClientsBeforeTheirLogin(t *testing.T) {
	t.Parallel()
	srv := new(Server)
	srv.Routing.Store(&Routing{Timeouts: func(c Client) *Timeouts {
		t.Errorf("time-outs of %+v, which has no bucket", c)
		return nil
	}})
	srv.setTimeouts(client.New(srv.clientHost(), nil, nil))
}

func TestTimekeepingCostsNothingWithoutTimeouts(t *testing.T) {
	inVirtualTime(t, testTimekeepingCostsNothingWithoutTimeouts)
}

func testTimekeepingCostsNothingWithoutTimeouts(t *testing.T) {
	for shortest, want := range map[time.Duration]time.Duration{
		0: time.Second, time.Hour: time.Second, 10 * time.Second: 500 * time.Millisecond, 50 * time.Millisecond: 20 * time.Millisecond,
	} {
		if got := sweepInterval(shortest); got != want {
			t.Errorf("with a shortest time-out of %v clients are looked at after %v, not %v", shortest, got, want)
		}
	}
}

// timeoutRig starts a node with timeouts in front of one scripted server.
func timeoutRig(t *testing.T, pooled bool, limits Timeouts, slow func(*tdstest.ServerConn, []byte) error, change ...func(*setup)) (*node, *txServer, *capturedLog) {
	t.Helper()
	tx := &txServer{slow: slow}
	s := newServer(t, tx.script())
	n := startNode(t, s.Addr(), func(o *setup) {
		if o.limit = 3; pooled {
			transactionPooled(3)(o)
		}
		o.timeouts = limits
		for _, f := range change {
			f(o)
		}
	})
	log := new(capturedLog)
	n.log.to(log)
	return n, tx, log
}

type capturedLog struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *capturedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *capturedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func bothPoolings(t *testing.T, f func(t *testing.T, pooled bool)) {
	for _, pooled := range []bool{false, true} {
		t.Run(fmt.Sprint("shared ", pooled), func(t *testing.T) { f(t, pooled) })
	}
}

// expectFatalError reads a response that must end with only the error, after which the node closes the
// connection.
func expectFatalError(t *testing.T, c *tdstest.Client, want refusal.Cause) {
	t.Helper()
	r, err := c.Read()
	if err != nil || !slices.Equal(errorNumbers(r), []int32{int32(want)}) {
		t.Fatalf("got %v, %v, want %v", errorNumbers(r), err, want)
	}
	expectClosed(t, c)
}

// A timeout rolls back an idle client's transaction. The client's next statement must get a fatal
// error instead of running outside the transaction.
func TestIdleTransactionTimeout(t *testing.T) {
	t.Parallel()
	for _, limits := range []Timeouts{{IdleTransaction: 100 * time.Millisecond}, {Transaction: 100 * time.Millisecond}} {
		cause := refusal.IdleTransactionTimeout
		if limits.Transaction > 0 {
			cause = refusal.TransactionTimeout
		}
		bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
			n, tx, log := timeoutRig(t, pooled, limits, nil)
			c, other := n.connect(credentials()), n.connect(credentials())
			query(t, c, beginOnServer)
			query(t, c, "UPDATE t SET secret = 'hunter2'")
			query(t, other, beginOnServer)
			query(t, other, "COMMIT")
			eventually(t, "both requests are over", func() bool {
				return !slices.ContainsFunc(n.srv.sessions.conns(), func(c *client.Conn) bool { return c.Info().Phase == "busy" })
			})
			n.expireOne(cause)
			if pooled {
				n.awaitGauges(2, 2, 0)
			} else {
				n.awaitGauges(2, 1, 1)
			}
			for _, conn := range n.srv.sessions.conns() {
				conn.EnforceTimeouts(time.Now().Add(time.Hour)) // a transaction expires only once
			}
			if err := c.Batch("UPDATE the second half", 0); err != nil {
				t.Fatal(err)
			}
			expectFatalError(t, c, cause)
			query(t, other, "SELECT n") // this client had no transaction
			if slices.Contains(tx.texts(), "UPDATE the second half") {
				t.Error("the second half has run")
			}
			said := log.String()
			if !strings.Contains(said, `statement="UPDATE t SET secret = ?"`) || !strings.Contains(said, "reason="+cause.String()+" client=127.0.0.1") || strings.Contains(said, "hunter2") {
				t.Errorf("the log says %s", said)
			}
			if got := n.errors.get(cause.String()); got != 1 {
				t.Errorf("counted %d times", got)
			}
		}))
	}
}

func TestClientIdleTimeout(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		n, _, _ := timeoutRig(t, pooled, Timeouts{ClientIdle: 100 * time.Millisecond}, nil)
		fresh, idle, busy := n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
		query(t, busy, "BEGIN TRAN")
		query(t, busy, "SELECT n")
		query(t, idle, "SELECT n")
		n.expire("one stays", func() bool { return n.srv.Connections() == 1 })
		expectClosed(t, fresh)
		expectClosed(t, idle)
		query(t, busy, "COMMIT")
		n.expire("all have gone", func() bool { return n.srv.Connections() == 0 })
		expectClosed(t, busy)
		if got := n.errors.get("client_idle_timeout"); got != 3 {
			t.Errorf("counted %d times", got)
		}
	}))
}

// A request that runs too long is canceled at the server, and its connection is reused.
func TestQueryTimeout(t *testing.T) {
	t.Parallel()
	for name, slow := range map[string]func(*tdstest.ServerConn, []byte) error{
		"before an answer": untilAttention,
		"amid rows": func(c *tdstest.ServerConn, head []byte) error {
			rows := tdstest.IntRows(3)(c, tds.Message{})
			rows = rows[:len(rows)-len(tds.Done{}.Append(nil, c.Version))]
			msg := tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, rows)
			clearEOM(msg)
			if _, err := c.Conn().Write(msg); err != nil {
				return err
			}
			return untilAttention(c, head)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
				n, _, log := timeoutRig(t, pooled, Timeouts{Query: 100 * time.Millisecond}, slow)
				c := n.connect(credentials())
				query(t, c, "SELECT quick")
				if err := c.Batch("slow 1", 0); err != nil {
					t.Fatal(err)
				}
				n.expireOne(refusal.QueryTimeout)
				expectFatalError(t, c, refusal.QueryTimeout)
				n.awaitGauges(1, 1, 0)
				query(t, n.connect(credentials()), "SELECT after it")
				if got := n.errors.get("query_timeout"); got != 1 || !strings.Contains(log.String(), `statement="slow ?"`) {
					t.Errorf("counted %d times, the log says %s", got, log.String())
				}
			}))
		})
	}
}

// The client gets the error even if the final DONE of the canceled response spans two packets.
func TestQueryTimeoutWithASplitDone(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		response := make(chan tdstest.Step, 1)
		n, _, _ := timeoutRig(t, pooled, Timeouts{Query: 50 * time.Millisecond}, func(c *tdstest.ServerConn, _ []byte) error {
			if _, err := c.Expect(tds.PacketAttention); err != nil {
				return err
			}
			return errors.Join((<-response)(c), tdstest.AcknowledgeAttention(c))
		})
		c := n.connect(credentials())
		rows := tdstest.IntRows(3)(&tdstest.ServerConn{Version: tds.V74}, tds.Message{})
		cut := len(rows) - tds.MaxDone/2
		send, proceed := n.splitResponse(rows[:cut], rows[cut:])
		response <- send
		if err := c.Batch("slow", 0); err != nil {
			t.Fatal(err)
		}
		n.expireOne(refusal.QueryTimeout)
		proceed()
		expectFatalError(t, c, refusal.QueryTimeout)
		n.awaitGauges(1, 1, 0)
	}))
}

// If the server ignores the attention, its connection is closed, and the client still gets the error.
func TestQueryTimeoutOfDeafServer(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		n, _, _ := timeoutRig(t, pooled, Timeouts{Query: 50 * time.Millisecond}, func(c *tdstest.ServerConn, _ []byte) error {
			for {
				if _, err := c.Receive(); err != nil {
					return err
				}
			}
		}, func(o *setup) { o.cleanTimeout = 3 * time.Second }) // also the time limit for writing the error
		n.srv.KeepTime()
		c := n.connect(credentials())
		if err := c.Batch("slow", 0); err != nil {
			t.Fatal(err)
		}
		expectFatalError(t, c, refusal.QueryTimeout)
		n.awaitGauges(0, 0, 0)
	}))
}

// A reload applies to clients that are already connected.
func TestTimeoutsAfterReload(t *testing.T) { inVirtualTime(t, testTimeoutsAfterReload) }

func testTimeoutsAfterReload(t *testing.T) {
	n, _, _ := timeoutRig(t, false, Timeouts{Session: time.Hour}, nil)
	n.srv.KeepTime()
	c := n.connect(credentials())
	query(t, c, "SELECT n")
	now := *n.srv.Routing.Load() //nolint:govet // nobody changes it
	now.Timeouts = func(who Client) *Timeouts {
		if who.Bucket != "b1" || who.User != "u" || who.Database != "db" {
			t.Errorf("asked for %+v", who)
		}
		return &Timeouts{ClientIdle: time.Millisecond}
	}
	n.srv.Routing.Store(&now)
	expectClosed(t, c)
}

// A reload adds a timeout that an open transaction already exceeds. The log shows the client's last
// statement, although that statement ran before the reload.
func TestStatementFromBeforeTheTimeout(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		n, _, log := timeoutRig(t, pooled, Timeouts{Session: time.Hour}, nil)
		n.srv.KeepTime()
		c := n.connect(credentials())
		query(t, c, "BEGIN TRAN")
		query(t, c, "UPDATE t SET secret = 'hunter2'")
		now := *n.srv.Routing.Load() //nolint:govet // nobody changes it
		now.Timeouts = func(Client) *Timeouts { return &Timeouts{IdleTransaction: time.Millisecond} }
		n.srv.Routing.Store(&now)
		eventually(t, "the log tells the statement", func() bool { return strings.Contains(log.String(), `statement="UPDATE t SET secret = ?"`) })
	}))
}
