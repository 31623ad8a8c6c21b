package node_test

import (
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/messages"

	"sluice.internal/sluice.git/auth/kerberos/kerberostest"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// expiredClients returns clients of alice that share one connection, after their ticket has expired.
// It needs virtual time.
func (w *windowsSite) expiredClients(n int) (clients []*tdstest.Client) {
	end := time.Now().Add(2 * time.Second).Truncate(time.Second).UTC()
	for range n {
		token, _ := w.domain.Token(kerberostest.Login{User: "alice", SPN: nodetest.NodeSPN, Ticket: func(p *messages.EncTicketPart) { p.EndTime = end }})
		c, failure := w.connect(token, tds.EncryptOn)
		if failure != "" {
			w.t.Fatal(failure)
		}
		clients = append(clients, c)
	}
	testwait.Pause(w.t.Context(), time.Until(end))
	return clients
}

func TestConnectionsOutliveTheirTicket(t *testing.T) {
	nodetest.InVirtualTime(t, testConnectionsOutliveTheirTicket)
}

func testConnectionsOutliveTheirTicket(t *testing.T) {
	w := newWindowsSite(t)
	config := func(lifetime time.Duration) *configs.Config {
		c := w.config(configs.PoolingTransaction)
		c.Buckets[0].QueueTimeout, c.Pool.MaxLifetime = new(time.Hour), lifetime
		return c
	}
	w.Node = nodetest.Start(t, config(time.Hour))
	clients := w.expiredClients(3)
	holder, waiter, idle := clients[0], clients[1], clients[2]
	run := func(c *tdstest.Client, batch string) error {
		r, err := c.Query(batch)
		if err != nil {
			return err
		}
		return r.Err()
	}
	want := func(err error, words string) {
		t.Helper()
		if (err == nil) != (words == "") || err != nil && !strings.Contains(err.Error(), words) {
			t.Fatalf("got %v, want %q", err, words)
		}
	}

	// A request waits for the open connection, which max_lifetime does not close.
	w.ReloadWith(t, config(time.Second))
	want(run(holder, "BEGIN TRAN; SELECT 1"), "")
	done := make(chan error, 1)
	go func() { done <- run(waiter, "SELECT 1") }()
	nodetest.Eventually(t, "the request waits", func() bool { return w.Gauges().Waiting.Load() > 0 || len(done) > 0 })
	want(run(holder, "COMMIT"), "")
	want(<-done, "")

	// A client that gets no connection in time must log in again.
	want(run(holder, "BEGIN TRAN; SELECT 1"), "")
	hurried := config(time.Hour)
	hurried.Buckets[0].QueueTimeout = new(3 * time.Second)
	w.ReloadWith(t, hurried)
	want(run(waiter, "SELECT 1"), "50042")
	_, err := waiter.Read()
	want(err, "EOF")
	want(run(holder, "COMMIT"), "")
	w.ReloadWith(t, config(time.Hour))

	// Without a connection, idle clients must log in again.
	w.server.KillAll()
	r, err := idle.Read()
	want(err, "")
	want(r.Err(), "expired")
	wantServerLogin(t, w.client("alice"), `SLUICE\alice`)
}

func TestAccountsMatchByDomainAndName(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := newWindowsSite(t)
		c := w.config(mode)
		c.Admin = nodetest.ConsoleConfig().Admin
		c.Users = []configs.UserRule{{User: `sluice\BOB`, Databases: []string{"other"}}}
		c.Routes = []configs.Route{{User: `SLUICE\*`, Bucket: "b"}}
		w.Node = nodetest.Start(t, c)
		w.wantRefused(w.token("bob"), "50029")
		alice, console := w.client("alice"), w.Console(t, "admin")
		if rows := nodetest.Rows(t, console, `SHOW CLIENTS WHERE user = 'SLUICE\alice'`); len(rows) != 1 {
			t.Errorf("SHOW CLIENTS found %v", rows)
		}
		nodetest.Rows(t, console, `PAUSE USER 'SLUICE\alice'`)
		done := make(chan struct{})
		go func() {
			defer close(done)
			wantServerLogin(t, alice, `SLUICE\alice`)
		}()
		select {
		case <-done:
			t.Error("a request ran during the pause")
		case <-time.After(200 * time.Millisecond):
		}
		nodetest.Rows(t, console, `RESUME USER 'SLUICE\alice'`)
		<-done
	})
}

func TestKeytabPrefersTLS12(t *testing.T) {
	t.Parallel()
	w := newWindowsSite(t)
	w.Node = nodetest.Start(t, w.config(configs.PoolingSession))
	for _, lowest := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		c := tls.Client(w.Dial(t).Conn(), &tls.Config{InsecureSkipVerify: true, MinVersion: lowest, NextProtos: []string{"tds/8.0"}})
		if err := c.Handshake(); err != nil || c.ConnectionState().Version != lowest || c.ConnectionState().NegotiatedProtocol == "" {
			t.Errorf("a client with at least %s got %s: %v", tls.VersionName(lowest), tls.VersionName(c.ConnectionState().Version), err)
		}
	}
}
