package session

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// questioned is an embedded server that counts the calls of CURRENT_TRANSACTION_ID(), and may lack that function.
type questioned struct {
	net.Listener
	product sandbox.Product
	major   byte        // the version that it reports instead of its own; 0: its own
	garbles byte        // replaces the first letter of the function's name; 0: none
	hangs   atomic.Bool // it never answers a call
	calls   atomic.Int32
}

type questionedConn struct {
	net.Conn
	server *questioned
}

func (q *questioned) Accept() (net.Conn, error) {
	c, err := q.Listener.Accept()
	return questionedConn{c, q}, err
}

func (c questionedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if i := bytes.Index(b[:n], tds.AppendUTF16(nil, "CURRENT_TRANSACTION_ID")); i >= 0 {
		c.server.calls.Add(1)
		b[i] = cmp.Or(c.server.garbles, b[i])
		if c.server.hangs.Load() {
			return c.Read(b)
		}
	}
	return n, err
}

func (c questionedConn) Write(b []byte) (int, error) {
	if v := c.server.product.Version(); c.server.major != 0 {
		build := []byte{v.Minor, byte(v.Build >> 8), byte(v.Build)}
		b = bytes.ReplaceAll(b, append([]byte{v.Major}, build...), append([]byte{c.server.major}, build...))
	}
	return c.Conn.Write(b)
}

// start starts the server behind a node, and connects a TDS 7.1 client that cannot follow a move.
func (q *questioned) start(t *testing.T, pooled bool) (n *node, c, direct *tdstest.Client) {
	srv, err := sandbox.Start(sandbox.Options{
		Product: q.product, Databases: []string{"db"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}},
		NewListener: func(ctx context.Context, network, address string) (_ net.Listener, err error) {
			q.Listener, err = testnet.ListenHook(t)(ctx, network, address)
			return q, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = srv.Close() })
	direct = connectDirectly(t, srv)
	runSteps(t, direct, "CREATE TABLE k (n int)", "CREATE TABLE ids (id int IDENTITY(5, 1), n int)",
		"CREATE PROCEDURE chains AS SET NOCOUNT ON COMMIT BEGIN TRAN",
		"CREATE PROCEDURE nests AS SET NOCOUNT ON BEGIN TRAN INSERT ids VALUES (1), (2), (3) COMMIT",
		"CREATE PROCEDURE fills AS SET NOCOUNT ON INSERT ids VALUES (1), (2), (3)",
		"CREATE PROCEDURE opens AS SET NOCOUNT ON BEGIN TRAN",
		"CREATE PROCEDURE commits AS SET NOCOUNT ON COMMIT")
	n = startNode(t, srv.Addr().String(), func(o *setup) {
		transactionPooled(3)(o)
		if pooled {
			o.transaction.StoredCode = new(storedcode.Library)
		} else {
			o.transaction = nil
		}
	})
	c = n.connect71()
	runSteps(t, c, "CREATE TABLE #cart (n int)")
	return n, c, direct
}

const formerWrite = "INSERT k VALUES (1)"

// runOnFormerServer is runCheckedSteps, after which a further write must get error 50036.
func runOnFormerServer(t *testing.T, c *tdstest.Client, steps ...string) {
	t.Helper()
	runCheckedSteps(t, c, steps...)
	expectMoved(t, c, formerWrite)
}

// runCheckedSteps runs steps that must not fail, unless they start with "!". A step that starts with "?" is a
// condition that must be true.
func runCheckedSteps(t *testing.T, c *tdstest.Client, steps ...string) {
	t.Helper()
	for _, step := range steps {
		if condition, ok := strings.CutPrefix(step, "?"); ok {
			expectTrue(t, c, condition)
			continue
		}
		text, fails := strings.CutPrefix(step, "!")
		if r, err := c.Query(text); err != nil || (r.Err() != nil) != fails {
			t.Fatalf("%s: %v, %v", step, err, r.Err())
		}
	}
}

func expectMoved(t *testing.T, c *tdstest.Client, request string) {
	t.Helper()
	if err := c.Batch(request, 0); err != nil {
		t.Fatal(err)
	}
	expectFatalError(t, c, refusal.Moved)
}

