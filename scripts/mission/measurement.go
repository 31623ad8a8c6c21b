package main

import (
	"context"
	"errors"
	"strings"
	"sync"
	"syscall"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/internal/cpuclock"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	// parallelLogins keeps the tenants' logins within proxy.login_wait when server logins are slow.
	parallelLogins = 100
	// extraGrace is added to --grace for slow queries and for a queue to drain.
	extraGrace = 4 * time.Second
	// afterStallLength is how long calls are sampled once the pool should have recovered.
	afterStallLength = 2 * time.Second
	queueSampleEvery = 200 * time.Millisecond
)

// A period is a time range, relative to the start of the load.
type period struct{ from, to time.Duration }

func (p period) length() time.Duration         { return p.to - p.from }
func (p period) contains(t time.Duration) bool { return p.from <= t && t < p.to }

func (o options) measured() period { return period{o.warmUp, o.warmUp + o.duration} }

// third returns the first, second or last third of the measured period, for i = 0, 1 or 2. A stall
// or a deployment begins at the end of the first third.
func (o options) third(i int) period {
	from := o.warmUp + time.Duration(i)*o.duration/3
	return period{from, from + o.duration/3}
}

func (o options) afterStall() period {
	from := o.third(0).to + o.stall + o.recovery
	return period{from, min(from+afterStallLength, o.measured().to)}
}

// A measurement holds the results of one variant of the realistic workload.
type measurement struct {
	variant
	out          *outcomes
	first, last  counters  // readings at the start and end of the measured period
	queueLengths []float64 // sampled during the measured period, with --queue
	deployment   period
	nodeCPU      float64 // for HAProxy: cpuPerCall of the main variant in the same run; 0 without one

	peak, held, notReset int
	catalogTexts         int
	hungQueries          int
	writes               writeCheck
}

// counters are totals of the server and the nodes.
type counters struct {
	at                               time.Duration // time since the start of the load
	messages, catalogQueries, logins int
	bucketLogins                     int // those of logins that used the bucket's login
	nodes                            rig.Metrics
	cpu                              cpuTimes
	locks                            lockWaits // with --lock-times
}

// waitedRoundTrips counts the extra requests that the nodes sent to the server while a client
// waited. The second result is false if the nodes lack this metric.
func (c counters) waitedRoundTrips() (n float64, reported bool) {
	for name, value := range c.nodes {
		if strings.HasPrefix(name, "proxy_node_round_trips_total{") {
			if reported = true; strings.Contains(name, `waited="true"`) {
				n += value
			}
		}
	}
	return n, reported
}

// latencies returns the latencies of the calls that were due in a period.
func (m measurement) latencies(p period) []time.Duration {
	return m.out.latencies(func(s sample) bool { return p.contains(s.due) })
}

// served returns the number of calls that ended between the two readings of the counters.
func (m measurement) served() (n int) {
	for _, s := range m.out.samples {
		if s.served && (period{m.first.at, m.last.at}).contains(s.end) {
			n++
		}
	}
	return n
}

func (m measurement) faults() (f faults) {
	f.addErrors(m.out.errors)
	f.add(m.out.notServed(), notServed)
	if m.hangingCatalog {
		f.add(m.out.hangingTenant.errors[errWrongAnswer.Error()], "wrong answers in the hanging database")
		if m.hungQueries == 0 {
			f = append(f, "no catalog query hung")
		}
	}
	if !m.direct {
		f.add(m.peak-m.connections*m.buckets, aboveLimit)
	}
	f.add(m.held, stillHeld)
	f.add(m.notReset, notReset)
	f.add(m.writes.lost, "writes lost")
	f.add(m.writes.repeated, "writes repeated")
	f.add(m.writes.misrouted, "writes misrouted")
	return f
}

// testbed is the server and the nodes of one variant.
type testbed struct {
	server *sandbox.Server
	engine *scriptedEngine
	fleet  *fleet // has no nodes if tenants connect directly

	haproxy *rig.Process // nil unless it takes the place of the nodes
}

