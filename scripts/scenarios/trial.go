package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// trial is one run of one scenario.
type trial struct {
	opts    *options
	fleet   fleet
	broken  bool // the run has the deliberate defect of --break
	cluster *rig.Cluster
	target  load.Target
	rows    int // table rows assigned to client groups so far
	log     func(format string, args ...any)

	mu     sync.Mutex // guards the record's marks, phases and loads
	record Record
}

// The fleet's timings are short, as in scripts/chaos, so that their effects appear quickly.
const (
	defaultSlotTimeout = 6 * time.Second
	loanTime           = 2 * time.Second
	heartbeat          = 500 * time.Millisecond
	// queueTimeout is the default of proxy.queue_timeout.
	queueTimeout = 30 * time.Second
	tableRows    = 1200
	longestRun   = 45 * time.Minute
)

// run runs a scenario in a folder of its own and returns what was measured.
func run(ctx context.Context, o *options, s scenario, dir string, log func(string, ...any)) (r Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, longestRun)
	defer cancel()
	t := &trial{opts: o, fleet: s.fleet, broken: o.injectDefect, log: log}
	t.record = Record{Scenario: s.name, Short: o.short, Limit: s.fleet.limit}
	if t.broken {
		t.fleet = broken(s)
	}
	if t.cluster, err = rig.NewCluster(ctx, t.options(dir)); err != nil {
		return t.record, err
	}
	defer func() { err = errors.Join(err, t.cluster.Close()) }()
	if o.dsn != "" {
		for i := range s.fleet.buckets {
			if err := load.Setup(ctx, o.direct, rig.Database(i), tableRows); err != nil {
				return t.record, err
			}
		}
	}
	if err := t.cluster.Start(ctx); err != nil {
		return t.record, err
	}
	t.target = load.Target{Addr: t.cluster.Balance.Addr, User: rig.User, Password: rig.Password, Params: map[string]string{"app name": appName}}
	if o.dsn != "" {
		t.target.User, t.target.Password = o.direct.User, o.direct.Password
	}
	err = t.runMeasured(ctx, s)
	return t.record, err
}

// runMeasured runs the scenario's steps while it collects measurements.
func (t *trial) runMeasured(ctx context.Context, s scenario) error {
	t.record.Started = time.Now()
	polling, stop := context.WithCancel(ctx)
	var watchers sync.WaitGroup
	w, err := t.newSessionCounter()
	if err != nil {
		stop()
		return err
	}
	nodes := &nodeWatch{t: t}
	watchers.Go(func() { w.watch(polling) })
	watchers.Go(func() { nodes.watch(polling) })
	err = s.run(ctx, t)
	stop()
	watchers.Wait()
	t.record.Seconds = t.now()
	t.record.Buckets, t.record.Counts, t.record.Missed, t.record.Witness = w.results()
	t.record.Nodes = nodes.samples
	t.record.Deaths = t.cluster.Deaths()
	return errors.Join(err, w.close())
}

// options returns the rig's options for the scenario.
func (t *trial) options(dir string) rig.Options {
	f, o := t.fleet, t.opts
	r := rig.Options{
		Dir: dir, Sluice: o.sluice, Knows: o.capabilities, Network: rig.NewLoopback(), Name: "scenarios",
		Nodes: f.nodes, Spare: f.spare, Limit: f.limit, Buckets: f.buckets, LoginDelay: f.loginDelay,
		Prepare: func(ctx context.Context, addr, database string) error {
			return load.Setup(ctx, load.Target{Addr: addr, User: rig.User, Password: rig.Password}, database, tableRows)
		},
		Persistence: rig.PersistNone, HAProxy: true, Bootstrap: true, Witnesses: f.witnesses,
		Hold: defaultSlotTimeout, Loan: loanTime, Heartbeat: heartbeat, QueueTimeout: queueTimeout, LogLevel: "info",
		Set: append([]string{"proxy.pooling=" + o.pooling}, f.set...),
	}
	if f.slotTimeout > 0 {
		r.Hold = f.slotTimeout
	}
	if o.dsn != "" {
		r.External = external(o.direct, f.buckets)
		r.Set = append(r.Set, "backend_tls.mode="+o.backendTLS)
	}
	return r
}

