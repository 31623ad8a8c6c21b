package node_test

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
)

// unresettable is an engine that acknowledges resets and clears nothing.
type unresettable struct{ *tsql.Engine }

type unresettableSession struct{ *tsql.Session }

func (e unresettable) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	return unresettableSession{s}, err
}

func (unresettableSession) Reset(bool) {}

// The analyzer treats every request as harmless, so only the reset check isolates the clients.
func TestFailedResetCheckStopsSharing(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name    string
		pooling configs.PoolingMode
		off     bool
	}{
		{"session", configs.PoolingSession, false},
		{"transaction", configs.PoolingTransaction, false},
		{"check turned off", configs.PoolingTransaction, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			engine, err := tsql.New(tsql.Options{Databases: []string{"app1"}})
			if err != nil {
				t.Fatal(err)
			}
			s := nodetest.Server(t, sandbox.Options{Engine: unresettable{engine}})
			c := nodetest.ConsoleConfig(nodetest.Bucket("b1", s, 1, "app1"))
			c.Proxy.Pooling, c.Pool.ResetCheck = tc.pooling, !tc.off
			n := nodetest.Start(t, c, nodetest.BlindAnalyzer)
			for i := range 3 {
				db := n.Open(t, "app1")
				inherited := nodetest.One[int](t, db, "SELECT CASE WHEN SESSION_CONTEXT(N'tenant') IS NULL THEN 0 ELSE 1 END EXEC ('EXEC sp_set_sess' + 'ion_context N''tenant'', 7')")
				if (inherited == 1) != (tc.off && i > 0) {
					t.Errorf("client %d: inherited is %d", i, inherited)
				}
				// Only session pooling needs the disconnect; in transaction pooling, the node must reclaim
				// the connection itself.
				if tc.pooling == configs.PoolingSession {
					nodetest.MustClose(t, db)
				}
			}
			if peak := s.PeakSessions(); peak != 1 {
				t.Errorf("%d sessions at a time, with a limit of 1", peak)
			}
			if tc.off {
				return
			}

			const reason = "a reset does not clear temporary tables, SET options, session context"
			if got := strings.Count(n.Log.String(), "server failed the reset check"); got != 1 {
				t.Errorf("logged %d times", got)
			}
			if v, _ := n.Metric(t, `proxy_backend_reset_check_failed{bucket_id="b1"}`); v != 1 {
				t.Errorf("the metric is %v", v)
			}
			rows := nodetest.Rows(t, n.Console(t, configs.RoleStats), "SHOW POOLING")
			if !slices.ContainsFunc(rows, func(r map[string]string) bool { return strings.Contains(r["why"], reason) }) {
				t.Errorf("SHOW POOLING: %v", rows)
			}
			if _, page := n.Get(t, "health", "/debug/actors?kind=bucket&state=1"); !strings.Contains(page, reason) {
				t.Errorf("/debug/actors: %s", page)
			}
		})
	}
}
