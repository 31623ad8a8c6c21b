package leak

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var errLeak = errors.New("another client's state is visible")

// With an analyzer that treats every request as harmless, clients may lose their own state, but
// none sees another's. A server with SESSIONSTATE reports some state by itself; with a server that
// does not, only the reset protects clients.
func TestLeakOracleWithBlindAnalyzer(t *testing.T) {
	needsEmbedded(t, "it switches the server's SESSIONSTATE tokens on and off")
	for name, reports := range map[string]bool{"with SESSIONSTATE": true, "without SESSIONSTATE": false} {
		t.Run(name, func(t *testing.T) {
			clients, steps := *flagClients, *flagSteps
			if *flagStatements > 0 {
				steps = int(*flagStatements) / clients
			} else if testing.Short() {
				steps /= 5
			}
			s := ownedServer(t, clients, reports)
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, *flagBackends, "app1"))
			c.Proxy.Pooling, c.Proxy.QueueTimeout, c.BackendTLS.Mode, c.Log.Level = configs.PoolingTransaction, responseTimeout, configs.BackendTLSOff, "warn"
			n := nodetest.Start(t, c, nodetest.BlindAnalyzer)
			states := slices.DeleteFunc(ownedStates(clients), func(s ownedState) bool { return s.reported && !reports })

			var wg sync.WaitGroup
			var lastCursor atomic.Int32
			for owner := 1; owner <= clients; owner++ {
				wg.Go(func() {
					c := &owningClient{side: side{addr: n.TDS().String()}, owner: owner, lastCursor: &lastCursor, r: rand.New(rand.NewPCG(*flagSeed, uint64(owner)))}
					defer c.close()
					err := c.reconnect()
					for i := 0; i < steps && err == nil; i++ {
						err = c.step(states)
					}
					if err != nil {
						t.Errorf("client %d, seed %d: %v", owner, *flagSeed, err)
					}
				})
			}
			wg.Wait()
			st := s.Stats()
			t.Logf("%d steps of %d clients; the server saw %d requests, %d resets, %d logins", steps, clients, st.Requests, st.Resets, st.TotalLogins)
		})
	}
}

// Each kind of state is detected when two owners use one connection without a reset.
func TestOwnedStateIsDetected(t *testing.T) {
	needsEmbedded(t, "it tests the oracle itself")
	s := ownedServer(t, 2, true)
	check := func(name string, set, look func(*owningClient) error) {
		c := &owningClient{side: side{addr: s.Addr().String()}, owner: 1, lastCursor: new(atomic.Int32)}
		defer c.close()
		if err := errors.Join(c.reconnect(), look(c), set(c), look(c), set(c)); err != nil {
			t.Errorf("%s, for its owner: %v", name, err)
		}
		c.owner = 2
		if err := look(c); !errors.Is(err, errLeak) {
			t.Errorf("%s, for another client: %v", name, err)
		}
	}
	for _, state := range ownedStates(2) {
		check(state.name, func(c *owningClient) error { return c.set(state, asBatch) }, func(c *owningClient) error { return c.checkState(state, asBatch) })
	}
	context := ownedStates(2)[0]
	for i, via := range batchSenders {
		check(fmt.Sprint("carrier ", i), func(c *owningClient) error { return c.set(context, via) }, func(c *owningClient) error { return c.checkState(context, asBatch) })
	}
	check("prepared RPC", (*owningClient).prepare, func(c *owningClient) error { return c.execute(1) })
	check("API cursor", (*owningClient).openCursor, (*owningClient).fetch)
}

func ownedServer(t *testing.T, owners int, sessionState bool) *sandbox.Server {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{NoSessionRecovery: !sessionState})
	c := owningClient{side: side{addr: s.Addr().String()}}
	if err := c.reconnect(); err != nil {
		t.Fatal(err)
	}
	defer c.close()
	for _, batch := range ownedObjects(owners) {
		if r, err := c.client.Query(batch); err != nil || r.Err() != nil {
			t.Fatal(batch, err, r.Err())
		}
	}
	return s
}

// A batchSender sends a request that runs a batch, directly or inside other code.
type batchSender func(c *tdstest.Client, batch string) error

func asBatch(c *tdstest.Client, batch string) error { return c.Batch(batch, 0) }

func quotedIn(format string) batchSender {
	return func(c *tdstest.Client, batch string) error {
		return c.Batch(fmt.Sprintf(format, "N'"+strings.ReplaceAll(batch, "'", "''")+"'"), 0)
	}
}

