package node_test

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// productClient is a client of a node in front of one of the emulated products.
type productClient struct {
	*tdstest.Client
	t *testing.T
}

func (c productClient) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c productClient) read() tdstest.Response {
	c.t.Helper()
	r, err := c.Read()
	c.must(err)
	return r
}

// run returns the number of the batch's first error, or 0.
func (c productClient) run(text string) int32 {
	c.t.Helper()
	c.must(c.Batch(text, 0))
	return c.firstError()
}

func (c productClient) firstError() int32 {
	c.t.Helper()
	if errs := c.read().Errors(); len(errs) > 0 {
		return errs[0].Number
	}
	return 0
}

func (c productClient) expect(condition string, status tds.Status) {
	c.t.Helper()
	c.must(c.Batch("SELECT 1 FROM sys.dm_exec_sessions WHERE session_id = @@SPID AND "+condition, status))
	if r := c.read(); r.Err() != nil || r.Rows != 1 {
		c.t.Errorf("%s does not hold: %v", condition, r.Err())
	}
}

// expectBoundHandle checks that a prepared statement runs only under the options it was prepared under.
func (c productClient) expectBoundHandle() {
	c.t.Helper()
	intHeader := tds.ParamHeader{Status: tds.ParamByRef, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
	params := append(intHeader.Append(nil), 0)
	for _, text := range []string{"", "SELECT 1"} {
		u := tds.AppendUTF16(nil, text)
		params = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000}}.Append(params)
		params = append(append(params, byte(len(u)), 0), u...)
	}
	c.must(c.RPC(tds.RPCHeader{ProcID: tds.ProcPrepare}, params, 0))
	intHeader.Status = 0
	for _, token := range c.read().Tokens {
		if token.Kind == tds.TokenReturnValue {
			params = append(append(intHeader.Append(nil), 4), token.Body[len(token.Body)-4:]...)
		}
	}
	for _, step := range []struct {
		change string
		want   int32
	}{{"SET ANSI_NULLS OFF", 586}, {"SET ANSI_NULLS ON", 0}} {
		c.run(step.change)
		c.must(c.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, params, 0))
		if got := c.firstError(); got != step.want {
			c.t.Errorf("sp_execute after %s: error %d, want %d", step.change, got, step.want)
		}
	}
}

// TestProducts runs a node in front of each emulated SQL Server product, and tests the behavior in
// which the products differ. Two clients share one server connection. In session pooling, the second
// client gets it only after the first has disconnected.
func TestProducts(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"2022", "2025", "azure"} {
		for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
			t.Run(fmt.Sprint(name, "/", pooling), func(t *testing.T) { testProduct(t, name, pooling) })
		}
	}
}

func testProduct(t *testing.T, name string, pooling configs.PoolingMode) {
	product, err := sandbox.ParseProduct(name)
	if err != nil {
		t.Fatal(err)
	}
	s := nodetest.Server(t, sandbox.Options{Product: product, Databases: []string{"app1", "app2"}})
	config := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1", "app2"))
	config.Proxy.Pooling = pooling
	n := nodetest.Start(t, config)
	connect := func() productClient {
		raw, err := tdstest.Dial(n.Addr("tds").String())
		c := productClient{raw, t}
		c.must(err)
		t.Cleanup(func() { _ = c.Close() })
		c.must(c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{
			UserName: nodetest.User, Password: nodetest.Password, Database: "app1", OptionFlags2: tds.LoginODBC,
		}}))
		return c
	}
	level, database, refusal := 4, "app2", int32(0)
	if product == sandbox.AzureSQL {
		level, database, refusal = 2, "app1", 40508
	}

	a := connect()
	a.expectBoundHandle()
	a.run("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
	a.expect(fmt.Sprint("transaction_isolation_level = ", level), tds.StatusReset)
	a.expect(fmt.Sprint("transaction_isolation_level = ", level), 0)
	if got := a.run("USE app2"); got != refusal {
		t.Errorf("USE: error %d, want %d", got, refusal)
	}
	a.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ SET CONTEXT_INFO 0x0102030405060708")

	direct := nodetest.Open(t, nodetest.DSN(s.Addr(), database))
	a.must(a.Batch("CREATE TABLE started (a int) WAITFOR DELAY '01:00'", 0))
	nodetest.Eventually(t, "the request runs", func() bool {
		return nodetest.One[int](t, direct, "SELECT COUNT(*) FROM sys.tables WHERE name = 'started'") == 1
	})
	a.must(a.Attention())
	for acknowledged := false; !acknowledged; {
		r := a.read()
		done, _ := r.Done()
		acknowledged = done.Status&tds.DoneAttention != 0
		for _, token := range r.Tokens {
			if token.Kind == tds.TokenSessionState {
				t.Error("SESSIONSTATE reached a client without session recovery")
			}
		}
	}

	if pooling == configs.PoolingSession {
		a.must(a.Close())
	}
	const ownContext = "ISNULL(SUBSTRING(CONTEXT_INFO(), 1, 8), 0x00) %s 0x0102030405060708"
	connect().expect("transaction_isolation_level = 2 AND DB_NAME() = 'app1' AND "+fmt.Sprintf(ownContext, "<>"), 0)
	if pooling == configs.PoolingTransaction {
		a.expect("transaction_isolation_level = 3 AND DB_NAME() = '"+database+"' AND "+fmt.Sprintf(ownContext, "="), 0)
	}
}
