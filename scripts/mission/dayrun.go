package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

// dayCounts are the results that only a working day has.
type dayCounts struct {
	reports, habits int // served calls
	missedView      int // calls that the server refused during a deployment
	deployments     int

	wanted, taken int            // connections that new transactions wanted and got after the load
	holders       map[string]int // idle programs that kept a connection meanwhile, by reason
}

// A dayLoad chooses and counts the calls of a working day. It is safe for concurrent use.
type dayLoad struct {
	programs   []*program
	habitOf    map[call]habit
	builtEvery int
	deployer   *deployer
	tables     *tableLoad // may be nil
	locks      *lockLoad  // may be nil

	reports, habits, missedView atomic.Int64
}

// measureDay starts the programs, runs the load and the deployments, and checks the final state.
func (r *legacyRun) measureDay(ctx context.Context) error {
	d := &dayLoad{
		programs:   r.programs,
		habitOf:    habitCalls(schedule(r.loadOptions()), r.day.habitEvery),
		builtEvery: r.day.builtEvery,
		deployer:   &deployer{engine: r.engine.Engine},
		tables:     newTableLoad(r.legacyVariant, len(r.programs)),
		locks:      r.lockLoad,
	}
	defer func() { r.tableCounts = d.tables.result() }()
	if err := errors.Join(d.deployer.install(ctx), d.tables.install(ctx, r.engine.tables), d.locks.install(ctx, r.engine.Engine, d.habitOf)); err != nil {
		return err
	}
	if !r.forEach(ctx, "start: ", d.tables.start) {
		return ctx.Err()
	}
	deployed := make(chan error, 1)
	go func() {
		deployed <- d.deployer.run(ctx, r.deploymentStarts(), r.slowed(r.day.viewGap))
	}()
	err := r.offer(ctx, workload{dropsOverdueCalls: r.hasFaults() || r.locks != nil, call: func(t *tenant, c call) error {
		p := d.programs[t.id]
		return r.watch.call(p, func() error { return d.call(ctx, p, c) })
	}})
	if err := errors.Join(err, <-deployed); err != nil {
		return err
	}
	r.dayCounts = dayCounts{
		reports: int(d.reports.Load()), habits: int(d.habits.Load()), missedView: int(d.missedView.Load()), deployments: d.deployer.version,
	}
	if r.tables != nil && !r.tables.absent && len(r.faults()) == 0 {
		r.forEach(ctx, "end: ", d.tables.verifyAll)
	}
	if r.direct {
		return r.checkEnd(ctx)
	}
	if r.hasFaults() {
		r.fleet.awaitOpenLedger(ctx)
	}
	if r.guide != nil { // before acquireAllConnections raises the peak
		if r.advice, err = r.fleet.readAdvice(ctx); err != nil {
			return err
		}
	}
	if err := r.acquireAllConnections(ctx); err != nil || len(r.faults()) > 0 {
		return err // in an exhausted pool, the remaining checks would only wait for their timeouts
	}
	return r.checkEnd(ctx)
}

// habitCalls gives every nth call of a schedule one of the habits, in rotation.
func habitCalls(calls [][]call, n int) map[call]habit {
	all := slices.SortedFunc(slices.Values(slices.Concat(calls...)), func(a, b call) int { return cmp.Compare(a.due, b.due) })
	chosen := map[call]habit{}
	kinds := habits()
	for i := n - 1; i < len(all); i += n {
		chosen[all[i]] = kinds[i/n%len(kinds)]
	}
	return chosen
}

// call makes a call. The server may refuse it if the view is missing at some time during it.
func (d *dayLoad) call(ctx context.Context, p *program, c call) error {
	if err := p.finishBrowse(); err != nil {
		return err
	}
	viewWasMissing := d.deployer.watchView()
	err := d.perform(ctx, d.locks.programFor(p, c), c)
	if errorNumber(err) == invalidObjectName && viewWasMissing() {
		d.missedView.Add(1)
		return nil
	}
	return err
}

func (d *dayLoad) perform(ctx context.Context, p *program, c call) error {
	count := func(served *atomic.Int64, err error) error {
		if err == nil {
			served.Add(1)
		}
		return err
	}
	if h, ok := d.habitOf[c]; ok {
		return count(&d.habits, h(p))
	}
	if d.tables.namesTable(p) {
		return d.tables.useTable(p, c)
	}
	if d.builtEvery > 0 && p.random.IntN(d.builtEvery) == 0 {
		return p.searchInAnyWay()
	}
	if p.random.IntN(reportEvery) == 0 {
		return count(&d.reports, p.report(c.procedure%reportProcedures))
	}
	return d.tables.performDaily(ctx, p, c)
}

func errorNumber(err error) int32 {
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		return e.Number
	}
	return 0
}

// acquireAllConnections lets new clients take all connections at once, while the programs are connected and
// idle. It leaves one connection for each node, which inspection reserves. Of a generous limit, it takes only maxTakers.
func (r *legacyRun) acquireAllConnections(ctx context.Context) (err error) {
	const maxTakers = 200
	addresses := r.fleet.addresses()
	takers := make([]*program, min(r.connections-len(addresses), maxTakers))
	for i := range takers {
		takers[i] = &program{
			tenant:   &tenant{id: r.tenants + i, account: r.layout().account(i), address: addresses[i%len(addresses)]},
			requests: microsoftODBC(),
		}
		defer takers[i].close()
	}
	start := time.Now()
	deadline := start.Add(r.day.acquireTimeout)
	var taken atomic.Int64
	_ = loop.All(takers, func(_ int, p *program) error {
		// A transaction with a savepoint is never released.
		if p.connect(deadline) == nil && p.runBatches("SAVE TRANSACTION taken") == nil {
			taken.Add(1)
		}
		return nil
	})
	r.dayCounts.wanted = len(takers)
	r.dayCounts.taken = int(taken.Load())
	exhausted := r.dayCounts.taken < r.dayCounts.wanted // these holders have not given way to a waiting client
	rig.Eventually(ctx, maxReleaseDelay()-time.Since(start), func() bool {
		r.dayCounts.holders, err = r.idleHolders(ctx)
		return err != nil || exhausted || len(r.dayCounts.holders) == 0
	})
	return err
}

// maxReleaseDelay is the longest time that an idle program keeps a scarce connection for which no client waits: 42 s.
// Its transaction may need a routine inspection, and the pause between those grows with the time of the last query.
// The delay must stay well below idlepolicy.QuietHold, a minute, or a program that keeps its connection for that long
// would pass.
func maxReleaseDelay() time.Duration {
	const (
		round   = 2 * 5 * time.Second // inspect.queryTimeout for a connection, and again for the query
		reviews = 2 * time.Second     // idlepolicy.MaxInterval before the question, and again after the answer
	)
	longestPause := storedcode.RoutinePause(time.Hour, 1)
	return longestPause + round + reviews
}

// idleHolders counts the programs that SHOW CLIENTS lists as idle in a transaction on the server, by reason.
func (r *legacyRun) idleHolders(ctx context.Context) (map[string]int, error) {
	holders := map[string]int{}
	for _, n := range r.fleet.nodes {
		clients, err := n.clients(ctx)
		if err != nil {
			return nil, fmt.Errorf("SHOW CLIENTS: %w", err)
		}
		for _, c := range clients {
			if c.InTransaction && c.Phase != "busy" && c.Host < tenantName(r.tenants) {
				holders[c.Why]++
			}
		}
	}
	return holders, nil
}
