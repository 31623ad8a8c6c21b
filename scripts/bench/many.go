package main

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/stats"
)

// manySizes holds the parameters of the command "many".
type manySizes struct {
	clients, active, backends int
	serviceTime               time.Duration
	rounds                    int
	length                    time.Duration // duration of a block
	idleInterval              time.Duration // interval between requests of idle clients
	heapProfile               string        // path of a heap profile
}

const (
	classActive = "active clients"
	classIdle   = "idle clients that ask once"
)

func manyTitle(takes time.Duration) string { return "requests that take " + takes.String() }

const (
	measureManyMemory = "memory of the nodes, each idle plain client"
	reservedFiles     = 500 // descriptors that a node or client process needs besides its clients
)

// runMany runs the command "many". It measures transaction pooling with thousands of mostly idle
// clients that share a few backends.
func runMany(ctx context.Context, args []string) error {
	o := options{}
	s := manySizes{rounds: 7, length: 2 * time.Second, idleInterval: 20 * time.Millisecond}
	fs := flag.NewFlagSet("bench many", flag.ContinueOnError)
	o.flags(fs, "many")
	fs.IntVar(&s.clients, "clients", 20000, "connected clients")
	fs.IntVar(&s.active, "active", 300, "of them, those that ask without a pause")
	fs.IntVar(&s.backends, "backends", 50, "max_connections of the bucket")
	fs.DurationVar(&s.serviceTime, "service", 10*time.Millisecond, "what a request takes at the server; it is measured with 0 as well")
	fs.StringVar(&s.heapProfile, "heap-profile", "", "file for a profile of the first node's heap while all clients are idle")
	return o.run(ctx, fs, args, func(ctx context.Context) (*report, error) {
		o.backend = backendEcho // the emulator cannot respond after an exact delay
		if o.short {
			s.clients, s.rounds, s.length = min(s.clients, 2000), 3, time.Second
		}
		l, err := buildLab(ctx, o, func(l *lab, direct target) error { return l.startHAProxy(ctx, targetHAProxy, "", direct) })
		if err != nil {
			return nil, err
		}
		defer l.close()
		return l.many(ctx, s)
	})
}

// manyNodes is a set of nodes, each with one client process.
type manyNodes struct {
	lab            *lab
	nodes          []*node
	procs          []*clientProcess
	clientsPerNode int // clients per node
	sizes          manySizes
}

func (l *lab) many(ctx context.Context, s manySizes) (*report, error) {
	r, start := newReport(l), time.Now()
	n := (s.clients + fileLimit() - reservedFiles - 1) / (fileLimit() - reservedFiles)
	if _, err := exec.LookPath("redis-server"); err != nil && n > 1 {
		n = 1
		l.skipped[fmt.Sprintf("%d of the clients", s.clients-fileLimit()+reservedFiles)] = "the limit of open files, and redis-server is not installed for a second node"
		s.clients = fileLimit() - reservedFiles
	}
	c, err := l.startManyNodes(ctx, s, n)
	if err != nil {
		return nil, err
	}
	if err := c.connect(ctx, r); err != nil {
		return nil, err
	}
	for _, takes := range []time.Duration{s.serviceTime, 0} {
		if err := c.measure(ctx, r, takes); err != nil {
			return nil, err
		}
		if s.serviceTime == 0 {
			break
		}
	}
	if err := c.reportCounters(ctx, r); err != nil {
		return nil, err
	}
	r.Took = time.Since(start).Round(time.Second).String()
	m := manyTitle(s.serviceTime)
	r.addGoal("throughput over as many direct connections as there are backends", m, targetTransaction, "of direct", true, 0.9)
	r.addGoal("longest wait of an active client over the median", m, classActive, "max/p50", false, 5)
	r.addGoal("longest wait of an idle client over the median", m, classIdle, "max/p50", false, 5)
	r.addGoal("Go heap and stacks, bytes each client", measureManyMemory, targetTransaction, "heap+stack", false, 6<<10)
	r.addGoal("resident bytes each client", measureManyMemory, targetTransaction, "resident", false, 6<<10)
	r.addGoal("errors", measureManyCheck, targetTransaction, "errors", false, 1)
	r.addGoal("pins", measureManyCheck, targetTransaction, "pins", false, 1)
	return r, nil
}