func TestFormerServerIdentifiesTheTransaction(t *testing.T) {
	t.Parallel()
	const implicit, digits = "SET IMPLICIT_TRANSACTIONS ON", "(VALUES (0), (0), (0), (0), (0), (0), (0)) "
	const manyRows = "DECLARE @n int SELECT @n = 1 FROM " + digits + "a (n), " + digits + "b (n), " + digits + "c (n), " +
		digits + "d (n), " + digits + "e (n), " + digits + "f (n)"
	for name, tc := range map[string]struct {
		begin string
		steps []string
	}{
		"hidden chain":             {"BEGIN TRAN", []string{"EXEC chains"}},
		"hidden chain, later":      {"BEGIN TRAN", []string{"DELETE ids", "EXEC nests", "EXEC chains"}},
		"hidden implicit chain":    {implicit, []string{"EXEC chains"}},
		"hidden chain, then error": {"BEGIN TRAN", []string{"!EXEC chains SELECT 1 / 0"}},
		"error, then hidden chain": {"BEGIN TRAN", []string{"!SELECT 1 / 0", "EXEC chains"}},
		"chain in dynamic SQL":     {"BEGIN TRAN", []string{"EXEC ('SET NOCOUNT ON COMMIT BEGIN TRAN')"}},
		"named rollback":           {"BEGIN TRAN t SAVE TRAN s", []string{"ROLLBACK TRAN s", "ROLLBACK TRAN t BEGIN TRAN DELETE ids"}},
		"named implicit rollback":  {"BEGIN TRAN t SAVE TRAN s " + implicit, []string{"ROLLBACK TRAN t DELETE ids"}},
		"aborted":                  {"SET XACT_ABORT ON BEGIN TRAN", []string{"DELETE ids", "!SELECT 1 / 0"}},
		"doomed":                   {"SET XACT_ABORT ON BEGIN TRAN", []string{"!BEGIN TRY SELECT 1 / 0 END TRY BEGIN CATCH END CATCH"}},
		"nested":                   {"BEGIN TRAN", []string{"EXEC nests", "BEGIN TRAN", "EXEC chains", "COMMIT", "EXEC nests", "COMMIT"}},
		"nested implicit":          {implicit + " BEGIN TRAN", []string{"COMMIT DELETE ids", "?@@TRANCOUNT = 1", "COMMIT"}},
		"266 up":                   {"BEGIN TRAN", []string{"!EXEC opens", "COMMIT BEGIN TRAN", "COMMIT", "DELETE ids", "COMMIT BEGIN TRAN"}},
		"266 down":                 {"BEGIN TRAN BEGIN TRAN", []string{"!EXEC commits", "DELETE ids", "!EXEC commits BEGIN TRAN"}},
		"266 caught": {"BEGIN TRAN", []string{
			"BEGIN TRY EXEC opens END TRY BEGIN CATCH END CATCH", "COMMIT BEGIN TRAN", "COMMIT", "DELETE ids", "COMMIT",
		}},
		"last values": {"SET XACT_ABORT OFF BEGIN TRAN", []string{
			"INSERT ids VALUES (1), (2)", "?@@ROWCOUNT = 2 AND @@ERROR = 0 AND SCOPE_IDENTITY() = 9 AND @@IDENTITY = 9",
			"EXEC fills", "?@@ROWCOUNT = 3 AND SCOPE_IDENTITY() = 9 AND @@IDENTITY = 12",
			"DELETE k WHERE n = 7", "?@@ROWCOUNT = 0", manyRows, "?@@ROWCOUNT = 117649",
			"!SELECT 1 / 0", "?@@ERROR = 8134",
			"RAISERROR('x', 10, 1) WITH SETERROR", "?@@ERROR = 50000", "EXEC chains",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
				var server questioned
				n, c, _ := server.start(t, pooled)
				runSteps(t, c, tc.begin, formerWrite, "EXEC nests", formerWrite)
				if calls := server.calls.Load(); calls != 0 {
					t.Errorf("a current server was asked %d times", calls)
				}
				n.closeFormerServer()
				runOnFormerServer(t, c, tc.steps...)
			}))
		})
	}
}

func TestFormerServerIsAskedAfterAnError(t *testing.T) {
	t.Parallel()
	const fails, again = "!SELECT 1 / 0", "EXEC chains SELECT 1 / 0"
	padding := strings.Repeat(" ", 5000)
	for name, tc := range map[string]struct {
		steps   []string
		refused string
		rows    string
	}{
		"a call":                 {[]string{"EXEC chains"}, formerWrite, "1"},
		"a call that fails":      {[]string{"!" + again}, formerWrite + " " + again, "1"},
		"unknown code":           {[]string{"DECLARE @s varchar(20) = 'EXEC chains' EXEC (@s)"}, formerWrite, "1"},
		"a long request":         {[]string{"SELECT 1" + padding + "EXEC chains"}, formerWrite, "1"},
		"a checked call":         {[]string{"IF @@ERROR <> 0 EXEC chains"}, formerWrite, "1"},
		"a checked write":        {[]string{"IF @@ERROR = 0 " + formerWrite, "!" + again}, "IF @@ERROR <> 0 " + formerWrite, "1"},
		"a checked commit":       {[]string{"!EXEC chains " + formerWrite + " SELECT 1 / 0"}, "IF @@ERROR <> 0 COMMIT", "1"},
		"a checked rollback":     {[]string{"IF @@ERROR <> 0 ROLLBACK ELSE COMMIT"}, formerWrite, "0"},
		"a read of @@ERROR only": {[]string{"?@@ERROR = 8134", fails, "EXEC chains"}, formerWrite, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
				n, c, direct := new(questioned).start(t, pooled)
				runSteps(t, c, "BEGIN TRAN", formerWrite)
				runCheckedSteps(t, c, fails)
				n.closeFormerServer()
				runCheckedSteps(t, c, tc.steps...)
				expectMoved(t, c, tc.refused)
				expectTrue(t, direct, "(SELECT COUNT(*) FROM k) = "+tc.rows)
			}))
		})
	}
}

