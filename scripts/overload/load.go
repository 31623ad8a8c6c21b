package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// errNoClient means that a call was not made, because all clients were busy.
var errNoClient = errors.New("not sent")

// A sample is the course of one call.
type sample struct {
	due, began, ended time.Time
	err               error
}

// A pool is the clients of one kind of call. Like a driver's pool, it opens a connection only if
// none is idle. It picks clients at random, as independent applications would make calls. In the order
// in which they became free, those that one node had released together would overload it again.
type pool struct {
	clients []*client
	keep    bool // connections stay open between calls

	mu           sync.Mutex
	idle, closed []*client
	random       *rand.Rand
	samples      []sample
}

// newPool spreads n clients evenly over the nodes and buckets.
func newPool(d *driver, n, buckets int, keep bool) *pool {
	p := &pool{keep: keep, random: rand.New(rand.NewPCG(2, 2))}
	for i := range n {
		c := &client{driver: d, node: i % nodes, bucket: i / nodes % buckets}
		p.clients = append(p.clients, c)
	}
	p.closed = slices.Clone(p.clients)
	return p
}

// callAll makes a call with every client, and repeats it for a while if it fails. No other call may be in progress.
func (p *pool) callAll(ctx context.Context) error {
	const parallel = 96
	err := loop.Each(ctx, len(p.clients), parallel, func(i int) (err error) {
		c := p.clients[i]
		for node, deadline := c.node, time.Now().Add(patience); ; c.node = node {
			if err = c.call(ctx); err == nil || time.Now().After(deadline) || ctx.Err() != nil {
				return err
			}
		}
	})
	p.idle = nil
	p.closed = nil
	for _, c := range p.clients {
		p.put(c)
	}
	return errors.Join(err, ctx.Err())
}

func (p *pool) take() *client {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, from := range []*[]*client{&p.idle, &p.closed} {
		if free := *from; len(free) > 0 {
			i, last := p.random.IntN(len(free)), len(free)-1
			c := free[i]
			free[i], *from = free[last], free[:last]
			return c
		}
	}
	return nil
}

func (p *pool) put(c *client) {
	to := &p.idle
	if !p.keep || c.conn == nil {
		c.close()
		to = &p.closed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	*to = append(*to, c)
}

// call makes a call and records it.
func (p *pool) call(ctx context.Context, due time.Time) {
	s := sample{due: due, began: time.Now(), err: errNoClient}
	if c := p.take(); c != nil {
		s.err = c.call(ctx)
		p.put(c)
	}
	s.ended = time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples = append(p.samples, s)
}

// saturate keeps n calls in progress, and returns how many per second complete after a warm-up.
func (p *pool) saturate(ctx context.Context, n int, timeout time.Duration) float64 {
	warmUp, total := timeout/2, 5*timeout/2
	l := loop.Start(ctx, loop.Config{Clients: n, RampUp: warmUp, Duration: total}, func(int, time.Time) loop.Client {
		return loop.Client{Do: func(ctx context.Context) error { p.call(ctx, time.Now()); return nil }}
	})
	_, _ = l.Wait() // no call returns an error
	return completedRate(p.samples, window{l.Started.Add(warmUp), l.Started.Add(total)})
}

// offer makes calls at random times (a Poisson process), however slowly they are answered.
// It returns when all calls have ended.
func (p *pool) offer(ctx context.Context, start time.Time, steps []step, rate func(step) float64) {
	var calls sync.WaitGroup
	defer calls.Wait()
	random := rand.New(rand.NewPCG(1, 1))
	for i, w := range windows(start, steps) {
		for due := start; ; {
			at := due.Add(time.Duration(random.ExpFloat64() / rate(steps[i]) * float64(time.Second)))
			if !at.Before(w.to) || !loop.Sleep(ctx, time.Until(at)) {
				break
			}
			calls.Go(func() { p.call(ctx, at) })
			due = at
		}
		start = w.to
	}
}

// finish closes all connections. A nil pool has none.
func (p *pool) finish() {
	if p != nil {
		_ = loop.All(p.clients, func(_ int, c *client) error { c.finish(); return nil })
	}
}

// completedRate returns the calls per second that succeeded in a window.
func completedRate(samples []sample, w window) float64 {
	n := 0
	for _, s := range samples {
		if s.err == nil && w.contains(s.ended) {
			n++
		}
	}
	return float64(n) / w.seconds()
}