// startManyNodes starts n nodes that share the bucket, and a process of clients for
// each.
func (l *lab) startManyNodes(ctx context.Context, s manySizes, n int) (*manyNodes, error) {
	c := &manyNodes{lab: l, sizes: s, clientsPerNode: s.clients / n}
	f, err := l.startFleet(ctx, n)
	if err != nil {
		return nil, err
	}
	for i := range n {
		set := nodeSettings{limit: s.backends, pooling: poolingTransaction, fleet: f}
		node, err := l.startSluice(ctx, fmt.Sprintf("node-%d", i+1), l.opts.sluice, set)
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, node)
		p, err := l.startClients(ctx, fmt.Sprintf("clients-%d", i+1))
		if err != nil {
			return nil, err
		}
		c.procs = append(c.procs, p)
	}
	return c, nil
}

// commandAll sends each process its command concurrently.
func (c *manyNodes) commandAll(f func(i int) clientsCommand) ([]clientsResult, error) {
	results := make([]clientsResult, len(c.procs))
	return results, loop.All(c.procs, func(i int, p *clientProcess) (err error) {
		results[i], err = p.sendCommand(f(i))
		return err
	})
}

// connect opens all connections, and measures the memory of the nodes before and after.
func (c *manyNodes) connect(ctx context.Context, r *report) error {
	log := []string{c.lab.opts.user, c.lab.opts.password, fastDatabase}
	open := func(set string, count func(i int) int, address func(i int) string) error {
		results, err := c.commandAll(func(i int) clientsCommand {
			return clientsCommand{Set: set, Open: count(i), Address: address(i), Login: log}
		})
		for _, a := range results {
			if a.Errors > 0 {
				return fmt.Errorf("%s: %s", set, a.Error)
			}
		}
		return err
	}
	err := open(targetDirect, func(i int) int { return c.share(c.sizes.backends, i) }, func(int) string { return c.lab.fast })
	if err != nil {
		return err
	}
	if i := indexOf(c.lab.targets, targetHAProxy); i >= 0 {
		// A relay has a connection to the server for each client.
		err := open(targetHAProxy, func(i int) int { return c.share(c.sizes.active, i) }, func(int) string { return c.lab.targets[i].address })
		if err != nil {
			return err
		}
	}
	pooled := func(i int) string { return c.nodes[i].address }
	// Warm up, to exclude one-time allocations.
	if err := open("warm", func(int) int { return 2 * c.sizes.backends }, pooled); err != nil {
		return err
	}
	before, err := c.settledMemory(ctx)
	if err != nil {
		return err
	}
	if err := open(targetTransaction, func(int) int { return c.clientsPerNode }, pooled); err != nil {
		return err
	}
	if !loop.Sleep(ctx, idleDuration) {
		return context.Cause(ctx)
	}
	after, err := c.settledMemory(ctx)
	if err != nil {
		return err
	}
	if err := download(ctx, c.nodes[0].debug+"/heap", c.sizes.heapProfile); err != nil {
		return err
	}
	clients := float64(c.clientsPerNode * len(c.nodes))
	each := func(after, before float64) float64 { return (after - before) / clients }
	r.add(measureManyMemory, targetTransaction, "clients", "", clients)
	r.add(measureManyMemory, targetTransaction, "nodes", "", float64(len(c.nodes)))
	// Idle clients have no goroutine, so the growth of the stacks alone is noise and can be negative.
	r.add(measureManyMemory, targetTransaction, "heap+stack", "bytes", each(after.heap+after.stack, before.heap+before.stack))
	r.add(measureManyMemory, targetTransaction, "resident", "bytes", each(after.resident, before.resident))
	return nil
}

// share returns process i's share when n is divided among the client processes.
func (c *manyNodes) share(n, i int) int {
	part := n / len(c.procs)
	if i < n%len(c.procs) {
		part++
	}
	return part
}

// settledMemory sums up the memory of the nodes.
func (c *manyNodes) settledMemory(ctx context.Context) (sum memoryUse, err error) {
	for _, n := range c.nodes {
		w, err := measuredProcess{debug: n.debug, pid: n.process.PID()}.settledMemory(ctx)
		if err != nil {
			return sum, err
		}
		sum.heap, sum.stack, sum.resident = sum.heap+w.heap, sum.stack+w.stack, sum.resident+w.resident
	}
	return sum, nil
}