func asRPC(h tds.RPCHeader) batchSender {
	return func(c *tdstest.Client, batch string) error { return c.RPC(h, longText(batch), 0) }
}

var batchSenders = []batchSender{
	asBatch, asBatch, asBatch, asBatch,
	quotedIn("EXEC (%s)"), quotedIn("EXEC app1.dbo.run_batch %s"), quotedIn("INSERT app1.dbo.fired VALUES (%s)"),
	asRPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}), asRPC(tds.RPCHeader{Name: "app1.dbo.run_batch"}),
}

// owningClient sets state that identifies it, and checks that it never sees
// another client's state.
type owningClient struct {
	side
	owner      int
	r          *rand.Rand
	lastCursor *atomic.Int32 // the latest cursor handle that any client received
}

func (c *owningClient) step(states []ownedState) error {
	_ = c.recorded.SetDeadline(time.Now().Add(responseTimeout))
	state, via := pickRandom(c.r, states...), pickRandom(c.r, batchSenders...)
	switch n := c.r.IntN(40); {
	case n < 13:
		return c.set(state, via)
	case n < 30:
		return c.checkState(state, via)
	case n < 31:
		return c.prepare()
	case n < 32:
		return c.execute(1 + c.r.Int32N(2))
	case n < 33:
		return c.openCursor()
	case n < 34:
		return c.fetch()
	case n < 36:
		_, err := c.response(c.client.Batch("IF @@TRANCOUNT > 0 ROLLBACK", 0))
		return err
	case n < 39: // reset as a driver's pool does, which ends pins
		c.client.Transaction = 0
		_, err := c.response(c.client.Batch("SELECT 1", tds.StatusReset))
		return err
	}
	return c.reconnect()
}

func (c *owningClient) reconnect() error {
	c.close()
	return c.connect(tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: "app1", OptionFlags2: tds.LoginODBC})
}

func (c *owningClient) close() {
	if c.client != nil {
		_ = c.client.Close()
	}
}

// response reads the response to a request. Errors of the server are expected, because
// clients lose their own state; errors of the node are not.
func (c *owningClient) response(sendErr error) (tdstest.Response, error) {
	if sendErr != nil {
		return tdstest.Response{}, sendErr
	}
	c.recorded.b = c.recorded.b[:0]
	r, err := c.client.Read()
	for _, e := range r.Errors() {
		if e.Number >= 50000 && e.Number < 60000 {
			return r, e
		}
	}
	return r, err
}

func (c *owningClient) set(s ownedState, via batchSender) error {
	_, err := c.response(via(c.client, s.set(c.owner)))
	return err
}

func (c *owningClient) checkState(s ownedState, via batchSender) error {
	return c.expectOnly(s.name, s.valueOf(c.owner), via(c.client, s.show))
}

// expectOnly reads a response, each row of which must be empty or the client's own value.
func (c *owningClient) expectOnly(what, own string, sendErr error) error {
	r, err := c.response(sendErr)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	rows, err := firstColumn(r, c.client.Version)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	for _, row := range rows {
		if row != "" && row != own {
			return fmt.Errorf("%w: %s is %s, and the client's own would be %s", errLeak, what, row, own)
		}
	}
	return nil
}

func (c *owningClient) ownQuery() []byte { return textParam(withOwner("SELECT N'{n}'")(c.owner)) }

func (c *owningClient) prepare() error {
	_, err := c.response(c.client.RPC(tds.RPCHeader{ProcID: tds.ProcPrepare}, slices.Concat(nullParam(tds.ParamByRef), textParam(""), c.ownQuery(), intParam(1, 0)), 0))
	return err
}

func (c *owningClient) execute(handle int32) error {
	return c.expectOnly("prepared handle", strconv.Itoa(c.owner), c.client.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, intParam(handle, 0), 0))
}

func (c *owningClient) openCursor() error {
	params := slices.Concat(nullParam(tds.ParamByRef), c.ownQuery(), intParam(cursorStatic, tds.ParamByRef), intParam(cursorReadOnly, tds.ParamByRef), intParam(0, tds.ParamByRef))
	r, err := c.response(c.client.RPC(tds.RPCHeader{ProcID: tds.ProcCursorOpen}, params, 0))
	if h, ok := handleIn([2]tdstest.Response{r, r}, c.client.Version); ok {
		c.lastCursor.Store(h[0])
	}
	return err
}

