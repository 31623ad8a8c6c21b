package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/observation/history"
	"sluice.internal/sluice.git/observation/readiness"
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

func fetchJSON[T any](t *testing.T, n *nodetest.Node, path string) (result T) {
	t.Helper()
	code, body := n.Get(t, "health", path)
	if err := json.Unmarshal([]byte(body), &result); err != nil || code != http.StatusOK {
		t.Fatalf("%s: status %d, %v: %s", path, code, err, body)
	}
	return result
}

func askLimit(t *testing.T, n *nodetest.Node, limit int, minDuration string) report.LimitReport {
	t.Helper()
	return fetchJSON[report.LimitReport](t, n, fmt.Sprintf("/debug/report/limit?limit=%d&min-duration=%s", limit, minDuration))
}

func setLimit(t *testing.T, n *nodetest.Node, limit int) {
	t.Helper()
	next := *n.Config
	next.Buckets = slices.Clone(next.Buckets)
	next.Buckets[0].MaxConnections = limit
	n.ReloadWith(t, &next)
}

func startDesktopNode(t *testing.T, mode configs.PoolingMode) *nodetest.Node {
	t.Helper()
	return startPilot(t, func(c *configs.Config) {
		c.Proxy.Pooling = mode
		c.Proxy.QueueTimeout = 3 * time.Minute // as in the desktop preset
		c.Pool.InspectTransactions = true
		c.Buckets[0].IgnoresErrors = true
		c.Buckets[0].MaxConnections = 200
	})
}

func dialDesktops(t *testing.T, n *nodetest.Node, count int, first string) (all []*pilotClient) {
	t.Helper()
	for range count {
		c := commitStyles["FreeTDS"].dial(t, n, tds.Login7{})
		c.run(first)
		all = append(all, c)
	}
	return all
}

// This test follows "Choose the limit" in docs/aws.md, and then lowers the limit whatever the answer was.
func TestGuideShowsWhetherALowerLimitIsEnough(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for name, w := range map[string]guideWave{
		"brief wave": {2 * s, 2 * s, report.Enough, report.Enough},
		// It waits 9 s, but would wait 11 s if its programs did not finish in step, which the history cannot show.
		"short wave": {3 * s, 9 * s, report.NotEnough, report.Enough},
		"long wave":  {12 * s, 7500 * time.Millisecond, report.NotEnough, report.NotEnough},
	} {
		t.Run(name, nodetest.Virtual(w.followGuide))
	}
}

// guideWave is a day on which 25 programs edit, and 90 others need a connection at the same time.
type guideWave struct {
	length              time.Duration
	phase               time.Duration // when the wave begins within an interval of the history
	predicted, measured report.Answer
}

func (w guideWave) followGuide(t *testing.T) {
	var (
		limit   = guideNumber(t, "sluice report --bucket bucket-001 --limit (\\d+)")
		verdict = guideValue(t, `Continue only if the verdict is "(.+?)"`)
		allowed = time.Duration(guideNumber(t, `The longest safe wait is (\d+) seconds`)) * time.Second
	)
	n := startDesktopNode(t, configs.PoolingTransaction)
	formerLimit := n.Config.Buckets[0].MaxConnections
	editors, programs := dialDesktops(t, n, 25, beginEdit), dialDesktops(t, n, 90, readGoods)
	workingDay := func() time.Duration {
		testwait.Pause(t.Context(), time.Until(time.Now().Truncate(history.Step).Add(time.Minute+history.Step+w.phase)))
		return workWave{lengths: []time.Duration{w.length}}.run(t, programs)
	}
	workingDay()
	if r := askLimit(t, n, limit, ""); r.Answer != report.TooShort {
		t.Error(r.Verdict)
	}
	before := askLimit(t, n, limit, "1m")
	predicted := before.Buckets[0]
	if before.Answer != w.predicted || strings.HasPrefix(before.Verdict, verdict) != (w.predicted == report.Enough) || predicted.Held < len(editors) {
		t.Fatal(before.Verdict)
	}
	if w.measured == report.Enough && 4*predicted.LowestLimit > 5*limit {
		t.Error(before.Verdict)
	}

	setLimit(t, n, limit)
	if w.predicted != w.measured { // in place of waiting until the first day has expired
		resetReport(t, n)
	}
	longest := workingDay()
	after, isEnough := askLimit(t, n, limit, "1m"), w.measured == report.Enough
	if (longest <= allowed) != isEnough || after.Answer != w.measured || longest.Seconds() > predicted.LongestWait {
		t.Errorf("the longest wait was %v\nbefore: %s\nafter: %s", longest, before.Verdict, after.Verdict)
	}
	if measured := after.Buckets[0].CappedWait; measured < (longest - 2*readiness.SampleInterval).Seconds() {
		t.Errorf("the longest wait was %v, but the report has measured %v s", longest, measured)
	}
	if r := fetchReport(t, n, ""); strings.HasPrefix(r.Verdict, "Keep max_connections.") != isEnough {
		t.Error(r.Text())
	}
	if r := askLimit(t, n, limit-10, "1m"); isEnough && r.Answer != report.Capped {
		t.Error(r.Verdict)
	}

	setLimit(t, n, formerLimit)
	resetReport(t, n)
	longest = workingDay()
	if r := askLimit(t, n, formerLimit, "1m"); r.Answer != report.Enough || r.Buckets[0].LongestWait > 0 || longest >= time.Second {
		t.Errorf("with the former limit, the longest wait was %v: %s", longest, r.Verdict)
	}
	for _, c := range editors { // no step has disconnected them
		c.commit()
	}
}

