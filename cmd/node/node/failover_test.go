package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// replicas are two servers, "one" and "two", with the same data and a table t in app1.
type replicas struct {
	one, two *sandbox.Server
	config   *configs.Config // has one bucket, whose host is server "one"
}

func newReplicas(t *testing.T, standby sandbox.Role) replicas {
	t.Helper()
	one := nodetest.Server(t, sandbox.Options{ServerName: "one"})
	two := nodetest.Server(t, sandbox.Options{ServerName: "two", ReplicaOf: one})
	direct := nodetest.Open(t, nodetest.DSN(one.Addr(), "app1"))
	if _, err := direct.Exec("CREATE TABLE t (server varchar(20))"); err != nil {
		t.Fatal(err)
	}
	if err := direct.Close(); err != nil {
		t.Fatal(err)
	}
	two.SetRole(standby)
	c := nodetest.Config(nodetest.Bucket("b", one, 3, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	return replicas{one, two, c}
}

func (r replicas) listTwo() { r.config.Buckets[0].FailoverHosts = []string{r.two.Addr().String()} }

const writeServerName = "INSERT t VALUES (@@SERVERNAME); SELECT CONCAT(@@SERVERNAME, ' ', @@LOCK_TIMEOUT)"

// idleClient returns a client with a setting that writeServerName shows.
func idleClient(t *testing.T, n *nodetest.Node, server string) *sql.Conn {
	t.Helper()
	c := n.Conn(t, "app1")
	if _, err := c.ExecContext(t.Context(), "SET LOCK_TIMEOUT 1234"); err != nil {
		t.Fatal(err)
	}
	writesTo(t, c, server)
	// After a slow lookup, the write has run before its triggers were known.
	nodetest.Eventually(t, "the client has no pin", func() bool { return pinsOf(t, n) == "" })
	return c
}

func writesTo(t *testing.T, c *sql.Conn, server string) {
	t.Helper()
	if got := nodetest.One[string](t, c, writeServerName); got != server+" 1234" {
		t.Fatalf("server and setting are %q, want %q", got, server+" 1234")
	}
}

// writeLater starts a write, and returns its result or its error's text.
func writeLater(t *testing.T, c *sql.Conn) <-chan string {
	result := make(chan string, 1)
	go func() {
		var got string
		if err := c.QueryRowContext(t.Context(), writeServerName).Scan(&got); err != nil {
			got = err.Error()
		}
		result <- got
	}()
	return result
}

func failoverCounted(t *testing.T, n *nodetest.Node, reason string) {
	t.Helper()
	nodetest.Eventually(t, "a failover with reason "+reason, func() bool {
		return n.Metrics(t)[fmt.Sprintf(`proxy_failovers_total{bucket_id="b",reason=%q}`, reason)] > 0
	})
}

func noBackends(t *testing.T, n *nodetest.Node) {
	t.Helper()
	nodetest.Eventually(t, "the backends to be closed", func() bool { return n.Gauges().Open.Load() == 0 })
}

// A request that arrives while no server is primary waits, and runs once at the new primary.
func TestIdleClientSurvivesFailoverAndFailback(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		standby sandbox.Role
		listed  bool
	}{
		"announced mirror":   {sandbox.RoleMirror, false},
		"listed mirror":      {sandbox.RoleMirror, true},
		"readable secondary": {sandbox.RoleSecondary, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplicas(t, tc.standby)
			if tc.listed {
				r.listTwo()
			} else {
				r.one.SetPartner(strings.Replace(r.two.Addr().String(), ":", ",", 1))
			}
			n := nodetest.Start(t, r.config)
			c := idleClient(t, n, "one")
			failOver := func(from, to *sandbox.Server, name string) {
				t.Helper()
				from.SetRole(tc.standby)
				from.KillAll()
				noBackends(t, n)
				result := writeLater(t, c)
				nodetest.Eventually(t, "the request to wait", func() bool { return n.Gauges().Waiting.Load() == 1 })
				to.SetRole(sandbox.RolePrimary)
				if got := <-result; got != name+" 1234" {
					t.Fatalf("after the failover to %s: %s", name, got)
				}
			}
			failOver(r.one, r.two, "two")
			failoverCounted(t, n, "host_changed")
			failOver(r.two, r.one, "one")
			if rows := nodetest.One[int](t, c, "SELECT COUNT(*) FROM t"); rows != 3 {
				t.Errorf("%d rows after 3 writes", rows)
			}
		})
	}
}

