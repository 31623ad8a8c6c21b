package session

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/netio/sendbudget"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// browseQuery returns 3 MB, several times what the sockets between the node and a client hold.
const (
	browseQuery = "SELECT a.n, b.n, CAST(REPLICATE('x', 7500) AS varchar(7500)) FROM digits a, digits b ORDER BY 1, 2"
	browseRows  = 400
)

// browse is a client that leaves its result unread, on a node with one connection.
type browse struct {
	*tdstest.Client
	t      *testing.T
	n      *node
	server *sandbox.Server
	conn   *client.Conn
	head   bytes.Buffer // the part of the response that has been read
}

func startBrowse(t *testing.T, connect func(*node) *tdstest.Client, change ...func(*setup)) *browse {
	t.Helper()
	n, srv, _ := startPrepared(t, 1, change...)
	return browseOn(t, n, srv, connect)
}

func connectPlainly(n *node) *tdstest.Client { return n.connect(credentials()) }

// createDigits creates the table of browseQuery.
func createDigits(t *testing.T, srv *sandbox.Server) {
	t.Helper()
	var values []string
	for i := range 20 {
		values = append(values, fmt.Sprintf("(%d)", i))
	}
	query(t, connectDirectly(t, srv), "CREATE TABLE digits (n int) INSERT digits VALUES "+strings.Join(values, ", "))
}

// browseOn sends browseQuery from a new client, and returns when that client has stalled.
func browseOn(t *testing.T, n *node, srv *sandbox.Server, connect func(*node) *tdstest.Client) *browse {
	t.Helper()
	createDigits(t, srv)
	b := &browse{Client: connect(n), t: t, n: n, server: srv}
	eventually(t, "the client is listed", func() bool {
		for _, c := range n.srv.sessions.conns() {
			if c.Address().String() == b.Conn().LocalAddr().String() {
				b.conn = c
			}
		}
		return b.conn != nil
	})
	socket, _ := b.conn.Sockets()
	if err := socket.(*net.TCPConn).SetWriteBuffer(128 << 10); err != nil {
		t.Fatal(err)
	}
	if err := b.Batch(browseQuery, 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the client stalls", func() bool { return b.conn.Status(time.Now()).Unread > 250*time.Millisecond })
	return b
}

// displace runs another client's request, which needs the stalled client's connection.
func (b *browse) displace() {
	b.t.Helper()
	other := connectPlainly(b.n)
	query(b.t, other, "SELECT 1")
	_ = other.Close()
	if b.n.srv.MARS.Used() == 0 {
		b.t.Fatal("the result is not counted as buffered")
	}
}

// finish reads the rest of the response, and compares its rows with those of a direct connection.
func (b *browse) finish() {
	b.t.Helper()
	cfg := credentials()
	cfg.Login.Version = b.Version
	direct := dial(b.t, b.server.Addr().String())
	if err := direct.Connect(cfg); err != nil {
		b.t.Fatal(err)
	}
	want := query(b.t, direct, browseQuery).Message.Payload
	want = want[:len(want)-tds.MaxDone] // the DONE token shows whether a transaction is open
	m, err := tds.ReadMessage(io.MultiReader(&b.head, b.Conn()), nil, 16<<20)
	if err != nil {
		b.t.Fatal(err)
	}
	r, err := tdstest.ParseResponse(m, b.Version)
	if err != nil || r.Err() != nil || r.Rows != browseRows || !bytes.Contains(m.Payload, want) {
		b.t.Fatalf("the result differs: %d rows, %v, %v", r.Rows, err, r.Err())
	}
	for _, e := range r.EnvChanges(tds.EnvBeginTransaction) {
		b.Transaction = e.Descriptor()
	}
	b.awaitFreed()
}

func (b *browse) awaitFreed() {
	b.t.Helper()
	eventually(b.t, "the memory is freed", func() bool { return b.n.srv.MARS.Used() == 0 })
}

// eachBrowseClient runs a test without and with TLS, and with TDS 7.1.
func eachBrowseClient(t *testing.T, run func(*testing.T, *browse)) {
	for name, change := range map[string]func(*node, *tdstest.ClientConfig){
		"plain": func(*node, *tdstest.ClientConfig) {},
		"TLS":   func(n *node, c *tdstest.ClientConfig) { c.Encryption, c.TLS = tds.EncryptOn, n.clientTLS() },
		"7.1":   func(_ *node, c *tdstest.ClientConfig) { c.Login.Version = tds.V71 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, startBrowse(t, func(n *node) *tdstest.Client {
				cfg := credentials()
				change(n, &cfg)
				return n.connect(cfg)
			}, func(o *setup) { o.tls = true }))
		})
	}
}

func TestBrowseIsBufferedOnceOthersWait(t *testing.T) {
	t.Parallel()
	eachBrowseClient(t, func(t *testing.T, b *browse) {
		if used, leased := b.n.srv.MARS.Used(), b.n.governor.Gauges.InUse(); used != 0 || leased != 1 {
			t.Errorf("in a quiet pool, %d bytes are buffered and %d connections leased", used, leased)
		}
		b.displace()
		b.finish()
		expectTrue(t, b.Client, fmt.Sprint("@@ROWCOUNT = ", browseRows))
	})
}