func (c *owningClient) fetch() error {
	const fetchFirst = 1
	params := slices.Concat(intParam(c.lastCursor.Load(), 0), intParam(fetchFirst, 0), intParam(0, 0), intParam(1, 0))
	return c.expectOnly("API cursor", strconv.Itoa(c.owner), c.client.RPC(tds.RPCHeader{ProcID: tds.ProcCursorFetch}, params, 0))
}

// firstColumn returns the first value of each row, whatever errors the response contains.
// Values are nvarchar; a second column is a cursor's row status, an int.
func firstColumn(r tdstest.Response, v tds.Version) (rows []string, err error) {
	var columns []tds.Column
	for b := r.Message.Payload; len(b) > 0 && err == nil; {
		switch tds.Token(b[0]) {
		case tds.TokenColMetadata:
			var n int
			columns, n, err = tds.DecodeColMetadata(b[1:], v)
			b = b[1+n:]
		case tds.TokenRow:
			if t := columns[0].Type; t.ID != tds.TypeNVarChar || t.Size == tds.Max {
				return nil, fmt.Errorf("a column of type %v", t)
			}
			n := int(b[1]) | int(b[2])<<8
			rows, b = append(rows, tds.DecodeUTF16(b[3:3+n])), b[3+n+4*(len(columns)-1):]
		case tds.TokenReturnValue: // no more rows follow
			return rows, nil
		default:
			_, _, b, err = tds.NextToken(b, v)
		}
	}
	return rows, err
}

// The emulator does not announce a transaction that a trigger leaves open, and then refuses every request without its
// descriptor. That includes the node's own queries, whose failure must not hold back the client's reset.
func TestResetEndsATransactionWithoutADescriptor(t *testing.T) {
	needsEmbedded(t, "it relies on a transaction that the server does not announce")
	cfg := nodetest.Config(nodetest.Bucket("bucket-001", ownedServer(t, 1, true), 2, "app1"))
	cfg.Proxy.Pooling = configs.PoolingTransaction
	cfg.BackendTLS.Mode = configs.BackendTLSOff
	c := owningClient{side: side{addr: nodetest.Start(t, cfg).TDS().String()}}
	if err := c.reconnect(); err != nil {
		t.Fatal(err)
	}
	defer c.close()
	if _, err := c.response(asBatch(c.client, "INSERT app1.dbo.fired VALUES (N'BEGIN TRAN')")); err != nil {
		t.Fatal(err)
	}
	if r, err := c.response(asBatch(c.client, "SELECT 1")); err != nil || len(r.Errors()) != 1 || r.Errors()[0].Number != 3989 {
		t.Fatalf("got %v, %v, want the server's error 3989", r.Err(), err)
	}
	if r, err := c.response(c.client.Batch("SELECT 1", tds.StatusReset)); err != nil || r.Rows != 1 {
		t.Errorf("after a reset: %d rows, %v, %v", r.Rows, r.Err(), err)
	}
}

// A setup batch that is sent in advance makes the server report its isolation level. If another kind of client gets the
// connection, that report must not count as the effect of its request.
func TestUnusedSetupLeaksNoIsolationLevel(t *testing.T) {
	needsEmbedded(t, "it relies on the server's SESSIONSTATE tokens")
	cfg := nodetest.Config(nodetest.Bucket("bucket-001", ownedServer(t, 1, true), 1, "app1"))
	cfg.Proxy.Pooling = configs.PoolingTransaction
	cfg.BackendTLS.Mode = configs.BackendTLSOff
	n := nodetest.Start(t, cfg, nodetest.BlindAnalyzer)
	connect := func(first string) func(wantLevel string) {
		c := &owningClient{side: side{addr: n.TDS().String()}}
		t.Cleanup(c.close)
		if err := c.reconnect(); err != nil {
			t.Fatal(err)
		}
		if _, err := c.response(asBatch(c.client, first)); err != nil {
			t.Fatal(err)
		}
		return func(wantLevel string) {
			t.Helper()
			show := selectAsText("transaction_isolation_level") + " FROM sys.dm_exec_sessions WHERE session_id = @@SPID"
			if err := c.expectOnly("isolation level", wantLevel, asBatch(c.client, show)); err != nil {
				t.Fatal(err)
			}
			nodetest.Eventually(t, "the backend is released", func() bool { return n.InUse() == 0 })
		}
	}
	const dirty = "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED"
	plain, first, second := connect("SELECT 1"), connect(dirty), connect(dirty)
	for range 3 {
		for range 8 {
			first("1")
			second("1")
		}
		plain("2")
	}
}