// measure adds request rates and waits to the report. It alternates between three sets of clients:
// direct, through the nodes and, if available, through HAProxy. The last argument is each request's
// duration on the server.
func (c *manyNodes) measure(ctx context.Context, r *report, takes time.Duration) error {
	s := c.sizes
	sets := []string{targetDirect, targetTransaction}
	if indexOf(c.lab.targets, targetHAProxy) >= 0 {
		sets = append(sets, targetHAProxy)
	}
	rates := make([][]float64, len(sets))
	active, idle, direct, relayed := waits{}, waits{}, waits{}, waits{}
	block := func(set int) error {
		results, err := c.commandAll(func(i int) clientsCommand {
			switch sets[set] {
			case targetDirect:
				return clientsCommand{Set: targetDirect, For: s.length, Takes: takes, Active: c.share(s.backends, i)}
			case targetHAProxy:
				return clientsCommand{Set: targetHAProxy, For: s.length, Takes: takes, Active: c.share(s.active, i)}
			}
			return clientsCommand{
				Set: targetTransaction, For: s.length, Takes: takes, Active: c.share(s.active, i), Every: s.idleInterval * time.Duration(len(c.procs)),
			}
		})
		if err != nil {
			return err
		}
		rate, to, now := 0.0, &direct, []float64(nil)
		switch sets[set] {
		case targetTransaction:
			to = &active
		case targetHAProxy:
			to = &relayed
		}
		var all []float64
		for _, a := range results {
			if a.Errors > 0 {
				return fmt.Errorf("%s: %d errors, such as %s", sets[set], a.Errors, a.Error)
			}
			rate += float64(len(a.Active)+len(a.Now)) / a.Took.Seconds()
			all, now = append(all, a.Active...), append(now, a.Now...)
		}
		rates[set] = append(rates[set], rate)
		to.add(all)
		idle.add(now)
		return nil
	}
	if err := block(1); err != nil { // opens backends, and wakes the clients that are to be active
		return err
	}
	rates, active, idle = make([][]float64, len(sets)), waits{}, waits{}
	if err := rounds(ctx, s.rounds, len(sets), block); err != nil {
		return err
	}
	m := manyTitle(takes)
	for i, name := range sets {
		backends := s.backends
		if name == targetHAProxy {
			backends = s.active
		}
		r.add(m, name, "backends", "", float64(backends))
		r.add(m, name, "rate", "1/s", rates[i]...)
		if i > 0 {
			r.add(m, name, "of direct", "", pairwise(rates[i], rates[0], ratio)...)
		}
	}
	direct.report(r, m, targetDirect)
	if len(sets) > 2 {
		relayed.report(r, m, targetHAProxy)
	}
	active.report(r, m, classActive)
	idle.report(r, m, classIdle)
	return nil
}

// waits holds the wait statistics of one class of clients, by block.
type waits struct{ p50, p99, longest, longestToMedian []float64 }

func (w *waits) add(us []float64) {
	if len(us) == 0 {
		return
	}
	slices.Sort(us)
	p50, most := stats.Quantile(us, 0.5), us[len(us)-1]
	w.p50, w.p99 = append(w.p50, p50/1e3), append(w.p99, stats.Quantile(us, 0.99)/1e3)
	w.longest, w.longestToMedian = append(w.longest, most/1e3), append(w.longestToMedian, ratio(most, p50))
}

func (w *waits) report(r *report, measure, class string) {
	r.add(measure, class, "wait p50", "ms", w.p50...)
	r.add(measure, class, "p99", "ms", w.p99...)
	r.add(measure, class, "max", "ms", w.longest...)
	r.add(measure, class, "max/p50", "", w.longestToMedian...)
}

const measureManyCheck = "after the run"

// reportCounters adds the nodes' counts of open backends, errors and pins to the report.
func (c *manyNodes) reportCounters(ctx context.Context, r *report) error {
	open, pins, errs := 0.0, 0.0, 0.0
	for _, n := range c.nodes {
		for _, m := range []struct {
			name string
			to   *float64
		}{{"proxy_connections_open", &open}, {"proxy_connection_errors_total", &errs}} {
			v, err := n.metricSum(ctx, m.name, `bucket_id="fast"`)
			if err != nil {
				return err
			}
			*m.to += v
		}
		p, err := n.pins(ctx)
		if err != nil {
			return err
		}
		pins += p
	}
	r.add(measureManyCheck, targetTransaction, "backends", "", open)
	r.add(measureManyCheck, targetTransaction, "errors", "", errs)
	r.add(measureManyCheck, targetTransaction, "pins", "", pins)
	return nil
}
