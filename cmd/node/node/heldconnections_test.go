package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

const (
	heldSeries = `proxy_connections_held{bucket_id="bucket-001"}`

	createSearch = "CREATE PROCEDURE dbo.search @clause varchar(90) AS EXEC ('SELECT n FROM goods ' + @clause)"
	plainSearch  = "EXEC dbo.search 'WHERE id = 1'"
	hiddenEdit   = "EXEC dbo.search 'WITH (HOLDLOCK) WHERE id = 1'" // only an inspection finds its lock
	visibleEdit  = readGoods + " WITH (HOLDLOCK) WHERE id = 1"
	leftTable    = "CREATE TABLE #left (a int)" + nodetest.KeepingPin
)

func startInspectingNode(t *testing.T, changes ...func(*configs.Config)) *nodetest.Node {
	t.Helper()
	return startPilot(t, func(c *configs.Config) {
		c.Proxy.Pooling = configs.PoolingTransaction
		c.Pool.InspectTransactions = true
		c.Buckets[0].MaxConnections = 200
		for _, change := range changes {
			change(c)
		}
	}, createSearch)
}

func heldConnections(t *testing.T, n *nodetest.Node) int {
	t.Helper()
	held, ok := n.Metric(t, heldSeries)
	if !ok {
		t.Fatalf("the node has no series %s", heldSeries)
	}
	return int(held)
}

// Each case is sampled before the routine inspection, after it, and after a further request.
func TestHeldConnections(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		requests []string
		change   func(*configs.Config)
		want     [3]int
	}{
		"read":              {requests: []string{readGoods}},
		"search":            {requests: []string{plainSearch}},
		"two searches":      {requests: []string{plainSearch, plainSearch}},
		"unreached write":   {requests: []string{browseGoods}},
		"dropped table":     {requests: []string{"SELECT n INTO #t FROM goods DROP TABLE #t"}},
		"write":             {requests: []string{changeGoods}, want: [3]int{1, 1, 1}},
		"lock hint":         {requests: []string{visibleEdit}, want: [3]int{1, 1, 1}},
		"savepoint":         {requests: []string{beginEdit}, want: [3]int{1, 1, 1}},
		"lock in built SQL": {requests: []string{hiddenEdit}, want: [3]int{0, 1, 1}},
		"pin":               {requests: []string{leftTable}, want: [3]int{1, 1, 1}},
		"session pooling":   {[]string{readGoods}, func(c *configs.Config) { c.Proxy.Pooling = configs.PoolingSession }, [3]int{1, 1, 1}},
		"inspection is off": {[]string{plainSearch}, func(c *configs.Config) { c.Pool.InspectTransactions = false }, [3]int{1, 1, 1}},
		"inspection fails":  {[]string{plainSearch}, func(c *configs.Config) { c.Buckets[0].Password = "wrong" }, [3]int{0, 1, 1}},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startInspectingNode(t, func(c *configs.Config) {
				if tc.change != nil {
					tc.change(c)
				}
			})
			c := commitStyles["FreeTDS"].dial(t, n, tds.Login7{})
			after := func(pause time.Duration, requests ...string) int {
				for _, text := range requests {
					c.run(text)
				}
				testwait.Pause(t.Context(), pause)
				return heldConnections(t, n)
			}
			const beforeInspection = 500 * time.Millisecond
			if got := [3]int{after(beforeInspection, tc.requests...), after(5 * time.Second), after(beforeInspection, plainSearch)}; got != tc.want {
				t.Errorf("%v connections are held, want %v", got, tc.want)
			}
			c.rollBack()
		}))
	}
}

// The programs never pause for a routine inspection, and half of the samples fall within their requests.
func TestHeldConnectionsOfActivePrograms(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		first       string
		early, late int
	}{
		"read":              {readGoods, 0, 0},
		"write":             {changeGoods, 1, 1},
		"pin":               {leftTable, 1, 1},
		"lock in built SQL": {hiddenEdit, 0, 1},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startInspectingNode(t)
			c := commitStyles["FreeTDS"].dial(t, n, tds.Login7{})
			c.run(tc.first)
			const step = 250 * time.Millisecond
			sample := func() (idle, running int) {
				testwait.Pause(t.Context(), 2*step)
				idle = heldConnections(t, n)
				var request sync.WaitGroup
				defer request.Wait()
				request.Go(func() { c.run("WAITFOR DELAY '00:00:00.500'") })
				testwait.Pause(t.Context(), step)
				return idle, heldConnections(t, n)
			}
			for second := range 20 {
				idle, running := sample()
				if second < 9 && (idle != tc.early || running != tc.early) || second > 10 && (idle != tc.late || running != tc.late) {
					t.Errorf("after %d s, %d connections are held in a pause and %d in a request", second, idle, running)
				}
			}
			c.run("IF OBJECT_ID('tempdb..#left') IS NOT NULL DROP TABLE #left")
			c.commit()
			testwait.Pause(t.Context(), 5*time.Second)
			if held := heldConnections(t, n); held != 0 {
				t.Errorf("%d connections are held after the commit", held)
			}
		}))
	}
}

