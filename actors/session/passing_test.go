package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// holdsOnServer checks a T-SQL condition in a client's session.
func holdsOnServer(t *testing.T, c *tdstest.Client, condition string) {
	t.Helper()
	if r, err := c.Query("SELECT 1 WHERE " + condition); err != nil || r.Rows != 1 {
		t.Errorf("not true: %s (%v, %v)", condition, err, r.Err())
	}
}

func (n *node) awaitStaying(want map[string]int) {
	n.t.Helper()
	eventually(n.t, fmt.Sprint("clients stay for ", want), func() bool {
		_, got := n.srv.Staying(0)
		return maps.Equal(got, want)
	})
}

// Clients that never pause pass too, and each of their requests runs once.
func TestBusyClientsPass(t *testing.T) {
	t.Parallel()
	const busy, idle = 3, 12
	p := startProcesses(t)
	p.from.park(time.Millisecond)
	p.to.park(time.Millisecond)
	var silent []*tdstest.Client
	for range idle {
		silent = append(silent, p.from.connect(credentials()))
	}
	var done atomic.Bool
	var clients sync.WaitGroup
	defer clients.Wait()
	defer done.Store(true)
	for i := range busy {
		var c *tdstest.Client
		if i == 0 {
			c = openStream(t, p.from.connectMux())
		} else {
			c = p.from.connect(credentials())
		}
		query(t, c, "SET NOCOUNT ON") // responses then omit @@ROWCOUNT
		clients.Go(func() {
			for n := 1; !done.Load() && !t.Failed(); n++ {
				text := fmt.Sprintf("SELECT 1 WHERE ISNULL(CAST(SESSION_CONTEXT(N'n%d') AS int), 0) = %d EXEC sp_set_session_context N'n%[1]d', %[3]d", i, n-1, n)
				if r, err := c.Query(text); err != nil || r.Rows != 1 {
					t.Error(text, err, r.Err())
				}
			}
		})
	}
	for range 3 {
		d := p.from.srv.BeginDepartures(2)
		t.Cleanup(d.Close)
		for range busy + idle {
			p.deliver(nextDeparture(t, d))
		}
		d.Close()
		p.from.awaitNoClients()
		p.from, p.to = p.to, p.from
	}
	for _, c := range silent {
		query(t, c, "SELECT 1")
	}
}

// A request that is sent during the offer runs once, in the process that keeps the client.
func TestRequestDuringAnOffer(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	c := p.from.connect(credentials())
	query(t, c, "SELECT @@ROWCOUNT")
	rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "SELECT @a"))
	abort := func(d *Departure) {
		a, err := p.to.srv.Arrive(d.State, copyOf(t, d.Socket))
		if err != nil {
			t.Fatal(err)
		}
		a.Abort()
		store := p.to.srv.Routing.Load().Buckets["b1"].Transaction.Statements
		if left := [...]int{p.to.srv.Connections(), store.Stats().Statements, int(p.to.governor.Gauges.Open.Load())}; left != [3]int{} {
			t.Errorf("clients, statements and backends after an abort: %v", left)
		}
		d.Decline("too old")
		p.from.awaitStaying(map[string]int{stayDeclined: 1})
	}
	for i, decide := range []func(*Departure){abort, (*Departure).Resume, p.deliver} {
		d := p.stop()
		if err := c.Batch("INSERT items (n) VALUES (1)", 0); err != nil {
			t.Fatal(err)
		}
		decide(d)
		handleOf(t, c)
		holdsOnServer(t, c, fmt.Sprint("(SELECT COUNT(*) FROM items) = ", i+1))
	}
}

