package leak

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/stats/trace"
)

// sentRequest is a request through a node. Its times serve only to order it and the queue's samples.
type sentRequest struct {
	what string
	span
	facts waitFacts
}

type span struct{ from, to time.Time }

// waitLog collects what the nodes record about waits. It is safe for concurrent use.
type waitLog struct {
	mu     sync.Mutex
	lines  map[traceKey][]trace.Line // the lines of requests that are not checked yet
	queued map[queueKey][]span       // the samples in which a client was in the queue
}

type traceKey struct {
	node    *nodetest.Node
	address string
}

type queueKey struct {
	node   *nodetest.Node
	client uint64
}

func newWaitLog() *waitLog {
	return &waitLog{lines: map[traceKey][]trace.Line{}, queued: map[queueKey][]span{}}
}

// fetch starts or renews a node's trace, and keeps its lines.
func (w *waitLog) fetch(n *nodetest.Node) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	batch, err := n.Status().Sessions.Metrics.Traces.Fetch("day", func(l *trace.Line) bool { return l.Event == "request" })
	for _, l := range batch.Lines {
		key := traceKey{n, l.Address}
		w.lines[key] = append(w.lines[key], l)
	}
	return err
}

// take removes a client's lines, if it has at least count.
func (w *waitLog) take(key traceKey, count int) []trace.Line {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := w.lines[key]
	if len(lines) < count {
		return nil
	}
	delete(w.lines, key)
	return lines
}

// sampleQueue notes which clients are in a node's queue.
func (w *waitLog) sampleQueue(ctx context.Context, n *nodetest.Node) error {
	if n.Gauges().Waiting.Load() == 0 {
		return nil
	}
	from := time.Now()
	state, err := n.Status().Sessions.System.Inspect(ctx, n.Status().Buckets()[0].Governor.ID())
	sample := span{from, time.Now()}
	info, _ := state.(bucket.Info)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, waiter := range info.Waiters {
		key := queueKey{n, uint64(waiter.Session)}
		w.queued[key] = append(w.queued[key], sample)
	}
	return err
}

func (w *waitLog) seenInQueue(key queueKey, request span) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.queued[key], func(s span) bool { return s.from.After(request.from) && s.to.Before(request.to) })
}

// beforeRequest is called before a request passes through the node. Each request looks at the queue, so
// that the waits of other clients are seen.
func (c *dayConn) beforeRequest(a *dayRequest) error {
	if c.node == nil {
		return nil
	}
	c.day.activity.record(c, a.plain)
	if err := c.day.waits.sampleQueue(c.day.t.Context(), c.node); err != nil {
		return err
	}
	return c.day.waits.fetch(c.node)
}

// checkWaits checks that each request that was seen in the queue has a reason in the trace, and that
// each reason was true.
func (c *dayConn) checkWaits(sent []sentRequest) error {
	if c.node == nil {
		return nil
	}
	d := c.day
	var lines []trace.Line
	var err error
	d.await(func() bool {
		err = d.waits.fetch(c.node)
		lines = d.waits.take(traceKey{c.node, c.address()}, len(sent))
		return err != nil || lines != nil
	})
	if err != nil || len(lines) != len(sent) {
		return c.fail("trace incomplete", "%d lines for %d requests: %v", len(lines), len(sent), err)
	}
	for i, r := range sent {
		why := lines[i].WaitReason
		seen := d.waits.seenInQueue(queueKey{c.node, lines[i].ID}, r.span)
		if seen {
			d.totals.seenWaiting.Add(1)
		}
		switch name, holds := r.facts.judge(why); {
		case why == "" && seen:
			return c.fail("wait without reason", "%s was in the queue", r.what)
		case why == "":
		case !holds:
			return c.fail("false wait reason", "%s\n  recorded: %s\n  observed: %+v", r.what, why, r.facts)
		default:
			d.totals.waits.add(name)
		}
	}
	return nil
}

// fillPool opens transactions one at a time, on a node that has nothing else to do, until they have
// all connections. Few reasons for a wait can be true then. A second round finds all code read.
func (d *day) fillPool() {
	d.awaitNoPins()
	node, count := pickRandom(d.r, d.nodes.all...), d.pool
	if len(d.nodes.all) > 1 {
		count = 4 // more than the slots that an idle node keeps
	}
	d.note("%d transactions fill the pool of %s", count, node.Config.Proxy.InstanceID)
	conns := make([]dayConn, count+1)
	for i := range conns {
		var err error
		conns[i], err = d.connect(node, d.clients[i].login())
		d.check(err)
		defer conns[i].close()
	}
	holders, extra := conns[:count], &conns[count]
	for round := range 2 {
		for i := range holders {
			d.settle(i)
			holders[i].codeKnown = round > 0
			d.check(holders[i].run(plainBatch("BEGIN TRAN"), plainBatch("SAVE TRAN held"))) // a read would be released
		}
		commit := func() {
			for i := range holders {
				d.check(holders[i].run(plainBatch("COMMIT")))
			}
		}
		if round > 0 && len(d.nodes.all) == 1 && extra.node != nil {
			d.settle(count)
			d.waitBehind(extra, commit)
		} else {
			commit()
		}
	}
}

// waitBehind sends a request to a full pool. The console and the metrics must show its wait before
// release frees a connection.
func (d *day) waitBehind(c *dayConn, release func()) {
	var wg sync.WaitGroup
	var err error
	defer wg.Wait()
	address, console := c.address(), c.node.Console(d.t, "stats")
	wg.Go(func() { err = c.run(plainBatch("SELECT 1")) })
	var queue []map[string]string
	shown := d.await(func() bool {
		queue = nodetest.Rows(d.t, console, "SHOW QUEUE")
		return slices.ContainsFunc(queue, func(row map[string]string) bool { return row["address"] == address && showsFullPool(row["why"]) }) &&
			c.node.Metrics(d.t)[`proxy_queue_length{bucket_id="bucket-001"}`] > 0
	})
	release()
	wg.Wait()
	if !shown {
		d.check(&dayError{"wait not shown", fmt.Sprintf("SHOW QUEUE: %v", queue)})
	}
	d.check(err)
}

// settle waits until the given number of connections are in use and nothing else happens, and starts a
// new period of activity.
func (d *day) settle(held int) {
	if *flagDayDirect {
		return
	}
	counts := d.activity.serverCounts() // first, so that work that starts after the look at the nodes is counted
	if !d.await(func() bool { return d.nodes.inUse() == held && d.nodes.atRest() }) {
		d.check(&dayError{"pin remains", fmt.Sprintf("%d connections are in use, want %d", d.nodes.inUse(), held)})
	}
	d.activity.startPeriod(held, counts)
}
