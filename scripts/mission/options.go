package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/publish"
)

type options struct {
	args                 []string // the original command line
	stamp                publish.Stamp
	sluice, nodeFlags    string
	only                 string
	tenants, connections int
	edits                int // halfOfPool, or a number
	rate                 float64
	duration, grace      time.Duration
	loginTime, queryTime time.Duration
	seed                 uint64
	document, keep       string
	details              string
	failoverTime         time.Duration
	blockTime            time.Duration
	skipDirect           bool
	runs, slowdown       int
	tableOptions

	// Options of the realistic workload:
	compare                    string
	hangingCatalog             bool
	warmUp                     time.Duration
	catalogTime, workTime      time.Duration
	compileTime                time.Duration
	stall, recovery            time.Duration
	migrations                 float64
	nodes, queue               int
	connected                  int
	buckets, deployers         int
	lockTimes                  bool
	reconnect, trust           bool
	bucketLogin, failoverHosts bool
}

func (o options) calls() int { return int(math.Round(o.rate * o.duration.Seconds())) }

// linkDelay returns the mean time that a message takes in one direction, and by how much that time varies.
func (o options) linkDelay() (mean, jitter time.Duration) {
	return o.slowed(maxMessageTime+minMessageTime) / 4, o.slowed(maxMessageTime-minMessageTime) / 4
}

// slowed applies --slowdown to a time of the workload.
func (o options) slowed(d time.Duration) time.Duration { return d * time.Duration(o.slowdown) }

func (o options) staysConnected(id int) bool { return o.connected <= 0 || id < o.connected }

func parseOptions(args []string) (o options, err error) {
	o.args = args
	f := flag.NewFlagSet("mission", flag.ContinueOnError)
	f.StringVar(&o.sluice, "sluice", "", "binary to measure (default: build this checkout)")
	f.StringVar(&o.nodeFlags, "node-flags", "", "additional flags for the node")
	f.StringVar(&o.only, "only", "", "comma-separated workloads of README.md, "+allGuide+", "+allTables+", "+allLocks+", "+allLegacy+", "+allDay+", "+allRealistic+" or "+allSimple+" (default: all)")
	f.IntVar(&o.tenants, "tenants", 2500, "connected clients")
	f.IntVar(&o.connections, "connections", 50, "max_connections of the bucket")
	f.IntVar(&o.edits, "edits", halfOfPool, "variants with long edits: how many are open at all times (-1: half of --connections)")
	f.Float64Var(&o.rate, "rate", 417, "calls offered per second")
	f.DurationVar(&o.duration, "duration", 15*time.Second, "how long calls are measured")
	f.DurationVar(&o.grace, "grace", time.Second, "how long calls may take to finish afterwards")
	f.DurationVar(&o.loginTime, "login-time", 20*time.Millisecond, "time of a login at the server")
	f.DurationVar(&o.queryTime, "query-time", 2*time.Millisecond, "simple: minimum time of a query or commit at the server")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the arrival times, tenants and calls")
	f.StringVar(&o.document, "document", "", "Markdown file for the results that users need; sections that were not run are kept")
	f.StringVar(&o.details, "details", "", "Markdown file for all results apart from the guide's; rows that were not run are kept")
	f.StringVar(&o.keep, "keep", "", "directory in which to keep the nodes' configuration and logs")

	f.DurationVar(&o.failoverTime, "failover-time", time.Minute, "guide-faults: how long the server is unreachable; the other faults and the duration are in proportion")
	f.DurationVar(&o.blockTime, "block-time", 20*time.Second, "guide-locks: how long each lock is held; the row is locked for a third of the time")
	f.IntVar(&o.runs, "runs", 1, "guide, guide-slow and guide-share: number of runs, of which the README gives the range")
	f.IntVar(&o.slowdown, "slowdown", 1, "guide and legacy: multiplies the times of round trips, edits and deployments")
	f.BoolVar(&o.skipDirect, "skip-direct", false, "guide: omit the direct runs, and the targets that need them")
	f.DurationVar(&o.warmUp, "warm-up", 10*time.Second, "legacy, realistic and fleet-half-load: how long calls are made before they are measured")
	f.BoolVar(&o.bucketLogin, "bucket-login", false, "realistic: tenants cannot read definitions; the bucket's login can")
	f.DurationVar(&o.catalogTime, "catalog-time", 0, "realistic: additional time of a catalog query")
	f.DurationVar(&o.compileTime, "compile-time", 0, "realistic: additional time of a catalog query whose text the server has not seen")
	f.BoolVar(&o.hangingCatalog, "hanging-catalog", false, "realistic: catalog queries about one database never end; only its tenant may get errors")
	f.StringVar(&o.compare, "compare", "", "realistic: second binary with which to repeat that variant, to compare node CPU per call")
	f.DurationVar(&o.workTime, "work-time", 0, "legacy and realistic: additional time of each call's statement")
	f.DurationVar(&o.stall, "stall", 0, "realistic: how long the server stops answering requests, after a third of --duration")
	f.DurationVar(&o.recovery, "recovery", 5*time.Second, "realistic: time after the end of the stall at which latency is compared")
	f.Float64Var(&o.migrations, "migrations", 1, "realistic: migrations per second")
	f.IntVar(&o.nodes, "nodes", 1, "legacy and realistic: number of nodes")
	f.IntVar(&o.queue, "queue", 0, "realistic: ignore --rate and keep this many more calls in progress than there are connections")
	f.BoolVar(&o.failoverHosts, "failover-hosts", false, "realistic: configure failover_hosts")
	f.IntVar(&o.buckets, "buckets", 1, "realistic: number of buckets, each with --connections")
	f.IntVar(&o.connected, "connected", 0, "realistic: tenants that stay connected; the others log in for each call (0: all)")
	f.IntVar(&o.deployers, "deployers", 0, "realistic: clients that together migrate every database, after a third of --duration")
	f.BoolVar(&o.reconnect, "reconnect", false, "realistic: each tenant logs in as part of its first call")
	f.BoolVar(&o.trust, "trust", false, "realistic: set pool.procedures to trust, so that no stored code is read")
	f.BoolVar(&o.lockTimes, "lock-times", false, "realistic: report the waits for mutexes, from the nodes' mutex profiles")
	o.register(f)
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	return o, o.validate()
}