// A full pool would buffer the result, and then release a transaction that has only read.
func TestHeldConnectionsBehindAnUnreadResult(t *testing.T) {
	t.Parallel()
	const browse = "SELECT REPLICATE(CAST('x' AS varchar(max)), 2000000) FROM goods"
	for name, tc := range map[string]struct {
		first, unread string
		early, late   int
	}{
		"read":               {readGoods, browse, 0, 0},
		"write":              {changeGoods, browse, 1, 1},
		"pin":                {leftTable, browse, 1, 1},
		"lock in built SQL":  {hiddenEdit, browse, 0, 1},
		"lock in the browse": {readGoods, browse + " WITH (HOLDLOCK)", 1, 1},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startInspectingNode(t)
			c := commitStyles["FreeTDS"].dial(t, n, tds.Login7{})
			c.run(tc.first)
			if err := c.Batch(tc.unread, 0); err != nil {
				t.Fatal(err)
			}
			testwait.Pause(t.Context(), 5*time.Second)
			early := heldConnections(t, n)
			testwait.Pause(t.Context(), 10*time.Second)
			if late := heldConnections(t, n); early != tc.early || late != tc.late || n.InUse() == 0 {
				t.Errorf("%d and then %d of %d connections are held, want %d and %d", early, late, n.InUse(), tc.early, tc.late)
			}
		}))
	}
}

// holdingPeriod is a minute of the day.
type holdingPeriod struct {
	holders [3]int // on each node
	wave    int    // further holders on each node, for 3 seconds around one scrape
}

// scrapeDay returns the samples of heldSeries on three nodes. The holders take the requests in turn. Other programs
// leave 15 transactions per second open, which only an inspection can release.
func scrapeDay(t *testing.T, interval time.Duration, requests []string, day []holdingPeriod) (samples [3][]string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var searches sync.WaitGroup
	defer searches.Wait()
	defer stop()
	var nodes [3]*nodetest.Node
	for i := range nodes {
		nodes[i] = startInspectingNode(t)
		const searchers, pause = 25, 5 * time.Second
		for k := range searchers {
			c := commitStyles["FreeTDS"].dial(t, nodes[i], tds.Login7{})
			searches.Go(func() {
				for testwait.Pause(ctx, pause*time.Duration(k)/searchers); ctx.Err() == nil; testwait.Pause(ctx, pause) {
					c.run(plainSearch)
					c.run(plainSearch)
				}
			})
		}
	}
	hold := func(counts [3]int) (end func()) {
		var holders []*pilotClient
		for i, count := range counts {
			for k := range count {
				c := commitStyles["FreeTDS"].dial(t, nodes[i], tds.Login7{})
				c.run(requests[k%len(requests)])
				if requests[k%len(requests)] == leftTable {
					c.commit()
				}
				holders = append(holders, c)
			}
		}
		return func() {
			for _, c := range holders {
				c.run("IF OBJECT_ID('tempdb..#left') IS NOT NULL DROP TABLE #left")
				c.commit()
			}
		}
	}
	for _, period := range day {
		endPeriod := hold(period.holders)
		for scrape := range time.Minute / interval {
			testwait.Pause(ctx, interval-3*time.Second)
			wave := 0
			if scrape == 2 {
				wave = period.wave
			}
			endWave := hold([3]int{wave, wave, wave})
			testwait.Pause(ctx, 3*time.Second)
			for i, n := range nodes {
				samples[i] = append(samples[i], fmt.Sprint(heldConnections(t, n)))
			}
			endWave()
		}
		endPeriod()
	}
	return samples
}

// expectFromPrometheus has promtool evaluate an expression after the last of the samples.
func expectFromPrometheus(t *testing.T, interval time.Duration, samples [3][]string, want map[string]int) {
	t.Helper()
	type object = map[string]any
	var series, checks []object
	for i, values := range samples {
		series = append(series, object{"series": strings.Replace(heldSeries, "}", fmt.Sprintf(`,instance="node-%d"}`, i), 1), "values": strings.Join(values, " ")})
	}
	for expression, value := range want {
		checks = append(checks, object{
			"expr": expression, "eval_time": fmt.Sprintf("%.0fs", interval.Seconds()*float64(len(samples[0]))), "exp_samples": []object{{"labels": "{}", "value": value}},
		})
	}
	text, err := json.Marshal(object{"tests": []object{{"interval": interval.String(), "input_series": series, "promql_expr_test": checks}}}) // JSON is YAML
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "day.yml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s\nThe samples are %v.", err, out, samples)
	}
}

// The manual of 0.19.0 gives this query, so operators still use it. The nodes share no limit, which the query does not
// use, because a fleet cannot run in virtual time.
func TestQueryShowsWhetherIdleClientsLeaveRoom(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool, of the package prometheus, is not installed")
	}
	t.Parallel()
	const (
		query    = "max_over_time(min_over_time(sum(" + heldSeries + ")[30s:10s])[1d:10s])"
		interval = 10 * time.Second
		allowed  = 38
	)
	edits := []string{visibleEdit, hiddenEdit}
	for name, tc := range map[string]struct {
		requests []string
		day      []holdingPeriod
		result   int
		proceeds int
	}{
		"22 edits, moving between nodes": {edits, []holdingPeriod{{holders: [3]int{20, 1, 1}, wave: 10}, {holders: [3]int{1, 20, 1}}}, 22, 1},
		"45 edits in the morning":        {edits, []holdingPeriod{{holders: [3]int{15, 15, 15}}, {}}, 45, 0},
		"45 pins":                        {[]string{leftTable}, []holdingPeriod{{holders: [3]int{15, 15, 15}}}, 45, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var samples [3][]string
			testnet.Virtual(t, func(t *testing.T) { samples = scrapeDay(t, interval, tc.requests, tc.day) })
			expectFromPrometheus(t, interval, samples, map[string]int{query: tc.result, fmt.Sprintf("%s <= bool %d", query, allowed): tc.proceeds})
		})
	}
}
