package node_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
)

// killingEngine is the emulator, except that it kills any session that sends a certain text.
type killingEngine struct {
	*tsql.Engine
	fatalText atomic.Pointer[string]
	server    atomic.Pointer[sandbox.Server]
}

type killableSession struct {
	*tsql.Session
	engine *killingEngine
	spid   int
}

func (e *killingEngine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	return &killableSession{Session: s, engine: e, spid: spid}, err
}

func (s *killableSession) Run(ctx context.Context, text string, sink tsql.Sink) error {
	if fatal := s.engine.fatalText.Load(); fatal != nil && strings.Contains(text, *fatal) {
		s.engine.server.Load().KillSession(s.spid)
		<-ctx.Done()
		return context.Cause(ctx)
	}
	return s.Session.Run(ctx, text, sink)
}

// If the backend dies while the node asks for the state that a request has left, the client is
// disconnected. Its driver must not resume the session without that state.
func TestSessionIsNotRecoverableAfterAFailedProbe(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ask            configs.AskTransactions
		request, probe string
	}{
		"session context": {configs.AskAuto, "DECLARE @v int = 3 + 4 EXEC sp_set_session_context N'tenant', @v", "SELECT SESSION_CONTEXT(N'tenant')"},
		"context info":    {configs.AskAuto, "DECLARE @v varbinary(4) = 0x01 SET CONTEXT_INFO @v", "SELECT CONTEXT_INFO()"},
		"transaction":     {configs.AskAlways, "IF 1 = 0 BEGIN TRAN", "SELECT @@TRANCOUNT"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			engine, err := tsql.New(tsql.Options{Databases: []string{"app1"}})
			if err != nil {
				t.Fatal(err)
			}
			e := &killingEngine{Engine: engine}
			e.server.Store(nodetest.Server(t, sandbox.Options{Engine: e}))
			c := nodetest.Config(nodetest.Bucket("bucket-001", e.server.Load(), 2, "app1"))
			c.Proxy.Pooling = configs.PoolingTransaction
			c.Pool.AskTransactions = tc.ask
			enableRecovery(c)
			d := newRecoveringClient(t, nodetest.Start(t, c), "JDBC")
			d.do(tc.request)
			if !d.Recoverable() {
				t.Fatal("the session is not recoverable although the probe has succeeded")
			}

			e.fatalText.Store(&tc.probe)
			if r := d.do(tc.request); r.Err() != nil {
				t.Fatal(r.Err())
			}
			if _, err := d.c.Read(); err == nil {
				t.Fatal("the client is still connected")
			}
			if d.Recoverable() {
				t.Error("the driver would resume the session without the request's state")
			}
		})
	}
}
