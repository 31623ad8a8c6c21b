package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// refusalOf runs requests as the application "clinic", and returns the first error of Sluice, or 0. A request may have
// the placeholder <id> for the session ID that the client has fetched.
func refusalOf(t *testing.T, n *nodetest.Node, requests []string) int32 {
	t.Helper()
	c := n.Conn(t, "app1", "app name", "clinic")
	var spid string
	for _, text := range requests {
		if text == "SELECT @@SPID AS id" {
			spid = fmt.Sprint(nodetest.One[int](t, c, text))
		} else if _, err := c.ExecContext(t.Context(), strings.ReplaceAll(text, "<id>", spid)); nodetest.SQLError(err) > 50000 {
			return nodetest.SQLError(err)
		}
		testwait.Pause(t.Context(), 2*time.Minute) // the client loses its backend
	}
	return 0
}

// The report prints a route for exactly the programs that transaction pooling refuses, and that route serves them.
func TestReadyMeansThatNoProgramIsRefused(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		requests []string
		refusal  int32
	}{
		"counts users":        {[]string{"SELECT COUNT(DISTINCT hostname) FROM master..sysprocesses"}, 50046},
		"looks its number up": {[]string{"SELECT @@SPID AS id", "SELECT hostname FROM master..sysprocesses WHERE spid = <id>"}, 50047},
		"stores its number":   {[]string{"SELECT @@SPID AS id", "INSERT notes VALUES (<id>)"}, 0},
		"code reads @@ERROR":  {[]string{"ROLLBACK", "EXEC dbo.last_error"}, 50035},
		"batch reads @@ERROR": {[]string{"ROLLBACK", "SELECT @@ERROR"}, 0},
		"raisable error":      {[]string{"SELECT 1/0", "EXEC dbo.last_error"}, 0},
		"reads its row count": {[]string{"INSERT notes VALUES (1)", "SELECT @@ROWCOUNT"}, 0},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), "CREATE TABLE notes (n int)", "CREATE PROCEDURE dbo.last_error AS SELECT @@ERROR")
			s.BackdateProcedures(time.Hour)
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 40, "app1"))
			c.Proxy.Pooling = configs.PoolingObserve
			bucketLogin(c)
			n := nodetest.Start(t, c)
			for range 10 {
				other := &habitClient{dialObserved(t, n, tds.Login7{AppName: "shop"}), n}
				for range 10 {
					other.answered(other.Batch("SELECT 1", 0))
				}
			}
			if got := refusalOf(t, n, test.requests); got != 0 {
				t.Fatalf("error %d in observe mode", got)
			}
			r := fetchReport(t, n, "")
			var keys struct {
				Routes []struct {
					AppName string `yaml:"app_name"`
					Pooling configs.PoolingMode
				}
			}
			if err := yaml.Unmarshal([]byte(r.Configuration), &keys); err != nil || !strings.HasPrefix(r.Verdict, "Ready") || (len(keys.Routes) == 1) != (test.refusal != 0) {
				t.Fatal(err, r.Text())
			}

			next := *c
			next.Buckets = slices.Clone(c.Buckets)
			next.Buckets[0].Pooling = configs.PoolingTransaction
			n.ReloadWith(t, &next)
			if got := refusalOf(t, n, test.requests); got != test.refusal {
				t.Errorf("error %d without a route, want %d", got, test.refusal)
			}
			routed := next
			for _, route := range keys.Routes {
				routed.Routes = append(routed.Routes, configs.Route{AppName: route.AppName, Pooling: route.Pooling})
			}
			n.ReloadWith(t, &routed)
			if got := refusalOf(t, n, test.requests); got != 0 {
				t.Errorf("error %d after the report's steps", got)
			}
		}))
	}
}

func TestReportForeseesOnlyIdentitiesThatAreLost(t *testing.T) {
	t.Parallel()
	const insert, read = "INSERT memos VALUES (1)", "SELECT @@IDENTITY"
	for name, test := range map[string]struct {
		requests      []string
		noHold, loses bool
	}{
		"after an insert":       {requests: []string{insert, insert, read, "SELECT SCOPE_IDENTITY()"}},
		"the call inserts":      {requests: []string{insert, "EXEC dbo.add_memo 1", read}},
		"no earlier value":      {requests: []string{"EXEC dbo.add_memo 0", read}},
		"a known reader":        {requests: []string{insert, read, "EXEC dbo.add_memo 0", read}},
		"the call does nothing": {requests: []string{insert, "EXEC dbo.add_memo 0", read}, loses: true},
		"nothing is saved":      {requests: []string{insert, read}, noHold: true, loses: true},
	} {
		for _, mode := range []configs.PoolingMode{configs.PoolingObserve, configs.PoolingTransaction} {
			t.Run(fmt.Sprint(name, " ", mode), nodetest.Virtual(func(t *testing.T) {
				n := startPilot(t, func(c *configs.Config) {
					c.Proxy.Pooling = mode
					if mode == configs.PoolingTransaction {
						c.Buckets[0].MaxConnections = 1
					}
					if test.noHold {
						c.Pool.IdentityHold = 0
					}
				}, "CREATE TABLE memos (id int IDENTITY, n int)", "CREATE PROCEDURE dbo.add_memo @n int AS IF @n > 0 INSERT memos VALUES (@n)")
				c, other := dialAutocommit(t, n, tds.Login7{AppName: "desk"}), dialAutocommit(t, n, tds.Login7{})
				lost := false
				for _, text := range test.requests {
					lost = c.errorOf(text) == 50035 || lost
					c.pause()
					other.run(readGoods)
				}
				if mode == configs.PoolingObserve {
					lost = strings.Contains(new(fetchReport(t, n, "")).Text(), "error 50035")
				}
				if lost != test.loses {
					t.Errorf("lost: %v", lost)
				}
			}))
		}
	}
}
