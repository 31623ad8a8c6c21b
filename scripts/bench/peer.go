package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

const (
	measurePeer = "relative to HAProxy"

	poolerSluice    = "Sluice"
	poolerBaseline  = "Baseline"
	poolerPgBouncer = "PgBouncer"

	rowPeerCPU = "CPU time per request, 32 clients"
)

// A peerLoad is one workload of the comparison, in both protocols.
type peerLoad struct {
	row           string
	clients, pool int // the pooler's number of clients and pool size
	target        float64

	methods          []string // execution methods that Sluice's clients rotate through; none: SELECT 1
	script, protocol string   // pgbench's script and query protocol
}

// haproxyClients returns how many clients connect through HAProxy. HAProxy opens a server
// connection for every client, so the number is capped at the pool size. The server then has as
// many busy connections behind HAProxy as behind the pooler.
func (w peerLoad) haproxyClients() int { return min(w.clients, w.pool) }

// Pool sizes: enough for every client, and far fewer.
const (
	amplePool  = 2 * loopClients
	scarcePool = 10
)

const protocolPrepared = "prepared"

func peerLoads() []peerLoad {
	return []peerLoad{
		{"Throughput, 32 clients", loopClients, amplePool, 0.85, nil, selectOneScript, "simple"},
		{"Throughput, 200 clients on 10 connections", 200, scarcePool, 0.80, []string{methodExecuteSQL}, parameterScript, "extended"},
		{"The same, with prepared statements", 200, scarcePool, 0.70, []string{methodKeptHandles, methodPrepExec, methodPrepare}, parameterScript, protocolPrepared},
	}
}

// A series is one workload through one proxy.
type series struct {
	pid         int
	run         func(length time.Duration) (requests, rate float64, err error)
	rates, cost []float64 // by round: requests per second, and the proxy's µs of CPU time per request
}

func (s *series) measure(length time.Duration) error {
	before := cpuTime(s.pid)
	requests, rate, err := s.run(length)
	s.rates, s.cost = append(s.rates, rate), append(s.cost, ratio(float64((cpuTime(s.pid)-before).Microseconds()), requests))
	return err
}

// A pairing is a pooler and HAProxy in front of the same server, with the same workload.
type pairing struct {
	pooler          string
	load            peerLoad
	pooled, haproxy *series
}

// runPeer is the command "peer": Sluice and PgBouncer, each relative to HAProxy in front of its own server.
func runPeer(ctx context.Context, args []string) error {
	o := options{}
	fs := flag.NewFlagSet("bench peer", flag.ContinueOnError)
	o.flags(fs, "peer")
	o.baselineFlag(fs)
	count := fs.Int("rounds", 9, "measured rounds of one second for each proxy and workload, after one of warm-up")
	return o.run(ctx, fs, args, func(ctx context.Context) (*report, error) {
		switch {
		case o.sluice == "":
			return nil, errNoNode
		case *count < 1:
			return nil, errors.New("--rounds must be positive")
		case o.short:
			*count = min(*count, 3)
		}
		return comparePeers(ctx, o, *count)
	})
}

func comparePeers(ctx context.Context, o options, count int) (*report, error) {
	if _, err := exec.LookPath("haproxy"); err != nil {
		return newReport(&lab{opts: o, skipped: map[string]string{"this comparison": "haproxy is not installed"}}), nil
	}
	l, err := buildLab(ctx, o, func(l *lab, direct target) error { return l.startHAProxy(ctx, targetHAProxy, "", direct) })
	if err != nil {
		return nil, err
	}
	defer l.close()
	r, start := newReport(l), time.Now()
	var conns []*conn
	defer func() { closeAll(conns) }()
	pairings, err := l.sluicePairings(ctx, poolerSluice, o.sluice, &conns)
	if err != nil {
		return nil, err
	}
	if o.baseline != "" {
		baseline, err := l.sluicePairings(ctx, poolerBaseline, o.baseline, &conns)
		if err != nil {
			return nil, err
		}
		pairings = append(pairings, baseline...)
	}
	theirs, err := l.pgbouncerPairings(ctx, r)
	if err != nil {
		return nil, err
	}
	pairings = append(theirs, pairings...)
	for round := range count + 1 {
		for _, p := range pairings {
			both := []*series{p.pooled, p.haproxy}
			for i := range both {
				if err := errors.Join(ctx.Err(), both[(round+i)%2].measure(time.Second)); err != nil {
					return nil, fmt.Errorf("%s, %s: %w", p.pooler, p.load.row, err)
				}
			}
		}
	}
	reportPeers(r, pairings)
	r.Took = time.Since(start).Round(time.Second).String()
	return r, nil
}

