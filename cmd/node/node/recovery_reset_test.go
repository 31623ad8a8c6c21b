package node_test

import (
	"context"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// acknowledgingEngine is the emulator, except that it acknowledges an RPC of sp_reset_connection. It is
// not known whether SQL Server does.
type acknowledgingEngine struct{ *tsql.Engine }

type acknowledgingSession struct{ *tsql.Session }

func (e acknowledgingEngine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	return acknowledgingSession{s}, err
}

func (s acknowledgingSession) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	if proc == "sp_reset_connection" {
		sink.EnvChange(tsql.EnvChange{Kind: tsql.EnvKind(tds.EnvResetConnection)})
	}
	return s.Session.Execute(ctx, proc, params, sink)
}

// A driver discards its recovery data when any reset is acknowledged. The node must then send the
// settings that survive a reset again.
func TestRecoveryAfterACallOfTheResetProcedure(t *testing.T) {
	t.Parallel()
	engine, err := tsql.New(tsql.Options{Databases: []string{"app1"}})
	if err != nil {
		t.Fatal(err)
	}
	s := nodetest.Server(t, sandbox.Options{Engine: acknowledgingEngine{engine}})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	enableRecovery(c)
	n := nodetest.Start(t, c)
	d := pooledRecoveringClient(t, n, sqlClient)
	d.do("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
	if err := d.c.RPC(tds.RPCHeader{Name: "sp_reset_connection"}, nil, 0); err != nil {
		t.Fatal(err)
	}
	if r := d.read("the reset"); len(r.EnvChanges(tds.EnvResetConnection)) != 1 {
		t.Fatalf("the reset was not acknowledged: %v", r.Tokens)
	}
	if err := d.resume(n); err != nil {
		t.Fatal(err)
	}
	const level, serializable = "SELECT CONCAT(transaction_isolation_level, '') FROM sys.dm_exec_sessions WHERE session_id = @@SPID", "4"
	if got := queryInt(t, d.c, level); got != serializable {
		t.Errorf("the isolation level is %s after the recovery, want %s", got, serializable)
	}
}
