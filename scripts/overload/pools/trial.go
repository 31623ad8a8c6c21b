package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// threadsPerPool is the default size of a HikariCP pool, so that no thread waits for its driver's pool.
const threadsPerPool = 10

// reportPool has the connections of the reports that cause stalls.
const reportPool = "reports"

// An overload is a load under which requests are skipped.
type overload struct {
	name     string
	pools    int
	callTime time.Duration // on the server
	think    time.Duration // the mean pause of a thread between calls
	timeout  time.Duration // the command timeout
	stall    time.Duration // how long reports take every connection; three times as long lies between stalls
}

var overloads = []overload{
	{name: "timeouts", pools: 10, callTime: 100 * time.Millisecond, think: 100 * time.Millisecond, timeout: 2 * time.Second},
	{name: "refusals", pools: 20, callTime: 500 * time.Millisecond, think: 100 * time.Millisecond, timeout: time.Minute},
	{name: "stalls", pools: 1, callTime: 10 * time.Millisecond, think: 250 * time.Millisecond, timeout: 2 * time.Second, stall: 5 * time.Second},
}

// A trial is one overload of one site, by one driver in one mode.
type trial struct {
	overload
	mode        mode
	application *application
	site        *site

	mu      sync.Mutex
	results map[int]string // by call; "" if unknown
	counts  map[string]int // of the known results
}

func newTrial(o overload, m mode, a *application, s *site) *trial {
	return &trial{overload: o, mode: m, application: a, site: s, results: map[int]string{}, counts: map[string]int{}}
}

func (t *trial) String() string {
	return fmt.Sprintf("%s, %s, %s", t.application.name, t.mode, t.name)
}

func (t *trial) connection(pool string) string {
	return fmt.Sprintf(t.application.format, t.site.node.Ports.TDS, database, rig.User, rig.Password, pool)
}

func delay(d time.Duration) string {
	return fmt.Sprintf("WAITFOR DELAY '00:00:%06.3f' ", d.Seconds())
}

// statements returns the writes of a call. The delay comes first, because the embedded server has one writer at a time.
func (t *trial) statements() []string {
	all := []string{delay(t.callTime) + "INSERT entries VALUES (@id, -10)"}
	if t.mode != autocommit {
		all = append(all, "INSERT entries VALUES (@id, 10)")
	}
	return all
}

// write makes one call of the overload.
func (t *trial) write(ctx context.Context, pool int, timeout time.Duration) (result string, err error) {
	return t.record(ctx, call{t.connection(fmt.Sprint("pool", pool)), t.mode, timeout, t.statements()})
}

// record makes a call that writes, and records its result.
func (t *trial) record(ctx context.Context, c call) (result string, err error) {
	id, result, err := t.application.do(ctx, c)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.results[id] = result
	if err == nil {
		t.counts[result]++
	}
	return result, err
}

// warmUp lets each pool open its connections, with calls that have no timeout. A login would wait long in the overload.
func (t *trial) warmUp(ctx context.Context) error {
	for pool := range t.pools {
		if err := loop.Each(ctx, threadsPerPool, threadsPerPool, func(int) error { return t.connect(ctx, fmt.Sprint("pool", pool)) }); err != nil {
			return err
		}
	}
	return nil
}

// connect makes a call that only needs a connection of the pool.
func (t *trial) connect(ctx context.Context, pool string) error {
	m := t.mode
	if pool == reportPool {
		m = autocommit
	}
	_, result, err := t.application.do(ctx, call{t.connection(pool), m, 0, []string{"SELECT @id"}})
	if err == nil && result != succeeded && result != queueTimeout {
		err = fmt.Errorf("%v: a call fails before the overload: %s", t, result)
	}
	return err
}

// load makes calls while more returns true. When ctx ends, it returns without the results of the calls in progress.
func (t *trial) load(ctx context.Context, more func() bool) error {
	var threads []func() error
	for i := range t.pools * threadsPerPool {
		random := rand.New(rand.NewPCG(uint64(i), 0))
		threads = append(threads, func() (err error) {
			for err == nil && more() && loop.Sleep(ctx, time.Duration(2*random.Float64()*float64(t.think))) {
				_, err = t.write(ctx, i/threadsPerPool, t.timeout)
			}
			return err
		})
	}
	if t.stall > 0 {
		threads = append(threads, func() (err error) {
			for err == nil && more() && loop.Sleep(ctx, 3*t.stall) {
				err = t.runReports(ctx)
			}
			return err
		})
	}
	err := loop.All(threads, func(_ int, thread func() error) error { return thread() })
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (t *trial) runReports(ctx context.Context) error {
	report := call{t.connection(reportPool), autocommit, 0, []string{delay(t.stall) + "SELECT @id"}}
	return loop.Each(ctx, connections, connections, func(int) error {
		_, _, err := t.application.do(ctx, report)
		return err
	})
}

// count returns the number of calls that have succeeded, and of those that have timed out or were refused after a wait.
func (t *trial) count() (completed, skipped int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[succeeded], t.counts[timedOut] + t.counts[queueTimeout]
}

// audit checks that no call is stored in part, each acknowledged one is stored once, and no refused one is stored.
// No call may start any more.
func (t *trial) audit() error {
	rows, err := t.site.storedRows()
	if err != nil {
		return err
	}
	whole := len(t.statements())
	for id, result := range t.results {
		refused := strings.HasPrefix(result, "error 500")
		if n := rows[id]; n != 0 && n != whole || n == 0 && result == succeeded || n != 0 && refused {
			return fmt.Errorf("%v: call %d has the result %q, and %d of its %d rows are stored", t, id, result, n, whole)
		}
	}
	return nil
}
