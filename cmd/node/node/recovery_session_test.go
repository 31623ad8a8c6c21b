package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

const serversSettings = `USE app2; SET LANGUAGE Deutsch; SET NOCOUNT ON; SET LOCK_TIMEOUT 1234; SET DATEFIRST 3; SET CONTEXT_INFO 0xAB01`

// In session pooling, the server itself sends the recovery data and recovers the session, even if
// other clients have used the connection before.
func TestTheServersRecoveryPasses(t *testing.T) {
	t.Parallel()
	for _, like := range []string{"SqlClient", "JDBC"} {
		t.Run(like, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
			start := func() *nodetest.Node {
				c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1", "app2"))
				enableRecovery(c)
				return nodetest.Start(t, c)
			}
			a, b := start(), start()
			first := newRecoveringClient(t, a, like)
			fresh := first.sessionState()
			first.do(serversSettings)
			first.do("CREATE TABLE #t (n int)")
			if first.Recoverable() {
				t.Error("a session with a temporary table is recoverable")
			}
			_ = first.c.Close()
			nodetest.Eventually(t, "its connection rests", func() bool { return a.Clients() == 0 && a.Gauges().Idle.Load() == 1 })

			d := newRecoveringClient(t, a, like)
			if got := s.Stats().TotalLogins; got != 1 {
				t.Errorf("%d logins: the connection was not pooled", got)
			}
			if got := d.sessionState(); got != fresh || !d.Recoverable() {
				t.Errorf("the next client begins with %s, recoverable %v", got, d.Recoverable())
			}
			if err := d.resume(b); err != nil { // recovers a session whose state is unchanged
				t.Fatal(err)
			}
			if got := d.sessionState(); got != fresh {
				t.Errorf("it has %s, not %s", got, fresh)
			}
			d.do(serversSettings)
			want := d.sessionState()
			for _, n := range []*nodetest.Node{a, b, b} {
				if err := d.resume(n); err != nil {
					t.Fatal(err)
				}
				if got := d.sessionState(); got != want {
					t.Errorf("it has %s, not %s", got, want)
				}
			}
			d.send("SELECT 1", tds.StatusReset)
			if got := d.sessionState(); got != fresh {
				t.Errorf("a reset has left %s", got)
			}
			_ = d.c.Close()
			nodetest.Eventually(t, "what was recovered serves nobody else", func() bool { return b.Clients() == 0 && b.Gauges().Idle.Load() == 0 })
		}))
	}
}

// A session can be recovered only in the pooling mode that issued its recovery data.
func TestSessionsDoNotChangeTheirPooling(t *testing.T) {
	t.Parallel()
	shared, own := twoNodes(t, func(c *configs.Config) { c.Proxy.Pooling = configs.PoolingSession })
	for _, way := range [][2]*nodetest.Node{{shared, own}, {own, shared}} {
		d := newRecoveringClient(t, way[0], "SqlClient")
		d.do(serversSettings)
		if err := d.resume(way[1]); err == nil {
			t.Errorf("a client has gone on with %s", d.sessionState())
		}
	}
}
