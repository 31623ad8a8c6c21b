// Package loop runs the clients of all test rigs and of the load generator.
package loop

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// Config describes a load. Only Clients is required.
type Config struct {
	Clients    int
	RampUp     time.Duration // period over which the clients start evenly
	Think      time.Duration // pause after each operation
	Duration   time.Duration // time limit, including the ramp-up
	Operations int           // limit on the operations of all clients together
	Timed      bool          // collect Result.Latencies
}

// A Client repeats an operation on its own goroutine. Only Do is required. The context that
// Wait and Do receive ends when the load stops.
type Client struct {
	// Wait blocks until the next operation is due, or returns false to end this client.
	// Without Wait, the client runs a closed loop.
	Wait func(context.Context) bool
	// Do runs one operation. An error stops the whole load, so Do records expected failures itself.
	Do func(context.Context) error
	// Close is called last, even if the client has run no operation.
	Close func()
}

// Result describes the successful operations of a load.
type Result struct {
	Operations int
	Latencies  []time.Duration // unsorted
	Elapsed    time.Duration   // from Start until Wait returned
}

// Rate returns the operations per second.
func (r Result) Rate() float64 { return float64(r.Operations) / r.Elapsed.Seconds() }

// A Load is a running group of clients.
type Load struct {
	Started time.Time
	Stop    context.CancelFunc // keeps the clients from starting more operations

	config  Config
	begun   atomic.Int64 // operations; counted only if their number is limited
	clients sync.WaitGroup
	results []Result // by client, so that clients share no lock
	errs    []error  // by client
}

// Start runs clients until ctx ends, a limit is reached or an operation fails. It calls newClient
// in order, with each client's index and start time. The caller must call Wait.
func Start(ctx context.Context, c Config, newClient func(i int, start time.Time) Client) *Load {
	l := &Load{Started: time.Now(), config: c, results: make([]Result, c.Clients), errs: make([]error, c.Clients)}
	if c.Duration > 0 {
		ctx, l.Stop = context.WithTimeout(ctx, c.Duration)
	} else {
		ctx, l.Stop = context.WithCancel(ctx)
	}
	for i := range c.Clients {
		start := l.Started.Add(c.RampUp * time.Duration(i) / time.Duration(c.Clients))
		client := newClient(i, start)
		l.clients.Go(func() { l.results[i], l.errs[i] = l.run(ctx, client, start) })
	}
	return l
}

func (l *Load) run(ctx context.Context, client Client, start time.Time) (r Result, err error) {
	if client.Close != nil {
		defer client.Close()
	}
	c := l.config
	if c.Timed {
		r.Latencies = make([]time.Duration, 0, c.Operations/c.Clients)
	}
	for pause := time.Until(start); Sleep(ctx, pause) && (client.Wait == nil || client.Wait(ctx)); pause = c.Think {
		if c.Operations > 0 && l.begun.Add(1) > int64(c.Operations) {
			l.Stop()
			break
		}
		if c.Timed {
			start = time.Now()
		}
		if err := client.Do(ctx); err != nil {
			l.Stop()
			return r, err
		}
		if c.Timed {
			r.Latencies = append(r.Latencies, time.Since(start))
		}
		r.Operations++
	}
	return r, nil
}

// Wait waits for all clients to end, and returns the errors of their operations. A nil Load has no clients.
func (l *Load) Wait() (Result, error) {
	if l == nil {
		return Result{}, nil
	}
	l.clients.Wait()
	l.Stop()
	total := Result{Elapsed: time.Since(l.Started)}
	for _, r := range l.results {
		total.Operations += r.Operations
		total.Latencies = append(total.Latencies, r.Latencies...)
	}
	return total, errors.Join(l.errs...)
}

// Repeat runs a closed loop until a limit of c is reached. It fails if ctx ends first.
func Repeat(ctx context.Context, c Config, do func(client int) error) (Result, error) {
	r, err := Start(ctx, c, func(i int, _ time.Time) Client {
		return Client{Do: func(context.Context) error { return do(i) }}
	}).Wait()
	return r, errors.Join(err, ctx.Err())
}

// Each calls do for 0 to n-1, with at most parallel calls in progress, and joins their errors.
// An error does not prevent the remaining calls; the end of ctx does.
func Each(ctx context.Context, n, parallel int, do func(i int) error) error {
	errs := make([]error, n)
	var next atomic.Int64
	_, _ = Start(ctx, Config{Clients: min(n, parallel)}, func(int, time.Time) Client {
		var i int
		return Client{
			Wait: func(context.Context) bool { i = int(next.Add(1)) - 1; return i < n },
			Do:   func(context.Context) error { errs[i] = do(i); return nil },
		}
	}).Wait()
	return errors.Join(errs...)
}

// All calls do for all items concurrently, and joins the errors.
func All[T any](items []T, do func(i int, item T) error) error {
	return Each(context.Background(), len(items), len(items), func(i int) error { return do(i, items[i]) })
}

// Sleep waits for d, or until ctx ends, and reports whether it waited to the end.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
