package session

import (
	"cmp"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// nextBatchRead is a test case in which one batch sets a value and the next batch reads it.
type nextBatchRead struct {
	name string
	// set runs the first batch, and returns the expected result of the read query.
	set       func(c *tdstest.Client, try int) (want string, err error)
	read      string
	mayBeLost bool
}

func insertsRow(c *tdstest.Client, _ int) (string, error) {
	return valueOrLost(c, "INSERT t (a) OUTPUT inserted.id VALUES (1)")
}

var nextBatchReads = []nextBatchRead{
	{"IDENTITY", insertsRow, "SELECT CONCAT(@@IDENTITY, '') AS v", false},
	{"SCOPE_IDENTITY", insertsRow, "SELECT CONCAT(SCOPE_IDENTITY(), '') AS v", false},
	{"ROWCOUNT", func(c *tdstest.Client, try int) (string, error) {
		rows := strconv.Itoa(1 + try%3)
		r, err := c.Query("UPDATE three SET n = n WHERE n <= " + rows)
		return rows, cmp.Or(err, r.Err())
	}, "SELECT @@ROWCOUNT AS v", false},
	{"ERROR", func(c *tdstest.Client, try int) (string, error) { // every other batch fails
		r, err := c.Query("SELECT 1 / " + strconv.Itoa(try%2) + " AS a")
		return strconv.Itoa(int(append(errorNumbers(r), 0)[0])), err
	}, "SELECT @@ERROR AS v", true},
}

// tally counts the outcomes of reads.
type tally struct{ right, refused, wrong atomic.Int64 }

// tryNextBatch runs v repeatedly and counts the outcomes. In each try, a client sets the value,
// pauses, and reads the value back. One extra client sends queries nonstop, to compete for the
// backends. The test fails on a wrong value, and on a refused read unless v.mayBeLost is set.
func tryNextBatch(t testing.TB, v nextBatchRead, pause time.Duration, tries, clients, backends int) *tally {
	n, srv, _ := startPrepared(t, backends, withHold(10*time.Millisecond), func(o *setup) { o.queue.MaxSize = 2 * clients })
	query(t, connectDirectly(t, srv), identityTables+" CREATE TABLE three (n int) INSERT three VALUES (1), (2), (3)")
	var (
		counts        tally
		next          atomic.Int64
		over          atomic.Bool
		readers, busy sync.WaitGroup
	)
	for range clients {
		c := n.connect(credentials())
		readers.Go(func() {
			for try := int(next.Add(1)); try <= tries; try = int(next.Add(1)) {
				want, err := v.set(c, try)
				testwait.Pause(t.Context(), pause)
				got, readErr := valueOrLost(c, v.read)
				switch {
				case err != nil || readErr != nil:
					t.Error(err, readErr)
					return
				case got == want:
					counts.right.Add(1)
				case got == lost:
					counts.refused.Add(1)
				case got == ended:
					counts.refused.Add(1)
					c = n.connect(credentials())
				default:
					counts.wrong.Add(1)
				}
			}
		})
	}
	other := n.connect(credentials())
	busy.Go(func() {
		for err := error(nil); err == nil && !over.Load(); {
			_, err = other.Query("SELECT 1 AS a")
			if testnet.IsVirtual(t) { // a request takes no time there
				testwait.Pause(t.Context(), time.Millisecond)
			}
		}
	})
	readers.Wait()
	over.Store(true)
	busy.Wait()
	if counts.wrong.Load() > 0 || counts.refused.Load() > 0 && !v.mayBeLost {
		t.Errorf("%s: %d reads were wrong, %d refused", v.name, counts.wrong.Load(), counts.refused.Load())
	}
	return &counts
}

func TestNextBatchUnderContention(t *testing.T) { inVirtualTime(t, testNextBatchUnderContention) }

func testNextBatchUnderContention(t *testing.T) {
	for _, v := range nextBatchReads {
		if tryNextBatch(t, v, 20*time.Millisecond, 12, 6, 3).right.Load() == 0 {
			t.Errorf("%s: no read was right", v.name)
		}
	}
}

// BenchmarkNextBatch counts right, refused and wrong reads. Set the tries with -benchtime 1000x.
func BenchmarkNextBatch(b *testing.B) {
	for _, v := range nextBatchReads {
		for _, pause := range []time.Duration{0, 20 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second} {
			b.Run(fmt.Sprint(v.name, "/", pause), func(b *testing.B) {
				counts := tryNextBatch(b, v, pause, b.N, min(b.N, 200), 10)
				b.ReportMetric(float64(counts.right.Load()), "right")
				b.ReportMetric(float64(counts.refused.Load()), "refused")
				b.ReportMetric(float64(counts.wrong.Load()), "wrong")
			})
		}
	}
}
