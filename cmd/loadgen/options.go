package main

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sluice.internal/sluice.git/scripts/load"
)

// options holds the parsed command line.
type options struct {
	config           load.Config
	setup, setupOnly bool
	json, report     string
}

func parse(args []string, out io.Writer) (*options, error) {
	o, c := &options{}, load.Config{}
	fs := pflag.NewFlagSet("loadgen", pflag.ContinueOnError)
	fs.SetOutput(out)
	fs.SortFlags = false
	target := fs.String("target", "127.0.0.1:1433", "host:port of a node, load balancer or SQL Server instance")
	dsn := fs.String("dsn", "", "connection URL that replaces --target, --user and --password, such as sqlserver://user:password@host:port?encrypt=true")
	user := fs.String("user", "sa", "login name")
	password := fs.String("password", "", "password of the login")
	buckets := fs.String("buckets", "app1", "databases and their shares of the clients, such as app1=80,app2=10,app3=10 (default share: 1); or a count: 3 means app1,app2,app3")
	fs.IntVar(&c.Clients, "total-connections", 50, "number of clients; each has one connection at a time")
	fs.DurationVar(&c.Interval, "query-interval", 0, "interval between the starts of a client's operations (0: no pause)")
	mix := fs.String("query-mix", "mixed", "workload: simple, prepared, executesql, transaction or mixed")
	fs.DurationVar(&c.ConnectionTime, "connection-duration", 0, "how long a client keeps a connection before it reconnects, varied by 20% (0: never reconnect)")
	fs.DurationVar(&c.RampUp, "ramp-up", 0, "period over which the clients start")
	ddl := fs.Bool("include-ddl", false, "in the mixed workload, make 5% of the operations create and drop a table")
	procedures := fs.Bool("include-sprocs", false, "in the mixed workload, make 5% of the operations call a stored procedure")
	fs.DurationVar(&c.Duration, "duration", time.Minute, "duration of the run, including the ramp-up")
	fs.Int64Var(&c.MaxOperations, "max-operations", 0, "stop after this many operations (0: unlimited)")
	fs.DurationVar(&c.Hold, "hold", 0, "how long each transaction stays open; held transactions do not write")
	fs.StringVar(&c.OnConnect, "on-connect", "", "SQL batch to run on each new connection")
	fs.DurationVar(&c.OperationTimeout, "timeout", 40*time.Second, "timeout for a login or an operation, not counting --hold")
	fs.IntVar(&c.FirstRow, "first-row", 0, "table row of the first client; concurrent load generators need separate ranges of rows")
	fs.Uint64Var(&c.Seed, "seed", 1, "seed of the random number generator")
	fs.BoolVar(&o.setup, "setup", false, "create the tables and procedures before the run")
	fs.BoolVar(&o.setupOnly, "setup-only", false, "create the tables and procedures, then exit")
	fs.StringVar(&o.json, "json", "", "write all results to this file as JSON")
	fs.StringVar(&o.report, "report", "", "write an HTML report to this file")
	if err := fs.Parse(args); err != nil {
		return nil, err
	}
	if fs.NArg() > 0 {
		return nil, fmt.Errorf("%w: %q", load.ErrConfig, fs.Arg(0))
	}
	var err error
	if c.Mix, err = load.NamedMix(*mix, *procedures, *ddl); err != nil {
		return nil, err
	}
	if c.Buckets, err = parseBuckets(*buckets); err != nil {
		return nil, err
	}
	c.Target = load.Target{Addr: *target, User: *user, Password: *password}
	if *dsn != "" {
		if c.Target, err = parseDSN(*dsn); err != nil {
			return nil, err
		}
	}
	o.setup = o.setup || o.setupOnly
	o.config = c
	return o, nil
}

// maxBuckets is the largest count that --buckets accepts.
const maxBuckets = 1000

// parseBuckets parses --buckets: either a list of databases with weights, or a number of databases.
func parseBuckets(text string) ([]load.Bucket, error) {
	var all []load.Bucket
	if n, err := strconv.Atoi(text); err == nil {
		if n < 1 || n > maxBuckets {
			return nil, fmt.Errorf("%w: --buckets: the count is %d, but must be 1 to %d", load.ErrConfig, n, maxBuckets)
		}
		for i := range n {
			all = append(all, load.Bucket{Database: fmt.Sprintf("app%d", i+1), Weight: 1})
		}
		return all, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		name, share, weighted := strings.Cut(strings.TrimSpace(part), "=")
		b := load.Bucket{Database: name, Weight: 1}
		if weighted {
			w, err := strconv.ParseFloat(share, 64)
			if err != nil || w < 0 {
				return nil, fmt.Errorf("%w: --buckets: %q must have the form name=share", load.ErrConfig, part)
			}
			b.Weight = w
		}
		if name == "" {
			return nil, fmt.Errorf("%w: --buckets: an entry of %q has no name", load.ErrConfig, text)
		}
		all = append(all, b)
	}
	return all, nil
}

// parseDSN parses a connection URL. Its database is ignored, because --buckets selects the
// databases.
func parseDSN(text string) (load.Target, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "sqlserver" || u.Host == "" {
		return load.Target{}, fmt.Errorf("%w: --dsn must have the form sqlserver://user:password@host:port", load.ErrConfig)
	}
	t := load.Target{Addr: u.Host, User: u.User.Username(), Params: map[string]string{}}
	if u.Port() == "" {
		t.Addr = net.JoinHostPort(u.Hostname(), "1433")
	}
	t.Password, _ = u.User.Password()
	for k, v := range u.Query() {
		t.Params[k] = v[0]
	}
	delete(t.Params, "database")
	return t, nil
}