// In both modes, 19 of 100 programs hold a connection, and the others send one wave of work.
func TestOneWaveDoesNotSetTheVerdict(t *testing.T) {
	t.Parallel()
	for mode, want := range map[configs.PoolingMode]string{
		configs.PoolingObserve:     `100 programs would hold 19 connections while idle, and a limit of about (2[89]|30) would keep waits within 10 s\.$`,
		configs.PoolingTransaction: `Idle programs hold up to 19 connections, and the lowest limit that keeps waits within 10 s is (2[89]|30)\.`,
	} {
		t.Run(string(mode), nodetest.Virtual(func(t *testing.T) {
			n := startDesktopNode(t, mode)
			dialDesktops(t, n, 19, beginEdit)
			programs := dialDesktops(t, n, 81, readGoods)
			testwait.Pause(t.Context(), time.Minute)
			workWave{lengths: []time.Duration{time.Second}, repeats: 7, onServer: true}.run(t, programs)
			testwait.Pause(t.Context(), history.Step)
			if r := fetchReport(t, n, ""); !regexp.MustCompile(want).MatchString(r.Verdict) || r.Buckets[0].RecommendedConnections > 101 {
				t.Error(r.Text())
			}
		}))
	}
}

func TestHistoryOmitsObserveMode(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := startDesktopNode(t, configs.PoolingObserve)
		observed := dialDesktops(t, n, 40, beginEdit)
		testwait.Pause(t.Context(), time.Minute)
		if r := askLimit(t, n, 20, "0"); r.Answer != report.NotPooled {
			t.Error(r.Verdict)
		}
		next := *n.Config
		next.Proxy.Pooling = configs.PoolingTransaction
		n.ReloadWith(t, &next)
		dialDesktops(t, n, 7, beginEdit)
		testwait.Pause(t.Context(), time.Minute)
		if r := askLimit(t, n, 20, "0"); r.Answer != report.TooShort {
			t.Error(r.Verdict)
		}
		for _, c := range observed {
			nodetest.MustClose(t, c)
		}
		testwait.Pause(t.Context(), 2*time.Minute)
		if r := askLimit(t, n, 20, "1m"); r.Answer != report.Enough || r.Buckets[0].Held != 7 {
			t.Error(r.Verdict)
		}
		points := fetchJSON[history.Chart](t, n, "/debug/history?bucket=bucket-001").Points
		if last := points[len(points)-2]; points[3].State != history.StateObserved || last.Edits != 7 || last.Limit != 200 {
			t.Errorf("%+v", points)
		}
		if edits, _ := n.Metric(t, `proxy_connections_needed{bucket_id="bucket-001",reason="open_edit"}`); edits != 7 {
			t.Errorf("the metric counts %v open edits", edits)
		}
	})
}

func TestBadQuestionsAboutALimitAreRejected(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := startDesktopNode(t, configs.PoolingTransaction)
		for path, want := range map[string]string{
			"report/limit":                          "limit must be",
			"report/limit?limit=0":                  "limit must be",
			"report/limit?limit=99999999999":        "limit must be",
			"report/limit?limit=5&safe-wait=30s":    "safe-wait must be",
			"report/limit?limit=5&min-duration=25h": "min-duration must be",
			"report/limit?limit=5&bucket=none":      "unknown bucket",
			"history":                               "bucket is required",
			"history?bucket=none":                   "unknown bucket",
		} {
			if code, body := n.Get(t, "health", "/debug/"+path); code != http.StatusBadRequest || !strings.Contains(body, want) {
				t.Errorf("%s: status %d: %s", path, code, body)
			}
		}
	})
}
