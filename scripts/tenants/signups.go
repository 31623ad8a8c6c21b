package main

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// turnover adds and removes tenants while the load runs. The clients of new tenants are in this
// process, so that they do not wait for a worker's current command.
type turnover struct {
	o         options
	directory *directory
	fleet     *fleet
	clients   *worker     // the clients of new tenants
	restarted atomic.Bool // the last node has been restarted, so new tenants may use it

	stop    context.CancelFunc
	running sync.WaitGroup
	removed []int

	mu     sync.Mutex
	delays []time.Duration // from each change of the file until the new tenant's write was acknowledged
	err    error
}

// start begins the sign-ups and removals. Tenants are removed in the order of unused.
func (t *turnover) start(ctx context.Context, unused []int) {
	var ticking context.Context
	ticking, t.stop = context.WithCancel(ctx)
	t.repeat(ticking, t.o.signUpInterval, func(i int) error { return t.signUp(ctx, i) })
	t.repeat(ticking, t.o.removalInterval, func(i int) error {
		if i >= len(unused) {
			return nil
		}
		t.removed = unused[:i+1]
		return t.directory.assign(removed, unused[i])
	})
}

// repeat calls do immediately, and then once per interval until ctx ends or do fails.
func (t *turnover) repeat(ctx context.Context, interval time.Duration, do func(i int) error) {
	if interval <= 0 {
		return
	}
	t.running.Go(func() {
		for i, began := 0, time.Now(); loop.Sleep(ctx, time.Until(began.Add(time.Duration(i)*interval))); i++ {
			if err := do(i); err != nil {
				t.mu.Lock()
				defer t.mu.Unlock()
				t.err = errors.Join(t.err, err)
				return
			}
		}
	})
}

// signUp adds a tenant to the directory. Its client logs in immediately, and writes. It gets one attempt.
func (t *turnover) signUp(ctx context.Context, i int) error {
	nodes := t.o.nodes
	if !t.restarted.Load() {
		nodes--
	}
	spec := clientSpec{ID: t.o.clients + i, Tenant: t.o.entries + i, Node: i % nodes, SignsUp: true}
	if err := t.directory.assign(spec.Tenant%t.o.buckets, spec.Tenant); err != nil {
		return err
	}
	c, began := newClient(spec, t.fleet.address(spec.Node), t.clients), time.Now()
	t.clients.add(c)
	t.running.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, t.o.waitTimeout)
		defer cancel()
		if !c.connect(ctx) || c.writeNext(ctx) != nil || c.conn == nil {
			return
		}
		c.detach()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.delays = append(t.delays, time.Since(began))
	})
	return nil
}

// finish ends the sign-ups and removals, and waits for those in progress.
func (t *turnover) finish() error {
	if t.stop != nil {
		t.stop()
	}
	t.running.Wait()
	return t.err
}

// close disconnects the new tenants.
func (t *turnover) close() {
	_ = t.finish() // the run has reported the error
	for _, c := range t.clients.clients {
		if c.conn != nil {
			_ = c.conn.Close()
		}
	}
}

// admitted tries a login of each removed tenant, and returns those that got no error message.
func (t *turnover) admitted(ctx context.Context) (tenants []int) {
	ctx, cancel := context.WithTimeout(ctx, t.o.waitTimeout)
	defer cancel() // also disconnects them
	refused, uncounted := make([]bool, len(t.removed)), newWorker()
	_ = loop.All(t.removed, func(i, tenant int) error {
		c := newClient(clientSpec{ID: i, Tenant: tenant}, t.fleet.address(i%t.o.nodes), uncounted)
		refused[i] = !c.connect(ctx) && c.refused
		return nil
	})
	for i, tenant := range t.removed {
		if !refused[i] {
			tenants = append(tenants, tenant)
		}
	}
	return tenants
}
