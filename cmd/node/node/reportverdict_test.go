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

// In every case, all programs also take part in one wave of transactions, which has over 1% of the requests.
func TestVerdictFollowsIdleClients(t *testing.T) {
	t.Parallel()
	const (
		programs    = 10
		ready, keep = "Ready for transaction pooling", "Keep session pooling"
		leaveTable  = "IF OBJECT_ID('tempdb..#t') IS NULL CREATE TABLE #t (a int CHECK (a > 0))"
		lockRecord  = readGoods + " WITH (HOLDLOCK) WHERE id = 1"
		fetchSPID   = "SELECT @@SPID, n FROM goods"
	)
	for name, tc := range map[string]struct {
		habits  map[string]int // how many programs leave each request uncommitted; the others only read
		holders int
		verdict string
	}{
		"only the wave":      {nil, 0, ready},
		"inspection helps":   {map[string]int{browseGoods: programs}, 0, ready},
		"pins":               {map[string]int{leaveTable: programs}, programs, keep},
		"open edits":         {map[string]int{lockRecord: programs}, programs, keep},
		"kept readers":       {map[string]int{fetchSPID: programs}, programs, keep},
		"pins and edits":     {map[string]int{leaveTable: 5, lockRecord: 5}, programs, keep},
		"some can be pooled": {map[string]int{leaveTable: 3, lockRecord: 3, browseGoods: 2}, 6, ready},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(*configs.Config) {})
			var all []*pilotClient
			for range programs {
				all = append(all, commitStyles["FreeTDS"].dial(t, n, tds.Login7{}))
			}
			workWave{lengths: []time.Duration{2 * time.Second}}.run(t, all)
			var requests []string
			for text, count := range tc.habits {
				for range count {
					requests = append(requests, text)
				}
			}
			for len(requests) < programs {
				requests = append(requests, readGoods)
			}
			check := func(when string) {
				t.Helper()
				if r := fetchReport(t, n, ""); !strings.HasPrefix(r.Verdict, tc.verdict) || r.Buckets[0].IdleHolders != tc.holders {
					t.Errorf("%s, with %d idle holders:\n%s", when, r.Buckets[0].IdleHolders, r.Text())
				}
			}
			for range 6 {
				for i, c := range all {
					c.commit()
					c.run(requests[i])
				}
				testwait.Pause(t.Context(), 15*time.Second)
			}
			check("in a rehearsal")

			for _, c := range all {
				c.commit()
				c.run("IF OBJECT_ID('tempdb..#t') IS NOT NULL DROP TABLE #t")
				c.commit()
			}
			testwait.Pause(t.Context(), 5*time.Minute)
			check("after the programs have ended their work")
		}))
	}
}
