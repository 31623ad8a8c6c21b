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
