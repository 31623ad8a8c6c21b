package node_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// guideValue returns the group of a pattern that docs/aws.md must contain.
func guideValue(t *testing.T, pattern string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/aws.md")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(pattern).FindSubmatch(page)
	if m == nil {
		t.Fatalf("docs/aws.md lacks %s", pattern)
	}
	return string(m[1])
}

func guideNumber(t *testing.T, pattern string) int {
	t.Helper()
	n, err := strconv.Atoi(guideValue(t, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// highestScraped takes the place of Prometheus. It returns the highest value of a series while work runs.
func highestScraped(t *testing.T, n *nodetest.Node, series string, interval time.Duration, work func()) (highest float64) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	for scrapes := time.Tick(interval); ; {
		select {
		case <-done:
			return highest
		case <-scrapes:
			value, ok := n.Metric(t, series)
			if !ok {
				t.Errorf("the node has no series %s", series)
			}
			highest = max(highest, value)
		}
	}
}

// This test follows "Choose the limit" in docs/aws.md, for a server that affords fewer connections than recommended.
func TestGuideShowsWhetherALowerLimitIsEnough(t *testing.T) {
	t.Parallel()
	const formerLimit, s = 200, time.Second
	var (
		limit    = guideNumber(t, "set `max_connections: (\\d+)`")
		series   = guideValue(t, `max\(max_over_time\((.+)\[1d\]\)\)`)
		interval = time.Duration(guideNumber(t, `scrape_interval: (\d+)s`)) * s
		allowed  = time.Duration(guideNumber(t, `The longest safe wait is (\d+) seconds`)) * s
	)
	for name, tc := range map[string]struct {
		length time.Duration
		enough bool
	}{"short wave": {3 * s, true}, "long wave": {12 * s, false}} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(c *configs.Config) {
				c.Proxy.Pooling = configs.PoolingTransaction
				c.Proxy.QueueTimeout = 3 * time.Minute // as in the desktop preset
				c.Pool.InspectTransactions = true
				c.Buckets[0].IgnoresErrors = true
				c.Buckets[0].MaxConnections = formerLimit
			})
			var editors, programs []*pilotClient
			for range 25 {
				c := commitStyles["FreeTDS"].dial(t, n, tds.Login7{})
				c.run(beginEdit)
				editors = append(editors, c)
			}
			for range 90 {
				programs = append(programs, commitStyles["FreeTDS"].dial(t, n, tds.Login7{}))
			}
			workingDay := func() (result, longest time.Duration) {
				seconds := highestScraped(t, n, series, interval, func() {
					testwait.Pause(t.Context(), 35*s)
					longest = workWave{lengths: []time.Duration{tc.length}}.run(t, programs)
				})
				return time.Duration(seconds * float64(s)), longest
			}
			setLimit := func(limit int) {
				next := *n.Config
				next.Buckets = slices.Clone(next.Buckets)
				next.Buckets[0].MaxConnections = limit
				n.ReloadWith(t, &next)
			}

			workingDay()
			r := fetchReport(t, n, "")
			if r.Buckets[0].RecommendedConnections <= limit {
				t.Fatal(r.Text())
			}
			setLimit(limit)
			result, longest := workingDay()
			figures := fmt.Sprintf("recommended %d, result %v, longest wait %v", r.Buckets[0].RecommendedConnections, result, longest)
			t.Log(figures)
			if enough := result <= allowed; enough != tc.enough || result == 0 || longest > result+interval {
				t.Error(figures)
			}

			setLimit(formerLimit)
			if result, _ := workingDay(); result > 0 {
				t.Errorf("with the former limit, the result is %v", result)
			}
			for _, c := range editors { // no step has disconnected them
				c.commit()
			}
		}))
	}
}