// sluicePairings starts a node for each pool size, and returns one pairing of Sluice and HAProxy
// per workload. It also connects the clients, and appends their connections to conns for the caller
// to close.
func (l *lab) sluicePairings(ctx context.Context, pooler, binary string, conns *[]*conn) (all []pairing, err error) {
	for _, pool := range []int{amplePool, scarcePool} {
		if err := l.addSluice(ctx, pooler+"-"+poolName(pool), binary, nodeSettings{limit: pool, pooling: poolingTransaction}, l.targets[0]); err != nil {
			return nil, err
		}
	}
	connect := func(name string, w peerLoad, clients int) (*series, error) {
		t := l.targets[indexOf(l.targets, name)]
		opened, err := dialClients(ctx, t, clients)
		*conns = append(*conns, opened...)
		return &series{pid: t.pid, run: tdsLoop(ctx, opened, w.methods)}, err
	}
	for _, w := range peerLoads() {
		p := pairing{pooler: pooler, load: w}
		if p.pooled, err = connect(pooler+"-"+poolName(w.pool), w, w.clients); err != nil {
			return nil, err
		}
		if p.haproxy, err = connect(targetHAProxy, w, w.haproxyClients()); err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// tdsLoop returns a closed loop of statements on connections.
func tdsLoop(ctx context.Context, conns []*conn, ways []string) func(time.Duration) (requests, rate float64, err error) {
	var unknown atomic.Int64
	uses, turn := 1, func(client int) error {
		_, err := conns[client].exec(selectOne)
		return err
	}
	if len(ways) > 0 {
		var clients []*stormClient
		for i, c := range conns {
			clients = append(clients, newStormClient(c, i, &unknown))
		}
		uses, turn = stormUses, func(client int) error {
			c := clients[client]
			return c.runNext(ways[c.next%len(ways)], stormUses)
		}
	}
	return func(length time.Duration) (requests, rate float64, err error) {
		for _, c := range conns {
			c.setTimeout(length + hangTimeout)
		}
		block, err := loop.Repeat(ctx, loop.Config{Clients: len(conns), Duration: length}, turn)
		if n := unknown.Load(); n > 0 {
			err = errors.Join(err, fmt.Errorf("error %d occurred %d times", unknownHandle, n))
		}
		return float64(block.Operations * uses), block.Rate() * float64(uses), err
	}
}

// pgbouncerPairings starts PostgreSQL and its proxies. It notes in the report what cannot be measured.
func (l *lab) pgbouncerPairings(ctx context.Context, r *report) (all []pairing, err error) {
	programs, missing := findPostgres()
	if len(missing) > 0 {
		r.Skipped[poolerPgBouncer] = "not installed: " + strings.Join(missing, ", ")
		return nil, nil
	}
	g, err := l.startPostgres(ctx, programs, amplePool, scarcePool)
	if err != nil {
		return nil, err
	}
	r.Backend += "; " + g.versions
	haproxy, addresses, err := l.runHAProxy(ctx, "haproxy-postgres", "", g.address)
	if err != nil {
		return nil, err
	}
	if err := haproxy.waitListening(ctx, addresses[0]); err != nil {
		return nil, err
	}
	for _, w := range peerLoads() {
		if w.protocol == protocolPrepared && !g.prepares {
			r.Skipped["PgBouncer's prepared statements"] = "transaction pooling supports them from version 1.21"
			continue
		}
		through := func(pid int, address, database string, clients int) *series {
			return &series{pid: pid, run: func(length time.Duration) (float64, float64, error) {
				return g.load(ctx, address, database, w.script, w.protocol, clients, length)
			}}
		}
		all = append(all, pairing{
			poolerPgBouncer, w, through(g.pid, g.pooler, poolName(w.pool), w.clients), through(haproxy.PID(), addresses[0], "postgres", w.haproxyClients()),
		})
	}
	return all, nil
}

// reportPeers adds each pooler's results to the report, both as absolute values and relative to
// HAProxy. It also adds Sluice's goals. The first round is a warm-up and is left out.
func reportPeers(r *report, pairings []pairing) {
	add := func(p pairing, row, unit string, pooled, haproxy []float64) {
		r.add(measurePeer, row, p.pooler, "", pairwise(pooled[1:], haproxy[1:], ratio)...)
		r.add(p.pooler+" and its HAProxy", row+" ("+unit+")", p.pooler, "", pooled[1:]...)
		r.add(p.pooler+" and its HAProxy", row+" ("+unit+")", targetHAProxy, "", haproxy[1:]...)
	}
	for _, p := range pairings {
		add(p, p.load.row, "1/s", p.pooled.rates, p.haproxy.rates)
		if p.load.pool == amplePool {
			add(p, rowPeerCPU, "µs", p.pooled.cost, p.haproxy.cost)
		}
	}
	for _, w := range peerLoads() {
		r.addGoal(w.row, measurePeer, w.row, poolerSluice, true, w.target)
	}
	if v, ok := r.median(measurePeer, rowPeerCPU, poolerSluice); ok {
		r.addMaximumGoal(rowPeerCPU, v, 1.25)
	}
}