func TestBrowseInATransactionIsReleased(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, func(t *testing.T, m manualCommit) {
		b := startBrowse(t, func(n *node) *tdstest.Client { return m.connect(t, n) })
		b.displace()
		b.finish()
		expectTrue(t, b.Client, "@@TRANCOUNT = 1")
		query(t, b.Client, "INSERT digits VALUES (-1)")
		m.end(t, b.Client, tds.TMCommit)
		expectTrue(t, connectDirectly(t, b.server), "(SELECT COUNT(*) FROM digits WHERE n = -1) = 1")
	})
}

func TestBrowseAfterAWriteKeepsItsTransaction(t *testing.T) {
	t.Parallel()
	m := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}
	b := startBrowse(t, func(n *node) *tdstest.Client {
		c := m.connect(t, n)
		query(t, c, "CREATE TABLE written (n int) INSERT written VALUES (1)")
		return c
	})
	other := b.n.dial()
	done := make(chan error, 1)
	go func() {
		err := other.Connect(credentials())
		if err == nil {
			_, err = other.Query("SELECT 1")
		}
		done <- err
	}()
	eventually(t, "the request concludes", func() bool { return b.conn.Service().Stage() == "at rest" })
	eventually(t, "status blames the transaction, not the result", func() bool {
		d, _ := b.conn.Status(b.conn.Now()).Doing()
		return d.Idle && d.InTx && b.conn.Info().Wait.Buffered
	})
	b.finish()
	m.end(t, b.Client, tds.TMCommit)
	if err := <-done; err != nil {
		t.Error(err)
	}
	expectTrue(t, connectDirectly(t, b.server), "(SELECT COUNT(*) FROM written) = 1")
}

func TestBrowseWithoutMemoryKeepsItsConnection(t *testing.T) {
	t.Parallel()
	for name, limits := range map[string]struct {
		mars  int
		sends *sendbudget.Budget
	}{
		"beyond its share": {mars: 4 << 20},
		"no budget":        {},
		"memory limit":     {mars: 256 << 20, sends: new(sendbudget.Budget)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, srv, _ := startPrepared(t, 1, func(o *setup) { o.sends = limits.sends })
			n.srv.SetLimits(generousTimeout, 0, limits.mars)
			var other *tdstest.Client
			b := browseOn(t, n, srv, func(n *node) *tdstest.Client {
				other = connectPlainly(n)
				return connectPlainly(n)
			})
			n.timesOutInQueue(other, "SELECT 1", 400*time.Millisecond)
			if used := n.srv.MARS.Used(); used > 1<<20 {
				t.Errorf("%d bytes are buffered", used)
			}
			b.finish()
			query(t, other, "SELECT 1")
		})
	}
}

// expectOneAcknowledgement reads the acknowledgement of an attention, and then runs a request.
func (b *browse) expectOneAcknowledgement(condition string) {
	b.t.Helper()
	r, err := b.Read()
	if done, ok := r.Done(); err != nil || !ok || done.Status&tds.DoneAttention == 0 || len(r.Tokens) != 1 {
		b.t.Fatalf("got %+v, %v, want an acknowledgement", r.Tokens, err)
	}
	expectTrue(b.t, b.Client, condition)
}

func (b *browse) cancel() {
	b.t.Helper()
	if err := b.Attention(); err != nil {
		b.t.Fatal(err)
	}
	cancels := b.n.srv.Routing.Load().Buckets["b1"].Metrics.Cancels.(*count)
	eventually(b.t, "the attention arrives", func() bool { return cancels.get() == 1 })
}

func TestCancelOfABufferedBrowse(t *testing.T) {
	t.Parallel()
	eachBrowseClient(t, func(_ *testing.T, b *browse) {
		b.displace()
		b.cancel()
		b.finish()
		b.expectOneAcknowledgement("@@TRANCOUNT = 0")
	})
}

// The request has ended, so even XACT_ABORT does not roll its transaction back.
func TestCancelOfABufferedBrowseKeepsItsTransaction(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, func(t *testing.T, m manualCommit) {
		b := startBrowse(t, func(n *node) *tdstest.Client {
			c := m.connect(t, n)
			query(t, c, "SET XACT_ABORT ON")
			return c
		})
		b.displace()
		b.cancel()
		b.finish()
		b.expectOneAcknowledgement("@@TRANCOUNT = 1")
	})
}