func TestEndedSessionDoesNotDepart(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	for name, end := range map[string]func(*client.Conn){
		"kill":     func(c *client.Conn) { c.Interrupt(errors.New("killed")) },
		"crash":    func(c *client.Conn) { c.Abandon(nil) },
		"drain":    func(c *client.Conn) { c.Drain(0, time.Time{}) },
		"rollback": func(c *client.Conn) { c.Terminate(refusal.Draining) },
	} {
		c := p.from.connect(credentials())
		query(t, c, "SET IMPLICIT_TRANSACTIONS ON")
		query(t, c, "SELECT n FROM items")
		d := p.stop()
		end(d.conn)
		if d.Commit() {
			t.Errorf("the client departed after a %s", name)
		}
		_ = c.Close()
		p.from.awaitNoClients()
	}
}

func TestClientsStayUntilTheyCanPass(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	p.from.changeRouting(func(r *Routing) {
		r.Pooling = func(l *tds.Login7, b *Bucket) (*TransactionSettings, *Observing) {
			if l.Database == "other" {
				return nil, nil
			}
			return b.Transaction, nil
		}
	})
	other := credentials()
	other.Login.Database = "other"
	p.from.connect(other)
	p.from.dial()
	pinned, writer := p.from.connect(credentials()), p.from.connect(credentials())
	query(t, pinned, "SELECT @@ROWCOUNT CREATE TABLE #t (n int)")
	query(t, writer, "SELECT @@ROWCOUNT BEGIN TRAN INSERT items (n) VALUES (1)")
	d := p.from.srv.BeginDepartures(4)
	defer d.Close()
	reasons := map[string]int{stayLogin: 1, staySessionPooling: 1, stayPinned: 1, stayTransaction: 1}
	p.from.awaitStaying(reasons)
	query(t, pinned, "BEGIN TRAN SELECT n FROM #t")
	p.from.awaitStaying(reasons) // the pin outlasts the transaction
	query(t, pinned, "COMMIT")
	query(t, writer, "COMMIT")
	query(t, pinned, "DROP TABLE #t")
	p.deliver(nextDeparture(t, d))
	p.deliver(nextDeparture(t, d))
	p.from.awaitStaying(map[string]int{stayLogin: 1, staySessionPooling: 1})
	holdsOnServer(t, writer, "@@IDENTITY = 1")
}

func TestClientKeepsItsErrorNumberBeforeItPasses(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	c := p.from.connect(credentials())
	query(t, c, readsOnServer)
	if _, err := c.Query("SELECT 1/0"); err != nil {
		t.Fatal(err)
	}
	p.from.srv.sessions.each(func(m member) {
		if _, err := m.conn.Service().(*txpool.Client).Export(); !errors.Is(err, txpool.ErrNeedsBackend) {
			t.Errorf("the export gave %v", err)
		}
	})
	holdsOnServer(t, c, "@@ERROR = 8134")
	p.pass()
}

func TestPassedClientRecoversWithTheNewKey(t *testing.T) {
	t.Parallel()
	secret := []byte("secret")
	p := startProcesses(t, func(o *setup) {
		secret[0]++
		o.recovery, _ = recovery.NewKeys("fleet", secret)
	})
	state := new(tdstest.Recovery)
	connect := func() *tdstest.Client {
		c := p.from.dial()
		c.Recovery = state
		if err := c.Connect(credentials()); err != nil {
			t.Fatal(err)
		}
		return c
	}
	c := connect()
	query(t, c, "SET DATEFIRST 3 SELECT 1")
	p.pass()
	query(t, c, "SELECT 1")
	holdsOnServer(t, connect(), "@@DATEFIRST = 3")
}

// sqlIdentity authenticates every client, and logs in for it with the server's SQL login. Its clients
// have a ticket, or a token if that is their application name.
type (
	sqlIdentity struct{ credential.Password }
	sqlTicket   struct{ sqlIdentity }
)

func (sqlIdentity) Authenticate(_ context.Context, c *credential.Client) (*credential.Login, error) {
	l := &credential.Login{Identity: credential.Identity{Name: "ann@TEST", Key: c.Login.AppName, Groups: []string{"staff"}}, Credential: sqlTicket{}}
	if c.Login.AppName == "token" {
		l.Credential = sqlIdentity{}
	}
	return l, nil
}