// runVariant measures a variant on a new server and new nodes, whose files are below dir.
func runVariant(ctx context.Context, v variant, dir string) (m measurement, err error) {
	dir, cleanUp, err := runDir(v.options, dir, v.name)
	if err != nil {
		return m, err
	}
	defer cleanUp()
	w, b := v.workload(), testbed{fleet: new(fleet)}
	if b.server, b.engine, err = startScriptedServer(ctx, v.options, w.layout); err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, b.server.Close()) }()
	addresses := []string{b.server.Addr().String()}
	if !v.direct {
		if b.fleet, err = startFleet(ctx, v.options, w.layout, dir, b.server); err != nil {
			return m, err
		}
		defer func() { err = errors.Join(err, b.fleet.stop()) }()
		addresses = b.fleet.addresses()
		rig.Sleep(ctx, time.Until(b.engine.catalog.settledAt))
	}
	if v.haproxy {
		if b.haproxy, addresses[0], err = startHAProxy(ctx, dir, addresses[0], v.tenants+v.deployers+parallelLogins); err != nil {
			return m, err
		}
		defer func() { err = errors.Join(err, b.haproxy.End(syscall.SIGTERM, nodeStopTimeout)) }()
	}

	m = measurement{variant: v, out: &outcomes{hang: b.engine.hang, hangingTenant: new(outcomes)}}
	tenants := connectAll(ctx, v.options, w, addresses, parallelLogins, m.out)
	defer closeAll(tenants)
	l := load{v.options, w, tenants, m.out, time.Now()}
	l.duration, l.grace = v.measured().to, v.grace+extraGrace
	var wg sync.WaitGroup
	var deployment period
	wg.Go(func() { l.migrate(ctx, addresses) })
	wg.Go(func() { deployment = l.deploy(ctx, addresses, v.third(0).to) })
	wg.Go(func() {
		if v.stall > 0 && rig.Sleep(ctx, v.third(0).to-time.Since(l.start)) {
			b.engine.stall(v.stall)
		}
	})
	wg.Go(func() {
		if v.queue > 0 {
			l.saturate(ctx, v.connections+v.queue)
		} else {
			l.offer(ctx)
		}
	})
	err = b.observe(ctx, l.start, &m)
	wg.Wait()
	if err != nil {
		return m, err
	}
	for _, t := range tenants {
		if b.engine.hang.affects(t.database) {
			t.close() // an abandoned call may have left its transaction open
		}
	}
	m.deployment = deployment
	b.engine.loadEnded.Store(true)
	m.hungQueries = b.engine.hang.release()
	m.held, err = b.fleet.heldConnections(ctx)
	m.peak, m.notReset, m.writes = b.server.Stats().PeakConnections, int(b.engine.notReset.Load()), b.engine.journal.verify(tenants)
	m.catalogTexts = b.engine.plans.len()
	return m, err
}

// observe reads the counters into m.first at the start of the measured period, and into m.last at
// its end. With --queue, it also samples the nodes' queue length in between.
func (b testbed) observe(ctx context.Context, start time.Time, m *measurement) (err error) {
	p := m.measured()
	read := func(at time.Duration) (c counters, err error) {
		if c, err = b.countersAt(ctx, start, at); err == nil && m.lockTimes && !m.direct {
			c.locks, err = b.fleet.lockWaits(ctx)
		}
		return c, err
	}
	if m.first, err = read(p.from); err != nil {
		return err
	}
	for at := p.from; m.queue > 0 && at < p.to; at = time.Since(start) + queueSampleEvery {
		c, err := b.countersAt(ctx, start, at)
		if err != nil {
			return err
		}
		m.queueLengths = append(m.queueLengths, c.nodes.Sum("proxy_queue_length"))
	}
	m.last, err = read(p.to)
	return err
}

func (b testbed) countersAt(ctx context.Context, start time.Time, at time.Duration) (c counters, err error) {
	if !rig.Sleep(ctx, at-time.Since(start)) {
		return c, ctx.Err()
	}
	s := b.server.Stats()
	c = counters{at: time.Since(start), messages: s.Requests, catalogQueries: int(b.engine.catalogQueries.Load()), logins: s.TotalLogins}
	if b.haproxy != nil {
		c.nodes = rig.Metrics{cpuMetric: cpuclock.Of(b.haproxy.PID()).Seconds()}
		return c, nil
	}
	c.nodes, err = b.fleet.metrics(ctx)
	return c, err
}
