package load

import (
	"context"
	"database/sql"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// Run is a run in progress. It is safe for concurrent use, but Wait may be called only once.
type Run struct {
	config        Config
	clientBuckets []int     // bucket of each client
	handles       []*sql.DB // database handle of each bucket
	record        *recorder
	start         time.Time

	stopTicks context.CancelFunc // stops the goroutine that records the time series
	clients   *loop.Load
	ticks     sync.WaitGroup

	mu     sync.Mutex
	series []Point
}

// Start starts the clients of a run. They end with ctx, at the end of the
// configured time or after the configured number of operations. The caller
// must call Wait. watch, if not nil, is called after each tick.
func Start(ctx context.Context, c Config, watch func(*Run, Point)) (*Run, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Run{config: c, clientBuckets: assignBuckets(c.Clients, c.Buckets), record: newRecorder(c.Clients, len(c.Buckets))}
	for _, b := range c.Buckets {
		h, err := Open(c.Target, b.Database)
		if err != nil {
			return nil, errors.Join(err, r.closeHandles())
		}
		r.handles = append(r.handles, h)
	}
	ticking, stop := context.WithCancel(context.WithoutCancel(ctx))
	limits := loop.Config{Clients: c.Clients, RampUp: c.RampUp, Duration: c.Duration, Operations: int(c.MaxOperations)}
	r.clients = loop.Start(ctx, limits, func(i int, start time.Time) loop.Client {
		cl := &client{run: r, index: i, bucket: r.clientBuckets[i], row: c.FirstRow + i, rng: rand.New(rand.NewPCG(c.Seed, uint64(i)))}
		if c.Interval > 0 {
			cl.pace = pace{next: start.Add(time.Duration(cl.rng.Int64N(int64(c.Interval)))), interval: c.Interval, eager: c.Eager}
		}
		return loop.Client{Wait: cl.awaitTurn, Do: cl.operate, Close: cl.disconnect}
	})
	r.stopTicks, r.start = stop, r.clients.Started
	r.ticks.Go(func() { r.tick(ticking, watch) })
	return r, nil
}

// Stop ends the run early. Operations in progress complete.
func (r *Run) Stop() { r.clients.Stop() }

// Wait waits for the run to end, and returns its result.
func (r *Run) Wait() (Result, error) {
	_, err := r.clients.Wait()
	end := time.Now()
	r.stopTicks()
	r.ticks.Wait()
	return r.result(end), errors.Join(err, r.closeHandles())
}

func (r *Run) closeHandles() error {
	var failed []error
	for _, h := range r.handles {
		failed = append(failed, h.Close())
	}
	return errors.Join(failed...)
}

// tick adds a point to the series at every tick, and one for the final partial tick.
func (r *Run) tick(ctx context.Context, watch func(*Run, Point)) {
	t := time.NewTicker(r.config.Tick)
	defer t.Stop()
	for on := true; on; {
		select {
		case <-t.C:
		case <-ctx.Done():
			on = false
		}
		p := r.record.endTick(time.Since(r.start))
		r.mu.Lock()
		r.series = append(r.series, p)
		r.mu.Unlock()
		if watch != nil && on {
			watch(r, p)
		}
	}
}

// Series returns the points so far; they are not changed afterwards.
func (r *Run) Series() []Point {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.series[:len(r.series):len(r.series)]
}

// Started returns the run's start time. Times in the result are relative to it.
func (r *Run) Started() time.Time { return r.start }
