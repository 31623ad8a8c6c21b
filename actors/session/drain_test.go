package session

import (
	"io"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Clients with session recovery are disconnected first, a few at a time, and without any message.
func TestDrainBeginsWithClientsThatCanGoOn(t *testing.T) {
	t.Parallel()
	s := &txServer{}
	n := startNode(t, newServer(t, s.script(), s.script()).Addr(), transactionPooled(2))
	keys, err := recovery.NewKeys("east", []byte("0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	n.srv.Recovery = keys
	stays := n.connect(credentials())
	cfg := credentials()
	cfg.Login.Version, cfg.Login.Features = tds.V74, []tds.Feature{{ID: tds.FeatureSessionRecovery}}
	const clients = minDrainBatch + 5
	for range clients {
		c := n.connect(cfg)
		defer func() {
			if b, err := io.ReadAll(c.Conn()); err != nil || len(b) != 0 {
				t.Errorf("the client finds %d bytes, %v", len(b), err)
			}
		}()
	}
	n.srv.Drain()
	eventually(t, "the first have gone", func() bool { return n.srv.Connections() == 1+clients-minDrainBatch })
	if _, err := stays.Query("SELECT 1"); err != nil {
		t.Errorf("a client that cannot go on elsewhere went first: %v", err)
	}
	eventually(t, "all have gone", func() bool {
		n.srv.Drain()
		return n.srv.Connections() == 0
	})
}

// Java pools validate a connection before reuse, unless it was just used. Such a client is
// disconnected later, or at its validation query.
func TestDrainLetsJavasPoolsAsk(t *testing.T) { inVirtualTime(t, testDrainLetsJavasPoolsAsk) }

func testDrainLetsJavasPoolsAsk(t *testing.T) {
	s := &txServer{}
	n := startNode(t, newServer(t, s.script(), s.script()).Addr(), transactionPooled(2))
	cfg := credentials()
	cfg.Login.CltIntName = "Microsoft JDBC Driver 13.6"
	asks, pauses := n.connect(cfg), n.connect(cfg)
	for range 3 {
		for _, c := range []*tdstest.Client{asks, pauses} {
			if _, err := c.Query("SELECT 2"); err != nil {
				t.Fatal(err)
			}
		}
		n.srv.Drain()
	}
	eventually(t, "both sessions know that they are to go", func() bool {
		told := 0
		n.srv.sessions.each(func(m member) {
			if m.conn.Status(time.Now()).Draining {
				told++
			}
		})
		return told == 2
	})
	if _, err := asks.Query("SELECT 1"); err == nil {
		t.Error("a pool is told that it can use the connection")
	}
	if _, err := pauses.Query("SELECT 2"); err != nil {
		t.Errorf("a client that has hardly paused: %v", err)
	}
	eventually(t, "the client that pauses has gone", func() bool { return n.srv.Connections() == 0 })
}

// A drain waits for the identity hold, because no other node could return the identity value.
func TestDrainWaitsForTheQuestionAfterAnInsert(t *testing.T) {
	inVirtualTime(t, testDrainWaitsForTheQuestionAfterAnInsert)
}

func testDrainWaitsForTheQuestionAfterAnInsert(t *testing.T) {
	s := &txServer{}
	n, _ := startTransactionPooling(t, s, func(o *setup) {
		transactionPooled(2)(o)
		o.transaction.IdentityHold = time.Hour
	})
	c := n.connect(credentials())
	if r, err := c.Query("INSERT t VALUES (1)"); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	n.srv.Drain()
	eventually(t, "the client has been idle for longer than a drain waits otherwise", func() bool {
		found, _ := n.srv.Find("", ByAge, 1, nil)
		return len(found) == 0 || found[0].For > 4*driver.ShortPause
	})
	if _, err := c.Query("SELECT SCOPE_IDENTITY()"); err != nil {
		t.Errorf("the client was let go before it could ask: %v", err)
	}
	eventually(t, "the client has gone", func() bool { return n.srv.Connections() == 0 })
}