func (sqlIdentity) Begin(_ context.Context, _ credential.Server, l *tds.Login7) (credential.Exchange, error) {
	l.UserName = "u"
	l.Password = "p"
	return nil, nil
}

func (sqlIdentity) Import(*passed.Identity) (credential.Credential, error) { return sqlTicket{}, nil }

func (sqlTicket) Export() *passed.Ticket { return new(passed.Ticket) }

func TestPassingOfCredentials(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"ticket", "token", "mapped ticket", "mapped password"} {
		t.Run(kind, func(t *testing.T) {
			p := startProcesses(t)
			cfg := tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{Database: "db", AppName: kind}}
			if kind == "mapped password" {
				cfg.Login.UserName = "bob"
			}
			for _, n := range []*node{p.from, p.to} {
				n.changeRouting(func(r *Routing) {
					r.Authenticators = []credential.Authenticator{sqlIdentity{}}
					a := Account{Group: "staff", Password: n.srv.Credentials.Digest("", "bob", ""), BackendUser: "u", BackendPassword: "p"}
					r.Mapping = Mapping{On: kind != "ticket" && kind != "token", Accounts: map[string]Account{"bob": a}, Identities: []Account{a}}
				})
			}
			c := p.from.connect(cfg)
			if kind == "token" {
				p.from.awaitStaying(map[string]int{stayAccessToken: 1})
				return
			}
			for range 2 {
				p.pass()
				holdsOnServer(t, c, "SUSER_SNAME() = 'u'")
			}
		})
	}
}

func TestArrivalAppliesTheConfiguration(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	p.from.connect(credentials())
	d := p.stop()
	defer d.Resume()
	original := p.to.srv.Routing.Load()
	replaceBucket := func(formerID string) func(*Routing) {
		return func(r *Routing) {
			b := *r.Buckets["b1"]
			b.ID = "b2"
			b.FormerID = formerID
			r.Buckets = map[string]*Bucket{"b2": &b}
			r.Route = func(*tds.Login7) string { return "b2" }
		}
	}
	terms := func(t Terms) func(*Routing) { return func(r *Routing) { r.Terms = func(Client) Terms { return t } } }
	for name, tc := range map[string]struct {
		change            func(*Routing)
		accepted, refused bool
	}{
		"renamed bucket": {change: replaceBucket("b1"), accepted: true},
		"removed bucket": {change: replaceBucket("")},
		"forbidden":      {change: terms(Terms{Forbidden: true}), refused: true},
		"certificate":    {change: terms(Terms{Certificate: "{user}"})},
		"mapped":         {change: func(r *Routing) { r.Mapping = Mapping{On: true, Accounts: map[string]Account{"u": {}}} }},
		"session pooling": {change: func(r *Routing) {
			r.Pooling = func(*tds.Login7, *Bucket) (*TransactionSettings, *Observing) { return nil, nil }
		}},
	} {
		p.to.srv.Routing.Store(original)
		p.to.changeRouting(tc.change)
		if err := p.to.tryArrival(d.State); (err == nil) != tc.accepted || errors.Is(err, errRefused) != tc.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
	p.to.srv.Routing.Store(original)
	p.to.srv.Encryption = tds.OfferRequired
	if err := p.to.tryArrival(d.State); !errors.Is(err, errRefused) {
		t.Errorf("required encryption: %v", err)
	}
}

func (n *node) tryArrival(state []byte) error {
	socket, _ := net.Pipe()
	a, err := n.srv.Arrive(state, socket)
	if err == nil {
		a.Abort()
	}
	return err
}

// stateOfVersion1 returns a state as 0.11.0 exports it. Later releases must accept the file unchanged.
func stateOfVersion1(t testing.TB) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/passed-v1.json")
	if err != nil {
		t.Fatal(err)
	}
	return bytes.TrimSpace(b)
}