// A client that loses its backend right after an INSERT keeps its session, but never reads a wrong
// identity value.
func TestBackendLostDuringIdentityHold(t *testing.T) {
	nodetest.InVirtualTime(t, testBackendLostDuringIdentityHold)
}

func testBackendLostDuringIdentityHold(t *testing.T) {
	r := newReplicas(t, sandbox.RoleMirror)
	r.config.Pool.IdentityHold = time.Second
	n := nodetest.Start(t, r.config)
	c := idleClient(t, n, "one")
	for _, batch := range []string{"CREATE TABLE ids (id int IDENTITY(7, 1), n int)", "INSERT ids (n) VALUES (1)"} {
		if _, err := c.ExecContext(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
	r.one.KillAll()
	noBackends(t, n)
	var id int // the query returns the right value if the node saved it in time, and otherwise fails
	if err := c.QueryRowContext(t.Context(), "SELECT @@IDENTITY").Scan(&id); id != 7 && !strings.Contains(fmt.Sprint(err), "cannot be restored") {
		t.Errorf("@@IDENTITY is %d, error %v", id, err)
	}
	mustExec(t, c, "IF @@TRANCOUNT > 0 ROLLBACK") // ends the mark of a refused read
	writesTo(t, c, "one")
}

func TestAnnouncedPartnerSurvivesAReload(t *testing.T) {
	t.Parallel()
	r := newReplicas(t, sandbox.RolePrimary)
	r.one.SetPartner("tcp:" + strings.Replace(r.two.Addr().String(), ":", ",", 1))
	n := nodetest.Start(t, r.config)
	c := idleClient(t, n, "one")
	next := *r.config
	next.Buckets = []configs.Bucket{nodetest.Bucket("b", r.one, 4, "app1")}
	n.ReloadWith(t, &next)
	nodetest.Eventually(t, "the new limit", func() bool { return n.Gauges().Limit.Load() == 4 })
	r.one.SetRole(sandbox.RoleMirror)
	r.one.KillAll()
	// Ignore backends at the partner, which a catalog lookup may already have opened.
	nodetest.Eventually(t, "the principal's backends to be closed", func() bool {
		return n.Gauges().Census.Load().Elsewhere(r.two.Addr().String(), time.Now()) == 0
	})
	writesTo(t, c, "two")
}

func TestOperatorsSeeWhichServerAnswers(t *testing.T) {
	t.Parallel()
	r := newReplicas(t, sandbox.RolePrimary)
	r.listTwo()
	one, two := r.one.Addr().String(), r.two.Addr().String()
	if err := r.one.Crash(); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, r.config)
	idleClient(t, n, "two")
	if _, h := n.Health(t); h.Buckets[0].Address != two {
		t.Errorf("/health shows %s, want %s", h.Buckets[0].Address, two)
	}
	b := r.config.EffectiveBuckets()[0]
	for _, b.Username = range []string{"", nodetest.User} {
		b.Password = nodetest.Password
		tried, err := node.TryServer(t.Context(), r.config, b, nil)
		if err != nil || tried.Address != two || len(tried.Unreachable) != 1 || !strings.Contains(tried.Unreachable[0].Error(), one) {
			t.Errorf("username %q: %+v, %v", b.Username, tried, err)
		}
	}
}

func TestColdNodeFindsThePrimary(t *testing.T) {
	t.Parallel()
	for _, role := range []sandbox.Role{sandbox.RoleSecondary, sandbox.RoleResolving, sandbox.RoleMirror} {
		r := newReplicas(t, sandbox.RolePrimary)
		r.listTwo()
		r.one.SetRole(role)
		idleClient(t, nodetest.Start(t, r.config), "two")
	}
}

func TestDatabaseThatIsReadOnlyEverywhereIsServed(t *testing.T) {
	t.Parallel()
	r := newReplicas(t, sandbox.RoleSecondary)
	r.listTwo()
	r.one.SetRole(sandbox.RoleSecondary)
	c := nodetest.Start(t, r.config).Conn(t, "app1")
	if got := nodetest.One[string](t, c, "SELECT @@SERVERNAME"); got != "one" {
		t.Errorf("served by %s", got)
	}
}

func TestWrongPasswordIsTriedOnlyAtThePrimary(t *testing.T) {
	t.Parallel()
	r := newReplicas(t, sandbox.RoleSecondary)
	r.listTwo()
	n := nodetest.Start(t, r.config)
	err := n.Open(t, "app1", "password", "wrong").Ping()
	if nodetest.SQLError(err) != 18456 || r.two.Refused() != 0 {
		t.Errorf("got %v, and the secondary refused %d logins", err, r.two.Refused())
	}
}

// One write fails, and that retires all connections to the demoted server.
func TestDemotedPrimaryIsRetired(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingTransaction, configs.PoolingSession} {
		t.Run(string(pooling), func(t *testing.T) {
			t.Parallel()
			r := newReplicas(t, sandbox.RoleSecondary)
			r.listTwo()
			r.config.Proxy.Pooling = pooling
			n := nodetest.Start(t, r.config)
			db := n.Open(t, "app1")
			db.SetMaxIdleConns(0)
			open := []*sql.Tx{nodetest.BeginHolding(t, db), nodetest.BeginHolding(t, db), nodetest.BeginHolding(t, db)}
			for _, tx := range open {
				nodetest.One[int](t, tx, "SELECT COUNT(*) FROM t")
			}
			for _, tx := range open {
				if err := tx.Commit(); err != nil {
					t.Fatal(err)
				}
			}
			nodetest.Eventually(t, "a full pool of idle backends", func() bool { return n.Gauges().Unused() == 3 })
			r.one.SetRole(sandbox.RoleSecondary)
			r.two.SetRole(sandbox.RolePrimary)
			if _, err := db.Exec(writeServerName); nodetest.SQLError(err) != 3906 {
				t.Fatalf("the first write got %v", err)
			}
			idleClient(t, n, "two")
			nodetest.Eventually(t, "the old primary's sessions to end", func() bool { return r.one.Sessions() == 0 })
			failoverCounted(t, n, "role_error")
		})
	}
}

