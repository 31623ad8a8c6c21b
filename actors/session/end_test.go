package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/watch"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// transactional answers BEGIN and COMMIT, as SQL text and as transaction manager requests.
func transactional(gate <-chan struct{}) handler {
	return func(c *tdstest.ServerConn, m tds.Message, text string) error {
		env := func(typ tds.EnvType) error {
			e := tds.EnvChange{Type: typ}
			if typ == tds.EnvBeginTransaction {
				e.NewBytes = tds.TransactionBytes(7)
			} else {
				e.OldBytes = tds.TransactionBytes(7)
			}
			return c.Reply(tds.Done{}.Append(e.Append(nil), c.Version))
		}
		if m.Type == tds.PacketTransMgr {
			t, err := tds.DecodeTransMgr(m.Payload, c.Version)
			if err != nil {
				return err
			}
			if t.Type == tds.TMBegin {
				return env(tds.EnvBeginTransaction)
			}
			return env(tds.EnvCommitTransaction)
		}
		switch text {
		case "BEGIN TRAN":
			return env(tds.EnvBeginTransaction)
		case "COMMIT":
			return env(tds.EnvCommitTransaction)
		case "wait":
			<-gate
		}
		return replyOneRow(c, m)
	}
}

func TestDrain(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	s := newServer(t, sqlServer(transactional(gate)))
	n := startNode(t, s.Addr(), func(o *setup) { o.limit = 10 })
	fresh, idle, busy, inText, inTM := n.connect(credentials()), n.connect(credentials()), n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
	silent := n.dial()
	query(t, idle, "SELECT n")
	query(t, inText, "BEGIN TRAN")
	if err := inTM.TransMgr(tds.TransMgr{Type: tds.TMBegin}); err != nil {
		t.Fatal(err)
	}
	if _, err := inTM.Read(); err != nil {
		t.Fatal(err)
	}
	query(t, inTM, "SELECT n")
	if err := busy.Batch("wait", 0); err != nil {
		t.Fatal(err)
	}
	s.WaitReceived(tds.PacketSQLBatch, 4)
	eventually(t, "the silent client is here", func() bool { return len(n.srv.sessions.all()) == 6 })
	n.srv.Drain()
	expectClosed(t, fresh)
	expectClosed(t, idle)
	expectClosed(t, silent)
	eventually(t, "three stay", func() bool { return n.srv.Connections() == 3 })
	// A client in a transaction can keep sending requests.
	query(t, inText, "SELECT n")
	query(t, inText, "SELECT n")
	close(gate)
	if r, err := busy.Read(); err != nil || r.Rows != 1 {
		t.Errorf("got %d rows, %v", r.Rows, err)
	}
	expectClosed(t, busy)
	eventually(t, "two stay", func() bool { return n.srv.Connections() == 2 })
	query(t, inText, "SELECT n")
	query(t, inText, "COMMIT")
	expectClosed(t, inText)
	if err := inTM.TransMgr(tds.TransMgr{Type: tds.TMCommit}); err != nil {
		t.Fatal(err)
	}
	if _, err := inTM.Read(); err != nil {
		t.Fatal(err)
	}
	expectClosed(t, inTM)
	n.awaitGauges(5, 5, 0)
}

// A client sends its next request just as its session is drained. The backend must not be released
// with that request on it.
func TestDrainRacesRequests(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{}, 100)
	s := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if m.Type == tds.PacketAttention {
			return tdstest.AcknowledgeAttention(c)
		}
		if text == "x" {
			arrived <- struct{}{}
		}
		timer := time.NewTimer(2*watch.After + time.Millisecond) // slow enough for a second goroutine to read the client
		defer timer.Stop()
		<-timer.C
		// Also acknowledge a reset, which drivers' pools request.
		b := tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
		return c.Reply(append(b, tdstest.IntRows(1)(c, m)...))
	}))
	n := startNode(t, s.Addr(), nil)
	for range 30 {
		c := n.connect(credentials())
		if err := c.Batch("x", tds.StatusReset); err != nil {
			t.Fatal(err)
		}
		<-arrived
		n.srv.Drain()
		if _, err := c.Read(); err != nil {
			t.Fatal(err)
		}
		_ = c.Batch("y", tds.StatusReset)
		_ = c.Close()
		n.awaitNoClients()
		eventually(t, "the backend is back", func() bool {
			g := &n.governor.Gauges
			return g.InUse() == 0 && g.Cleaning.Load() == 0 && g.Open.Load() == g.Unused()
		})
	}
	if k := n.governor.CleanFailed.(*count).get(); k != 0 {
		t.Errorf("%d connections were given back with a request on them", k)
	}
}