func TestUnpinnedClientSurvivesAnAbortOnAFormerServer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n, _, direct := new(questioned).start(t, true)
		c := n.connect71()
		runCheckedSteps(t, c, "SET XACT_ABORT ON BEGIN TRAN", formerWrite)
		n.closeFormerServer()
		runCheckedSteps(t, c, "!SELECT 1 / 0", "IF @@ERROR = 8134 "+formerWrite)
		expectTrue(t, direct, "(SELECT COUNT(*) FROM k) = 1")
	})
}

// As with a descriptor, the transaction that such a request leaves open may finish.
func TestRequestThatRunsDuringAMove(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		n, c, direct := new(questioned).start(t, pooled)
		runSteps(t, c, "BEGIN TRAN", formerWrite, "EXEC nests")
		if err := c.Batch("WAITFOR DELAY '00:00:01' EXEC chains", 0); err != nil {
			t.Fatal(err)
		}
		testwait.Pause(t.Context(), 500*time.Millisecond)
		n.closeFormerServer()
		if r, err := c.Read(); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		runOnFormerServer(t, c, formerWrite, "EXEC chains")
		expectTrue(t, direct, "(SELECT COUNT(*) FROM k) = 2")
	}))
}

func TestFormerServersOfEachVersion(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		product        sandbox.Product
		major, garbles byte
		asked          bool
	}{
		"2012":                     {major: 11, garbles: ','},
		"2014":                     {major: 12, garbles: ','},
		"2016":                     {major: 13, asked: true},
		"Azure":                    {product: sandbox.AzureSQL, asked: true},
		"an error at compile time": {garbles: ',', asked: true},
		"an error at run time":     {garbles: 'X', asked: true},
	} {
		t.Run(name, func(t *testing.T) {
			bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
				server := questioned{product: tc.product, major: tc.major, garbles: tc.garbles}
				n, c, direct := server.start(t, pooled)
				runSteps(t, c, "SET XACT_ABORT ON BEGIN TRAN", formerWrite)
				n.closeFormerServer()
				last := "EXEC chains"
				if tc.garbles != 0 {
					last = "COMMIT BEGIN TRAN" // counting levels detects this
				}
				runOnFormerServer(t, c, "EXEC fills", "?@@ROWCOUNT = 3 AND @@ERROR = 0 AND @@OPTIONS & 16384 <> 0", "BEGIN TRAN", "COMMIT", formerWrite, last)
				expectTrue(t, direct, "(SELECT COUNT(*) FROM k) = 2")
				if calls := server.calls.Load(); (calls > 0) != tc.asked {
					t.Errorf("the server was asked %d times", calls)
				}
			}))
		})
	}
}

func TestSessionPoolingKeepsAnErrorOnAFormerServer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n, c, _ := new(questioned).start(t, false)
		runSteps(t, c, "BEGIN TRAN", formerWrite)
		n.closeFormerServer()
		runOnFormerServer(t, c, "!SELECT 1 / 0", "DECLARE @unused int", "?@@ERROR = 8134", "EXEC chains")
	})
}

func TestClientIsKilledWhileAFormerServerIsSilent(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		var server questioned
		n, c, direct := server.start(t, pooled)
		runSteps(t, c, "BEGIN TRAN", formerWrite)
		n.closeFormerServer()
		server.hangs.Store(true)
		if err := c.Batch("COMMIT", 0); err != nil {
			t.Fatal(err)
		}
		testwait.Pause(t.Context(), time.Minute)
		if n.srv.Connections() != 1 || server.calls.Load() != 1 {
			t.Fatalf("%d clients wait for %d queries", n.srv.Connections(), server.calls.Load())
		}
		n.srv.sessions.conns()[0].Interrupt(net.ErrClosed)
		testwait.Pause(t.Context(), time.Minute)
		eventually(t, "the session has ended", func() bool { return n.srv.Connections() == 0 })
		expectTrue(t, direct, "(SELECT COUNT(*) FROM k) = 0")
	}))
}