func TestRequestsWaitForAHostThatHasVanished(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	r := newReplicas(t, sandbox.RolePrimary)
	r.listTwo()
	r.config.Buckets[0].MaxConnections = 1
	r.config.Pool.DeadServerTimeout, r.config.Pool.ServerKeepAlive = 3*time.Second, time.Second
	n := nodetest.Start(t, r.config)
	idle, busy := idleClient(t, n, "one"), idleClient(t, n, "one")
	if err := r.one.Vanish(); err != nil {
		t.Fatal(err)
	}
	lost := <-writeLater(t, busy)
	writesTo(t, idle, "two")
	// The write failed if the node sent it on the dead connection. If the node already suspected
	// that connection, the write waited and then added a row.
	want := 3
	if lost == "two 1234" {
		want++
	}
	if rows := nodetest.One[int](t, idle, "SELECT COUNT(*) FROM t"); rows != want {
		t.Errorf("%d rows, want %d", rows, want)
	}
}

// Clients that reached a secondary during an outage return to the primary. Those that keep their
// connection are disconnected when a write fails.
func TestClientsLeaveTheSecondaryAfterAnOutage(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("a secondary is used only after 10 seconds; package backend tests the rule")
	}
	for _, pooling := range []configs.PoolingMode{configs.PoolingTransaction, configs.PoolingSession} {
		t.Run(string(pooling), func(t *testing.T) {
			t.Parallel()
			r := newReplicas(t, sandbox.RoleSecondary)
			r.listTwo()
			r.config.Proxy.Pooling, r.config.Proxy.QueueTimeout, r.config.Proxy.LoginWait = pooling, testwait.Timeout, new(testwait.Timeout)
			n := nodetest.Start(t, r.config)
			idleClient(t, n, "one")
			r.one.SetRole(sandbox.RoleResolving)
			noBackends(t, n)
			reader, holder := n.Conn(t, "app1"), n.Conn(t, "app1")
			if got := nodetest.One[string](t, holder, "CREATE TABLE #pin (n int); SELECT @@SERVERNAME"+nodetest.KeepingPin); got != "two" {
				t.Fatalf("during the outage, reads go to %s", got)
			}
			r.one.SetRole(sandbox.RolePrimary)
			if pooling == configs.PoolingTransaction {
				nodetest.Eventually(t, "a return without a failed write", func() bool { return nodetest.One[string](t, reader, "SELECT @@SERVERNAME") == "one" })
			}
			nodetest.Eventually(t, "the end of the session at the secondary", func() bool {
				_, err := holder.ExecContext(t.Context(), writeServerName)
				return err != nil && nodetest.SQLError(err) != 3906
			})
			nodetest.Eventually(t, "a new client at the primary", func() bool {
				db := n.Open(t, "app1")
				defer nodetest.MustClose(t, db)
				_, err := db.Exec(writeServerName)
				return err == nil
			})
		})
	}
}
