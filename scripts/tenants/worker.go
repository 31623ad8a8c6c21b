package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// A worker is a child process with the clients of one node. One process could not have enough
// file descriptors for all clients and servers. It reads commands and writes replies, as JSON.

const (
	workerArgument = "worker"
	parallelLogins = 64
)

func isWorker() bool { return len(os.Args) == 2 && os.Args[1] == workerArgument }

type operation string

const (
	opConnect operation = "connect" // log all clients in
	opStart   operation = "start"   // begin to write
	opRound   operation = "round"   // wait until each client has begun and finished a write
	opBusy    operation = "busy"    // make a tenant's clients busy, then wait for them as opRound does
	opEndBusy operation = "relax"   // wait for a tenant's clients as opRound does, then end their busy mode
	opSample  operation = "sample"  // return the counts since the last sample
	opStop    operation = "stop"    // disconnect and return the clients' reports
)

type command struct {
	Op     operation
	Setup  workerSetup // argument of opConnect
	Tenant int         // argument of opBusy and opEndBusy
}

type workerSetup struct {
	Address            string
	Interval, Patience time.Duration
	Clients            []clientSpec
}

type sample struct {
	Writes    int
	Latencies []time.Duration // write latencies of tenants that do not move
	Errors    map[string]int
}

type reply struct {
	Err     string
	Sample  sample
	Reports []clientReport
}

type worker struct {
	workerSetup
	clients []*client
	running *loop.Load
	round   atomic.Int64

	mu     sync.Mutex
	sample sample
}

func serveWorker(ctx context.Context, in io.Reader, out io.Writer) error {
	w := &worker{sample: sample{Errors: map[string]int{}}}
	ctx, cancel := context.WithCancel(ctx)
	stop := func() { cancel(); _, _ = w.running.Wait() }
	defer stop()
	for commands, replies := json.NewDecoder(in), json.NewEncoder(out); ; {
		var c command
		if err := commands.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if c.Op == opStop {
			stop()
		}
		if err := replies.Encode(w.execute(ctx, c)); err != nil {
			return err
		}
	}
}

func (w *worker) execute(ctx context.Context, cmd command) (r reply) {
	switch cmd.Op {
	case opConnect:
		w.connect(ctx, cmd.Setup)
	case opStart:
		w.running = loop.Start(ctx, loop.Config{Clients: len(w.clients)}, func(i int, start time.Time) loop.Client {
			c := w.clients[i]
			// Use the worker's context, whose end closes the sockets. The loop's context ends slightly
			// later, so a client would count its closed socket as an error.
			return loop.Client{
				Wait: func(context.Context) bool { return c.awaitTurn(ctx, start) },
				Do:   func(context.Context) error { return c.writeNext(ctx) },
			}
		})
	case opRound:
		r.Err = w.awaitWrites(ctx, w.clients)
	case opBusy, opEndBusy:
		clients := slices.DeleteFunc(slices.Clone(w.clients), func(c *client) bool { return c.Tenant != cmd.Tenant })
		setBusy(clients, true)
		r.Err = w.awaitWrites(ctx, clients)
		setBusy(clients, cmd.Op == opBusy)
	case opSample:
		w.mu.Lock()
		defer w.mu.Unlock()
		r.Sample, w.sample = w.sample, sample{Errors: map[string]int{}}
	case opStop:
		for _, c := range w.clients {
			r.Reports = append(r.Reports, c.report)
		}
	}
	return r
}

// connect tries each login once. A client whose login fails tries again when it runs.
func (w *worker) connect(ctx context.Context, setup workerSetup) {
	w.workerSetup = setup
	for _, spec := range setup.Clients {
		c := &client{clientSpec: spec, worker: w, wake: make(chan struct{}, 1), report: clientReport{ID: spec.ID}}
		w.clients = append(w.clients, c)
	}
	_ = loop.Each(ctx, len(w.clients), parallelLogins, func(i int) error { w.clients[i].connect(ctx); return nil })
}

func setBusy(clients []*client, busy bool) {
	for _, c := range clients {
		if was := c.busy.Swap(busy); busy && !was {
			select {
			case c.wake <- struct{}{}:
			default:
			}
		}
	}
}

// awaitWrites waits until each client has an acknowledged write that began after the call.
// It returns a description of the failure, or "".
func (w *worker) awaitWrites(ctx context.Context, clients []*client) string {
	round, left := w.round.Add(1), slices.Clone(clients)
	if rig.Eventually(ctx, w.Patience, func() bool {
		left = slices.DeleteFunc(left, func(c *client) bool { return c.round.Load() == round })
		return len(left) == 0
	}) {
		return ""
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Sprintf("%d clients did not write within %v, such as one of %s; errors: %v", len(left), w.Patience, tenantName(left[0].Tenant), w.sample.Errors)
}

func (w *worker) countWrite(latency time.Duration, timed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sample.Writes++; timed {
		w.sample.Latencies = append(w.sample.Latencies, latency)
	}
}

func (w *worker) countError(kind string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sample.Errors[kind]++
}