func TestKill(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(interruptible(cancelInTwoMessages)))
	n := startNode(t, s.Addr(), nil)
	idle, busy, silent := n.connect(credentials()), n.connect(credentials()), n.dial()
	query(t, idle, "SELECT n")
	startSlow(t, s, busy)
	eventually(t, "three clients", func() bool { return len(n.srv.sessions.all()) == 3 })
	n.srv.KillAll(refusal.Killed)
	expectClosed(t, idle)
	expectClosed(t, busy)
	expectClosed(t, silent)
	s.WaitReceived(tds.PacketAttention, 1)
	n.awaitNoClients()
	n.awaitGauges(2, 2, 0)
}

// A session is killed while its request is blocked, because the server does not read.
func TestKillWhileTheServerDoesNotRead(t *testing.T) {
	t.Parallel()
	s := newServer(t, tdstest.Script{plainBegin(), checkedLogin, tdstest.WaitFor(make(chan struct{}))})
	n := startNode(t, s.Addr(), func(o *setup) {
		abortsSilentServers(o)
		o.cleanTimeout = 50 * time.Millisecond
	})
	c := n.connect(credentials())
	sent := make(chan struct{})
	go func() {
		_ = c.Send(tds.PacketSQLBatch, 0, append([]byte{4, 0, 0, 0}, make([]byte, 16<<20)...))
		close(sent)
	}()
	packets := n.srv.Routing.Load().Buckets["b1"].Metrics.ClientPackets[tds.PacketSQLBatch].(*count)
	eventually(t, "the request is under way", func() bool { return packets.get() > 0 })
	n.srv.KillAll(refusal.Killed)
	<-sent
	n.awaitGauges(0, 0, 0)
}

func TestSessionTimeout(t *testing.T) { inVirtualTime(t, testSessionTimeout) }

func testSessionTimeout(t *testing.T) {
	gate := make(chan struct{})
	s := newServer(t, sqlServer(transactional(gate)))
	n := startNode(t, s.Addr(), func(o *setup) { o.timeouts.Session = 300 * time.Millisecond })
	idle, busy := n.connect(credentials()), n.connect(credentials())
	query(t, idle, "SELECT n")
	if err := busy.Batch("wait", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the request runs", func() bool { return len(received(s, tds.PacketSQLBatch)) == 2 })
	n.expire("one stays", func() bool { return n.srv.Connections() == 1 && n.errors.get(refusal.SessionExpired.String()) >= 2 })
	expectClosed(t, idle)
	close(gate)
	if r, err := busy.Read(); err != nil || r.Rows != 1 {
		t.Errorf("got %d rows, %v", r.Rows, err)
	}
	expectClosed(t, busy)
	n.awaitGauges(2, 2, 0)
}

// The actor stops without a notification that its client is gone. The backend must not stay leased, or
// open without a slot.
func TestActorStops(t *testing.T) {
	t.Parallel()
	for name, attach := range map[string]string{"pooled": "", "dedicated": "x.mdf"} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, sqlServer(interruptible(cancelInTwoMessages)))
			n := startNode(t, s.Addr(), nil)
			cfg := credentials()
			cfg.Login.AtchDBFile = attach
			idle, busy := n.connect(cfg), n.connect(cfg)
			startSlow(t, s, busy)
			for _, ref := range n.srv.sessions.all() {
				ref.Stop(errTest)
			}
			expectClosed(t, idle)
			expectClosed(t, busy)
			n.awaitNoClients()
			n.awaitGauges(0, 0, 0)
			eventually(t, "the server's connections end", func() bool { return s.Open() == 0 })
		})
	}
}

type testError string

func (e testError) Error() string { return string(e) }

const errTest = testError("told to stop by the test")

// A panic in the code that serves one client ends that session alone.
func TestPanicEndsOneSession(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	other, victim := n.connect(credentials()), n.connect(credentials())
	query(t, other, "SELECT n")
	b := n.srv.Routing.Load().Buckets["b1"]
	b.Metrics.ClientPackets[tds.PacketTransMgr] = panickingCounter{}
	if err := victim.TransMgr(tds.TransMgr{Type: tds.TMBegin}); err != nil {
		t.Fatal(err)
	}
	expectClosed(t, victim)
	n.awaitGauges(1, 0, 1)
	query(t, other, "SELECT n")
}

type panickingCounter struct{}

func (panickingCounter) Inc()    { panic("bomb") }
func (panickingCounter) Add(int) { panic("bomb") }
