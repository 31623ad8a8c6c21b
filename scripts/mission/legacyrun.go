package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

// legacyRun is the server, the nodes and the programs of one variant.
type legacyRun struct {
	legacyResult
	server   *sandbox.Server
	engine   *legacyEngine
	fleet    *fleet     // has no nodes if programs connect directly
	programs []*program // includes those of the editors
	editors  []editor
	lockLoad *lockLoad        // nil unless the variant has lock queues
	watch    *disconnectWatch // nil unless the variant follows the AWS guide
}

// runLegacy measures a variant on a new server and new nodes, whose files are below dir.
func runLegacy(ctx context.Context, v legacyVariant, dir string) (_ legacyResult, err error) {
	dir, cleanUp, err := runDir(v.options, dir, v.name)
	if err != nil {
		return legacyResult{}, err
	}
	defer cleanUp()
	l := v.layout()
	server, engine, err := startLegacyServer(ctx, v.options, l)
	if err != nil {
		return legacyResult{}, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	r := legacyRun{legacyResult: newLegacyResult(v), server: server, engine: engine, fleet: new(fleet)}
	addresses := []string{server.Addr().String()}
	if !v.direct {
		r.fleet, err = startFleet(ctx, v.options, l, dir, server)
		if err != nil {
			return legacyResult{}, err
		}
		defer func() { err = errors.Join(err, r.fleet.stop()) }()
		addresses = r.fleet.addresses()
	}
	expected := make(expectedBalances, len(engine.accounts))
	uncontended := expected[:len(expected)-l.contendedAccounts()]
	r.programs = newPrograms(v, l, addresses, uncontended[:len(uncontended)-v.longEdits()])
	r.editors = newEditors(v, addresses, uncontended)
	for _, e := range r.editors {
		r.programs = append(r.programs, e.programs...)
	}
	r.lockLoad = newLockLoad(v, addresses, expected, len(r.programs))
	r.programs = append(r.programs, r.lockLoad.programs()...)
	defer r.closePrograms()
	if v.guide != nil {
		r.watch = newDisconnectWatch()
	}
	if v.day != nil {
		err = r.measureDay(ctx)
	} else {
		err = r.measure(ctx)
	}
	r.disconnects = r.watch.counts()
	r.lockHistory = r.lockLoad.history()
	r.blocked = engine.requests.blockedRequests()
	r.updates = expected.verify(engine)
	r.peak = server.Stats().PeakConnections
	return r.legacyResult, err
}

func newPrograms(v legacyVariant, l layout, addresses []string, expected expectedBalances) []*program {
	all := make([]*program, v.tenants)
	balancer := rand.New(rand.NewPCG(v.seed, balancerStream))
	for id := range all {
		all[id] = &program{
			tenant:   &tenant{id: id, account: l.account(id), address: addresses[balancer.IntN(len(addresses))]},
			requests: v.drivers[id%len(v.drivers)],
			expected: expected,
			random:   rand.New(rand.NewPCG(v.seed, firstWorkerStream+uint64(id))),
		}
		if v.longEdits() == 0 { // with long edits, the pause would count toward a slow call
			all[id].slowEditPause = v.slowed(editPause)
		}
	}
	return all
}

func (r *legacyRun) closePrograms() {
	for _, p := range r.programs {
		p.close()
	}
}

// measure starts the programs, runs the load, and checks the final state.
func (r *legacyRun) measure(ctx context.Context) error {
	if r.forEach(ctx, "start: ", startProgram) {
		if err := r.offer(ctx, r.callsWithScratchTables(ctx)); err != nil {
			return err
		}
	}
	return r.checkEnd(ctx)
}

// checkEnd checks that the programs are still connected, and can give up their server connections.
func (r *legacyRun) checkEnd(ctx context.Context) (err error) {
	if len(r.faults()) == 0 {
		// A last read finds the programs that were disconnected while they were idle.
		r.forEach(ctx, "end: ", func(p *program) error {
			if err := r.watch.call(p, func() error { return lastRead(p) }); !errors.Is(err, errDisconnected) {
				return err
			}
			return nil
		})
	}
	r.pins, err = r.lastingPins(ctx)
	if err != nil {
		return err
	}
	for _, n := range r.fleet.nodes {
		held, err := n.heldDespitePause(ctx)
		if err != nil {
			return err
		}
		r.held += held
	}
	return ctx.Err()
}

// startProgram connects and reads a record, so that every program is in a transaction before the load.
func startProgram(p *program) error {
	if err := p.connect(time.Now().Add(connectTimeout)); err != nil {
		return err
	}
	return p.lookUp(p.randomAccount())
}

func lastRead(p *program) error {
	if err := p.client.Conn().SetDeadline(time.Now().Add(connectTimeout)); err != nil {
		return err
	}
	if err := p.finishBrowse(); err != nil {
		return err
	}
	return p.lookUp(p.randomAccount())
}

// forEach runs a step in every program, and reports whether all succeeded. It stops at a failure,
// because each further program could wait for a queue timeout.
func (r *legacyRun) forEach(ctx context.Context, stage string, step func(*program) error) bool {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	_ = loop.Each(ctx, len(r.programs), parallelLogins, func(id int) error {
		p := r.programs[id]
		if err := step(p); err != nil {
			r.byVersion[p.requests.login.Version].recordFailure(stage, err)
			stop()
		}
		return nil
	})
	return ctx.Err() == nil
}

func (r *legacyRun) callsWithScratchTables(ctx context.Context) workload {
	scratch := scratchCalls(schedule(r.loadOptions()))
	return workload{call: func(t *tenant, c call) error {
		p := r.programs[t.id]
		if scratch[c] {
			return p.useScratchTable(p.randomAccount())
		}
		return p.perform(ctx, c)
	}}
}

// offer makes all calls, and reads the counters at both ends of the measured period.
func (r *legacyRun) offer(ctx context.Context, w workload) (err error) {
	o := r.loadOptions()
	groups := map[tds.Version][]*tenant{}
	for _, p := range r.programs[:r.tenants] {
		version := p.requests.login.Version
		groups[version] = append(groups[version], p.tenant)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	start := time.Now()
	for version, tenants := range groups {
		l := load{o, w, tenants, r.byVersion[version], start}
		wg.Go(func() { l.offer(ctx) })
	}
	for _, task := range []func(context.Context, time.Time) error{r.runEdits, r.lockLoad.run, r.injectFaults, r.runOperator, r.sampleConnections} {
		ended := make(chan error, 1)
		go func() { ended <- task(ctx, start) }()
		defer func() { err = errors.Join(err, <-ended) }()
	}
	r.first, err = r.countersAt(ctx, start, r.measured().from)
	if err != nil {
		return err
	}
	r.last, err = r.countersAt(ctx, start, r.measured().to)
	return err
}

func (r *legacyRun) runOperator(ctx context.Context, _ time.Time) error {
	if r.guide == nil || r.guide.operator == nil {
		return nil
	}
	return r.guide.operator(ctx, r.fleet)
}

func (r *legacyRun) countersAt(ctx context.Context, start time.Time, at time.Duration) (counters, error) {
	if !rig.Sleep(ctx, at-time.Since(start)) {
		return counters{}, ctx.Err()
	}
	at = time.Since(start)
	s := r.server.Stats()
	bucketLogins := int(r.engine.bucketLogins.Load())
	nodes, err := r.fleet.metrics(ctx)
	return counters{
		at: at, messages: s.Requests, logins: s.TotalLogins, bucketLogins: bucketLogins,
		nodes: nodes, cpu: r.cpuTimes(),
	}, err
}

// lastingPins returns the numbers of pinned clients by reason, after the nodes have had some time
// to release them.
func (r *legacyRun) lastingPins(ctx context.Context) (pins map[string]int, err error) {
	rig.Eventually(ctx, releaseTimeout, func() bool {
		var m rig.Metrics
		m, err = r.fleet.metrics(ctx)
		pins = sumByLabel(m, "proxy_connections_pinned", "pin_reason", "")
		return err == nil && len(pins) == 0
	})
	return pins, err
}

// sumByLabel adds up the nonzero series of a metric that contain filter, by the value of a label.
func sumByLabel(m rig.Metrics, metric, label, filter string) map[string]int {
	sums := map[string]int{}
	for series, n := range m {
		if n != 0 && strings.HasPrefix(series, metric+"{") && strings.Contains(series, filter) {
			_, rest, _ := strings.Cut(series, label+`="`)
			value, _, _ := strings.Cut(rest, `"`)
			sums[value] += int(n)
		}
	}
	return sums
}
