package session

import (
	"fmt"
	"io"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
	"sluice.internal/sluice.git/tds/tdstest"
)

// startMARSBrowse is startBrowse for the first stream of a MARS client.
func startMARSBrowse(t *testing.T, change ...func(*setup)) (*browse, *smp.Mux) {
	t.Helper()
	var mux *smp.Mux
	b := startBrowse(t, func(n *node) *tdstest.Client {
		mux = n.connectMux()
		return openStream(t, mux)
	}, change...)
	return b, mux
}

func TestMARSBrowseIsBufferedOnceOthersWait(t *testing.T) {
	t.Parallel()
	for name, encrypted := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, _ := startMARSBrowse(t, func(o *setup) { o.tls = encrypted })
			if used := b.n.srv.MARS.Used(); used != 0 {
				t.Errorf("in a quiet pool, %d bytes are buffered", used)
			}
			b.displace()
			b.finish()
			expectTrue(t, b.Client, fmt.Sprint("@@ROWCOUNT = ", browseRows))
		})
	}
}

// Each result fits the socket, but not the window of its stream.
func TestMARSBrowsesOfFewRowsShareAConnection(t *testing.T) {
	t.Parallel()
	n, srv, _ := startPrepared(t, 1)
	createDigits(t, srv)
	var grids []*browse
	for range 3 {
		b := &browse{Client: openStream(t, n.connectMux())}
		b.begin(t, "SELECT CAST(REPLICATE('x', 3000) AS varchar(3000)) FROM digits")
		grids = append(grids, b)
	}
	for _, b := range grids {
		b.expectRows(t, 20)
	}
}

// begin sends a query, and reads the first byte of its response.
func (b *browse) begin(t *testing.T, text string) {
	t.Helper()
	if err := b.Batch(text, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(&b.head, b.Conn(), 1); err != nil {
		t.Fatal(err)
	}
}

// expectRows reads the rest of the response.
func (b *browse) expectRows(t *testing.T, want int) {
	t.Helper()
	m, err := tds.ReadMessage(io.MultiReader(&b.head, b.Conn()), nil, 16<<20)
	if err != nil {
		t.Fatal(err)
	}
	if r, err := tdstest.ParseResponse(m, b.Version); err != nil || r.Rows != want {
		t.Errorf("%d rows, %v", r.Rows, err)
	}
}

func TestMARSBrowseThatIsBufferedAdmitsOtherRequests(t *testing.T) {
	t.Parallel()
	b, mux := startMARSBrowse(t)
	b.displace()
	second := openStream(t, mux)
	query(t, second, "SELECT 1")
	query(t, second, "SET DATEFIRST 3")
	b.finish()
	expectTrue(t, b.Client, "@@DATEFIRST = 3")
}

// With little memory, the first result cannot be buffered, so the second query needs a branch.
func TestMARSBrowseOnABranchIsBuffered(t *testing.T) {
	t.Parallel()
	b, mux := startMARSBrowse(t, func(o *setup) {
		o.limit = 2
		o.mars = 4 << 20
	})
	second := &browse{Client: openStream(t, mux)}
	second.begin(t, browseQuery)
	if got := b.conn.Status(time.Now()).Branches; got != 1 {
		t.Fatalf("%d branches", got)
	}
	b.n.srv.SetLimits(generousTimeout, 0, 256<<20)
	b.n.completePause(pausedDatabase)
	eventually(t, "the connections are free", func() bool { return b.n.governor.Gauges.InUse() == 0 })
	second.expectRows(t, browseRows)
	b.finish()
	b.n.expectPaused(b.Client, pausedDatabase)
}

// After a stall, the node looks for an attention behind each request, and must not wait until one arrives.
func TestMARSRequestOnABranchRunsAfterAStall(t *testing.T) {
	t.Parallel()
	b, mux := startMARSBrowse(t, func(o *setup) {
		o.limit = 2
		o.mars = 4 << 20
	})
	b.n.srv.stalls.Tick(time.Now().Add(-time.Minute))
	second := openStream(t, mux)
	testwait.Returns(t, "the request is answered", func() { query(t, second, "SELECT 1") })
	b.finish()
}

func TestMARSBrowseThatIsBufferedCanBeCanceled(t *testing.T) {
	t.Parallel()
	b, _ := startMARSBrowse(t)
	b.displace()
	b.cancel()
	b.finish()
	b.expectOneAcknowledgement("@@TRANCOUNT = 0")
}

func TestMARSBrowseIsFreedWithItsStream(t *testing.T) {
	t.Parallel()
	b, mux := startMARSBrowse(t)
	b.displace()
	_ = b.Close()
	b.awaitFreed()
	expectTrue(t, openStream(t, mux), "@@TRANCOUNT = 0")
}

func TestMARSBrowseIsFreedWithItsClient(t *testing.T) {
	t.Parallel()
	b, mux := startMARSBrowse(t)
	b.displace()
	_ = mux.Close()
	b.n.awaitNoClients()
	b.awaitFreed()
}

func TestMARSBrowseHasTheBudgetOfOtherClients(t *testing.T) {
	t.Parallel()
	b, _ := startMARSBrowse(t, func(o *setup) { o.mars = 4 << 20 })
	b.n.srv.SetPauses([]Pause{pausedDatabase})
	eventually(t, "the budget is full", func() bool { return b.n.srv.Quiesce(pausedDatabase).Unbuffered == 1 })
	if used := b.n.srv.MARS.Used(); used > 1<<20 {
		t.Errorf("%d bytes are buffered", used)
	}
	b.finish()
}

func TestMARSBrowseTimesOutOnlyWithoutProgress(t *testing.T) {
	t.Parallel()
	b, _ := startMARSBrowse(t, func(o *setup) { o.timeouts = Timeouts{ClientIdle: time.Hour} })
	b.displace()
	b.conn.EnforceTimeouts(b.readSome().Add(time.Hour))
	b.readSome()
	if got := b.n.errors.names(); len(got) > 0 {
		t.Errorf("a client that reads gets %v", got)
	}
	eventually(t, "the stalled client is disconnected", func() bool {
		b.conn.EnforceTimeouts(time.Now().Add(2 * time.Hour))
		return b.conn.Closed()
	})
	b.awaitFreed()
}