func (o options) validate() error {
	switch {
	case o.tenants < 1 || o.connections < 1 || o.nodes < 1 || o.buckets < 1 || o.runs < 1 || o.slowdown < 1 || o.duration <= 0 || o.failoverTime <= 0 || o.calls() < 1:
		return errors.New("--tenants, --connections, --nodes, --buckets, --runs, --slowdown, --rate, --duration and --failover-time must be positive")
	case min(o.warmUp, o.catalogTime, o.compileTime, o.workTime, o.stall, o.recovery) < 0 || o.migrations < 0 || o.queue < 0 || o.deployers < 0:
		return errors.New("times, --migrations, --deployers and --queue must not be negative")
	case o.edits < halfOfPool || o.edits >= o.connections:
		return errors.New("--edits must be less than --connections, or -1")
	case o.queue > 0 && o.connections+o.queue > o.tenants:
		return errors.New("--tenants must be at least --connections plus --queue")
	case o.queue > 0 && o.hangingCatalog:
		return errors.New("--queue and --hanging-catalog cannot be combined")
	case o.stall > 0 && o.afterStall().length() <= 0:
		return errors.New("--stall plus --recovery must be less than two thirds of --duration")
	}
	return nil
}

// Names that select a whole group of workloads.
const (
	allGuide     = "all-guide"
	allLegacy    = "all-legacy"
	allDay       = "all-day"
	allRealistic = "all-realistic"
	allSimple    = "all-simple"
)

// selectWorkloads returns the workloads that --only names, or all of them if that flag is empty. If
// any realistic variant is selected, the list of variants starts with the baseline run. The list
// also includes the repeated runs for --trust and --compare. For the legacy workload, see selectGuide, selectLegacy
// and selectDays.
func selectWorkloads(o options) (realistic []variant, simple []workload, err error) {
	for name := range strings.SplitSeq(cmp.Or(o.only, allRealistic+","+allSimple), ",") {
		before := len(realistic) + len(simple)
		for _, v := range variants() {
			if name != v.name && name != allRealistic {
				continue
			}
			// The command line overrides the variant's flags.
			if v.options, err = parseOptions(slices.Concat(strings.Fields(v.flags), o.args)); err != nil {
				return nil, nil, fmt.Errorf("%s: %w", v.name, err)
			}
			realistic = append(realistic, v)
			if v.repeatWithTrust && !v.trust {
				realistic = append(realistic, v.withTrust())
			}
		}
		for _, w := range workloads() {
			if name == w.name || name == allSimple {
				simple = append(simple, w)
			}
		}
		if len(realistic)+len(simple) == before && !isLegacyName(name) && !isDayName(name) && !isGuideName(name) && !isTablesName(name) && !isLocksName(name) {
			return nil, nil, fmt.Errorf("unknown workload %q", name)
		}
	}
	if o.compare != "" {
		i := slices.IndexFunc(realistic, func(v variant) bool { return v.name == mainVariant })
		if i < 0 {
			return nil, nil, fmt.Errorf("--compare needs the variant %s in --only", mainVariant)
		}
		realistic = slices.Insert(realistic, i+1, realistic[i].withBinary(o.compare))
	}
	if len(realistic) > 0 {
		realistic = slices.Insert(realistic, 0, baseline(o))
	}
	return realistic, simple, nil
}