// The request still runs, so the server gets the attention and may cut the result short.
func TestCancelOfAPartlyBufferedBrowse(t *testing.T) {
	t.Parallel()
	n, srv, _ := startPrepared(t, 1, func(o *setup) { o.mars = 4 << 20 })
	other := connectPlainly(n)
	b := browseOn(t, n, srv, connectPlainly)
	if err := other.Batch("SELECT 1", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a part is buffered", func() bool { return n.srv.MARS.Used() > 0 })
	b.cancel()
	for acknowledged := false; !acknowledged; {
		r, err := b.Read()
		if err != nil {
			t.Fatal(err)
		}
		done, _ := r.Done()
		acknowledged = done.Status&tds.DoneAttention != 0
	}
	if r, err := other.Read(); err != nil || r.Rows != 1 {
		t.Errorf("the other client gets %d rows, %v", r.Rows, err)
	}
	expectTrue(t, b.Client, "@@TRANCOUNT = 0")
	b.awaitFreed()
}

// A fatal error ends the session, but only after the client has the response that explains why.
func TestBufferedBrowseIsDeliveredBeforeAFatalError(t *testing.T) {
	t.Parallel()
	const messages, torn = 3000, 824
	s := &txServer{slow: func(c *tdstest.ServerConn, head []byte) error {
		info := tds.ServerError{Text: strings.Repeat("x", 2000)}
		fatal := tds.ServerError{Number: torn, State: 2, Class: 24, Text: "a page is torn"}
		body := fatal.Append(append(head, bytes.Repeat(info.Append(nil, c.Version), messages)...), c.Version)
		return c.Reply(tds.Done{Status: tds.DoneError}.Append(body, c.Version))
	}}
	n := startNode(t, newServer(t, s.script(), s.script()).Addr(), transactionPooled(1))
	c := connectPlainly(n)
	conn, other := n.srv.sessions.conns()[0], connectPlainly(n)
	if err := c.Batch("slow", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the client stalls", conn.Wire.Backlogged)
	if err := other.Batch("SELECT 1", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the request concludes", func() bool { return conn.Service().Stage() == "over" })
	if r, err := c.Read(); err != nil || len(r.Infos()) != messages || !slices.Equal(errorNumbers(r), []int32{torn}) {
		t.Errorf("%d messages, errors %v, %v", len(r.Infos()), errorNumbers(r), err)
	}
	expectClosed(t, c)
	if r, err := other.Read(); err != nil || r.Rows != 1 {
		t.Errorf("the other client gets %d rows, %v", r.Rows, err)
	}
}

func TestDisconnectFreesABufferedBrowse(t *testing.T) {
	t.Parallel()
	eachBrowseClient(t, func(_ *testing.T, b *browse) {
		b.displace()
		_ = b.Close()
		b.n.awaitNoClients()
		b.awaitFreed()
	})
}

// readSome reads a third of the response, and returns a time before that progress.
func (b *browse) readSome() time.Time {
	b.t.Helper()
	before := time.Now()
	if _, err := io.CopyN(&b.head, b.Conn(), 1<<20); err != nil {
		b.t.Fatal(err)
	}
	eventually(b.t, "the next write begins", func() bool { return b.conn.Status(before).Unread == 0 })
	return before
}

func TestTimeoutsSpareASlowReaderOfABufferedBrowse(t *testing.T) {
	t.Parallel()
	implicit := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}
	b := startBrowse(t, func(n *node) *tdstest.Client { return implicit.connect(t, n) }, func(o *setup) {
		o.timeouts = Timeouts{ClientIdle: time.Hour, IdleTransaction: time.Hour, Transaction: time.Hour}
	})
	b.displace()
	later := b.readSome().Add(time.Hour)
	b.conn.EnforceTimeouts(later)
	b.finish()
	eventually(t, "the client is idle", func() bool { return b.conn.Status(later).Phase == phase.Idle })
	b.conn.EnforceTimeouts(later)
	expectTrue(t, b.Client, "@@TRANCOUNT = 1")
	if got := b.n.errors.names(); len(got) > 0 {
		t.Errorf("errors: %v", got)
	}
}

func TestTimeoutEndsAStalledBufferedBrowse(t *testing.T) {
	t.Parallel()
	b := startBrowse(t, connectPlainly, func(o *setup) { o.timeouts = Timeouts{ClientIdle: 50 * time.Millisecond} })
	b.displace()
	eventually(t, "the other client has left", func() bool { return b.n.srv.Connections() == 1 })
	b.n.expireOne(refusal.ClientIdleTimeout)
	b.n.awaitNoClients()
	b.awaitFreed()
}

func TestDrainWaitsForABufferedBrowse(t *testing.T) {
	t.Parallel()
	b := startBrowse(t, connectPlainly)
	b.displace()
	b.conn.Drain(refusal.Draining, time.Now()) // due at once
	b.finish()
	expectClosed(t, b.Client)
}

func TestUpgradePassesABufferedBrowseAfterItsResult(t *testing.T) {
	t.Parallel()
	p := startProcesses(t, func(o *setup) { o.limit = 1 })
	b := browseOn(t, p.from, p.server, connectPlainly)
	b.displace()
	eventually(t, "the other client has left", func() bool { return b.n.srv.Connections() == 1 })
	d := p.from.srv.BeginDepartures(4)
	defer d.Close()
	if b.conn.StopSoon() {
		t.Fatal("the client stops before it has its result")
	}
	if _, reasons := p.from.srv.Staying(1); reasons[stayBusy] != 1 {
		t.Errorf("clients stay for %v", reasons)
	}
	b.finish()
	p.deliver(nextDeparture(t, d))
	expectTrue(t, b.Client, fmt.Sprint("@@ROWCOUNT = ", browseRows))
}
