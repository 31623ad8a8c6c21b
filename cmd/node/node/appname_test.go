package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// Three applications take turns on one bucket. If the pool has room, each gets a connection with its
// own application name. With only two connections, transaction pooling shares them across names, and
// rarely logs in again. It stops sharing if pool.match_app_name is true or, by default, if clients
// read the name from a system view.
func TestApplicationNamesShareWhereThereIsNoRoom(t *testing.T) {
	t.Parallel()
	const rounds, names = 20, 3
	yes, no := true, false
	const (
		session, transaction = configs.PoolingSession, configs.PoolingTransaction
		called, uncalled     = "SELECT APP_NAME()", "SELECT program_name FROM sys.dm_exec_sessions WHERE session_id - @@SPID = 0 AND cpu_time >= 0"
		column               = "SELECT program_name FROM sys.dm_exec_sessions WHERE session_id = @@SPID"
	)
	for _, tc := range []struct {
		pooling     configs.PoolingMode
		query       string
		match       *bool
		limit       int
		most, least int  // bounds on the number of logins at the server
		own         bool // every request sees its own client's application name
	}{
		{transaction, uncalled, nil, 2, 2 * names, 2, false},
		{transaction, column, nil, 2, 2 * rounds * names, rounds, true},
		{transaction, called, nil, 2, 2 * names, 2, true},
		{transaction, called, nil, 4 * names, 4 * names, names, true},
		{transaction, uncalled, &yes, 2, 2 * rounds * names, rounds, true},
		{transaction, called, &no, 2, 2, 1, false},
		{session, called, nil, 2, rounds * names, rounds, true},
		{session, called, nil, 4 * names, 4 * names, names, true},
		{session, called, &yes, 2, 2 * rounds * names, rounds, true},
		{session, called, &no, 2, 2, 1, false},
	} {
		t.Run(fmt.Sprint(tc.pooling, tc.limit), nodetest.Virtual(func(t *testing.T) { // in real time, password checks add logins
			s := nodetest.Server(t, sandbox.Options{})
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, tc.limit, "app1"))
			c.Proxy.Pooling, c.Pool.MatchAppName = tc.pooling, tc.match
			n := nodetest.Start(t, c)
			own := 0
			for range rounds {
				for i := range names {
					app := fmt.Sprint("app", i)
					db := n.Open(t, "app1", "app name", app)
					var got string
					if err := db.QueryRowContext(t.Context(), tc.query).Scan(&got); err != nil {
						t.Fatal(err)
					}
					if got == app {
						own++
					}
					nodetest.MustClose(t, db)
				}
			}
			st := s.Stats()
			if st.TotalLogins < tc.least || st.TotalLogins > tc.most || tc.own != (own == rounds*names) {
				t.Errorf("%d logins for %d requests, %d of which saw their own name; want %d to %d", st.TotalLogins, rounds*names, own, tc.least, tc.most)
			}
			t.Logf("%d logins for %d requests, %d with their own name", st.TotalLogins, rounds*names, own)
		}))
	}
}

// One connection serves two applications, on different hosts.
func TestAppNameIsTheClients(t *testing.T) {
	t.Parallel()
	for name, requests := range map[string][]string{
		"request":   {"INSERT seen VALUES (Program_Name ())"},
		"dynamic":   {"EXEC ('INSERT seen VALUES (APP_NAME())')"},
		"procedure": {"EXEC note"},
		"trigger":   {"INSERT audited VALUES (1)"},
	} {
		t.Run(name, func(t *testing.T) {
			n, _ := hostNode(t, 1, "CREATE TABLE seen (app nvarchar(128)) CREATE TABLE audited (a int)",
				"CREATE PROC note AS INSERT seen VALUES (APP_NAME())", "CREATE TRIGGER audit ON audited AFTER INSERT AS EXEC note")
			clients := map[string]*sql.Conn{}
			for _, app := range []string{"shop", "import"} {
				clients[app] = n.Conn(t, "app1", "app name", app, "workstation id", app+"-host")
			}
			store := func(app string, c *sql.Conn) {
				mustExec(t, c, requests...)
				if got := nodetest.One[string](t, c, "SELECT app FROM seen DELETE seen"); got != app {
					t.Errorf("%s stored %q", app, got)
				}
			}
			for app, c := range clients { // the node has not read any code yet
				store(app, c)
			}
			awaitSearch(t, n, "app1")
			for range 3 {
				for app, c := range clients {
					store(app, c)
					if got := nodetest.One[string](t, c, backendHost); got != n.Config.Proxy.InstanceID {
						t.Errorf("%s no longer shares with other hosts: its backend is of %q", app, got)
					}
				}
			}
		})
	}
}

func TestAppNameInTransactionIsLearned(t *testing.T) {
	t.Parallel()
	n, _ := hostNode(t, 1)
	awaitSearch(t, n, "app1")
	shop, other := n.Conn(t, "app1", "app name", "shop"), n.Conn(t, "app1", "app name", "import")
	mustExec(t, other, "SELECT 1")
	mustExec(t, shop, beginOnServer)
	computed := strings.ReplaceAll(computedHostName, "HOST_NAME", "APP_NAME")
	wantWrongHostName(t, shop, computed)
	mustExec(t, shop, "ROLLBACK")
	if !strings.Contains(n.Log.String(), "APP_NAME() was called on a shared connection") {
		t.Error("no warning was logged")
	}
	next := n.Conn(t, "app1", "app name", "shop")
	mustExec(t, next, beginOnServer)
	if got := nodetest.One[string](t, next, computed); got != "shop" {
		t.Errorf("got %q", got)
	}
}

func TestHostIDIsTheClients(t *testing.T) {
	t.Parallel()
	n, _ := hostNode(t, 1)
	for _, pid := range []uint32{4711, 4712, 4711} {
		l := login("app1")
		l.ClientPID = pid
		if got := queryInt(t, loginTo(t, n, l), "SELECT RTRIM(HOST_ID())"); got != fmt.Sprint(pid) {
			t.Errorf("process %d got %q", pid, got)
		}
	}
}