func TestStateOfVersion1(t *testing.T) {
	t.Parallel()
	p, state := startProcesses(t), stateOfVersion1(t)
	if again, err := passed.Decode(state); err != nil {
		t.Fatal(err)
	} else if b, _ := again.Encode(); !bytes.Equal(b, state) {
		t.Errorf("an older release would decline %s", b)
	}
	socket, peer := net.Pipe()
	defer peer.Close()
	a, err := p.from.srv.Arrive(state, socket)
	if err != nil {
		t.Fatal(err)
	}
	a.Commit()
	d := p.stop()
	defer d.Resume()
	if !reflect.DeepEqual(timeless(t, state), timeless(t, d.State)) {
		t.Errorf("exported as %s", d.State)
	}
}

func TestFatalStyleOfODBCPasses(t *testing.T) {
	t.Parallel()
	p, cfg := startProcesses(t), credentials()
	cfg.Login.CltIntName = "ODBC"
	c := p.from.connect(cfg)
	p.pass()
	mustSucceed(t, c.Send(tds.PacketBulkLoad, 0, []byte{0})) // a protocol error
	r, err := c.Read()
	if d, _ := r.Done(); err != nil || len(r.Errors()) == 0 || d.Status != tds.DoneError {
		t.Errorf("got %v, %+v, %v", r.Errors(), d, err)
	}
}

func TestUnknownStateIsDeclined(t *testing.T) {
	t.Parallel()
	n, state := startNode(t, "127.0.0.1:1", transactionPooled(1)), stateOfVersion1(t)
	states := [][]byte{
		nil, state[:len(state)/2], bytes.Repeat(state, 2),
		bytes.Replace(state, []byte(`"Version":1`), []byte(`"Version":2`), 1),
		bytes.Replace(state, []byte(`"Session":{`), []byte(`"Session":{"Future":1,`), 1),
	}
	for _, change := range []func(*passed.Client){
		func(p *passed.Client) { p.Connection.PacketSize = 0 },
		func(p *passed.Client) { p.Connection.DrainStyle = 99 },
		func(p *passed.Client) { p.Connection.LastStep = 99 },
		func(p *passed.Client) { p.MARS.Streams = []byte{1} },
		func(p *passed.Client) { p.Login.Stored = nil },
		func(p *passed.Client) { p.Session.Settings.Known |= 1 << 63 },
		func(p *passed.Client) { p.Session.OwnValues = 128 },
		func(p *passed.Client) { p.Session.Unconverted = &passed.Unconverted{Raised: 1 << 31} },
		func(p *passed.Client) { p.Session.Values.Identities[0].Value = "x" },
		func(p *passed.Client) { p.Handles.Held[1].Statement = 9 },
		func(p *passed.Client) { p.Handles.Held[1].Columns = []byte{99, 0, 0, 0, 0} },
		func(p *passed.Client) { p.Resets.Pending = 1 },
		func(p *passed.Client) { p.Recovery.Key = nil },
	} {
		p, _ := passed.Decode(state)
		change(p)
		b, _ := p.Encode()
		states = append(states, b)
	}
	for i, b := range states {
		if err := n.tryArrival(b); !errors.Is(err, passed.ErrNotUnderstood) {
			t.Errorf("state %d: %v", i, err)
		}
	}
	if _, err := (&passed.Client{Connection: passed.Connection{User: "\xff"}}).Encode(); err == nil {
		t.Error("a name was changed by its encoding")
	}
}

func FuzzArrive(f *testing.F) {
	n := startNode(f, "127.0.0.1:1", transactionPooled(1))
	f.Add(stateOfVersion1(f))
	f.Fuzz(func(t *testing.T, state []byte) {
		_ = n.tryArrival(state)
		if left := n.srv.Routing.Load().Buckets["b1"].Transaction.Statements.Stats(); left.Statements != 0 {
			t.Errorf("%+v are left", left)
		}
	})
}