// external returns the databases of an external SQL Server, which replace the rig's servers.
func external(t load.Target, buckets int) []rig.Address {
	host, port, err := net.SplitHostPort(t.Addr)
	if err != nil {
		host, port = t.Addr, "1433"
	}
	number, _ := strconv.Atoi(port) // it came from a URL, which allows digits only
	var all []rig.Address
	for i := range buckets {
		all = append(all, rig.Address{Host: host, Port: number, Database: rig.Database(i)})
	}
	return all
}

// parseTarget reads a connection string in the form of a URL.
func parseTarget(dsn string) (load.Target, error) {
	u, err := url.Parse(dsn)
	if err != nil || u.Scheme != "sqlserver" || u.Hostname() == "" {
		return load.Target{}, fmt.Errorf("%w: --dsn: want sqlserver://user:password@host:port", errOptions)
	}
	port := u.Port()
	if port == "" {
		port = "1433"
	}
	t := load.Target{Addr: net.JoinHostPort(u.Hostname(), port), User: u.User.Username(), Params: map[string]string{"app name": appName}}
	t.Password, _ = u.User.Password()
	for k, v := range u.Query() {
		if k != "database" {
			t.Params[k] = v[0]
		}
	}
	return t, nil
}

// now returns the seconds since the start of the record.
func (t *trial) now() float64 { return time.Since(t.record.Started).Seconds() }

// mark records an action at the current time.
func (t *trial) mark(format string, args ...any) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := Mark{t.now(), fmt.Sprintf(format, args...)}
	t.record.Marks = append(t.record.Marks, m)
	t.log("  %6.1fs %s", m.At, m.Text)
	return m.At
}

// phase waits for the load to settle, and then records a phase of the given length.
func (t *trial) phase(ctx context.Context, name string, settle, length time.Duration) error {
	if !rig.Sleep(ctx, settle) {
		return context.Cause(ctx)
	}
	from := t.now()
	if !rig.Sleep(ctx, length) {
		return context.Cause(ctx)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.record.Phases = append(t.record.Phases, Phase{name, from, t.now()})
	return nil
}

// clients is a running group of clients.
type clients struct {
	t      *trial
	name   string
	offset float64
	run    *load.Run
}

// tick is the interval of the groups' time series.
const tick = 250 * time.Millisecond

// start starts a group of clients on all buckets, with its own rows. The caller must call end.
func (t *trial) start(ctx context.Context, name string, c load.Config) (*clients, error) {
	c.Target, c.Tick, c.FirstRow, c.Seed = t.target, tick, t.rows, t.opts.seed
	if t.rows == 0 { // the record describes the first group
		t.record.Clients, t.record.Hold = c.Clients, c.Hold.Seconds()
	}
	t.rows += c.Clients
	if t.rows > tableRows {
		return nil, fmt.Errorf("%w: %d rows are needed", errOptions, t.rows)
	}
	if t.opts.pooling == "session" && c.ConnectionTime == 0 {
		// A client that stayed connected would never release its server connection.
		c.ConnectionTime = time.Millisecond
	}
	if c.Buckets == nil {
		c.Buckets = equalBuckets(t.fleet.buckets)
	}
	c.Duration = longestRun
	r, err := load.Start(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	return &clients{t, name, r.Started().Sub(t.record.Started).Seconds(), r}, nil
}

// end stops the group and records its results.
func (c *clients) end() error {
	c.run.Stop()
	res, err := c.run.Wait()
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.t.record.Loads = append(c.t.record.Loads, Load{c.name, c.offset, res})
	return err
}

// length returns the duration for a short or a full run, as the options select.
func (t *trial) length(short, whole time.Duration) time.Duration {
	if t.opts.short {
		return short
	}
	return whole
}
