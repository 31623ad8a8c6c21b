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

const workerArgument = "worker"

func isWorker() bool { return len(os.Args) == 2 && os.Args[1] == workerArgument }

type operation string

const (
	opSetup   operation = "setup"   // create the clients
	opConnect operation = "connect" // begin to log in the clients that are neither connected nor writing
	opStatus  operation = "status"  // return how many of those logins are left
	opStart   operation = "start"   // begin to write
	opRound   operation = "round"   // wait until each writer has begun and finished a write
	opBusy    operation = "busy"    // make the tenants' clients busy, then wait for them as opRound does
	opEndBusy operation = "relax"   // wait for the tenants' clients as opRound does, then end their busy mode
	opSample  operation = "sample"  // return the counts since the last sample
	opStop    operation = "stop"    // stop writing, and return the clients' reports
)

type command struct {
	Op      operation
	Setup   workerSetup // argument of opSetup
	Tenants []int       // argument of opBusy and opEndBusy
}

type workerSetup struct {
	Address            string
	Interval, Patience time.Duration
	ParallelLogins     int
	Clients            []clientSpec
}

type sample struct {
	Writes    int
	Latencies []time.Duration // write latencies of tenants that do not move
	Errors    map[string]int
}

type reply struct {
	Err        string
	LoginsLeft int
	Sample     sample
	Reports    []clientReport
}

type worker struct {
	workerSetup
	// clients that write have a goroutine each, from opStart on. Quiet ones have only a socket.
	clients, writers, quiet []*client
	running                 *loop.Load
	round                   atomic.Int64
	connecting              sync.WaitGroup
	loginsLeft              atomic.Int64

	mu     sync.Mutex
	sample sample
}

func newWorker() *worker { return &worker{sample: sample{Errors: map[string]int{}}} }

func serveWorker(outer context.Context, in io.Reader, out io.Writer) error {
	w := newWorker()
	ctx, cancel := context.WithCancel(outer)
	stop := func() { cancel(); w.connecting.Wait(); _, _ = w.running.Wait() }
	defer stop()
	for commands, replies := json.NewDecoder(in), json.NewEncoder(out); ; {
		var c command
		if err := commands.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var r reply
		if c.Op == opStop {
			stop()
			r.Reports = w.reports(outer)
		} else {
			r = w.execute(ctx, c)
		}
		if err := replies.Encode(r); err != nil {
			return err
		}
	}
}

func (w *worker) execute(ctx context.Context, cmd command) (r reply) {
	switch cmd.Op {
	case opSetup:
		w.workerSetup = cmd.Setup
		for _, spec := range w.Clients {
			w.add(newClient(spec, w.Address, w))
		}
	case opConnect:
		w.connect(ctx)
	case opStatus:
		r.LoginsLeft = int(w.loginsLeft.Load())
	case opStart:
		w.running = loop.Start(ctx, loop.Config{Clients: len(w.writers)}, func(i int, start time.Time) loop.Client {
			c := w.writers[i]
			// Use the worker's context, whose end closes the sockets. The loop's context ends slightly
			// later, so a client would count its closed socket as an error.
			return loop.Client{
				Wait: func(context.Context) bool { return c.awaitTurn(ctx, start) },
				Do:   func(context.Context) error { return c.writeNext(ctx) },
			}
		})
	case opRound:
		r.Err = w.awaitWrites(ctx, w.writers)
	case opBusy, opEndBusy:
		clients := slices.DeleteFunc(slices.Clone(w.writers), func(c *client) bool { return !slices.Contains(cmd.Tenants, c.Tenant) })
		setBusy(clients, true)
		r.Err = w.awaitWrites(ctx, clients)
		setBusy(clients, cmd.Op == opBusy)
	case opSample:
		r.Sample = w.takeSample()
	}
	return r
}

func (w *worker) add(c *client) {
	if w.clients = append(w.clients, c); c.Writes {
		w.writers = append(w.writers, c)
	} else {
		w.quiet = append(w.quiet, c)
	}
}

// connect logs clients in, in the background, and repeats each login until it succeeds. Writers
// that have started reconnect by themselves.
func (w *worker) connect(ctx context.Context) {
	w.connecting.Wait()
	clients := w.clients
	if w.running != nil {
		clients = w.quiet
	}
	w.loginsLeft.Store(int64(len(clients)))
	w.connecting.Go(func() {
		_ = loop.Each(ctx, len(clients), w.ParallelLogins, func(i int) error {
			c := clients[i]
			for !c.checkQuiet(ctx) && !c.connect(ctx) {
				if !loop.Sleep(ctx, retryAfter) {
					return nil
				}
			}
			if !c.Writes {
				c.detach() // the connection is checked after ctx has ended
			}
			w.loginsLeft.Add(-1)
			return nil
		})
	})
}

// reports returns the clients' results. No client may be running.
func (w *worker) reports(ctx context.Context) (all []clientReport) {
	for _, c := range w.clients {
		c.report.Disconnected = !c.Writes && !c.checkQuiet(ctx)
		all = append(all, c.report)
	}
	return all
}

func (w *worker) takeSample() (s sample) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, w.sample = w.sample, sample{Errors: map[string]int{}}
	return s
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
