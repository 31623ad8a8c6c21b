package node_test

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// These tests check what docs/pilot.md says that a pilot shows, and what the server sees of it.

// errorOf returns the number of a request's first error, or 0.
func (c *pilotClient) errorOf(text string) int {
	c.t.Helper()
	r, err := c.Query(text)
	if err != nil {
		c.t.Fatal(err)
	}
	if errs := r.Errors(); len(errs) > 0 {
		return int(errs[0].Number)
	}
	return 0
}

func TestObserveModeForeseesALostIdentity(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		mode  configs.PoolingMode
		limit int
		want  int
	}{
		"observed":   {configs.PoolingObserve, 10, 0},
		"quiet pool": {configs.PoolingTransaction, 10, 0},
		"full pool":  {configs.PoolingTransaction, 1, 50035},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(c *configs.Config) {
				c.Proxy.Pooling = tc.mode
				c.Buckets[0].MaxConnections = tc.limit
				c.Buckets[0].IgnoresErrors = true
			}, "CREATE TABLE memos (id int IDENTITY, n int)", "CREATE PROCEDURE dbo.add_memo @n int AS IF @n > 0 INSERT memos VALUES (@n)")
			c, other := commitStyles["FreeTDS"].dial(t, n, tds.Login7{AppName: "desk"}), dialAutocommit(t, n, tds.Login7{})
			c.run("EXEC dbo.add_memo 1")
			if tc.limit == 1 || tc.mode == configs.PoolingObserve { // on a connection that was reset, the next call may have set the value to NULL
				c.commit()
				c.pause()
				other.run(readGoods)
			}
			c.run("EXEC dbo.add_memo 0")
			c.commit()
			c.pause()
			other.run(readGoods)
			number := c.errorOf("SELECT @@IDENTITY")

			rows := nodetest.Rows(t, n.Console(t, configs.RoleStats), "SHOW ERRORS")
			if listed := len(rows) == 1 && rows[0]["cause"] == "value_lost"; number != tc.want || listed != (tc.want != 0) {
				t.Errorf("error %d, and SHOW ERRORS lists %v", number, rows)
			}
			if text := new(fetchReport(t, n, "")).Text(); strings.Contains(text, "error 50035") != (tc.mode == configs.PoolingObserve) {
				t.Error(text)
			}
		}))
	}
}

func TestSilencedTableLastsForOneRequest(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := startPilot(t, func(c *configs.Config) {
			c.Proxy.Pooling = configs.PoolingTransaction
			c.Buckets[0].MaxConnections = 1
			c.Buckets[0].Pins = &configs.Pins{Silence: []string{"temp_table"}}
		})
		c, other := dialAutocommit(t, n, tds.Login7{}), dialAutocommit(t, n, tds.Login7{})
		for range 2 {
			c.run("IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t SELECT n INTO #t FROM goods SELECT n FROM #t")
			other.run(readGoods)
			if number := c.errorOf("SELECT n FROM #t"); number != 208 {
				t.Errorf("error %d, want 208", number)
			}
		}
	})
}

// To keep the test short, a connection's lifetime is 10 minutes instead of an hour.
func TestServerLoginsOfAPool(t *testing.T) {
	t.Parallel()
	const limit, s, lifetime = 10, time.Second, 10 * time.Minute
	for name, tc := range map[string]struct {
		idleTime    time.Duration
		period      time.Duration // of the waves, each of which fills the pool
		least, most int           // logins per lifetime
	}{
		"steady load":    {time.Minute, 10 * s, limit - 1, limit + 1},
		"waves":          {time.Minute, 150 * s, 3 * limit, 10 * limit},
		"long idle time": {lifetime, 150 * s, limit - 1, limit + 1},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(c *configs.Config) {
				c.Proxy.Pooling = configs.PoolingTransaction
				c.Buckets[0].MaxConnections = limit
				c.Pool.InspectTransactions = true
				c.Pool.MaxIdleTime = tc.idleTime
				c.Pool.MaxLifetime = lifetime
			})
			var programs []*pilotClient
			for range 4 * limit {
				programs = append(programs, commitStyles["FreeTDS"].dial(t, n, tds.Login7{}))
			}
			loginsAfter := func(work time.Duration) int {
				for range work / tc.period {
					began := time.Now()
					workWave{lengths: []time.Duration{3 * s}}.run(t, programs[:limit])
					testwait.Pause(t.Context(), tc.period-time.Since(began))
				}
				logins, _ := n.Metric(t, `proxy_backend_dials_total{bucket_id="bucket-001",result="opened"}`)
				return int(logins)
			}
			if logins := loginsAfter(0); logins > 2 {
				t.Errorf("the start of %d programs caused %d logins", len(programs), logins)
			}
			before := loginsAfter(lifetime / 2)
			logins := loginsAfter(lifetime) - before
			t.Logf("%s: %d logins", name, logins)
			if logins < tc.least || logins > tc.most {
				t.Errorf("want %d to %d logins", tc.least, tc.most)
			}
		}))
	}
}
