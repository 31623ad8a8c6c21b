package node_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// beginEdit makes a transaction keep its connection. It does not write, because the emulator has only one writer at a time.
const beginEdit = readGoods + " SAVE TRANSACTION held"

// workWave is work that a clock starts in many programs.
type workWave struct {
	programs  int
	lengths   []time.Duration // how long a program needs its connection; the programs take these values in turn
	spread    time.Duration   // the period over which the programs start
	repeats   int             // further transactions of each program, without a pause
	onServer  bool            // the time passes in a request, and not in an idle transaction
	openEdits int             // of other programs, which stay open throughout
}

// run returns the longest wait of any request. In virtual time, the server's work takes no time.
func (w workWave) run(t *testing.T, programs []*pilotClient) time.Duration {
	waits := make([]time.Duration, len(programs))
	var all sync.WaitGroup
	for i, c := range programs {
		all.Go(func() {
			length := w.lengths[i%len(w.lengths)]
			testwait.Pause(t.Context(), w.spread*time.Duration(i)/time.Duration(len(programs)))
			for range 1 + w.repeats {
				start := time.Now()
				if w.onServer {
					c.run(fmt.Sprintf("WAITFOR DELAY '00:00:%06.3f'", length.Seconds()))
				} else {
					c.run(beginEdit)
					testwait.Pause(t.Context(), length)
				}
				c.commit()
				waits[i] = max(waits[i], time.Since(start)-length)
			}
		})
	}
	all.Wait()
	return slices.Max(waits)
}

func TestRecommendedLimitServesTheMeasuredWave(t *testing.T) {
	t.Parallel()
	const s, ms = time.Second, time.Millisecond
	for name, w := range map[string]workWave{
		"transactions":     {programs: 40, lengths: []time.Duration{3 * s}},
		"requests":         {programs: 40, lengths: []time.Duration{3 * s}, onServer: true},
		"tall and short":   {programs: 150, lengths: []time.Duration{550 * ms}},
		"small":            {programs: 6, lengths: []time.Duration{4 * s}},
		"almost sustained": {programs: 40, lengths: []time.Duration{4800 * ms}},
		"sustained":        {programs: 20, lengths: []time.Duration{18 * s}},
		"spread":           {programs: 60, lengths: []time.Duration{2 * s}, spread: 2 * s},
		"mixed lengths":    {programs: 40, lengths: []time.Duration{s, 4 * s, 200 * ms, 4 * s, 25 * s}},
		"repeated":         {programs: 40, lengths: []time.Duration{s}, repeats: 3},
		"with open edits":  {programs: 60, lengths: []time.Duration{3 * s}, openEdits: 25},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(c *configs.Config) {
				c.Proxy.Pooling = configs.PoolingTransaction
				c.Proxy.QueueTimeout = 3 * time.Minute // as in the desktop preset
				c.Pool.InspectTransactions = true
				c.Buckets[0].MaxConnections = 200
			})
			style := commitStyles["FreeTDS"]
			for range w.openEdits {
				style.dial(t, n, tds.Login7{}).run(beginEdit)
			}
			var programs []*pilotClient
			for range w.programs {
				programs = append(programs, style.dial(t, n, tds.Login7{}))
			}
			for i := range 100 { // the usual use, with enough requests for a recommendation
				programs[i%len(programs)].run(readGoods)
				testwait.Pause(t.Context(), 333*ms)
			}
			w.run(t, programs)
			testwait.Pause(t.Context(), 10*s)
			r := fetchReport(t, n, "")
			applyReportSettings(t, n, r)
			testwait.Pause(t.Context(), 10*s)

			wait, b := w.run(t, programs), r.Buckets[0]
			t.Logf("peak %d, average %d, limit %d, longest wait %v", b.Measured.Peak, b.Measured.BusiestAverage, b.RecommendedConnections, wait)
			if wait > 10*s || b.RecommendedConnections < w.programs && wait == 0 {
				t.Errorf("the longest wait was %v:\n%s", wait, r.Text())
			}
		}))
	}
}
